package aofcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// What cannot be read is named and left out, wherever it lies, and everything else is printed.
func TestCatGoesOnBehindWhatCannotBeReadIfAsked(t *testing.T) {
	t.Parallel()
	c, bucket := frozen(t)
	all := strings.SplitAfter(c.records("orders"), "\n")
	missing := decode[segmentsReport](t, c.ok2("segments", "orders", "--json"))
	gone := map[int]bool{}
	for i, n := 0, 0; n < 2; i++ { // two objects with others between them
		p := missing.Packs[i]
		if p.Tier != tierCold || i%2 > 0 {
			continue
		}
		if err := os.Remove(filepath.Join(bucket, filepath.FromSlash(p.Key))); err != nil {
			t.Fatal(err)
		}
		for seq := p.Runs[0].First; seq <= p.Runs[0].Last; seq++ {
			gone[int(seq)] = true
		}
		n++
	}
	want := ""
	for i, record := range all {
		if !gone[i+1] {
			want += record
		}
	}
	for _, mode := range []string{"--read-only", "--read-only=false"} {
		r := c.run("cat", "orders", "--keep-going", mode)
		c.wantFailure(r, exitDamage, "skipped seq 1 to ", "could not be read. ", "records printed, which is everything else")
		if r.stdout != want {
			t.Errorf("%s: %d bytes printed, want %d", mode, len(r.stdout), len(want))
		}
		if got := strings.Count(r.stderr, "aof: note: skipped "); got != 2 {
			t.Errorf("%s: %d gaps are named:\n%s", mode, got, r.stderr)
		}
		c.fails(exitDamage, []string{"--keep-going"}, "cat", "orders", mode)
	}
	r := c.run("cat", "orders", "--keep-going", "--local")
	c.wantFailure(r, exitUnavailable, "could not be read. ")
	if r.stdout == "" || !strings.HasSuffix(c.records("orders"), r.stdout) {
		t.Errorf("--local prints %d bytes, which are not the end of the stream", len(r.stdout))
	}
	if r := c.run("cat", "orders", "--keep-going", "--last", "1"); r.code != exitDone || r.stdout != all[len(all)-2] {
		t.Errorf("without a gap: %+v", r)
	}
}
