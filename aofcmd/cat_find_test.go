package aofcmd

import (
	"bufio"
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/logline"
)

const (
	failed  = "ERROR no\njava.io.IOException: Broken\n\tat a.Pay\n\tat a.Main\n"
	someLog = "INFO one\nINFO two\n" + failed + "INFO an error\nINFO four\nINFO five\nINFO pay\n"
)

func (c *cli) shows(want string, args ...string) {
	c.t.Helper()
	if got := c.ok(args...); got != want {
		c.t.Errorf("%q prints %q, want %q", args, got, want)
	}
}

func (c *cli) finds(where ...string) {
	c.t.Helper()
	for flags, want := range map[string]string{
		"--errors":                   failed,
		"--find PAY":                 failed + "INFO pay\n",
		"--find pay --errors":        failed,
		"--find pay --limit 1":       failed,
		"--find pay --last 2":        "INFO pay\n",
		"--find pay -C 1":            "INFO two\n" + failed + "INFO an error\n--\nINFO five\nINFO pay\n",
		"--find pay -C 1 --limit 1":  "INFO two\n" + failed + "INFO an error\n",
		"--find two -C 1 --since 1h": "INFO one\nINFO two\nERROR no\n",
	} {
		c.shows(want, slices.Concat([]string{"cat"}, where, strings.Fields(flags))...)
	}
	r := c.run(slices.Concat([]string{"cat", "--find", "nothing"}, where)...)
	if r.code != exitDone || r.stdout != "" || !strings.Contains(r.stderr, "no match among 10 records") {
		c.t.Errorf("without a hit: %+v", r)
	}
}

func TestHitsAreFoundWhereverTheRecordsAre(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe(someLog, "append", "web")
	c.finds("web")
	cold := fileURL(t.TempDir())
	c.ok("upload", "--cold", cold)
	c.finds("web", "--bucket", cold)
	packs, _ := filepath.Glob(filepath.Join(c.dir, "warm", "*.pack.zst"))
	c.finds("--file", packs[0])
	away := c.serve("--cold", cold).away()
	c.finds("web")
	away.finds("web")
	for _, c := range []*cli{c, away} {
		c.shows(failed, "cat", "web", "--errors", "-f", "--limit", "1")
		c.shows("web\tINFO two\n", "cat", "w*", "--find", "two", "-f", "--limit", "1")
	}
	if got := c.ok("cat", "web", "--find", "pay", "-C", "1", "--format", "json"); strings.Count(got, "\n") != 8 {
		t.Errorf("as JSON: %s", got)
	}
	c.fails(exitUsage, []string{"--around works only with a search"}, "cat", "web", "-C", "1")
	c.fails(exitUsage, []string{"is empty"}, "cat", "web", "--find", "")
	c.fails(exitUsage, []string{"at most 10000"}, "cat", "web", "--errors", "-C", "10001")
}

func TestAServerThatRunsNoVerbsSendsTheRecordsToBeSearched(t *testing.T) {
	t.Parallel()
	f, c := newFar(t, nil), newCLI(t)
	h, err := aofhttp.New(f.store, aofhttp.Options{Allow: aofhttp.Everybody})
	c.must(err)
	server := httptest.NewServer(h)
	defer server.Close()
	web, err := f.store.OpenStream(t.Context(), "web", nil)
	c.must(err)
	_, err = web.Append(t.Context(), bytes.Split([]byte(strings.TrimSuffix(someLog, "\n")), []byte("\n"))...)
	c.must(err)
	c.server = server.URL
	c.finds("web")
}

var cursorInNote = regexp.MustCompile(`--after (\S+)`)

// goesOn runs a cat behind the cursor of the last one, and returns what it prints.
func (c *cli) goesOn(after *[]string, args ...string) string {
	c.t.Helper()
	r := c.run(slices.Concat([]string{"cat", "--cursor"}, args, *after)...)
	cursor := cursorInNote.FindStringSubmatch(r.stderr)
	if r.code != exitDone || cursor == nil {
		c.t.Fatalf("%+v", r)
	}
	*after = []string{"--after", cursor[1]}
	return r.stdout
}

func TestACursorInsideATraceSkipsAndRepeatsNothing(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	after := map[string]*[]string{"web": {}, "w*": {}}
	got := map[string]string{}
	for line := range strings.Lines(someLog) {
		c.okPipe(line, "append", "web")
		for name := range after {
			got[name] += strings.ReplaceAll(c.goesOn(after[name], name, "--find", "pay", "--read-only"), "web\t", "")
		}
	}
	for name := range after {
		if got[name] != failed+"INFO pay\n" {
			t.Errorf("%s: %q", name, got[name])
		}
	}
	away := c.serve().away()
	for name := range after { // a server that sends the records
		var at []string
		away.goesOn(&at, name, "--limit", "4")
		text := away.goesOn(&at, name, "--find", "pay", "-f", "--limit", "1")
		if strings.ReplaceAll(text, "web\t", "") != failed {
			t.Errorf("%s with -f: %q", name, text)
		}
	}
}

func TestTheCursorOfALimitStaysBeforeTheNextHit(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("ERROR 1\n\tat 1\nERROR 2\nERROR 3\n", "append", "web")
	for _, name := range []string{"web", "*"} {
		var at []string
		for _, want := range []string{"ERROR 1\n\tat 1\n", "ERROR 2\n", "ERROR 3\n", ""} {
			if got := c.goesOn(&at, name, "--errors", "--limit", "1"); strings.ReplaceAll(got, "web\t", "") != want {
				t.Errorf("%s: %q, want %q", name, got, want)
			}
		}
	}
}

func TestAFollowedHitDoesNotWaitForItsTrace(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("INFO one\nERROR no\n", "append", "web")
	follower := c.start("cat", "web", "-f", "--errors", "--to", "3")
	if got := follower.line(); got != "ERROR no" {
		t.Errorf("first %q", got)
	}
	c.okPipe("\tat a\n", "append", "web")
	if got := follower.line(); got != "\tat a" || follower.wait().code != exitDone {
		t.Errorf("then %q", got)
	}
}

func TestATraceWithoutTimesGoesByItsFirstLine(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.writing(nil, func(s *aof.Stream) {
		day := time.Date(2020, 1, 1, 12, 0, 0, 0, time.UTC)
		_, err := s.AppendBatch(t.Context(), &aof.Batch{Records: []aof.Entry{
			{Data: []byte("ERROR then"), EventTime: day},
			{Data: []byte("\tat then")},
			{Data: []byte("ERROR later"), EventTime: day.AddDate(0, 0, 2)},
			{Data: []byte("\tat later")},
		}})
		c.must(err)
	})
	c.shows("ERROR then\n\tat then\n", "cat", "orders", "--errors", "--event-time", "--until", "2020-01-02")
}

// sifted gives lines, each with the name of its stream, to the hits of --find hit.
func sifted(t *testing.T, around uint64, lines func(yield func(string, []byte) bool)) (*hits, string) {
	var out strings.Builder
	o := catOptions{find: findOptions{text: "hit", given: true, around: number{value: around}}}
	p := &printer{w: bufio.NewWriter(&out), hits: newHits(&o)}
	seqs := map[string]aof.Seq{}
	for name, data := range lines {
		seqs[name]++
		r := aof.Record{Seq: seqs[name], Data: data}
		e, continues := p.hits.admit(name, 0, &r)
		if err := p.hits.take(p, e, &r, continues); err != nil {
			t.Fatal(err)
		}
	}
	if err := p.w.Flush(); err != nil {
		t.Fatal(err)
	}
	return p.hits, out.String()
}

// The model has all lines before it. Each wanted line is printed once, and those of one stream alone in their order.
func TestHitsAgreeWithAModel(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 1))
	for range 500 {
		streams, around := 1+random.IntN(3), random.IntN(4)
		var names, lines []string
		var entryOf []int
		newest, isHit := map[string]int{}, map[int]bool{}
		for i := range 40 {
			name, line := fmt.Sprint(random.IntN(streams)), fmt.Sprint("line ", i)
			if random.IntN(3) > 0 {
				line = "\t" + line
			}
			if _, known := newest[name]; !known || line[0] != '\t' {
				newest[name] = i
			}
			if random.IntN(15) == 0 {
				line, isHit[newest[name]] = line+" hit", true
			}
			names, lines, entryOf = append(names, name), append(lines, line+"\n"), append(entryOf, newest[name])
		}
		var want []string
		for i, line := range lines {
			if slices.ContainsFunc(entryOf[max(0, i-around):min(40, i+around+1)], func(e int) bool { return isHit[e] }) {
				want = append(want, line)
			}
		}
		_, out := sifted(t, uint64(around), func(yield func(string, []byte) bool) {
			for i, line := range lines {
				yield(names[i], []byte(strings.TrimSuffix(line, "\n")))
			}
		})
		got := slices.Collect(strings.Lines(out))
		if streams > 1 {
			slices.Sort(got)
			slices.Sort(want)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("-C %d of %q in %q:\n%q, want\n%q", around, lines, names, got, want)
		}
	}
}

func TestHeldRecordsAreBounded(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1 << 20, 5 << 20} {
		large := []byte("\t" + strings.Repeat("x", size))
		h, out := sifted(t, mostAround, func(yield func(string, []byte) bool) {
			for i := range 40 {
				yield(fmt.Sprint(i%10), large)
			}
			yield("0", []byte("\thit"))
		})
		held := 0
		for _, line := range h.recent.lines {
			held += cap(line.record.Data)
		}
		for _, e := range h.entries.all {
			for _, line := range e.held[:cap(e.held)] {
				held += cap(line.record.Data)
			}
		}
		if held > 2*heldBytes+size || !h.cut || !strings.HasSuffix(out, "\thit\n") {
			t.Errorf("records of %d bytes: %d are held, cut is %v", size, held, h.cut)
		}
	}
	_, out := sifted(t, 0, func(yield func(string, []byte) bool) {
		yield("", []byte("hit"))
		for range 300 {
			yield("", []byte("\tat"))
		}
	})
	if n := strings.Count(out, "\n"); n != entryLines {
		t.Errorf("a hit has %d lines", n)
	}
}

func TestOnlyThePainterWritesCodes(t *testing.T) {
	t.Parallel()
	const text = "web\tERROR \x1b[2J Pay\u202e\r\nweb\t\tat a\ndb\tWARN x\ndb\tINFO y\n"
	const want = "\x1b[2mweb\x1b[0m\t\x1b[31mERROR \\x1b[2J \x1b[7mPay\x1b[27m\\xe2\\x80\\xae\x1b[0m\n" +
		"\x1b[2mweb\x1b[0m\t\x1b[31m\tat a\x1b[0m\n\x1b[2mdb\x1b[0m\t\x1b[33mWARN x\x1b[0m\n\x1b[2mdb\x1b[0m\tINFO y\n"
	long := "x" + strings.Repeat("é", 2*paintBytes) + "\n"
	for _, chunk := range []int{1, 1 << 20} {
		var out strings.Builder
		p := &painter{to: &out, text: logline.NewFinder("pay"), named: true}
		for piece := range slices.Chunk([]byte(text+long), chunk) {
			if _, err := p.Write(piece); err != nil || len(p.line) > paintBytes {
				t.Fatal(err, len(p.line))
			}
		}
		if got := out.String(); got != want+long {
			t.Errorf("in pieces of %d: %.300q, want %q", chunk, got, want)
		}
	}
}

func TestRecordsBelongTogetherAsOnThePage(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.writing(nil, func(s *aof.Stream) {
		day := time.Date(2020, 1, 1, 12, 0, 0, 0, time.UTC)
		_, err := s.AppendBatch(t.Context(), &aof.Batch{Records: []aof.Entry{
			{Data: []byte("ERROR no"), EventTime: day},
			{Data: []byte("the card has expired")},
			{Data: []byte(" an event"), Type: "paid"},
		}})
		c.must(err)
	})
	const want = "ERROR no\nthe card has expired\n"
	c.shows(want, "cat", "orders", "--errors", "--find", "card")
	c.shows(want, "cat", "orders", "--find", "card", "--event-time", "--until", "2020-01-02")
	var at []string
	c.goesOn(&at, "orders", "--limit", "1")
	if got := c.goesOn(&at, "orders", "--find", "card"); got != want {
		t.Errorf("behind a cursor: %q", got)
	}
}
