package aofcmd

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object/objecttest"
)

// volatile is what differs from run to run, and from a store that is opened for each verb to one that stays open: times, sizes of files
// and which file is which.
var volatile = regexp.MustCompile(`\S+ \S+ of disk space freed|no disk space was freed yet: .*|\d+(\.\d+)? (s|B|KiB|MiB)\b|"seconds":[0-9.e-]+|"(bytes|disk_bytes|data_bytes|freed\w*)":\d+|\d{16}\.aof|cursor":"[^"]*|--after \S+|\d{4}-\d\d-\d\d[T ][0-9:.]+Z?`)

// stateRuns matches the run of numbered requests in a file, and the ids of streams, which that stream shifts.
var stateRuns = regexp.MustCompile(`\{"stream":"_aof\.clients[^}]*\},|("stream":"[^"]*"),"id":\d+`)

// embed has this process open the store, as any program does.
func (c *cli) embed(o *aof.Options) *aof.Store {
	c.t.Helper()
	store, err := aof.Open(c.t.Context(), c.dir, o)
	if err != nil {
		c.t.Fatal(err)
	}
	verbs, err := ServeLocal(store, c.dir)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() {
		if err := errors.Join(verbs.Close(), store.Close()); err != nil {
			c.t.Error(err)
		}
	})
	return store
}

// Each verb does and prints the same, and exits in the same way, whether the store is closed, served, or open in some other program.
func TestVerbsAreTheSameBesideAProgram(t *testing.T) {
	t.Parallel()
	alone, served, embedded := newCLI(t), newCLI(t), newCLI(t)
	served.serve("--listen", "none")
	away := newCLI(t).serve("--remote-admin").away()
	embedded.embed(nil)
	text := filepath.Join(t.TempDir(), "text")
	if err := os.WriteFile(text, []byte("from\na file"), 0o600); err != nil {
		t.Fatal(err)
	}
	clean := func(c *cli, r result) string {
		out := strings.ReplaceAll(r.stdout+"--\n"+r.stderr, cmp.Or(c.server, c.dir), "DIR")
		return volatile.ReplaceAllString(stateRuns.ReplaceAllString(out, "$1"), "#")
	}
	for _, row := range []struct {
		stdin string
		args  string
	}{
		{"one\ntwo\nthree\n", "append orders"},
		{"", "append orders"},
		{"four", "append orders --json --expect-next 4"},
		{"five", "append orders --expect-next 4"},
		{"\x00\x00\x00\x09x", "append orders --length-prefixed"},
		{"last", "append orders " + text + " -"},
		{"", "append orders " + text + " " + text + ".missing"},
		{"x", "append a\x01b"},
		{"", "cat orders"},
		{"", "cat orders --format json --from 2 --to 3"},
		{"", "cat orders --last 1 --cursor"},
		{"", "cat orders --from 99"},
		{"", "cat missing"},
		{"", "trim orders --before 3 --json"},
		{"", "trim orders --before 99"},
		{"", "cat orders --from 1"},
		{"", "retention set orders --max-records 1"},
		{"", "retention set orders --max-age soon"},
		{"", "retention run"},
		{"", "seal --json"},
		{"", "upload"},
		{"", "hydrate orders"},
		{"", "evict orders"},
		{"", "rm missing"},
		{"", "rm orders"},
		{"", "forget orders"},
		{"", "forget missing"},
		{"", "append"},
		{"", "apend orders"},
	} {
		args := strings.Fields(row.args)
		want := alone.pipe(row.stdin, args...)
		for how, beside := range map[string]*cli{"a server": served, "a program": embedded, "a server on another machine": away} {
			if got := beside.pipe(row.stdin, args...); got.code != want.code || clean(beside, got) != clean(alone, want) {
				t.Errorf("aof %s\nexit code %d beside %s, %d alone\nbeside: %s\nalone: %s", row.args, got.code, how, want.code, clean(beside, got), clean(alone, want))
			}
		}
	}
}

// The verb has the bucket of the program, and hears what happens to its store, although the program listens as well.
func TestAnUploadBesideAProgramWithEventsOfItsOwn(t *testing.T) {
	t.Parallel()
	c, bucket := newCLI(t), objecttest.NewMemory()
	var heard atomic.Int64
	c.embed(&aof.Options{Cold: bucket, UploadEvery: aof.Forever, OnEvent: func(e aof.Event) {
		if e.Kind == aof.EventUploaded {
			heard.Add(1)
		}
	}})
	c.okPipe("one\ntwo\n", "append", "orders")
	if got := c.ok("upload", "orders"); !strings.Contains(got, "uploaded 1 pack") || !strings.Contains(got, "up to record 2") || heard.Load() != 1 {
		t.Errorf("%s, and %d events", got, heard.Load())
	}
}

func TestAnInterruptedVerbBesideAServerSaysHowFarItCame(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.serve("--listen", "none")
	cmd := c.command("append", "orders")
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	var stderr strings.Builder
	cmd.Stderr = &stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := in.Write([]byte("one\ntw")); err != nil {
		t.Fatal(err)
	}
	for !strings.Contains(c.run("ls").stdout, " 1 ") { // until it is there
		continue
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	err = cmd.Wait()
	exit, _ := err.(*exec.ExitError) //nolint:errorlint // Wait does not wrap it
	if exit == nil || exit.ExitCode() != exitSignal+int(syscall.SIGTERM) || !strings.Contains(stderr.String(), "1 record is durable") {
		t.Errorf("%v: %s", err, stderr.String())
	}
	if got := c.ok("cat", "orders"); got != "one\n" {
		t.Errorf("%q", got)
	}
}

func TestAVerbSaysWhatTheServerCannotChange(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	s := c.serve("--listen", "none")
	c.okPipe("x", "append", "orders")
	if r := c.run("seal", "--hot-budget", "1GiB"); r.code != exitDone || !strings.Contains(r.stderr, "--hot-budget has no effect") {
		t.Errorf("%+v", r)
	}
	c.fails(exitUsage, []string{"a running program cannot change its bucket"}, "upload", "--new-bucket")
	s.kill() // its socket stays
	c.okPipe("y", "append", "orders")
	if got := c.ok("cat", "orders"); got != "x\ny\n" {
		t.Errorf("%q", got)
	}
}

// A program is restarted with the URL of an empty bucket, and goes on. What it is told beside its work has it take that, and all is there again.
func TestARunningProgramTakesANewBucket(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	former, next := "file://"+t.TempDir(), "file://"+t.TempDir()
	s := c.serve("--cold", former, "--upload-every", "none")
	c.okPipe("a", "append", "orders")
	c.ok("upload")
	s.stop()
	c.serve("--cold", next, "--upload-every", "none")
	c.okPipe("b", "append", "orders")
	c.fails(exitUnavailable, []string{"has no manifest", "`aof upload --adopt`"}, "upload")
	c.fails(exitUsage, []string{"a running program cannot change its bucket", "`aof upload --adopt`"}, "upload",
		"--new-bucket")
	c.ok("upload", "--adopt")
	restored := newCLI(t)
	restored.ok("restore", "--from", next)
	if got := restored.ok("cat", "orders"); got != "a\nb\n" {
		t.Errorf("the new bucket has %q", got)
	}
}
