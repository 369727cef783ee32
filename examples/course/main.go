// Command course enrols students in courses with 25 places. The decision depends on three streams, and its records go
// to two of them, in one commit. The store is the directory "data".
//
//	go run . enrol ann maths
//	go run . list maths
//	go run . close maths
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/aof2/aof"
)

func main() {
	log.SetFlags(0)
	ctx := context.Background()
	store, err := aof.Open(ctx, "data", nil)
	if err != nil {
		log.Fatal(err)
	}
	if err := errors.Join(run(ctx, school{store}, os.Args[1:]), store.Close()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, s school, args []string) error {
	switch {
	case len(args) == 3 && args[0] == "enrol":
		return s.enrol(ctx, args[1], args[2])
	case len(args) == 2 && args[0] == "close":
		return s.closeCourse(ctx, args[1])
	case len(args) == 2 && args[0] == "list":
		class := &list{stream: "course/" + args[1]}
		err := s.read(ctx, class, 0)
		for _, student := range class.names {
			fmt.Println(student)
		}
		return err
	}
	return errors.New("usage: enrol STUDENT COURSE, close COURSE, or list COURSE")
}
