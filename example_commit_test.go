package aof_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/aof2/aof"
)

// Two students compete for the first seat in a course. The first commit succeeds. The condition of the second no longer
// holds, so it appends nothing to either stream.
func ExampleStore_Commit() {
	dir, err := os.MkdirTemp("", "aof-example-")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	ctx := context.Background()
	store, err := aof.Open(ctx, dir, nil)
	if err != nil {
		log.Fatal(err)
	}
	for _, student := range []string{"ann", "bob"} {
		done, err := store.Commit(ctx, &aof.Commit{
			If: []aof.Condition{{Stream: "course-7", Next: 1}, {Stream: "closed-7", Absent: true}},
			Append: []aof.Part{
				{Stream: "course-7", Records: []aof.Entry{{Data: []byte(student)}}},
				{Stream: student, Records: []aof.Entry{{Data: []byte("course-7")}}},
			},
		})
		var refused *aof.ConditionError
		switch {
		case errors.As(err, &refused):
			fmt.Println(refused.Failed[0].Condition.Stream, "continues at", refused.Failed[0].Next)
		case err != nil:
			log.Fatal(err)
		default:
			fmt.Println(student, "has seat", done.Parts[0].First)
		}
	}
	fmt.Println(store.StreamNames(""))
	if err := store.Close(); err != nil {
		log.Fatal(err)
	}
	// Output:
	// ann has seat 1
	// course-7 continues at 2
	// [ann course-7]
}
