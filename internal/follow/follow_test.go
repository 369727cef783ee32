package follow

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A follower that dies before it hears that lines have arrived finds them in the stream, also among those of others
// that are alike.
func TestAFollowerDiesBeforeItNotesAnAppend(t *testing.T) {
	for name, others := range map[string][2]string{
		"alone":                    {"", ""},
		"others follow":            {"", "x\n2\n3\n"},
		"others were there before": {"2\n\n", ""},
		"alike":                    {"2\n", "2\n"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newSite(t)
			log := c.file("web.log", "1\n2\n\n")
			step := func(s *Follower) {
				if _, err := s.Step(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			first := c.ofLog(log)
			if others[0] != "" {
				c.append("web", others[0])
			}
			step(first)
			first.Close()
			if others[1] != "" {
				c.append("web", others[1])
			}
			second := c.ofLog(log)
			defer second.Close()
			step(second)
			if got, want := c.cat(), others[0]+"1\n2\n\n"+others[1]; got != want {
				t.Errorf("the stream holds %q, want %q; it said %s", got, want, &c.said)
			}
		})
	}
}

// Where somebody else is always faster, lines arrive all the same.
func TestOthersAppendFaster(t *testing.T) {
	c := newSite(t)
	s := c.ofLog(c.file("web.log", "1\n2\n"))
	defer s.Close()
	for i := range 2 * mostRefused {
		if i > 0 {
			c.append("web", "other\n")
		}
		if _, err := s.Step(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(s.path, []byte("1\n2\n3\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got := strings.ReplaceAll(c.cat(), "other\n", ""); got != "1\n2\n3\n" {
		t.Errorf("the stream holds %q; it said %s", got, &c.said)
	}
}

// An append that nobody heard of any more is refused if it comes late. So it keeps no lines once others have its seq.
func TestALateAppendIsNotWaitedForLong(t *testing.T) {
	c := newSite(t)
	s := c.ofLog(c.file("web.log", "1\n"))
	defer s.Close()
	c.append("web", "other\n")
	s.current.Next, s.current.Pending, s.doubt = 1, &pending{Lines: series{Records: 1}}, 1
	if err := s.settle(t.Context()); err != nil || !s.settled || s.doubt != 0 || s.current.Next != 2 {
		t.Errorf("%v, %+v", err, s)
	}
}

// An append that nobody heard of any more may be accepted while its lines are sent again. More of them are there by
// then.
func TestALateAppendDoublesNothing(t *testing.T) {
	c := newSite(t)
	log := c.file("web.log", "1\n2\n")
	first := c.ofLog(log)
	first.current.Next, first.current.Pending = 1, &pending{}
	for _, line := range []string{"1", "2"} {
		first.current.Pending.Lines.add([]byte(line))
	}
	err := first.save()
	first.Close()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(log, []byte("1\n2\n3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	second := c.ofLog(log)
	defer second.Close()
	if err := second.settle(t.Context()); err != nil || !second.settled {
		t.Fatalf("%v, %s", err, &c.said)
	}
	c.append("web", "1\n2\n")
	for range 4 {
		if _, err := second.Step(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if got := c.cat(); got != "1\n2\n3\n" {
		t.Errorf("the stream holds %q; it said %s", got, &c.said)
	}
}

// A full store still says how far it is. That is no sign that it takes lines again.
func TestAFullStoreIsToldWhileAFileIsFollowed(t *testing.T) {
	c := newSite(t)
	c.options.HotOnly, c.options.HotBudget = true, 1<<20
	s := c.ofLog(c.file("web.log", strings.Repeat(strings.Repeat("x", 1023)+"\n", 2<<10)))
	defer s.Close()
	for range 10 { // it may get some room back
		for sent := true; sent; {
			var err error
			if sent, err = s.Step(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		s.report.since = s.report.since.Add(-shortWhile)
	}
	c.wantText(c.said.String(), "would exceed the budget")
}

// A log that is not there yet keeps no lines.
func TestALogThatIsNotThereYet(t *testing.T) {
	c := newSite(t)
	s := c.ofLog(filepath.Join(t.TempDir(), "web.log"))
	defer s.Close()
	s.report.since = time.Now().Add(-2 * shortWhile)
	s.settled = true
	if sent, err := s.Step(t.Context()); sent || err != nil {
		t.Errorf("got %v, %v", sent, err)
	}
	c.wantText(c.said.String(), "there is no such file yet. Its lines will be sent once it exists")
}

// What was compressed before the first run has to be unpacked by whoever wants it.
func TestOlderFilesAreNamedWithACommandThatTakesThem(t *testing.T) {
	c := newSite(t)
	log := c.file("web.log", "1\n")
	c.must(os.WriteFile(log+".1.gz", []byte("\x1f\x8b"), 0o600))
	s := c.ofLog(log)
	defer s.Close()
	c.wantText(c.said.String(), "`zcat "+log+".1.gz | aof append web --event-time` to import old files")
}

// What is no text of bytes is told once.
func TestAFollowedFileIsUTF16(t *testing.T) {
	c := newSite(t)
	s := c.ofLog(c.file("ERRORLOG", "\xff\xfe1\x00\n\x002\x00\n\x00"))
	c.sends(s)
	c.writes(s, "3\x00\n\x00")
	if said := c.said.String(); strings.Count(said, "appears to be UTF-16") != 1 {
		t.Errorf("it said %s", said)
	}
}

// A batch that is too large is halved, and a line that no record can hold is left out.
func TestLinesThatAreTooMuchForTheStore(t *testing.T) {
	c := newSite(t)
	c.options.MaxRecord, c.options.MaxBatch = 1<<10, 2<<10
	s := c.ofLog(c.file("web.log", numbered(1, 300)+strings.Repeat("x", 2000)+"\nlast\n"))
	defer s.Close()
	c.sends(s)
	if got := c.cat(); got != numbered(1, 300)+"last\n" {
		t.Errorf("the stream holds %q", got)
	}
	c.wantText(c.said.String(), "skipped a line of 2 KiB")
}

// A file that is rotated and removed while the store does not answer an append is sent afterwards.
func TestFilesAreKeptWhileAnAppendHangs(t *testing.T) {
	needUnix(t)
	c := newSite(t)
	s := c.ofLog(c.file("web.log", "1\n"))
	defer s.Close()
	c.beforeAppend = func() {
		c.beforeAppend = nil
		c.must(errors.Join(os.Rename(s.path, s.path+".1"), os.WriteFile(s.path, []byte("2\n"), 0o600)))
		tick := time.NewTicker(shortWhile / 20)
		defer tick.Stop()
		// The third file is read only when the second has been quiet for a while.
		for written, kept := time.Now(), false; !kept || time.Since(written) < shortWhile; <-tick.C {
			s.storeNotes.locked(func() { kept = s.keptAt.After(written) })
		}
		c.must(errors.Join(os.Remove(s.path), os.WriteFile(s.path, []byte("3\n"), 0o600)))
	}
	c.sends(s)
	if got := c.cat(); got != "1\n2\n3\n" {
		t.Errorf("the stream holds %q; it said %s", got, &c.said)
	}
}

// A trouble that lasts is reported once, and so is its end. One that comes back soon is not reported again.
func TestWhatKeepsAFollowedFileIsTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said bytes.Buffer
		r := &reporter{to: &said}
		r.trouble(t.Context(), "aof: a moment\n", linesWait)
		if r.troubleOver("aof: note: of the store\n"); said.String() != "aof: note: of the store\n" {
			t.Errorf("it said %q", said.String())
		}
		said.Reset()
		for round := range 3 {
			if round == 2 {
				<-time.After(repeatAfter)
			}
			for i := range 4 {
				cause := fmt.Sprintf("aof: note: of the store\naof: no answer for %d s\n     do something\n", i)
				r.trouble(t.Context(), cause, linesWait)
				<-time.After(shortWhile)
			}
			r.troubleOver("")
			r.troubleOver("")
		}
		want := "aof: note: no answer for 1 s. " + linesWait + "\naof: note: the lines are being sent again\n"
		if said.String() != want+want {
			t.Errorf("it said %q, want %q", said.String(), want+want)
		}
	})
}
