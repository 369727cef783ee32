package aofcmd

import (
	"bufio"
	"errors"
	"io"
	"strings"
	"testing"
)

// answering runs the program for somebody at a terminal, who types an answer, and returns what that shows.
func (c *cli) answering(answer string, args ...string) (shown string, code int) {
	c.t.Helper()
	terminal, screen := c.terminal(80)
	if _, err := io.WriteString(screen, answer+"\n"); err != nil { // it waits there until the program reads
		c.t.Fatal(err)
	}
	cmd := c.command(args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = terminal, terminal, terminal
	all := make(chan string)
	go func() {
		b, _ := io.ReadAll(screen) // it ends with an error once nobody has the terminal any more
		all <- string(b)
	}()
	_ = cmd.Run()
	terminal.Close()
	return <-all, cmd.ProcessState.ExitCode()
}

// Whoever deletes by hand is asked, wherever the store is. Scripts are not: those tests have no terminal.
func TestWhoeverDeletesAtATerminalIsAsked(t *testing.T) {
	t.Parallel()
	beside, away := newCLI(t), newCLI(t)
	alone := newCLI(t)
	beside.serve("--listen", "none")
	away = away.serve("--remote-admin").away()
	for name, c := range map[string]*cli{"alone": alone, "beside a server": beside, "from another machine": away} {
		t.Run(name, func(t *testing.T) {
			c.t = t
			c.okPipe("one\ntwo\nthree\n", "append", "orders")
			for _, args := range [][]string{{"trim", "orders", "--before", "3", "--json"}, {"rm", "orders"}, {"forget", "orders"}} {
				shown, code := c.answering("n", args...)
				if code != exitDamage || !strings.Contains(shown, "orders: ") || !strings.Contains(shown, " records") || args[0] != "forget" && !strings.Contains(shown, "accepted from 20") || !strings.Contains(shown, "nothing was deleted") {
					t.Errorf("%q, answered with n: exit code %d\n%s", args, code, shown)
				}
			}
			if got := c.ok("cat", "orders"); got != "one\ntwo\nthree\n" {
				t.Errorf("then there is %q", got)
			}
			if shown, code := c.answering("y", "trim", "orders", "--before", "3"); code != exitDone || c.ok("cat", "orders") != "three\n" {
				t.Errorf("answered with y: exit code %d\n%s", code, shown)
			}
			if shown, code := c.answering("n", "rm", "orders", "--yes"); code != exitDone || strings.Contains(shown,
				"Continue?") {
				t.Errorf("with --yes: exit code %d\n%s", code, shown)
			}
			if shown, code := c.answering("y", "rm", "orders"); code != exitNotFound || strings.Contains(shown, "Continue?") {
				t.Errorf("without a stream: exit code %d\n%s", code, shown)
			}
		})
	}
}

// Whoever gives up records is shown those too that nobody has met yet.
func TestWhoeverGivesUpIsShownAll(t *testing.T) {
	t.Parallel()
	everywhere(t, func(t *testing.T) *cli {
		c := newCLI(t)
		c.okPipe("one\nthe second\nthree\n", "append", "orders", "--hot-only")
		c.ok("seal", "--hot-only")
		c.harm("the second")
		return c
	}, func(t *testing.T, c *cli) {
		shown, code := c.answering("y", "mend", "--give-up")
		if asked, done, _ := strings.Cut(shown, "Continue?"); code != exitDone || !strings.Contains(asked,
			"record 2 is missing") || !strings.Contains(done, "marked as lost") {
			t.Errorf("exit code %d\n%s", code, shown)
		}
	})
}

func TestGivingUpAtATerminalCoversOnlyWhatWasShown(t *testing.T) {
	t.Parallel()
	c, _ := withDamagedObject(t)
	away := c.serve("--remote-admin").away()
	terminal, screen := c.terminal(80)
	cmd := away.command("mend", "--give-up")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = terminal, terminal, terminal
	c.must(errors.Join(cmd.Start(), terminal.Close()))
	shown := bufio.NewReader(screen)
	question, _ := shown.ReadString('?')
	c.wantText(question, "no record is known to be missing", "Continue?")

	c.fails(exitDamage, []string{"corrupt"}, "cat", "ann") // the server learns of the damage after the question
	_, err := io.WriteString(screen, "y\n")
	c.must(err)
	rest, _ := io.ReadAll(shown) // it ends with an error once nobody has the terminal any more
	if cmd.Wait() == nil {
		t.Errorf("more was given up than was shown: %s", rest)
	}
	again, _ := c.answering("y", "mend", "--give-up")
	c.wantText(again, "1 to 200 are missing, formerly in packs/", "1 to 200 are missing, marked as lost")
}
