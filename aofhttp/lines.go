package aofhttp

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/browse"
	"github.com/aof2/aof/internal/logline"
	"github.com/aof2/aof/internal/wire"
)

// The limits of an answer with lines.
const (
	usualLines  = 100
	mostLines   = 1000
	linePreview = 2000    // bytes of each record
	linesBytes  = 1 << 20 // of all records; the last line may exceed it
	walkBytes   = 4 << 20 // the memory of a walk, beside that of its answer
	usualBars   = 120     // at most, unless a step is asked for
)

var (
	walkParams   = []string{"names", "stream", "contains", "errors", "since", "until", "cursor"}
	linesParams  = append(slices.Clone(walkParams), "line", "at", "newer", "limit")
	countsParams = append(slices.Clone(walkParams), "step", "zone")
)

// walked says how far a request has come.
type walked struct {
	Began   string `json:"began"`
	Next    string `json:"next"`
	Ended   bool   `json:"ended"`
	Reached string `json:"reached,omitempty"`
	Bytes   int64  `json:"bytes"`
	Streams int    `json:"streams"`
	Left    int    `json:"streams_left_out,omitempty"`
}

type linesAnswer struct {
	Lines []lineAnswer `json:"lines"`
	walked

	limit   int
	records []lineRecord // of the next line
	size    int
}

type lineAnswer struct {
	Name      string       `json:"name"`
	Stream    uint32       `json:"stream"`
	First     aof.Seq      `json:"first"`
	Last      aof.Seq      `json:"last"`
	Time      string       `json:"time"`
	Level     string       `json:"level,omitempty"`
	Continues bool         `json:"continues,omitempty"`
	Damaged   bool         `json:"damaged,omitempty"`
	Records   []lineRecord `json:"records,omitempty"`
}

type lineRecord struct {
	wire.Record
	Bytes int `json:"bytes,omitempty"` // of the whole record, if this is only its beginning
}

type countsAnswer struct {
	Step    int64       `json:"step_seconds"`
	Oldest  string      `json:"oldest,omitempty"`
	Newest  string      `json:"newest,omitempty"`
	Bars    []barAnswer `json:"bars"`
	Others  int64       `json:"others,omitempty"`
	Damaged uint64      `json:"damaged,omitempty"`
	walked
}

type barAnswer struct {
	Time   string `json:"time"`
	Lines  int64  `json:"lines"`
	Errors int64  `json:"errors,omitempty"`
}

func stamp(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339Nano)
}

// Record implements browse.Taker.
func (a *linesAnswer) Record(r *aof.Record) {
	out := lineRecord{Record: wire.Record{Seq: r.Seq, Time: stamp(r.Time), EventTime: stamp(r.EventTime), Type: r.Type}}
	data := shortened(r.Data, linePreview)
	if len(data) < len(r.Data) {
		out.Bytes = len(r.Data)
	}
	if utf8.Valid(data) {
		out.Data = new(string(data))
	} else {
		out.Base64 = bytes.Clone(data)
	}
	if out.Null = r.Null; r.Key != nil && utf8.Valid(r.Key) {
		out.Key = new(string(r.Key))
	} else {
		out.KeyBase64 = r.Key
	}
	a.size += escapedSize(r.Key)
	if len(a.records) == 0 && len(r.Headers) > 0 { // those of 200 records could take many megabytes
		out.Headers = map[string]string{}
		for _, h := range r.Headers {
			out.Headers[h.Name], a.size = h.Value, a.size+len(h.Name)+len(h.Value)
		}
	}
	a.records, a.size = append(a.records, out), a.size+escapedSize(data)+besides/4
}

// escapedSize returns about how many bytes a text takes in JSON.
func escapedSize(data []byte) int {
	size := len(data)
	for _, b := range data {
		if b < ' ' || b == '<' || b == '>' || b == '&' {
			size += len(`\u0000`) - 1
		}
	}
	return size
}

// Line implements browse.Taker.
func (a *linesAnswer) Line(l browse.Line) bool {
	a.Lines = append(a.Lines, lineAnswer{
		Name: l.Stream, Stream: l.ID, First: l.First, Last: l.Last, Time: stamp(l.Time), Level: l.Level.String(),
		Continues: l.Continues, Damaged: l.Damaged, Records: a.records,
	})
	a.records = nil
	return len(a.Lines) < a.limit && a.size < linesBytes
}

// serveLines answers with the lines next to a place, the oldest first.
func serveLines(c *call) error {
	limit, _, err := c.number("limit", 1)
	if err != nil {
		return err
	}
	newer, err := c.flag("newer")
	if err != nil {
		return err
	}
	w, err := beginWalk(c, newer)
	if err != nil {
		return err
	}
	a := &linesAnswer{Lines: []lineAnswer{}, limit: int(min(cmp.Or(limit, usualLines), mostLines))}
	if err := w.Lines(c.counted(), a); err != nil && len(a.Lines) == 0 { // else the next request meets the error
		return err
	}
	if a.walked = howFar(w); !newer {
		slices.Reverse(a.Lines)
	}
	return c.answer(http.StatusOK, a)
}

// serveCounts answers with how many lines there are over time, from the newest back.
func serveCounts(c *call) error {
	step, _, err := c.number("step", 1)
	if err != nil {
		return err
	}
	zone, err := strconv.ParseInt(cmp.Or(c.query.Get("zone"), "0"), 10, 18)
	if err != nil {
		return problem("invalid", "zone must be an offset from UTC in seconds, not %.40q", c.query.Get("zone"))
	}
	w, err := beginWalk(c, false)
	if err != nil {
		return err
	}
	a := &countsAnswer{Step: int64(min(step, 1<<40)), Bars: []barAnswer{}}
	if step == 0 {
		oldest, newest, err := w.Extent(c.counted())
		if err != nil {
			return err
		}
		a.Oldest, a.Newest, a.Step = stamp(oldest), stamp(newest), stepFor(newest.Unix()-oldest.Unix())
	}
	counts, err := w.Count(c.counted(), a.Step, zone)
	if err != nil {
		return err
	}
	for _, at := range slices.Sorted(maps.Keys(counts.Bars)) {
		a.Bars = append(a.Bars, barAnswer{stamp(time.Unix(at, 0)), counts.Bars[at].Lines, counts.Bars[at].Errors})
	}
	a.Others, a.Damaged, a.walked = counts.Others.Lines, counts.Damaged, howFar(w)
	return c.answer(http.StatusOK, a)
}

// stepFor returns a round number of seconds that cuts a span into at most usualBars steps.
func stepFor(span int64) int64 {
	const day = 24 * 3600
	for _, step := range []int64{1, 2, 5, 10, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 3 * 3600, 6 * 3600, day / 2} {
		if span < step*usualBars {
			return step
		}
	}
	return (span/usualBars/day + 1) * day
}

func howFar(w *browse.Walk) walked {
	return walked{
		Began: w.Began.String(), Next: w.Cut().String(), Ended: w.Ended(), Reached: stamp(w.Reached()),
		Bytes: w.Bytes, Streams: w.Streams(), Left: w.Left,
	}
}

// beginWalk reads which lines are asked for, and where they begin.
func beginWalk(c *call, newer bool) (_ *browse.Walk, err error) {
	var q browse.Query
	text := c.query.Get("contains")
	if q.Text = logline.NewFinder(text); len(text) > mostText {
		return nil, problem("invalid", "contains must be 1 to %d bytes long", mostText)
	}
	if q.Errors, err = c.flag("errors"); err != nil {
		return nil, err
	}
	if q.Since, err = askTime(c, "since"); err != nil {
		return nil, err
	}
	if q.Until, err = askTime(c, "until"); err != nil {
		return nil, err
	}
	start, err := askStart(c)
	if err != nil {
		return nil, err
	}
	if q.Streams, err = askStreams(c); err != nil {
		return nil, err
	}
	if start.Cut != nil && c.h.paired && slices.ContainsFunc(q.Streams, start.Cut.IsAheadOf) {
		if err := notLeader(c.h.store.Turn()); err != nil { // a follower would skip lines, or repeat them
			return nil, err
		}
	}
	if err := c.Answers.Hold(walkBytes); err != nil {
		return nil, err
	}
	return browse.Begin(c.counted(), c.h.store, q, start, newer)
}

func askStart(c *call) (start browse.Start, err error) {
	if c.query.Has("cursor") {
		var ok bool
		if start.Cut, ok = browse.ParseCut(c.query.Get("cursor")); !ok {
			return start, problem("invalid", "cursor must be the began or next field of a response, not %.40q",
				c.query.Get("cursor"))
		}
		return start, nil
	}
	if text := c.query.Get("line"); text != "" {
		left, right, _ := strings.Cut(text, ".")
		id, wrongID := strconv.ParseUint(left, 10, 32)
		seq, wrongSeq := strconv.ParseUint(right, 10, 64)
		if wrongID != nil || wrongSeq != nil || seq == 0 {
			return start, problem("invalid", "line must have the form STREAM_ID.SEQ, such as 3.1200, not %.40q", text)
		}
		start.ID, start.Seq = uint32(id), aof.Seq(seq)
	}
	start.Time, err = askTime(c, "at")
	return start, err
}

// askTime returns the zero Time only if the parameter is missing.
func askTime(c *call, name string) (time.Time, error) {
	t, given, err := c.moment(name)
	if given && t.IsZero() {
		t = t.Add(time.Nanosecond)
	}
	return t, err
}

// askStreams returns the streams that are asked for and that the caller may read. A name without a star must be that of
// such a stream.
func askStreams(c *call) (chosen []aof.StreamInfo, err error) {
	names, prefixes := []string{c.query.Get("stream")}, []string(nil)
	if !c.query.Has("stream") {
		var asked []string
		if json.Unmarshal([]byte(cmp.Or(c.query.Get("names"), `["*"]`)), &asked) != nil || len(asked) > browse.MostStreams {
			return nil, problem("invalid",
				`names must be a JSON array of at most %d names such as ["orders","web*"], not %.100q`,
				browse.MostStreams, c.query.Get("names"))
		}
		names = nil
		for _, name := range asked {
			if prefix, many := strings.CutSuffix(name, "*"); many {
				prefixes = append(prefixes, prefix)
			} else if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	for _, name := range names {
		if err := c.may(Read, name); err != nil {
			return nil, err
		}
		st, err := c.h.store.Stream(c.counted(), name)
		if err != nil {
			return nil, err
		}
		chosen = append(chosen, st.Info())
	}
	if prefixes == nil {
		return chosen, nil
	}
	for name, info := range c.h.store.Streams() {
		begins := slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(name, p) })
		if begins && !aof.IsReservedStream(name) && !slices.Contains(names, name) && c.may(Read, name) == nil {
			chosen = append(chosen, info)
		}
	}
	return chosen, nil
}
