package aofcmd

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"testing"
)

// Each command is a process of its own: what it removes has gone when it ends, and not when somebody appends again.
func TestTheRoomOfWhatIsRemovedComesBack(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	small := []string{"--hot-file-size", "1MiB"}
	text := strings.Repeat(strings.Repeat("x", 1023)+"\n", 5<<10)
	const most = 4 << 20 // the open file, two that stand ready, and snapshots
	for round := range 3 {
		c.okPipe(text, append([]string{"append", "orders"}, small...)...)
		next := decode[infoReport](t, c.ok("info", "orders", "--json")).Next
		r := decode[trimReport](t, c.ok(append([]string{"trim", "orders", "--json", "--before", fmt.Sprint(next)}, small...)...))
		if after := decode[segmentsReport](t, c.ok("segments", "--json")); r.Freed < 3<<20 || after.DiskBytes > most {
			t.Errorf("round %d: %d bytes freed, %d are left in %+v", round, r.Freed, after.DiskBytes, after.Others)
		}
	}
	c.okPipe(text, append([]string{"append", "orders"}, small...)...)
	if got := c.ok(append([]string{"rm", "orders"}, small...)...); !strings.Contains(got, " MiB of disk space freed\n") {
		t.Errorf("got %s", got)
	}
	c.okPipe("1\n2\n", append([]string{"append", "few"}, small...)...)
	c.wantText(c.ok(append([]string{"trim", "few", "--before", "2"}, small...)...), "\nno disk space was freed yet: ")
}

// Nobody can trim a store that an append has for itself: who waits there for room is told what for.
func TestAnAppendThatWaitsForRoomSaysSo(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	cmd := c.command("append", "orders", "--hot-only", "--hot-file-size", "1MiB", "--hot-budget", "6MiB", "--when-full", "wait")
	cmd.Stdin = strings.NewReader(strings.Repeat(strings.Repeat("x", 1023)+"\n", 10<<10))
	stderr, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(stderr)
	if lines.Scan(); !strings.Contains(lines.Text(),
		"waiting for space: stop this command, and trim streams or raise hot_budget") {
		t.Errorf("it says %q", lines.Text())
	}
	_ = cmd.Process.Signal(os.Interrupt)
	for lines.Scan() { // how far it came
	}
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != exitSignal+2 {
		t.Errorf("it ended with %v", err)
	}
}
