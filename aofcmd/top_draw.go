package aofcmd

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/wire"
)

// sight is what aof top shows.
type sight struct {
	where   string
	width   int // of the terminal, 0 if it is none
	now     wire.Now
	before  wire.Now      // two seconds earlier; without a time at first
	hour    []wire.Sample // the oldest first
	known   wire.History  // without samples: about which time there are any
	seconds float64       // that a sample is about
	after   int64
	streams streamsSight
	silent  string // why there was no answer
}

type streamsSight struct {
	Streams []struct {
		wire.Stream
		Rate *float64 `json:"rate"` // nil as long as there is nothing to compare with
	} `json:"streams"`
}

func (s *sight) add(h *wire.History) {
	s.hour, s.after, s.seconds, s.known = append(s.hour, h.Samples...), h.Next, h.Seconds, *h
	s.known.Samples = nil
	for len(s.hour) > 0 && s.at().Sub(time.UnixMicro(s.hour[0].ID)) > time.Hour {
		s.hour = s.hour[1:]
	}
}

// at is when the server last answered, by its clock.
func (s *sight) at() time.Time { return parsed(s.now.Time) }

// parsed reads a time in an answer, the zero time if there is none.
func parsed(text string) time.Time {
	t, _ := time.Parse(time.RFC3339Nano, text)
	return t
}

// show draws over what stands there, and leaves nothing of that.
func (s *sight) show(w io.Writer) error {
	var b bytes.Buffer
	s.draw(&b)
	text := "\x1b[H"
	for line := range strings.Lines(b.String()) {
		if r := []rune(strings.TrimSuffix(line, "\n")); len(r) > s.width {
			line = string(r[:s.width]) + "\n"
		}
		text += strings.TrimSuffix(line, "\n") + "\x1b[K\n"
	}
	_, err := io.WriteString(w, text+"\x1b[J")
	return err
}

func (s *sight) draw(w io.Writer) {
	n := &s.now
	fmt.Fprintf(w, "%s  %s\n\n", s.where, s.at().Local().Format(time.TimeOnly))
	if s.silent == "" {
		s.say(w, "", n.Headline())
		if n.Pair != nil {
			s.say(w, "", n.Pair.Byline())
		}
	}
	if s.silent != "" {
		fmt.Fprintf(w, "NO RESPONSE  %s\n\n", human.Visible(s.silent))
	}
	if len(n.Findings) == 0 && s.silent == "" {
		fmt.Fprint(w, "All is well.\n")
	}
	for _, f := range n.Findings {
		if f.Urgent {
			f.What = "URGENT: " + f.What
		}
		s.say(w, "", f.What)
		s.say(w, "  ", f.Why)
		s.say(w, "  ", f.Do)
	}
	fmt.Fprintln(w)
	records, bytes, p99 := s.speed()
	table(w,
		fmt.Sprintf("records\t%s/s\t%s", records, s.bars(func(h *wire.Sample) float64 { return float64(h.Records) })),
		fmt.Sprintf("written\t%s/s\t%s", bytes, s.bars(func(h *wire.Sample) float64 { return float64(h.Bytes) })),
		fmt.Sprintf("append p99\t%.3g ms\t%s", p99*1000, s.bars(func(h *wire.Sample) float64 { return h.AppendP99 })),
		fmt.Sprintf("waiting\t%d\t%s", n.Waiting, s.bars(func(h *wire.Sample) float64 { return float64(h.Waiting) })),
	)
	fmt.Fprintln(w)
	s.drawRoom(w)
	fmt.Fprintln(w)
	rows := []string{"FASTEST STREAMS\t>RECORDS/S\t>RECORDS"}
	for _, st := range s.streams.Streams {
		rate := "-"
		if st.Rate != nil {
			rate = fmt.Sprintf("%.4g", *st.Rate)
		}
		rows = append(rows, fmt.Sprintf("%s\t%s\t%d", quoteName(st.Name), rate, st.Records))
	}
	table(w, rows...)
}

// say writes a text, if there is one. On a terminal it goes on in further lines, because its end is what to do.
func (s *sight) say(w io.Writer, indent, text string) {
	line := ""
	for word := range strings.FieldsSeq(text) {
		word = human.Visible(word)
		if line != "" && s.width > 0 && utf8.RuneCountInString(indent+line+word) > s.width {
			fmt.Fprintln(w, indent+strings.TrimSpace(line))
			line = ""
		}
		line += word + " "
	}
	if line != "" {
		fmt.Fprintln(w, indent+strings.TrimSpace(line))
	}
}

// speed is how many records and bytes came in a second since the last look, or by the server's word if this is the first one, "-" if that does
// not know it; and the latency in the newest sample.
func (s *sight) speed() (records, bytes string, p99 float64) {
	if n := len(s.hour); n > 0 && s.at().Sub(time.UnixMicro(s.hour[n-1].ID)) < 2*lasting(s.seconds) {
		p99 = s.hour[n-1].AppendP99
	}
	now := s.now.Second
	if took := s.at().Sub(parsed(s.before.Time)).Seconds(); s.before.Time != "" && took > 0 && s.now.Started == s.before.Started && s.now.Records >= s.before.Records {
		now = &wire.Rates{Records: float64(s.now.Records-s.before.Records) / took, Bytes: float64(s.now.Bytes-s.before.Bytes) / took}
	}
	if now == nil {
		return "-", "-", p99
	}
	return fmt.Sprintf("%.4g", now.Records), sizeText(int64(now.Bytes)), p99
}

func (s *sight) drawRoom(w io.Writer) {
	n := &s.now
	var rows []string
	level := func(name string, used, limit int64) {
		if limit > 0 {
			rows = append(rows, fmt.Sprintf("%s\t%s\t%s of %s", name, gauge(float64(used)/float64(limit)), sizeText(used), sizeText(limit)))
		}
	}
	level("journal", n.HotRoom.Needed, n.HotRoom.Limit)
	level("packs", n.WarmRoom.Needed, n.WarmRoom.Limit)
	level("disk", n.DiskSize-n.DiskFree, n.DiskSize)
	table(w, rows...)
	if n.FullSeconds > 0 {
		fmt.Fprintf(w, "full in %s at the current rate\n", spanText(lasting(n.FullSeconds), time.Minute))
	}
	switch {
	case !n.Bucket:
		fmt.Fprintln(w, "no bucket: all records are only on this disk")
	case n.OnlyRecords > 0:
		fmt.Fprintf(w, "%s would be lost with the disk\n", plural(n.OnlyRecords, "record"))
	}
}

func lasting(n float64) time.Duration { return time.Duration(n * float64(time.Second)) }

// spanText is a time in whole units, for a sentence: that has at least one, because ageText calls no time "none".
func spanText(d, unit time.Duration) string { return human.AgeLimit(max(unit, d.Round(unit))) }

const gaugeCells = 30

// gauge is a bar for a share of the whole.
func gauge(share float64) string {
	full := min(gaugeCells, max(0, int(share*gaugeCells+0.5)))
	return strings.Repeat("█", full) + strings.Repeat("░", gaugeCells-full)
}

// isKnown reports whether anybody watched at that time.
func (s *sight) isKnown(at time.Time) bool {
	for _, g := range s.known.Gaps {
		if at.After(parsed(g.From)) && at.Before(parsed(g.To)) {
			return false
		}
	}
	return s.known.Since != "" && !at.Before(parsed(s.known.Since))
}

// bars are the last hour, a minute each, as high as the highest of what the samples of a minute have.
func (s *sight) bars(pick func(*wire.Sample) float64) string {
	const minutes = 60
	var values [minutes]float64
	for i := range values {
		if !s.isKnown(s.at().Add(time.Duration(i-minutes)*time.Minute + time.Minute/2)) {
			values[i] = unknown
		}
	}
	for i := range s.hour {
		at := minutes - 1 - int(s.at().Sub(time.UnixMicro(s.hour[i].ID))/time.Minute)
		if at >= 0 && at < minutes {
			values[at] = max(values[at], pick(&s.hour[i]))
		}
	}
	return columns(values[:])
}

// unknown is a value that nobody knows.
const unknown = -1

// columns draws each value as high as its share of the highest.
func columns(values []float64) string {
	marks := []rune(" ▁▂▃▄▅▆▇█")
	most := slices.Max(values)
	var b strings.Builder
	for _, v := range values {
		if v == unknown {
			b.WriteRune('·')
			continue
		}
		i := 0
		if v > 0 {
			i = 1 + int(v/most*float64(len(marks)-2)+0.5)
		}
		b.WriteRune(marks[i])
	}
	return b.String()
}
