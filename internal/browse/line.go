package browse

import (
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/logline"
)

const (
	mostFolded = 200            // records of one line
	mostAhead  = 24 * time.Hour // an own time that is further ahead of the acceptance counts as missing
	together   = time.Minute    // records that were accepted further apart do not belong together
	strays     = 2              // lines in a row whose wrong times do not hold up their stream in the merge
)

// line is a record with those that continue it, without their data.
type line struct {
	first, last aof.Seq
	time        int64
	order       int64 // the time by which the line is merged: see smooth
	level       logline.Level
	own         bool // the time is its own, and not that of its acceptance or of a line nearby
	borrowed    bool // the time is that of a line nearby
	found       bool // a record has the text
	damaged     bool // the records cannot be read
	rest        bool // the first record continues a trace that is too long for one line, or that began earlier
}

// waits reports whether a later line may still give the line its time.
func (l *line) waits() bool { return !l.own && !l.borrowed }

// folder turns the records of one stream into lines.
type folder struct {
	text     *logline.Finder
	levels   bool
	lines    []line
	accepted time.Time // of the last record
	timed    aof.Seq   // the last record with a time of its own; 0 if there was none
	paused   aof.Seq   // the last record that was accepted long after the one before it
	settled  bool      // from here on, lines are the same wherever the folder has begun
	intact   aof.Seq   // the record behind the last damage
}

// add takes the next record.
func (f *folder) add(r *aof.Record) {
	own := !r.EventTime.IsZero() && r.EventTime.Unix()-r.Time.Unix() <= int64(mostAhead/time.Second)
	follows := len(f.lines) > 0 && r.Time.Unix()-f.accepted.Unix() <= int64(together/time.Second)
	if !follows {
		f.timed, f.paused, f.settled = 0, r.Seq, f.settled || !f.accepted.IsZero()
	}
	borrows := !own && f.timed != 0 && r.Seq-f.timed <= mostFolded
	if !follows || !f.continues(r, borrows) {
		f.begin(r, own, borrows, follows)
	}
	if f.accepted = r.Time; own {
		f.timed = r.Seq
	}
	l := &f.lines[len(f.lines)-1]
	l.last, l.found = r.Seq, l.found || f.text.In(r.Data)
	if f.levels {
		l.level = raised(l.level, r.Seq == l.first, r.Data)
	}
}

// continues reports whether a record belongs to the last line. Among records with own times, plain text without one
// does.
func (f *folder) continues(r *aof.Record, borrows bool) bool {
	l := &f.lines[len(f.lines)-1]
	if l.damaged || r.Seq-l.first >= mostFolded || standsAlone(r) {
		return false
	}
	if logline.Continues(r.Data) {
		return true
	}
	isJSON := len(r.Data) > 0 && r.Data[0] == '{'
	return borrows && r.EventTime.IsZero() && !isJSON && logline.LevelOf(r.Data) == logline.None
}

// begin adds a line for a record.
func (f *folder) begin(r *aof.Record, own, borrows, follows bool) {
	l := line{first: r.Seq, time: r.Time.UnixMicro(), own: own, borrowed: borrows}
	l.rest = !standsAlone(r) && logline.Continues(r.Data)
	switch {
	case own:
		l.time = r.EventTime.UnixMicro()
	case borrows:
		l.time = f.lines[len(f.lines)-1].time
	case l.rest && follows && !f.lines[len(f.lines)-1].waits():
		l.time, l.borrowed = f.lines[len(f.lines)-1].time, true
	}
	f.settled = f.settled || !l.rest && (own || follows && !borrows && r.Seq-f.lines[0].first >= mostFolded)
	// The lines shortly before one with a time take that time, and so does damage before the first record.
	for i := len(f.lines) - 1; i >= 0 && (own || f.accepted.IsZero()); i-- {
		before := &f.lines[i]
		if !f.accepted.IsZero() && (!before.waits() || before.first < f.paused || r.Seq-before.first > mostFolded) {
			break
		}
		before.time, before.borrowed = l.time, true
	}
	f.lines = append(f.lines, l)
}

// addDamage takes records that cannot be read. Their line has the time of its neighbour, or else the given one.
func (f *folder) addDamage(first, last aof.Seq, at int64) {
	if n := len(f.lines); n > 0 {
		at = f.lines[n-1].time
	}
	f.lines = append(f.lines, line{first: first, last: last, time: at, borrowed: true, damaged: true})
}

// raised returns the level of a line with one more record. A traceback makes an error of the line that it follows.
func raised(level logline.Level, first bool, data []byte) logline.Level {
	if !first && (len(data) == 0 || data[0] == ' ' || data[0] == '\t') {
		return level
	}
	return max(level, logline.LevelOf(data))
}

// smooth gives each line the time by which it is merged. In a stream that is in order, that is the line's time. A line
// with a stray time would make its stream wait for all others, so it takes the time of a line that comes soon after it.
func smooth(lines []line, newer bool) {
	for i := range lines {
		at := lines[i].time
		for j := 1; j <= strays; j++ {
			if newer && i+j < len(lines) {
				at = min(at, lines[i+j].time)
			} else if !newer && i-j >= 0 {
				at = max(at, lines[i-j].time)
			}
		}
		lines[i].order = at
	}
}

// standsAlone reports whether a record never continues the line before it, because that would hide its labels.
func standsAlone(r *aof.Record) bool { return r.Type != "" || r.Key != nil || r.Null }
