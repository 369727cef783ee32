package aofcmd

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
)

// forget deletes a stream, or the older part of it, and says what it cannot see; a second time there is nothing left.
func TestForget(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("1\n2\n3\n", "append", "orders")
	c.okPipe("a\nb\nc\n", "append", "user-7")
	if got := c.ok("forget", "user-7", "--before", "3", "--json"); got != `{"stream":"user-7","id":2,"removed":2}`+"\n" {
		t.Errorf("printed %s", got)
	}
	if got := c.ok("cat", "user-7"); got != "c\n" {
		t.Errorf("left %q", got)
	}
	if got := c.ok("forget", "user-7"); !strings.Contains(got, "with 1 record") || !strings.Contains(got, "backups") {
		t.Errorf("printed %s", got)
	}
	if got := c.ok("cat", "orders"); got != "1\n2\n3\n" {
		t.Errorf("the other stream: %q", got)
	}
	c.fails(exitNotFound, []string{"there is no stream user-7 in " + c.dir +
		", and nothing is left of a deleted stream with that name", "nothing is left to do"}, "forget", "user-7")
	c.ok("forget", "--id", "2") // as whoever was interrupted repeats it
	if got := c.ok("forget", "--id", "2", "--dry-run"); !strings.HasPrefix(got,
		"stream 2: no file in this store and no object in its bucket is known") {
		t.Errorf("of what is forgotten: %s", got)
	}
	c.fails(exitNotFound, []string{"7"}, "forget", "--id", "7")
	c.fails(exitUsage, []string{"beyond the end"}, "forget", "orders", "--before", "9")
	c.fails(exitUsage, []string{"requires a stream"}, "forget")
}

// Where hot_only keeps the records of others in the same file, the advice is to leave it out, and that helps.
func TestForgetWithHotOnly(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("1\n", "append", "orders", "--hot-only")
	c.okPipe("a\n", "append", "user-7", "--hot-only")
	c.fails(exitUsage,
		[]string{"hot_only prevents compression", "may still be in journal/", "turn off hot_only", "continue with " +
			"`aof forget --id 2`"}, "forget", "user-7", "--hot-only")
	if got := c.ok("forget", "--id", "2"); !strings.Contains(got, ": erased") {
		t.Errorf("printed %s", got)
	}
}

// An error is to be read: it counts files where there are many.
func TestFewOfManyFilesAreNamed(t *testing.T) {
	t.Parallel()
	files := strings.Fields("a b c d e f g")
	for want, left := range map[string]aof.RemainsError{
		"a, b, x": {Files: files[:2], Objects: []string{"x"}},
		"7 files and 1 object in the bucket, such as a, b, c": {Files: files, Objects: []string{"x"}},
		"7 objects in the bucket, such as a, b, c":            {Objects: files},
	} {
		if got := holders(&left); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// Whoever forgets something on a nearly full disk is told before what that takes.
func TestADryRunSaysWhatRoomForgettingTakes(t *testing.T) {
	t.Parallel()
	for free, want := range map[int64]string{2 << 20: "up to 3 MiB of disk space, and 2 MiB are free: " +
		"free some first if you can\n", 4 << 20: "of disk space, and 4 MiB are free\n"} {
		var b strings.Builder
		forgetPlan{Files: []string{"journal/1"}, Needs: 3 << 20, Free: free}.text(&b)
		if !strings.Contains(b.String(), want) {
			t.Errorf("no %q in %s", want, &b)
		}
	}
}

// Work that takes long says why, once, and that is over when the work is.
func TestWhatTakesLongSaysWhy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		told := 0
		done := unlessSoon(longWait, func() { told++ })
		done()
		done = unlessSoon(longWait, func() { told++ })
		<-time.After(2 * longWait) // virtual
		if done(); told != 1 {
			t.Errorf("told %d times", told)
		}
	})
}

// Several streams are forgotten at once, with a line for each. What is not there is told at the end, and keeps no other from going.
func TestForgetSeveral(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	for _, name := range []string{"orders", "user-7", "user-8", "user-9"} {
		c.okPipe("1\n2\n", "append", name)
	}
	c.fails(exitUsage, []string{"only with one stream"}, "forget", "user-7", "user-8", "--before", "2")
	if got := c.ok("forget", "user-7", "user-8", "--dry-run", "--json"); strings.Count(got, "\n") != 2 {
		t.Errorf("planned %s", got)
	}
	if got := c.ok("forget", "user-7", "user-8", "--json"); got != `{"stream":"user-7","id":2,"removed":2}`+"\n"+`{"stream":"user-8","id":3,"removed":2}`+"\n" {
		t.Errorf("printed %s", got)
	}
	c.fails(exitNotFound, []string{"of these streams: user-7 nobody. All others are erased"}, "forget", "user-7",
		"user-9", "nobody")
	if got := c.ok("ls"); !strings.Contains(got, "orders") || strings.Contains(got, "user") {
		t.Errorf("left %s", got)
	}
}

// A backup is cleared without the bucket that its settings name: the objects there are the original's, which keeps its bucket.
func TestForgetInABackup(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	bucket, copied := "file://"+t.TempDir(), t.TempDir()
	c.okPipe("a\n", "append", "user-1", "--cold", bucket)
	c.okPipe("b\n", "append", "user-2", "--cold", bucket)
	c.ok("upload", "--cold", bucket)
	c.ok("backup", copied, "--all", "--cold", bucket)
	if got := c.ok("forget", "user-2", "--dir", copied, "--cold", bucket); !strings.Contains(got, "no file of this backup") || !strings.Contains(got, "run `aof forget` there too") {
		t.Errorf("printed %s", got)
	}
	c.ok("forget", "--id", "2", "--dir", copied)
	if got := c.ok("cat", "user-1", "--dir", copied); got != "a\n" {
		t.Errorf("the other stream: %q", got)
	}
	c.okPipe("c\n", "append", "user-1", "--cold", bucket)
	c.ok("upload", "--cold", bucket)
	if got := c.ok("forget", "user-2", "--cold", bucket); !strings.Contains(got, "no object in its bucket") {
		t.Errorf("the original: %s", got)
	}
}

func TestRemovingATopicNamesItsOtherPartitions(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	for _, name := range []string{"a", "a#1", "b", "b#1", "c", "c#1", "d", "d#1"} {
		c.okPipe("x\n", "append", name)
	}
	c.wantText(c.run("rm", "a").stderr, "a#1", "remains. If")
	c.wantText(c.run("forget", "b").stderr, "b#1", "remains. If")
	r := c.run("forget", "c", "d", "d#1")
	if c.wantText(r.stderr, "c#1", "remains. If"); strings.Contains(r.stderr, "d#1") {
		t.Errorf("d#1 was erased too: %s", r.stderr)
	}
}
