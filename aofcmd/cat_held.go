package aofcmd

import (
	"bytes"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/logline"
)

// A record may be printed because of a later one: the first line of a trace, or a record before a hit. So cat holds
// copies of such records, in bounded memory.

const (
	entryLines = 200
	// heldBytes bounds the copies for entries, and again those for --around.
	heldBytes = 8 << 20
	lineBytes = 352 // the size of a heldLine without its data
)

// heldLine is the copy of a record. Its memory is used again for later records.
type heldLine struct {
	record aof.Record
	origin origin
	index  uint64 // among the records that hits has seen
	shown  bool
	cut    bool   // there was no room for the record
	of     *entry // of its stream
}

// set copies a record, and returns by how many bytes the memory has grown.
func (l *heldLine) set(r *aof.Record, at *origin, index uint64) (grown int) {
	data := l.record.Data
	grown = -l.bytes()
	l.record, l.origin, l.index, l.shown, l.cut = *r, *at, index, false, false
	l.record.Data = append(data[:0], r.Data...)
	return grown + l.bytes()
}

func (l *heldLine) bytes() int {
	n := cap(l.record.Data) + cap(l.record.Key)
	for _, h := range l.record.Headers {
		n += 32 + len(h.Name) + len(h.Value)
	}
	return n
}

// entry is the newest line of a stream that continues no other, with the lines that have continued it.
type entry struct {
	streamKey
	next              aof.Seq   // 0 before the first record
	timed             aof.Seq   // the last record with a time of its own; 0 if there was none
	timedAt           time.Time // when that record was accepted
	lines             int
	hasText, hasError bool
	hit, recalled     bool
	held              []heldLine
	cut               bool // there was no room for some lines
}

// streamKey is the name of a stream, or its number in a --file.
type streamKey struct {
	name   string
	number uint32
}

func (e *entry) isContinuedBy(r *aof.Record) bool {
	if r.Seq != e.next || e.lines >= entryLines || r.Type != "" || r.Key != nil || r.Null {
		return false
	}
	return logline.Continues(r.Data) || e.isTimedNear(r) && isPlain(r)
}

// isTimedNear reports whether a record shortly before this one had a time of its own.
func (e *entry) isTimedNear(r *aof.Record) bool {
	return e.timed != 0 && r.Seq-e.timed <= entryLines && r.Time.Sub(e.timedAt) <= time.Minute
}

// isPlain reports whether a record is text without a time and without a level. Among records with own times, it is a
// further row of a message, as it is for package browse.
func isPlain(r *aof.Record) bool {
	return r.EventTime.IsZero() && !bytes.HasPrefix(r.Data, []byte("{")) && logline.LevelOf(r.Data) == logline.None
}

func (e *entry) begin() {
	e.lines, e.hasText, e.hasError, e.hit, e.held, e.cut = 0, false, false, false, e.held[:0], false
}

// forget notes that a line was printed for another hit.
func (e *entry) forget(index uint64) {
	for i := range e.held {
		if e.held[i].index == index {
			e.held[i].shown = true
		}
	}
}

// entries has the entry of each stream.
type entries struct {
	all   map[streamKey]*entry
	last  *entry
	bytes int
}

func (s *entries) of(name string, number uint32) *entry {
	key := streamKey{name, number}
	if s.last != nil && s.last.streamKey == key {
		return s.last
	}
	if s.last = s.all[key]; s.last == nil {
		if s.all == nil {
			s.all = map[streamKey]*entry{}
		}
		s.last = &entry{streamKey: key}
		s.all[key] = s.last
	}
	return s.last
}

// hold adds a line to an entry. An entry may take half of the memory.
func (s *entries) hold(e *entry, r *aof.Record, at *origin, index uint64) {
	if len(r.Data) > heldBytes/2 {
		e.cut = true
		return
	}
	if s.bytes+len(r.Data) > heldBytes {
		s.shrink()
	}
	if n := len(e.held); n < cap(e.held) {
		e.held = e.held[:n+1]
	} else {
		e.held = append(e.held, heldLine{})
		s.bytes += (cap(e.held) - n) * lineBytes
	}
	s.bytes += e.held[len(e.held)-1].set(r, at, index)
}

// shrink frees the memory of lines that are gone, and drops entries until the others take at most half of heldBytes.
func (s *entries) shrink() {
	s.bytes = 0
	for _, e := range s.all {
		held, bytes := make([]heldLine, len(e.held)), len(e.held)*lineBytes
		for i := range held {
			old := &e.held[i]
			bytes += held[i].set(&old.record, &old.origin, old.index)
			held[i].shown = old.shown
		}
		if s.bytes+bytes > heldBytes/2 {
			e.held, e.cut = nil, true
			continue
		}
		e.held, s.bytes = held, s.bytes+bytes
	}
}

// recent is a ring of the newest records that were not printed. It is empty without --around.
type recent struct {
	lines []heldLine
	bytes int
	freed uint64 // up to this index, lines have given up their memory
}

// newRecent has room for the records before an entry that becomes a hit with its last line.
func newRecent(around uint64) recent {
	if around == 0 {
		return recent{}
	}
	return recent{lines: make([]heldLine, around+entryLines)}
}

func (c *recent) slot(index uint64) *heldLine { return &c.lines[index%uint64(len(c.lines))] }

// oldest returns the lowest index that the ring can have before the newest one is added.
func (c *recent) oldest(newest uint64) uint64 { return newest - min(newest-1, uint64(len(c.lines))) }

// at returns the line with an index, or nil.
func (c *recent) at(index uint64) *heldLine {
	if len(c.lines) == 0 || c.slot(index).index != index {
		return nil
	}
	return c.slot(index)
}

// forget notes that a line was printed with its entry.
func (c *recent) forget(index uint64) {
	if line := c.at(index); line != nil {
		line.shown = true
	}
}

// hold adds a line, and makes room for it at the cost of the oldest.
func (c *recent) hold(e *entry, r *aof.Record, at *origin, index uint64) {
	if len(c.lines) == 0 {
		return
	}
	line := c.slot(index)
	if len(r.Data) > heldBytes/2 {
		c.free(line)
		line.index, line.shown = index, false
		return
	}
	c.bytes += line.set(r, at, index)
	line.of = e
	for c.freed = max(c.freed, c.oldest(index+1)-1); c.bytes > heldBytes && c.freed+1 < index; {
		c.freed++
		c.free(c.slot(c.freed))
	}
}

func (c *recent) free(line *heldLine) {
	c.bytes -= line.bytes()
	line.record, line.cut = aof.Record{}, true
}
