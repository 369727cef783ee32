package aofcmd

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// shipped is a log that is appended to a stream while it is written.
type shipped struct {
	*cli
	log, state string
	flags      []string
	want       []string
	ship       *running
}

func newShipped(t *testing.T, flags ...string) *shipped {
	t.Helper()
	needSignals(t)
	return newCLI(t).ships(flags...)
}

func (c *cli) ships(flags ...string) *shipped {
	c.t.Helper()
	log := c.file("web.log", "")
	s := &shipped{cli: c, log: log, state: filepath.Join(filepath.Dir(log), ".web.log.aof"), flags: flags}
	c.ok("append", "web")
	s.begin()
	return s
}

func (s *shipped) begin() {
	s.ship = s.start(append([]string{"append", "web", s.log, "--follow", "--lock-wait", "0"}, s.flags...)...)
}

// forget removes the stream, and makes a new one for whoever waits for its records.
func (s *shipped) forget() {
	s.t.Helper()
	for _, verb := range []string{"forget", "append"} {
		s.ok(verb, "web", "--lock-wait", "1m")
	}
	s.want = nil
}

// end ends it as a service is ended, and returns what it said.
func (s *shipped) end() string {
	s.t.Helper()
	r := s.ship.signal(syscall.SIGTERM)
	if r.code != exitDone || r.stdout != "" {
		s.t.Errorf("%+v", r)
	}
	return r.stderr
}

// again ends it, does something meanwhile, and begins it again.
func (s *shipped) again(do func()) {
	s.t.Helper()
	if said := s.end(); said != "" {
		s.t.Errorf("it said %s", said)
	}
	do()
	s.begin()
}

// write writes lines, and waits until the stream has them.
func (s *shipped) write(lines ...string) {
	s.t.Helper()
	s.only(strings.Join(lines, "\n") + "\n")
	s.want = append(s.want, lines...)
	s.arrived()
}

func (s *shipped) only(text string) {
	s.t.Helper()
	f, err := os.OpenFile(s.log, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		s.t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString(text); err != nil {
		s.t.Fatal(err)
	}
}

// arrived waits until the stream has as many records as it should, and compares them.
func (s *shipped) arrived() {
	s.t.Helper()
	r := result{code: exitNotFound}
	for r.code == exitNotFound { // until the stream is made
		r = s.run("cat", "web", "-f", "--limit", fmt.Sprint(len(s.want)))
	}
	if want := strings.Join(s.want, "\n") + "\n"; r.stdout != want {
		from := 0
		for from < min(len(want), len(r.stdout)) && want[from] == r.stdout[from] {
			from++
		}
		s.t.Fatalf("from byte %d on, the stream holds %.300q, want %.300q; %d, %s", from, r.stdout[from:], want[from:], r.code, r.stderr)
	}
}

func (s *shipped) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// Each line is there once, whatever is in it. Without its notes, all of the file is sent again.
func TestAFollowedFileGoesOnBehindWhatIsThere(t *testing.T) {
	s := newShipped(t)
	s.write("1", "", "3 "+strings.Repeat("x", 200_000), "4 \x00\xff")
	s.again(func() {})
	s.write("5", "6")
	s.again(func() {
		s.okPipe("of somebody else\n\n", "append", "web")
		s.want = append(s.want, "of somebody else", "")
		s.only("7 cut")
		s.must(os.Rename(s.log, s.log+"-20261222"))
		s.want = append(s.want, "7 cut")
	})
	s.write("8", "", "9")
	s.again(func() { s.must(os.Remove(s.state)) })
	s.want = append(s.want, "8", "", "9")
	s.write("10")
	s.wantText(s.end(), "1 older file, rotated before this began, is not sent")
}

// ofLog is a shipper that a test takes from step to step.
func (c *cli) ofLog(log string, flags ...string) *shipper {
	c.t.Helper()
	a := &app{err: &bytes.Buffer{}, dir: c.dir}
	cmd := a.appendCommand()
	c.must(cmd.ParseFlags(flags))
	cmd.PreRun(cmd, nil)
	s := a.newShipper("web", log)
	c.t.Cleanup(s.hangUp)
	if err := s.begin(stateOf(log)); err != nil {
		c.t.Fatal(err)
	}
	return s
}

func (s *shipper) die() {
	s.lines.Close()
	s.state.close()
}

// Whoever dies before it hears that lines have arrived finds them in the stream, also among those of others that are alike.
func TestAShipperDiesBeforeItNotesAnAppend(t *testing.T) {
	for name, others := range map[string][2]string{
		"alone":                    {"", ""},
		"others follow":            {"", "x\n2\n3\n"},
		"others were there before": {"2\n\n", ""},
		"alike":                    {"2\n", "2\n"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCLI(t)
			log := c.file("web.log", "1\n2\n\n")
			step := func(s *shipper) {
				if _, err := s.step(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			first := c.ofLog(log)
			if others[0] != "" {
				c.okPipe(others[0], "append", "web")
			}
			step(first)
			first.die()
			if others[1] != "" {
				c.okPipe(others[1], "append", "web")
			}
			second := c.ofLog(log)
			defer second.die()
			step(second)
			if got, want := c.ok("cat", "web"), others[0]+"1\n2\n\n"+others[1]; got != want {
				t.Errorf("the stream holds %q, want %q; it said %s", got, want, second.err)
			}
		})
	}
}

// Where somebody else is always faster, lines arrive all the same.
func TestOthersAppendFaster(t *testing.T) {
	c := newCLI(t)
	s := c.ofLog(c.file("web.log", "1\n2\n"))
	defer s.die()
	for i := range 2 * mostRefused {
		if i > 0 {
			c.okPipe("other\n", "append", "web")
		}
		if _, err := s.step(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(s.path, []byte("1\n2\n3\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got := strings.ReplaceAll(c.ok("cat", "web"), "other\n", ""); got != "1\n2\n3\n" {
		t.Errorf("the stream holds %q; it said %s", got, s.err)
	}
}

// An append that nobody heard of any more is refused if it comes late. So it keeps no lines once others have its seq.
func TestALateAppendIsNotWaitedForLong(t *testing.T) {
	c := newCLI(t)
	s := c.ofLog(c.file("web.log", "1\n"))
	defer s.die()
	c.okPipe("other\n", "append", "web")
	s.noted.Next, s.noted.Sends, s.doubt = 1, &sending{Lines: series{Records: 1}}, 1
	if err := s.settle(t.Context()); err != nil || !s.settled || s.doubt != 0 || s.noted.Next != 2 {
		t.Errorf("%v, %+v", err, s)
	}
}

// An append that nobody heard of any more may be accepted while its lines are sent again. More of them are there by then.
func TestALateAppendDoublesNothing(t *testing.T) {
	c := newCLI(t)
	log := c.file("web.log", "1\n2\n")
	first := c.ofLog(log)
	first.noted.Next, first.noted.Sends = 1, &sending{}
	for _, line := range []string{"1", "2"} {
		first.noted.Sends.Lines.add([]byte(line))
	}
	err := first.keep()
	first.die()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(log, []byte("1\n2\n3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	second := c.ofLog(log)
	defer second.die()
	if err := second.settle(t.Context()); err != nil || !second.settled {
		t.Fatalf("%v, %s", err, second.err)
	}
	c.okPipe("1\n2\n", "append", "web")
	for range 4 {
		if _, err := second.step(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if got := c.ok("cat", "web"); got != "1\n2\n3\n" {
		t.Errorf("the stream holds %q; it said %s", got, second.err)
	}
}

// Where the settings allow no batch of the usual size, smaller pieces are sent.
func TestAFollowedFileWithSmallBatches(t *testing.T) {
	c := newCLI(t)
	text := lines(5000)
	s := c.ofLog(c.file("web.log", text), "--hot-file-size", "64KiB")
	defer s.die()
	for sent := true; sent; {
		var err error
		if sent, err = s.step(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if got := c.ok("cat", "web"); got != text {
		t.Errorf("the stream holds %d bytes instead of %d; it said %s", len(got), len(text), s.err)
	}
}

// A full store still says how far it is. That is no sign that it takes lines again.
func TestAFullStoreIsToldWhileAFileIsFollowed(t *testing.T) {
	c := newCLI(t)
	s := c.ofLog(c.file("web.log", strings.Repeat(strings.Repeat("x", 1023)+"\n", 10<<10)), "--hot-only", "--hot-file-size", "1MiB", "--hot-budget", "6MiB")
	defer s.die()
	for range 10 { // it may get some room back
		for sent := true; sent; {
			var err error
			if sent, err = s.step(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		s.trouble.since = s.trouble.since.Add(-quietMoment)
	}
	c.wantText(fmt.Sprint(s.err), "the store is full")
}

// A log that is not there yet keeps no lines.
func TestALogThatIsNotThereYet(t *testing.T) {
	c := newCLI(t)
	s := c.ofLog(filepath.Join(t.TempDir(), "web.log"))
	defer s.die()
	s.trouble.since = time.Now().Add(-2 * quietMoment)
	s.settled = true
	if sent, err := s.step(t.Context()); sent || err != nil {
		t.Errorf("got %v, %v", sent, err)
	}
	c.wantText(fmt.Sprint(s.err), "there is no such file yet. Its lines are sent as soon as there is one")
}

// What was compressed before the first run has to be unpacked by whoever wants it.
func TestOlderFilesAreNamedWithACommandThatTakesThem(t *testing.T) {
	c := newCLI(t)
	log := c.file("web.log", "1\n")
	c.must(os.WriteFile(log+".1.gz", []byte("\x1f\x8b"), 0o600))
	s := c.ofLog(log)
	defer s.die()
	c.wantText(fmt.Sprint(s.err), "`zcat "+log+".1.gz | aof append web --event-time` takes old files too")
}

// Two that send the same lines would send them twice.
func TestASecondShipperIsRefused(t *testing.T) {
	c := newCLI(t)
	log := c.file("web.log", "1\n")
	first := c.ofLog(log)
	c.fails(exitUnavailable, []string{"in use by another"}, "append", "web", log, "--follow")
	first.die()
	c.ofLog(log).die()
}

// What was forgotten does not come back while the file still has it.
func TestAFollowedFileBringsNothingBack(t *testing.T) {
	s := newShipped(t)
	s.write("a secret", "another one")
	s.again(s.forget)
	s.write("3")
	s.forget()
	s.write("4")
	s.wantText(s.end(), "was deleted since lines were sent")
}

// What an older copy of the store lacks is sent again.
func TestAFollowedFileFillsUpAnOlderCopy(t *testing.T) {
	s := newShipped(t)
	s.write("1", "2")
	older := filepath.Join(t.TempDir(), "older")
	s.again(func() { s.must(os.CopyFS(older, os.DirFS(s.dir))) })
	s.write("3")
	s.again(func() { s.must(os.Rename(s.log, s.log+".1")) })
	s.write("4")
	s.again(func() {
		s.must(os.RemoveAll(s.dir))
		s.must(os.Rename(older, s.dir))
	})
	s.write("5")
	s.wantText(s.end(), "sent again")
}

// Lines wait while a server is away, also where the file is rotated meanwhile.
func TestAFollowedFileWaitsForAServer(t *testing.T) {
	needSignals(t)
	c := newCLI(t)
	server := c.serve()
	s := server.away().ships("--state", filepath.Join(t.TempDir(), "state"))
	s.write("1", "2")
	s.only("and a ")
	server.kill()
	s.only("half\n")
	s.want = append(s.want, "and a half")
	server = c.serve("--listen", server.Address)
	s.write("4")
	server.kill()
	for _, line := range []string{"6", "5"} {
		s.only(line + "\n")
		s.must(os.Rename(s.log, s.log+"."+line))
		s.want = append(s.want, line)
	}
	s.end()
	s.begin()
	c.serve("--listen", server.Address)
	s.write("7")
	s.end()
}

// A line that no record can hold does not keep the others.
func TestAFollowedFileWithALineThatIsTooLong(t *testing.T) {
	s := newShipped(t, "--max-record", "1KiB")
	s.only("1\n2\n3 " + strings.Repeat("x", 2000) + "\n4\n")
	s.want = []string{"1", "2", "4"}
	s.arrived()
	s.wantText(s.end(), "left out a line of 2 KiB")
}

// What lasts is told once, and that it is over. What comes back soon is not told again, as where a server is slow.
func TestWhatKeepsAFollowedFileIsTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said bytes.Buffer
		s := &troubles{note: (&app{err: &said}).note}
		s.complain(t.Context(), "aof: a moment\n")
		if s.works(&said, "aof: note: of the store\n"); said.String() != "aof: note: of the store\n" {
			t.Errorf("it said %q", said.String())
		}
		said.Reset()
		for round := range 3 {
			if round == 2 {
				<-time.After(againAfter)
			}
			for i := range 4 {
				s.complain(t.Context(), fmt.Sprintf("aof: note: of the store\naof: no answer for %d s\n     do something\n", i))
				<-time.After(quietMoment)
			}
			s.works(&said, "")
			s.works(&said, "")
		}
		want := "aof: note: no answer for 1 s. The lines wait in the file, and are sent when that is over\naof: note: the lines are being sent again\n"
		if said.String() != want+want {
			t.Errorf("it said %q, want %q", said.String(), want+want)
		}
	})
}

// What is no text of bytes is told once.
func TestAFollowedFileIsUTF16(t *testing.T) {
	c := newCLI(t)
	s := c.ofLog(c.file("ERRORLOG", "\xff\xfe1\x00\n\x002\x00\n\x00"))
	c.sends(s)
	c.writes(s, "3\x00\n\x00")
	if said := fmt.Sprint(s.err); strings.Count(said, "UTF-16 text") != 1 {
		t.Errorf("it said %s", said)
	}
}

// A time does not spread to other lines.
func TestEventTimesOfLines(t *testing.T) {
	const log = "2026-12-22T10:00:00Z a\n\tat main\nI1222 10:00:01 b\n  2026-12-22T10:00:00Z c\n"
	for name, sent := range map[string]func(c *cli){
		"followed": func(c *cli) { c.sends(c.ofLog(c.file("web.log", log))) },
		"appended": func(c *cli) { c.okPipe(log, "append", "web", "--event-time") },
	} {
		c := newCLI(t)
		sent(c)
		var got []bool
		for line := range strings.Lines(c.ok("cat", "web", "--format", "json")) {
			got = append(got, strings.Contains(line, `"event_time":"2026-12-22T10:00:00Z"`))
		}
		if want := []bool{true, false, false, true}; !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

func TestFollowingAFileIsRefused(t *testing.T) {
	c := newCLI(t)
	log := c.file("web.log", "1\n")
	other := c.file("state", `{"stream":"other"}`)
	for _, row := range []struct {
		code int
		text string
		args []string
	}{
		{exitUsage, "the name of one file", []string{"web"}},
		{exitUsage, "the name of one file", []string{"web", "-"}},
		{exitUsage, "the name of one file", []string{"web", log, log}},
		{exitUsage, "--skip has no meaning with --follow", []string{"web", log, "--skip", "1"}},
		{exitUsage, "/*.log\" is a pattern", []string{"web", filepath.Dir(log) + "/*.log"}},
		{exitUsage, "is no regular file", []string{"web", filepath.Dir(log)}},
		{exitUsage, "the stream name is empty", []string{"", log}},
		{exitUsage, "was sent to stream other", []string{"web", log, "--state", other}},
		{exitDamage, "does not say how far", []string{"web", log, "--state", log}},
		{exitNotFound, "cannot be noted", []string{"web", log, "--state", filepath.Join(log+"s", "state")}},
	} {
		c.fails(row.code, []string{row.text}, append([]string{"append", "--follow"}, row.args...)...)
	}
}
