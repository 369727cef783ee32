package aof_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/aof2/aof"
)

// The first student gets the place. The second commit names the same state, and is refused without effect.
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
			fmt.Println(refused.Failed[0].Condition.Stream, "goes on at", refused.Failed[0].Next)
		case err != nil:
			log.Fatal(err)
		default:
			fmt.Println(student, "has place", done.Parts[0].First)
		}
	}
	fmt.Println(store.StreamNames(""))
	if err := store.Close(); err != nil {
		log.Fatal(err)
	}
	// Output:
	// ann has place 1
	// course-7 goes on at 2
	// [ann course-7]
}
