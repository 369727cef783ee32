package aofcmd

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aof2/aof/internal/wire"
)

// appended are records of several streams, each with its own text, in the order in which they came.
func (c *cli) appended(streams string) (lines []string) {
	c.t.Helper()
	for i, name := range strings.Fields(streams) {
		text := fmt.Sprintf("%d", i+1)
		c.okPipe(text, "append", name)
		lines = append(lines, name+"\t"+text)
	}
	return lines
}

// Several streams are printed as one, in the order in which the store accepted their records, wherever that is open.
func TestCatPrintsSeveralStreamsInTheOrderOfTheirRecords(t *testing.T) {
	t.Parallel()
	alone, served := newCLI(t), newCLI(t)
	served.serve("--listen", "none")
	away := newCLI(t).serve("--remote-admin").away()
	for how, c := range map[string]*cli{"alone": alone, "beside a server": served, "at a server": away} {
		all := c.appended("web1 db web2 web1 web1 db web2 web1 db db")
		choose := func(want string) (chosen []string) {
			for i := range strings.SplitSeq(want, " ") {
				n := 0
				if _, err := fmt.Sscan(i, &n); err == nil {
					chosen = append(chosen, all[n-1])
				}
			}
			return chosen
		}
		for args, want := range map[string]string{
			"*": "1 2 3 4 5 6 7 8 9 10", "web*": "1 3 4 5 7 8", "db web2": "2 3 6 7 9 10", "d* db": "2 6 9 10", "* --last 3": "8 9 10", "web* --last 3": "5 7 8", "* --limit 2": "1 2",
			"* --last 4 --limit 2": "7 8", "* --since 1h": "1 2 3 4 5 6 7 8 9 10", "* --until 1h": "", "* --since 2100-01-01": "", "* --read-only --last 1": "10", "* -f --limit 4": "1 2 3 4",
		} {
			if c == away && strings.Contains(args, "--read-only") {
				continue
			}
			if got := c.ok(append([]string{"cat"}, strings.Fields(args)...)...); strings.TrimSuffix(got, "\n") != strings.Join(choose(want), "\n") {
				t.Errorf("%s: cat %s prints %q, want the records %s", how, args, got, want)
			}
		}
		c.fails(exitNotFound, []string{"there is no stream x"}, "cat", "web1", "x")
		c.fails(exitNotFound, []string{`there is no stream "x*"`}, "cat", "x*")
		c.fails(exitNotFound, []string{`there is no stream "*b1"`, "only at the end of a name"}, "cat", "*b1")
		for _, flag := range []string{"--from", "--to"} {
			c.fails(exitUsage, []string{flag + " works only with one stream"}, "cat", "web1", "db", flag, "1")
		}
		if got := c.ok("cat", "db", "web1", "--length-prefixed", "--limit", "1"); got != "\x00\x00\x00\x011" {
			t.Errorf("%s: %q", how, got)
		}
		json := c.ok("cat", "*", "--format", "json", "--last", "1")
		if r := decode[wire.Record](t, json); r.Name != "db" || r.Seq != 4 || *r.Data != "10" {
			t.Errorf("%s: %s", how, json)
		}
		c.okPipe(json, "append", "copy", "--format", "json")
	}
}

// A star is also a character like any other: where a stream is named so, it alone is meant.
func TestAStreamMayBeNamedWithAStar(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.appended("a* ab")
	if got := c.ok("cat", "a*"); got != "1\n" {
		t.Errorf("%q", got)
	}
}

// Whoever may read some streams sees those among all, and is told where one that is named is not among them.
func TestCatPrintsThoseStreamsThatSomebodyMayRead(t *testing.T) {
	t.Parallel()
	f := newFar(t, nil)
	if r := run(t, f.url, "read:orders", "", "cat", "*"); r.code != exitDone || r.stdout != "orders\tone\n" {
		t.Errorf("%+v", r)
	}
	if r := run(t, f.url, "read:orders", "", "cat", "orders", "secret"); r.code != exitUnavailable || r.stdout != "" || !strings.Contains(r.stderr, `the permission "read" for stream "secret"`) {
		t.Errorf("%+v", r)
	}
	if r := run(t, f.url, "read:orders", "", "cat", "s*"); r.code != exitNotFound || r.stdout != "" {
		t.Errorf("%+v", r)
	}
}

// Streams are followed together, also those that are made meanwhile.
func TestSeveralStreamsAreFollowed(t *testing.T) {
	t.Parallel()
	alone, served := newCLI(t), newCLI(t)
	served.serve("--listen", "none")
	away := newCLI(t).serve().away()
	for how, c := range map[string]*cli{"alone": alone, "beside a server": served, "at a server": away} {
		c.appended("a b")
		follower := c.start("cat", "*", "-f", "--last", "1", "--limit", "4")
		if got := follower.line(); got != "b\t2" {
			t.Errorf("%s: it begins with %q", how, got)
		}
		for _, want := range c.appended("a new b") {
			if got := follower.line(); got != want {
				t.Errorf("%s: %q, want %q", how, got, want)
			}
		}
		if r := follower.wait(); r.code != exitDone || r.stdout != "" || r.stderr != "" {
			t.Errorf("%s: %+v", how, r)
		}
	}
}

// What cannot be read of one stream keeps none of the others from being printed, if that is asked for.
func TestCatOfSeveralStreamsGoesOnBehindDamage(t *testing.T) {
	t.Parallel()
	c, _ := frozen(t)
	c.okPipe("more", "append", "zebra")
	r := c.run("cat", "*", "--local")
	c.wantFailure(r, exitUnavailable, "--keep-going")
	r = c.run("cat", "*", "--local", "--keep-going")
	c.wantFailure(r, exitUnavailable, "skipped seq 1 to ", "could not be read. ")
	if !strings.HasSuffix(r.stdout, "\nzebra\tmore\n") || strings.Count(r.stdout, "\norders\t") == 0 {
		t.Errorf("%d bytes printed: %.100q", len(r.stdout), r.stdout)
	}
}

// One cursor is enough to go on with several streams, in any form and wherever the store is open.
func TestCatOfSeveralStreamsGoesOnAtACursor(t *testing.T) {
	t.Parallel()
	alone, served := newCLI(t), newCLI(t)
	served.serve("--listen", "none")
	for how, c := range map[string]*cli{"alone": alone, "beside a server": served} {
		all := c.appended("a b a c")
		r := c.run("cat", "*", "--cursor", "--limit", "2")
		_, cursor, found := strings.Cut(strings.TrimSpace(r.stderr), "--after ")
		if r.code != exitDone || !found {
			t.Fatalf("%s: %+v", how, r)
		}
		if got := c.ok("cat", "*", "--after", cursor); got != all[2]+"\n"+all[3]+"\n" {
			t.Errorf("%s: it goes on with %q", how, got)
		}
		if got := c.ok("cat", "c", "--after", cursor); got != "4\n" {
			t.Errorf("%s: one stream goes on with %q", how, got)
		}
		line := decode[wire.Record](t, c.run("cat", "*", "--cursor", "--format", "json", "--after", cursor, "--limit", "1").stdout)
		if got := c.ok("cat", "*", "--after", line.Cursor, "--read-only"); got != all[3]+"\n" {
			t.Errorf("%s: behind the cursor of a line comes %q", how, got)
		}
		if got := c.ok("cat", "*", "--last", "0"); got != "" {
			t.Errorf("%s: %q", how, got)
		}
		other := newCLI(t)
		other.appended("a b a c")
		other.fails(exitDamage, []string{"does not match the cursor", "from another store"}, "cat", "*", "--after", cursor)
		c.fails(exitUsage, []string{"--from works only with one stream"}, "cat", "x*", "--from", "1")
	}
}

// Whoever comes back again and again is told of no fault when the streams have gone that there were, and goes on with those that begin.
func TestCatBehindACursorMayMeetNoStream(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.appended("a b1")
	_, first := c.seenOf("b*")
	c.ok("rm", "b1", "--yes")
	records, cursor := c.seenOf("b*", "--after", first)
	if records != "" {
		t.Errorf("%q", records)
	}
	c.fails(exitNotFound, []string{"there is no stream b1"}, "cat", "b1", "a", "--after", cursor)
	c.appended("b2")
	if got := c.ok("cat", "b*", "--after", cursor); got != "b2\t1\n" {
		t.Errorf("%q", got)
	}
}

// What is printed of records stays the same for ever, wherever they are by then: so a checksum of it proves that nothing was changed.
func TestWhatIsPrintedOfRecordsStaysTheSame(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.appended("access.a access.b access.a other")
	cat := []string{"cat", "access*", "--since", "1h", "--format", "json"}
	want := c.ok(cat...)
	c.ok("seal")
	elsewhere := filepath.Join(t.TempDir(), "copy")
	c.ok("backup", elsewhere)
	for _, args := range [][]string{cat, append(cat, "--dir", elsewhere)} {
		if got := c.ok(args...); got != want || strings.Count(want, "\n") != 3 {
			t.Errorf("%q prints %q, want %q", args, got, want)
		}
	}
}
