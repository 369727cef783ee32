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

	"github.com/aof2/aof/internal/follow"
)

// followedLog is a log that is appended to a stream while it is written.
type followedLog struct {
	*cli
	log, state string
	flags      []string
	want       []string
	follower   *running
}

func newFollowedLog(t *testing.T, flags ...string) *followedLog {
	t.Helper()
	needSignals(t)
	return newCLI(t).followsLog(flags...)
}

func (c *cli) followsLog(flags ...string) *followedLog {
	c.t.Helper()
	log := c.file("web.log", "")
	s := &followedLog{cli: c, log: log, state: filepath.Join(filepath.Dir(log), ".web.log.aof"), flags: flags}
	c.ok("append", "web")
	s.begin()
	return s
}

func (s *followedLog) begin() {
	s.follower = s.start(append([]string{"append", "web", s.log, "--follow", "--lock-wait", "0"}, s.flags...)...)
}

// forget removes the stream, and makes a new one for whoever waits for its records.
func (s *followedLog) forget() {
	s.t.Helper()
	for _, verb := range []string{"forget", "append"} {
		s.ok(verb, "web", "--lock-wait", "1m")
	}
	s.want = nil
}

// end ends it as a service is ended, and returns what it said.
func (s *followedLog) end() string {
	s.t.Helper()
	r := s.follower.signal(syscall.SIGTERM)
	if r.code != exitDone || r.stdout != "" {
		s.t.Errorf("%+v", r)
	}
	return r.stderr
}

// again ends it, does something meanwhile, and begins it again.
func (s *followedLog) again(do func()) {
	s.t.Helper()
	if said := s.end(); said != "" {
		s.t.Errorf("it said %s", said)
	}
	do()
	s.begin()
}

// write writes lines, and waits until the stream has them.
func (s *followedLog) write(lines ...string) {
	s.t.Helper()
	s.only(strings.Join(lines, "\n") + "\n")
	s.want = append(s.want, lines...)
	s.arrived()
}

func (s *followedLog) only(text string) {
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
func (s *followedLog) arrived() {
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

func (s *followedLog) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// Each line is there once, whatever is in it. Without its state file, all of the file is sent again.
func TestAFollowedFileGoesOnBehindWhatIsThere(t *testing.T) {
	t.Parallel()
	s := newFollowedLog(t)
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
	s.wantText(s.end(), "1 older file, rotated before this command started, is not sent")
}

// Where the settings allow no batch of the usual size, smaller ones are sent.
func TestAFollowedFileWithSmallBatches(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	text := lines(5000)
	s := c.ofLog(c.file("web.log", text), "--hot-file-size", "64KiB")
	c.sends(s)
	if got := c.ok("cat", "web"); got != text {
		t.Errorf("the stream holds %d bytes instead of %d; it said %s", len(got), len(text), &s.said)
	}
}

// Two that send the same lines would send them twice.
func TestASecondFollowerIsRefused(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	log := c.file("web.log", "1\n")
	first := c.ofLog(log)
	c.fails(exitUnavailable, []string{"in use by another"}, "append", "web", log, "--follow")
	first.Close()
	c.ofLog(log)
}

// What was forgotten does not come back while the file still has it.
func TestAFollowedFileBringsNothingBack(t *testing.T) {
	t.Parallel()
	s := newFollowedLog(t)
	s.write("a secret", "another one")
	s.again(s.forget)
	s.write("3")
	s.forget()
	s.write("4")
	s.wantText(s.end(), "was deleted after lines were sent")
}

// What an older copy of the store lacks is sent again.
func TestAFollowedFileFillsUpAnOlderCopy(t *testing.T) {
	t.Parallel()
	s := newFollowedLog(t)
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
	t.Parallel()
	needSignals(t)
	c := newCLI(t)
	server := c.serve()
	s := server.away().followsLog("--state", filepath.Join(t.TempDir(), "state"))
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
	t.Parallel()
	s := newFollowedLog(t, "--max-record", "1KiB")
	s.only("1\n2\n3 " + strings.Repeat("x", 2000) + "\n4\n")
	s.want = []string{"1", "2", "4"}
	s.arrived()
	s.wantText(s.end(), "skipped a line of 2 KiB")
}

// A time does not spread to other lines.
func TestEventTimesOfLines(t *testing.T) {
	t.Parallel()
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
	t.Parallel()
	c := newCLI(t)
	log := c.file("web.log", "1\n")
	other := c.file("state", `{"stream":"other"}`)
	for _, row := range []struct {
		code int
		text string
		args []string
	}{
		{exitUsage, "exactly one file", []string{"web"}},
		{exitUsage, "exactly one file", []string{"web", "-"}},
		{exitUsage, "exactly one file", []string{"web", log, log}},
		{exitUsage, "--skip cannot be used with --follow", []string{"web", log, "--skip", "1"}},
		{exitUsage, "/*.log\" is a pattern", []string{"web", filepath.Dir(log) + "/*.log"}},
		{exitUsage, "is not a regular file", []string{"web", filepath.Dir(log)}},
		{exitUsage, "the stream name is empty", []string{"", log}},
		{exitUsage, "to stream other", []string{"web", log, "--state", other}},
		{exitDamage, "does not contain a valid position", []string{"web", log, "--state", log}},
		{exitNotFound, "cannot be saved", []string{"web", log, "--state", filepath.Join(log+"s", "state")}},
	} {
		c.fails(row.code, []string{row.text}, append([]string{"append", "--follow"}, row.args...)...)
	}
}

// stepped is a follower of the command that a test takes from step to step.
type stepped struct {
	*follow.Follower
	app   *app
	log   string
	said  bytes.Buffer
	heard func() // called with each note, if set
}

// Write takes a note.
func (s *stepped) Write(b []byte) (int, error) {
	if s.heard != nil {
		s.heard()
	}
	return s.said.Write(b)
}

func (c *cli) ofLog(log string, flags ...string) *stepped {
	c.t.Helper()
	env := func(name string) string { return getenv(c.t, name) }
	s := &stepped{app: &app{dir: c.dir, env: env, writes: true}, log: log}
	s.app.err, s.app.at = s, atDirectory{s.app}
	cmd := s.app.appendCommand()
	c.must(cmd.ParseFlags(flags))
	cmd.PreRun(cmd, nil)
	store := newFollowedStore(s.app, "web", log)
	var err error
	s.Follower, err = follow.Open(c.t.Context(), follow.Options{Path: log, Stream: "web", Store: store, Notes: s})
	c.must(err)
	c.t.Cleanup(store.hangUp)
	c.t.Cleanup(s.Close)
	return s
}

// sends takes a follower on until it would pause.
func (c *cli) sends(s *stepped) {
	c.t.Helper()
	for more := true; more; {
		var err error
		more, err = s.Step(c.t.Context())
		c.must(err)
	}
}
