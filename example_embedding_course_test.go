package aof_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
)

// rush lets 32 students ask for course 0 at once, and the first four also for seven others. Course 7 is closed
// meanwhile. done is called for each place that is acknowledged.
func (s school) rush(t *testing.T, done func(place string)) {
	var all sync.WaitGroup
	for i := range 32 + 4*7 {
		student, course := fmt.Sprint(i), "0"
		if i >= 32 {
			student, course = fmt.Sprint(i%4), fmt.Sprint(i/4-7)
		}
		all.Go(func() {
			if err := s.enrol(t.Context(), student, course); err == nil {
				done(student + " in " + course)
			} else if !errors.Is(err, errCourseFull) && !errors.Is(err, errTooManyCourses) && !errors.Is(err, errCourseClosed) {
				t.Error(err)
			}
		})
	}
	if err := s.closeCourse(t.Context(), "7"); err != nil {
		t.Error(err)
	}
	all.Wait()
}

// inspect wants each place in both lists or in none, the acknowledged ones among them, and no rule broken. It returns
// how many students course 0 has.
func (s school) inspect(t *testing.T, acknowledged []string) int {
	t.Helper()
	records, halves := map[string]int{}, map[string]int{}
	for rec, err := range s.log.Read(t.Context(), aof.StoreReaderOptions{ToNewest: true}) {
		if err != nil {
			t.Fatal(err)
		}
		records[rec.Stream]++
		switch kind, name, _ := strings.Cut(rec.Stream, "/"); kind {
		case "course":
			if halves[string(rec.Data)+" in "+name]++; records[rec.Stream] > seatsPerCourse || records["closed/"+name] > 0 {
				t.Errorf("course %s is full or closed, and has got student number %d", name, rec.Seq)
			}
		case "student":
			if halves[name+" in "+string(rec.Data)]++; records[rec.Stream] > coursesPerStudent {
				t.Errorf("student %s has %d courses", name, rec.Seq)
			}
		}
	}
	for place, n := range halves {
		if n != 2 {
			t.Errorf("%s has %d records", place, n)
		}
	}
	for _, place := range acknowledged {
		if halves[place] == 0 {
			t.Errorf("%s was acknowledged, and is not there", place)
		}
	}
	return records["course/0"]
}

// The power fails again and again during the rush. On each disk that is left, all students ask once more.
func TestTheCourseSurvivesACrash(t *testing.T) {
	t.Parallel()
	disk := aoftest.NewDisk(t)
	var mu sync.Mutex
	var done []string
	crashes := map[*aoftest.Disk][]string{}
	school{disk.Open(aoftest.Small())}.rush(t, func(place string) {
		mu.Lock()
		defer mu.Unlock()
		if done = append(done, place); len(done)%6 == 1 {
			crashes[disk.Crash(uint64(len(done)))] = done
		}
	})
	if len(done) < seatsPerCourse {
		t.Fatalf("only %d places were given", len(done))
	}
	for after, acknowledged := range crashes {
		again := school{after.Open(aoftest.Small())}
		again.inspect(t, acknowledged)
		again.rush(t, func(string) {})
		if n := again.inspect(t, acknowledged); n != seatsPerCourse {
			t.Errorf("course 0 has %d students", n)
		}
	}
}
