package aofcmd

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof/internal/wire"
)

func TestTopShowsAStoreThatIsServed(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	if r := c.run("top"); r.code != exitUnavailable || !strings.Contains(r.stderr, "no program is serving the store") {
		t.Errorf("without a server: %+v", r)
	}
	s := c.serve()
	s.gives(201, "POST", "/v1/streams/orders/records?create=true", "a")
	for _, want := range []string{"All is well.", "append p99", "no bucket: " +
		"all records are only on this disk", "orders "} {
		if out := c.ok("top"); !strings.Contains(out, want) {
			t.Errorf("it does not say %q: %s", want, out)
		}
	}
	if out := c.ok("top", "--json"); !strings.Contains(out, `"findings":[]`) {
		t.Errorf("as JSON: %s", out)
	}
}

// The picture of an hour under load, with everything that can be said.
func TestTopDrawsTheLastHour(t *testing.T) {
	t.Parallel()
	noon := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	s := &sight{where: "d", width: 60, seconds: 10, now: wire.Now{
		Time: noon.Format(time.RFC3339Nano), Records: 500, Bytes: 5 << 20, FullSeconds: 7200, DiskSize: 100 << 30, DiskFree: 50 << 30,
		Store:    wire.Store{Bucket: true, OnlyRecords: 7, OnlySeconds: 90, Waiting: 2, HotRoom: wire.Room{Needed: 1 << 20, Limit: 4 << 20}},
		Findings: []wire.Finding{{What: "Appends fail.", Why: "It is full.", Do: "Trim."}},
	}}
	s.before.Time = noon.Add(-2 * time.Second).Format(time.RFC3339Nano)
	for i := range 60 {
		s.hour = append(s.hour, wire.Sample{ID: noon.Add(time.Duration(i-59) * time.Minute).UnixMicro(), Records: uint64(i)})
	}
	var b bytes.Buffer
	s.draw(&b)
	out := b.String()
	for _, want := range []string{
		"Appends fail.\n  It is full.\n  Trim.\n", "250/s", "2.5 MiB/s", " ▁▁▁▁▂▂▂", "▇▇▇▇█████", "full in 2h", "7 records would be lost with the disk",
		"journal  ████████░░░░░░░░░░░░░░░░░░░░░░  1 MiB of 4 MiB", "disk     ███████████████░░░░░░░░░░░░░░░  50 GiB of 100 GiB",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("it lacks %q:\n%s", want, out)
		}
	}
	b.Reset()
	if err := s.show(&b); err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(strings.TrimPrefix(b.String(), "\x1b[H")) {
		if n := len([]rune(strings.TrimSuffix(strings.TrimSuffix(line, "\x1b[J"), "\x1b[K\n"))); n > s.width {
			t.Errorf("a line of %d characters on a terminal of %d: %q", n, s.width, line)
		}
	}
}

// What nobody knows is no 0: how fast records come before there is anything to compare with, and what was while no program had the store open.
func TestTopSaysWhatIsNotKnown(t *testing.T) {
	t.Parallel()
	noon := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	ago := func(minutes int) string { return wire.Moment(noon.Add(-time.Duration(minutes) * time.Minute)) }
	s := &sight{now: wire.Now{Time: ago(0), Records: 500}}
	s.add(&wire.History{Seconds: 10, Since: ago(50), Gaps: []wire.Gap{{From: ago(30), To: ago(10)}}, Samples: []wire.Sample{{ID: noon.Add(-5 * time.Minute).UnixMicro(), Records: 7}}})
	draws := func(want string) {
		t.Helper()
		var b bytes.Buffer
		if s.draw(&b); !strings.Contains(b.String(), want) {
			t.Errorf("it lacks %q:\n%s", want, b.String())
		}
	}
	draws("-/s")
	s.now.FullSeconds, s.now.Store = 0.1, wire.Store{Bucket: true, OnlyRecords: 1} // which is not "none"
	draws("full in 1m at")
	draws("1 record would be lost with the disk")
	draws(strings.Repeat("·", 10) + strings.Repeat(" ", 20) + strings.Repeat("·", 20) + "    █")
	s.now.Second = &wire.Rates{Records: 12}
	draws("12/s")
	s.before, s.now.Started = wire.Now{Time: ago(1), Started: ago(40)}, ago(1) // it was started again since, and counts anew
	draws("12/s")
}

// A narrow terminal gets all of the advice, and nothing is well of a server that does not answer.
func TestTopSaysNeitherLessNorMore(t *testing.T) {
	t.Parallel()
	var b bytes.Buffer
	s := &sight{width: 20, now: wire.Now{Findings: []wire.Finding{{What: "It is full.", Do: "Remove or move other files at once."}}}}
	if err := s.show(&b); err != nil || !strings.Contains(b.String(), "  Remove or move\x1b[K\n  other files at\x1b[K\n  once.") {
		t.Errorf("got %q, %v", &b, err)
	}
	b.Reset()
	if (&sight{silent: "it is gone"}).draw(&b); strings.Contains(b.String(), "All is well") {
		t.Errorf("got %s", &b)
	}
}
