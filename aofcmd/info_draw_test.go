package aofcmd

import (
	"bytes"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/aof2/aof"
)

// widest is the length of the longest line.
func widest(text string) (n int) {
	for line := range strings.Lines(text) {
		n = max(n, utf8.RuneCountInString(strings.TrimSuffix(line, "\n")))
	}
	return n
}

func TestInfoDrawsHowMuchIsInWhichTier(t *testing.T) {
	t.Parallel()
	var b bytes.Buffer
	tiers := []tierBytes{{aof.TierHot, 64 << 20}, {aof.TierWarm, 1}, {aof.TierCold, 64 << 20}}
	screen{width: 50}.drawTiers(&b, tiers...)
	if want := `
hot   ████████████                64.0 MiB   50 %
warm  ▓                                1 B    0 %
cold  ░░░░░░░░░░░░                64.0 MiB   50 %

`[1:]; b.String() != want {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}
	for width := range 200 {
		b.Reset()
		screen{width: width}.drawTiers(&b, tiers...)
		if n := widest(b.String()); n >= max(width, 1) || n > 0 != (width >= 36) {
			t.Errorf("%d columns on a terminal of %d:\n%s", n, width, b.String())
		}
	}
	b.Reset()
	screen{width: 80}.drawTiers(&b, tierBytes{aof.TierHot, 0})
	if b.Len() > 0 {
		t.Errorf("of nothing it draws %q", b.String())
	}
}

func TestInfoDrawsWhereTheRecordsOfAStreamAre(t *testing.T) {
	t.Parallel()
	parts := []aof.PlaceInfo{
		{First: 11, Last: 30, Tier: aof.TierCold}, {First: 31, Last: 40, Tier: aof.TierWarm}, {First: 41, Last: 41}, {First: 42, Last: 50, Tier: aof.TierHot},
	}
	var b bytes.Buffer
	screen{width: 57}.drawStream(&b, parts)
	if want := `
seq 11  ░░░░░░░░░░░░░░░░░░░░▓▓▓▓▓▓▓▓▓▓×█████████  seq 50
        ░ cold  ▓ warm  █ hot  × damaged

`[1:]; b.String() != want {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}
	b.Reset()
	screen{width: 57, colour: true}.drawStream(&b, parts)
	if got := b.String(); !strings.Contains(got, "\x1b[34m░░") || !strings.Contains(got, "░\x1b[0m\x1b[33m▓") {
		t.Errorf("in colours: %q", got)
	}
	for width := range 100 {
		b.Reset()
		screen{width: width}.drawStream(&b, parts)
		if n := widest(strings.Split(b.String(), "\n")[0]); n >= max(width, 1) {
			t.Errorf("%d columns on a terminal of %d:\n%s", n, width, b.String())
		}
	}
}

func TestBenchDrawsHowLongOperationsTook(t *testing.T) {
	t.Parallel()
	raw, many := &latencies{}, &latencies{}
	raw.addMany(100*time.Microsecond, 800)
	raw.addMany(time.Millisecond, 200)
	many.addMany(10*time.Millisecond, 5000)
	many.add(time.Hour) // nobody would see it
	rows := []benchRow{{Name: "raw", Writers: 1, times: raw}, {Name: "append", Writers: 64, times: many}}
	var b bytes.Buffer
	screen{width: 62}.drawTimes(&b, rows)
	if want := `
raw                 █                   ▃
append, 64 writers                                          █
                    '100us              '1ms
`[1:]; !strings.HasPrefix(b.String(), want) {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}
	for width := range 100 {
		b.Reset()
		screen{width: width}.drawTimes(&b, rows)
		if n := widest(b.String()); n >= max(width, 1) {
			t.Errorf("%d columns on a terminal of %d:\n%s", n, width, b.String())
		}
	}
}

// Scripts read what goes into a pipe: there it is as it was.
func TestNothingIsDrawnIntoAPipe(t *testing.T) {
	t.Parallel()
	c := paced(t, start, 10)
	for _, args := range [][]string{{"info"}, {"info", "orders"}} {
		if out := c.ok(args...); strings.ContainsAny(out, "█\x1b") || !strings.HasPrefix(out, "stream") {
			t.Errorf("%q prints\n%s", args, out)
		}
	}
}
