package aofcmd

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// script writes down a script that a page of the documentation shows.
func script(t *testing.T, page, begins string) (path string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "docs", page))
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile("(?s)```sh\n(#!/bin/sh[^\n]*\n# " + begins + ".*?)```").FindSubmatch(text)
	if m == nil {
		t.Fatalf("docs/%s has no script that begins with %q", page, begins)
	}
	path = filepath.Join(t.TempDir(), "script")
	if err := os.WriteFile(path, m[1], 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// journal stands for journalctl. Its entries are the lines of a file, and the cursor is the number of a line. It kills a server behind some of them.
const journal = `#!/bin/sh
case "$*" in
"-f -m --no-tail -a -o json") next=1 ;;
"-f -m --no-tail -a -o json --after-cursor=s="*) next=$((${7#*=s=} + 1)) ;;
*) exit 1 ;;
esac
tail -n +$next entries | head -n 100
[ -z "$SERVER" ] || kill -9 "$SERVER"
tail -n +$((next + 100)) entries
`

// entriesOf are entries of the journal, numbered from one on.
func entriesOf(from, to int) (entries string) {
	for i := from; i <= to; i++ {
		entries += fmt.Sprintf(`{"MESSAGE":"of \"__CURSOR\":\"s=1\"","__CURSOR":"s=%d","PRIORITY":"6"}`+"\n", i)
	}
	return entries
}

// An entry that was damaged as the last one of the stream is sent again. It does not keep the others.
func TestTheScriptForTheJournalGoesOnBehindDamage(t *testing.T) {
	t.Parallel()
	c, here := newCLI(t), t.TempDir()
	c.okPipe(entriesOf(1, 3), "append", "web1")
	c.harm(`"s=3"`)
	c.must(os.WriteFile(filepath.Join(here, "journalctl"), []byte(journal), 0o700))
	c.must(os.WriteFile(filepath.Join(here, "entries"), []byte(entriesOf(1, 5)), 0o600))
	cmd := exec.CommandContext(t.Context(), "sh", script(t, "logs/collecting.md", "sends the journal"), "web1")
	cmd.Dir, cmd.Env = here, append(os.Environ(), "AOF_DIR="+c.dir, "PATH="+here+":"+filepath.Dir(program)+":"+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if r := c.run("cat", "web1", "--keep-going"); r.stdout != entriesOf(1, 5) {
		t.Errorf("the stream holds %s", r.stdout)
	}
}

// Each entry of the journal arrives once, in its order, wherever the server crashes.
func TestTheScriptForTheJournalSendsEachEntryOnce(t *testing.T) {
	t.Parallel()
	c, ship, here, entries := newCLI(t), script(t, "logs/collecting.md", "sends the journal"), t.TempDir(), ""
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(here, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	write("journalctl", journal)
	server := c.serve()
	for _, crashes := range []bool{true, true, false} {
		sent := strings.Count(entries, "\n")
		entries += entriesOf(sent+1, sent+300)
		write("entries", entries)
		cmd := exec.CommandContext(t.Context(), "sh", ship, "web1")
		cmd.Dir, cmd.Env = here, append(server.away().command().Env, "PATH="+here+":"+filepath.Dir(program)+":"+os.Getenv("PATH"))
		if crashes {
			cmd.Env = append(cmd.Env, fmt.Sprint("SERVER=", server.cmd.Process.Pid))
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		ended, first := make(chan error, 1), server.cmd.Process
		go func() {
			err := cmd.Wait()
			if crashes {
				_ = first.Kill() // which is done, unless the script failed before
			}
			ended <- err
		}()
		if crashes {
			_ = server.cmd.Wait()
			server = c.serve("--listen", server.Address)
		}
		if err := <-ended; err != nil && !crashes { // after a crash, it may not know what has arrived
			t.Fatal(err)
		}
	}
	if got := c.ok("cat", "web1"); got != entries {
		t.Errorf("the stream holds %d entries: %.300q", strings.Count(got, "\n"), got)
	}
}
