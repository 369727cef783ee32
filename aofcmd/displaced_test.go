package aofcmd

import (
	"io"
	"os"
	"path/filepath"
	"testing"
)

// Somebody who reads "locked" removes the file LOCK under a running program.
func TestARemovedLockLetsNobodyIn(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	first := c.start("append", "s")
	if _, err := io.WriteString(first.stdin, "one\n"); err != nil {
		t.Fatal(err)
	}
	for c.run("cat", "s", "--read-only").stdout != "one\n" { // until it is durable
		if t.Context().Err() != nil {
			t.Fatal("it never is")
		}
	}
	if err := os.Remove(filepath.Join(c.dir, "LOCK")); err != nil {
		t.Fatal(err)
	}
	c.wantFailure(c.pipe("two\n", "append", "s"), exitUnavailable, "locked", "whose file LOCK has been removed")
	if _, err := io.WriteString(first.stdin, "three\n"); err != nil {
		t.Fatal(err)
	}
	if err := first.stdin.Close(); err != nil {
		t.Fatal(err)
	}
	c.wantFailure(first.end(), exitUnavailable, "LOCK was removed", "1 record is durable", "find out what changed "+
		"the directory", "`aof append s --skip 1") // with --expect-next if the next record was accepted before that was noticed
	c.ok("verify")
}
