package aofcmd

import (
	"strings"
	"testing"
)

// Streams of a server are followed over its crash, and only those that were asked for. It may have a bucket.
func TestSeveralStreamsAreFollowedOverACrash(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	cold := fileURL(t.TempDir())
	server := c.serve("--cold", cold)
	away := server.away()
	away.appended("a db x")
	follower := away.start("cat", "a", "d*", "-f", "--last", "1", "--limit", "3", "--cursor")
	if got := follower.line(); got != "db\t2" {
		t.Errorf("it begins with %q", got)
	}
	server.kill()
	c.serve("--cold", cold, "--listen", server.Address)
	all := away.appended("x a xd d2")
	for _, want := range []string{all[1], all[3]} {
		if got := follower.line(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	if r := follower.wait(); r.code != exitDone || !strings.Contains(r.stderr, "note: continue with --after ") {
		t.Errorf("%+v", r)
	}
	for _, flag := range []string{"--keep-going", "--local"} {
		if got := away.ok("cat", "a*", "-f", "--limit", "2", flag); got != "a\t1\na\t2\n" {
			t.Errorf("%s: %q", flag, got)
		}
	}
}

func TestWhichStreamsOfAServerAreFollowed(t *testing.T) {
	t.Parallel()
	c := newCLI(t).serve().away()
	c.followsWhatComes("first")
	c.appended("a* ab")
	if got := c.ok("cat", "a*", "-f", "--limit", "1"); got != "1\n" {
		t.Errorf("a stream that is named with a star: %q", got)
	}
	c.fails(exitNotFound, []string{"there is no stream x"}, "cat", "ab", "x", "-f")
	c.followsWhatComes("new")
}

// followsWhatComes follows all streams from their end, and expects the next record.
func (c *cli) followsWhatComes(record string) {
	c.t.Helper()
	follower := make(chan result)
	go func() { follower <- c.run("cat", "*", "-f", "--last", "0", "--limit", "1") }()
	for {
		c.okPipe(record, "append", "b")
		select {
		case r := <-follower:
			if r.code != exitDone || r.stdout != "b\t"+record+"\n" {
				c.t.Errorf("behind the last record: %+v", r)
			}
			return
		default: // it may not have begun
		}
	}
}
