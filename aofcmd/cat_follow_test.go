package aofcmd

import (
	"strings"
	"syscall"
	"testing"

	"github.com/aof2/aof"
)

// A stream is followed while another program has the store: whatever that appends is
// printed once and in order, until what was asked for is there or somebody stops it.
func TestAStreamOfARunningProgramIsFollowed(t *testing.T) {
	t.Parallel()
	needSignals(t)
	c := ten(t)
	c.writing(&aof.Options{HotFileSize: aof.MinHotFileSize}, func(orders *aof.Stream) {
		appendAll := func(records ...string) {
			for _, r := range records {
				if _, err := orders.Append(t.Context(), []byte(r)); err != nil {
					t.Fatal(err)
				}
			}
		}
		endless := c.start("cat", "orders", "-f", "--read-only", "--last", "1")
		ends := c.start("cat", "orders", "-f", "--read-only", "--from", "10", "--to", "13", "--format", "json")
		wants := func(records ...string) {
			for _, want := range records {
				if got := endless.line(); got != want {
					t.Fatalf("got %.20q, want %.20q", got, want)
				}
			}
		}
		wants("10")
		appendAll("11")
		wants("11")
		large := strings.Repeat("x", 10_000) // so that the next files are begun
		appendAll(large, large, large, "15")
		wants(large, large, large, "15")
		if r := ends.wait(); r.code != exitDone || strings.Count(r.stdout, "\n") != 4 || !strings.HasPrefix(r.stdout, `{"seq":10,`) || !strings.Contains(r.stdout, `{"seq":13,`) {
			t.Errorf("exit code %d, %d bytes, stderr:\n%s", r.code, len(r.stdout), r.stderr)
		}
		if err := orders.TrimBefore(t.Context(), 15); err != nil {
			t.Fatal(err)
		}
		appendAll("16")
		wants("16")
		r := endless.signal(syscall.SIGINT)
		c.wantFailure(r, interrupted, "interrupted: 7 records printed, the last was seq 16", "continue with --from 17")
		if strings.Contains(r.stderr, "aof: note: ") {
			t.Errorf("it is no news that a program uses the store:\n%s", r.stderr)
		}
	})
}

// What cannot be followed is refused as it is without -f.
func TestFollowingWhatIsNotThere(t *testing.T) {
	t.Parallel()
	c := ten(t)
	c.fails(exitNotFound, []string{"there is no stream others"}, "cat", "others", "-f", "--read-only")
	c.fails(exitUsage, []string{"--from 20 is beyond the end"}, "cat", "orders", "-f", "--read-only", "--from", "20")
	if got := c.ok("cat", "orders", "-f", "--read-only", "--limit", "2"); got != "1\n2\n" {
		t.Errorf("got %q", got)
	}
}
