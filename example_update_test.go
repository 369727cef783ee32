package aof_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"

	"github.com/aof2/aof"
)

// The rules of the school. No single stream can enforce both.
const (
	seatsPerCourse    = 25
	coursesPerStudent = 5
)

var (
	errCourseFull     = errors.New("the course is full")
	errCourseClosed   = errors.New("the course is closed")
	errTooManyCourses = errors.New("the student has enough courses")
)

// school keeps the students of each course in the stream course/NAME, and the courses of each student in student/NAME.
// A course is closed once closed/NAME has a record.
type school struct{ log aof.Log }

// enrol gives a student a seat in a course, unless the student has one. It takes no lock.
func (s school) enrol(ctx context.Context, student, course string) error {
	_, err := aof.Update(ctx, s.log, aof.UpdateOptions{}, func(tx *aof.Tx) error {
		var courses []string
		for rec, err := range tx.Read("student/" + student) {
			if err != nil {
				return err
			}
			courses = append(courses, string(rec.Data))
		}
		lastSeat, _, seatErr := tx.Last("course/" + course)
		_, closed, closedErr := tx.Last("closed/" + course)
		switch err := errors.Join(seatErr, closedErr); {
		case err != nil, slices.Contains(courses, course):
			return err
		case closed:
			return errCourseClosed
		case lastSeat.Seq >= seatsPerCourse:
			return errCourseFull
		case len(courses) >= coursesPerStudent:
			return errTooManyCourses
		}
		tx.Append("course/"+course, aof.Entry{Data: []byte(student)})
		tx.Append("student/"+student, aof.Entry{Data: []byte(course)})
		return nil
	})
	return err
}

// closeCourse ends the enrolments in a course.
func (s school) closeCourse(ctx context.Context, course string) error {
	part := aof.Part{Stream: "closed/" + course, Records: make([]aof.Entry, 1)}
	_, err := s.log.Commit(ctx, &aof.Commit{Append: []aof.Part{part}})
	return err
}

// An enrolment depends on three streams and appends to two of them. If one of the three changes before the commit,
// Update runs the function again.
func ExampleUpdate() {
	store, _, done := exampleStore()
	defer done()
	ctx, s := context.Background(), school{store}

	fmt.Println(s.enrol(ctx, "ann", "maths"))
	if err := s.closeCourse(ctx, "maths"); err != nil {
		log.Fatal(err)
	}
	fmt.Println(s.enrol(ctx, "bob", "maths"))
	// Output:
	// <nil>
	// the course is closed
}

// A commit with an idempotency key can be repeated after any error. Its records are appended once.
func ExampleCommit_idempotencyKey() {
	store, _, done := exampleStore()
	defer done()
	ctx := context.Background()

	for _, item := range []string{"a lamp", "a lamp", "a chair"} {
		receipt, err := store.Commit(ctx, &aof.Commit{
			IdempotencyKey: "order-17",
			Append:         []aof.Part{{Stream: "orders", Records: []aof.Entry{{Data: []byte(item)}}}},
		})
		switch {
		case errors.Is(err, aof.ErrKeyReused):
			fmt.Println("the key belongs to another order")
		case err != nil:
			log.Fatal(err)
		default:
			fmt.Println("record", receipt.Parts[0].First, "repeated:", receipt.Repeated)
		}
	}
	// Output:
	// record 1 repeated: false
	// record 1 repeated: true
	// the key belongs to another order
}
