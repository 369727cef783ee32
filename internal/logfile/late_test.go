package logfile

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A file that was emptied, or had another text, has new lines, also if they are those of before.
func TestAFileIsBegunAsItWasBefore(t *testing.T) {
	for _, away := range []bool{false, true} {
		l := newLog(t)
		r := l.open(Past{})
		for _, text := range []string{"backup ok\n", "backup FAILED\n", "backup ok\n", "", "backup ok\nbackup ok\n", "", "backup ok\n", "backup ok\n", "backup ok\n"} {
			if l.put(l.path, text); away {
				r.Close()
				r = l.open(r.Past())
			}
			if got := l.settled(r); got != text {
				t.Errorf("away %v: got %q, want %q", away, got, text)
			}
			if got := l.settled(r); got != "" {
				t.Errorf("away %v: got %q once more", away, got)
			}
		}
	}
}

// A program goes on writing to a file that was renamed until somebody tells it.
func TestLinesThatAreWrittenAfterTheRotation(t *testing.T) {
	l := newLog(t)
	l.put(l.path, "1\n")
	synctest.Test(t, func(t *testing.T) {
		l.live = true
		r, _, err := Open(l.path, Past{})
		l.must(err)
		defer r.Close()
		l.move(".1")
		for _, step := range []struct{ old, new, want string }{
			{"", "", "1\n"},
			{"2\n", "", "2\n"},
			{"", "4\n", ""},
			{"3\n", "", "3\n"},
			{"", "", ""},
			{"", "5\n", "4\n5\n"},
			{"late\n", "6\n", "late\n6\n"},
			{"again\n", "", "again\n"},
		} {
			if step.old != "" {
				l.write(l.path+".1", step.old)
			}
			if step.new != "" {
				l.write(l.path, step.new)
			}
			if got, err := all(r); err != nil || got != step.want {
				t.Errorf("%+v: got %q, %v", step, got, err)
			}
			<-time.After(lateWrites * 2 / 3)
		}
		r.Close()
		r = l.open(r.Past())
		l.write(l.path+".1", "while nobody reads\n")
		if got, err := all(r); err != nil || got != "while nobody reads\n" {
			t.Errorf("got %q, %v", got, err)
		}
		<-time.After(latestWrites)
		if got, err := all(r); err != nil || got != "" || len(r.open) != 1 {
			t.Errorf("got %q, %v, and %d files are still open", got, err, len(r.open))
		}
	})
}

// Where the machine is slow, a long time passes between two looks. The end of the older file still comes first.
func TestTheEndOfAnOlderFileComesFirstAfterALongTime(t *testing.T) {
	l := newLog(t)
	l.put(l.path, "1\n")
	synctest.Test(t, func(t *testing.T) {
		l.live = true
		r, _, err := Open(l.path, Past{})
		l.must(err)
		defer r.Close()
		if got, err := all(r); err != nil || got != "1\n" {
			t.Fatalf("got %q, %v", got, err)
		}
		l.write(l.path, "2 cut")
		l.move(".1")
		l.write(l.path, "3\n")
		if got, err := all(r); err != nil || got != "" {
			t.Errorf("at once: got %q, %v", got, err)
		}
		<-time.After(2 * mostLate * lateWrites)
		if got, err := all(r); err != nil || got != "2 cut\n3\n" {
			t.Errorf("later: got %q, %v", got, err)
		}
	})
}

// A program that collects what it writes may have half a line in a file that is renamed, and write the rest soon after.
func TestALineGetsItsEndAfterTheRotation(t *testing.T) {
	l := newLog(t)
	l.put(l.path, "1\n2 be")
	synctest.Test(t, func(t *testing.T) {
		l.live = true
		r, _, err := Open(l.path, Past{})
		l.must(err)
		defer r.Close()
		look := func(want string) {
			t.Helper()
			if got, err := all(r); err != nil || got != want {
				t.Errorf("got %q, want %q; %v", got, want, err)
			}
		}
		look("1\n")
		<-time.After(time.Minute)
		l.move(".1")
		look("")
		l.write(l.path, "3\n")
		look("")
		l.write(l.path+".1", "gins\n")
		look("2 begins\n")
		<-time.After(2 * lateWrites)
		look("3\n")
	})
}

// Rotated files that begin with the same line are no copies of each other.
func TestAShorterFileBeginsAlike(t *testing.T) {
	l := newLog(t)
	const head = "#Fields: time ip\n"
	l.put(l.path, head)
	r := l.open(Past{})
	if got := l.settled(r); got != head {
		t.Fatalf("got %q", got)
	}
	l.write(l.path, strings.Repeat("of the first\n", 30))
	_ = l.settled(r)
	r.Close()
	l.move(".2")
	l.put(l.path, head+"second\n")
	l.move(".1")
	l.put(l.path, head+"third\n")
	r = l.open(r.Past())
	defer r.Close()
	if got, want := l.settled(r), head+"second\n"+head+"third\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
