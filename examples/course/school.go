package main

import (
	"context"
	"errors"
	"slices"

	"github.com/aof2/aof"
)

// The rules of the school. No single stream can keep all of them.
const (
	places      = 25 // of a course
	mostCourses = 5  // of a student
)

var (
	errFull    = errors.New("the course is full")
	errTooMany = errors.New("the student has enough courses")
	errClosed  = errors.New("the course is closed")
)

// school has the students of each course in the stream course/NAME, and the courses of each student in student/NAME.
// A course is closed once closed/NAME has a record.
type school struct{ store *aof.Store }

// A list is the records of one stream, as far as they have been read.
type list struct {
	stream string
	names  []string
}

// unchanged is the condition that the stream has no further record. It also holds for a stream that is not there.
func (l *list) unchanged() aof.Condition {
	return aof.Condition{Stream: l.stream, Next: aof.Seq(len(l.names) + 1)}
}

// read adds the records that are new. With last, it waits for the records up to that one.
func (s school) read(ctx context.Context, l *list, last aof.Seq) error {
	st, err := s.store.Stream(ctx, l.stream)
	if errors.Is(err, aof.ErrNotFound) && len(l.names) == 0 {
		return nil
	} else if err != nil {
		return err
	}
	for rec, err := range st.Read(ctx, aof.ReaderOptions{From: l.unchanged().Next, To: last, ToNewest: last == 0}) {
		if err != nil {
			return err
		}
		l.names = append(l.names, string(rec.Data))
	}
	return nil
}

// enrol gives a student a place in a course, once however often it is called. Nothing is locked meanwhile.
func (s school) enrol(ctx context.Context, student, course string) error {
	class, plan := &list{stream: "course/" + course}, &list{stream: "student/" + student}
	closed := &list{stream: "closed/" + course}
	lists := []*list{class, plan, closed} // in the order of the conditions
	for _, l := range lists {
		if err := s.read(ctx, l, 0); err != nil {
			return err
		}
	}
	for {
		switch {
		case slices.Contains(class.names, student) || slices.Contains(plan.names, course):
			return nil
		case len(closed.names) > 0:
			return errClosed
		case len(class.names) >= places:
			return errFull
		case len(plan.names) >= mostCourses:
			return errTooMany
		}
		_, err := s.store.Commit(ctx, &aof.Commit{
			If: []aof.Condition{class.unchanged(), plan.unchanged(), closed.unchanged()},
			Append: []aof.Part{
				{Stream: class.stream, Records: []aof.Entry{{Data: []byte(student)}}},
				{Stream: plan.stream, Records: []aof.Entry{{Data: []byte(course)}}},
			},
		})
		var refused *aof.ConditionError
		if !errors.As(err, &refused) {
			return err
		}
		for _, f := range refused.Failed { // only these streams have something new
			if err := s.read(ctx, lists[f.Index], f.Next-1); err != nil {
				return err
			}
		}
	}
}

// closeCourse ends the enrolments in a course. None is accepted after its record.
func (s school) closeCourse(ctx context.Context, course string) error {
	part := aof.Part{Stream: "closed/" + course, Records: make([]aof.Entry, 1)}
	_, err := s.store.Commit(ctx, &aof.Commit{Append: []aof.Part{part}})
	return err
}
