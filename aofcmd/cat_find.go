package aofcmd

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/logline"
	"github.com/aof2/aof/internal/memory"
)

const catFindLong = `--find prints records that contain the text, ignoring case. --errors prints records with a level
such as ERROR, FATAL, "level":"error" or a 5xx status. A match includes up to 200 continuation
lines, such as a stack trace. --around N adds N records of context, with -- between groups.
--limit then counts matches. If nothing matches, cat prints a note and exits with 0. On a
terminal, control characters are escaped, and the output is coloured unless NO_COLOR is set.`

const (
	mostAround = 10_000
	// afterLimit is how many records are read behind the last hit of --limit, for the rest of traces in other streams.
	afterLimit = 10_000
	// restWait is how long -f waits for the rest of the last hit of --limit.
	restWait = 200 * time.Millisecond
)

// findOptions are the flags of cat that choose records by their text.
type findOptions struct {
	text   string
	given  bool // --find, even with an empty text
	errors bool
	around number
}

func (o *findOptions) on() bool { return o.given || o.errors }

func (o *findOptions) check() error {
	switch {
	case o.given && o.text == "":
		return usagef("specify a text, or omit --find", "the text of --find is empty")
	case o.around.set && !o.on():
		return usagef("add --find or --errors", "--around works only with a search")
	case o.around.value > mostAround:
		return usagef("select more records with --since and --until", "--around is at most %d", mostAround)
	}
	return nil
}

// hits chooses the records that --find, --errors and --around ask for, and has the printer print them. A line is
// printed as soon as it is known to belong to a hit.
type hits struct {
	text    *logline.Finder
	errors  bool
	around  uint64
	limit   uint64 // of the hits; 0 is none
	divides bool   // "--" stands for records that are left out
	// back opens a reader of one stream. It is set with --after, because a cursor can lie inside an entry.
	back func(ctx context.Context, name string, from aof.Seq) (recordReader, error)

	entries entries
	recent  recent
	seen    uint64 // records that the other flags have selected, and so the index of the newest
	shown   uint64 // the index of the record that was printed last
	newest  uint64 // the index of the newest line of a hit
	found   uint64
	open    int    // hits that the next record of their stream may continue
	beyond  uint64 // records that the cursor does not pass, because the limit came before them
	charged int    // bytes
	cut     bool   // a record that was asked for had not been held
}

// newHits returns nil if no flag asks for hits.
func newHits(o *catOptions) *hits {
	if !o.find.on() {
		return nil
	}
	return &hits{
		text: logline.NewFinder(o.find.text), errors: o.find.errors, around: o.find.around.value, limit: o.limit.value,
		divides: o.find.around.set && o.format.value == "raw" && !o.prefixed, recent: newRecent(o.find.around.value),
	}
}

// full reports whether no further hit is wanted.
func (h *hits) full() bool { return h.limit > 0 && h.found == h.limit }

// done reports whether the last wanted hit is printed with all that belongs to it.
func (h *hits) done() bool {
	return h.full() && !h.isBehindHit(h.seen+1) && (h.open == 0 || h.beyond > afterLimit)
}

// admit prepares for a record before the cursor passes it. It returns the entry of the record's stream, and whether
// the record continues that entry.
func (h *hits) admit(name string, number uint32, r *aof.Record) (*entry, bool) {
	e := h.entries.of(name, number)
	continues := e.isContinuedBy(r)
	if h.full() && (h.beyond > 0 || !continues || !e.hit) {
		h.beyond++
	}
	return e, continues
}

// recall reads the beginning of an entry, if the first record of a stream behind the cursor continues one. If the
// beginning is a hit, the cat that gave the cursor has printed it.
func (h *hits) recall(ctx context.Context, p *printer, name string, id uint32, first *aof.Record) error {
	e, seq := h.entries.of(name, 0), first.Seq
	if e.recalled || e.next != 0 || seq == 1 || h.full() || !logline.Continues(first.Data) && !isPlain(first) {
		return nil
	}
	e.recalled = true
	r, err := h.back(ctx, e.name, seq-min(seq-1, entryLines))
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }() // it was only read from
	for e.next < seq {
		record, err := r.Next(ctx)
		switch {
		case errors.Is(err, aof.ErrCorrupt), errors.Is(err, aof.ErrTrimmed), errors.Is(err, aof.ErrNotLocal),
			errors.Is(err, io.EOF), err == nil && record.Seq >= seq:
			return nil
		case err != nil:
			return err
		case !p.types.set.Has(record.Type):
			continue
		}
		if h.judge(e, &record, e.isContinuedBy(&record)) {
			e.hit, e.held, e.cut, h.open = true, e.held[:0], false, h.open+1
		}
		if !e.hit {
			at := p.origin // the cursor of --after, or a later one before the hit
			at.name, at.id = name, id
			h.entries.hold(e, &record, &at, 0)
		}
	}
	return nil
}

// judge adds a record to its entry or begins a new entry, and reports whether that makes the entry a hit.
func (h *hits) judge(e *entry, r *aof.Record, continues bool) bool {
	if !continues {
		if e.hit {
			h.open--
		}
		e.begin()
	}
	if e.next, e.lines = r.Seq+1, e.lines+1; !r.EventTime.IsZero() {
		e.timed, e.timedAt = r.Seq, r.Time
	}
	if e.hit {
		return false
	}
	e.hasText = e.hasText || h.text.In(r.Data)
	e.hasError = e.hasError || !h.errors || logline.LevelOf(r.Data) == logline.Error
	return e.hasText && e.hasError
}

// take prints a record that the other flags have selected, or holds it for a later hit.
func (h *hits) take(p *printer, e *entry, r *aof.Record, continues bool) error {
	h.seen++
	if h.judge(e, r, continues) && !h.full() {
		e.hit, h.open, h.found = true, h.open+1, h.found+1
	}
	switch {
	case e.hit:
		if err := h.showBefore(p, e); err != nil {
			return err
		}
		h.newest = h.seen
	case h.isBehindHit(h.seen):
		h.entries.hold(e, r, &p.origin, h.seen)
		e.forget(h.seen)
	default:
		h.entries.hold(e, r, &p.origin, h.seen)
		h.recent.hold(e, r, &p.origin, h.seen)
		return nil
	}
	return h.show(p, r, h.seen)
}

// isBehindHit reports whether --around asks for a record that follows the newest line of a hit.
func (h *hits) isBehindHit(index uint64) bool { return h.newest > 0 && index <= h.newest+h.around }

// showBefore prints what is due before the newest line of a hit: the lines that the entry had before it became a hit,
// and the records around all of them.
func (h *hits) showBefore(p *printer, e *entry) error {
	var last uint64
	for i := range e.held {
		line := &e.held[i]
		err := h.showBetween(p, last, line.index)
		if last = line.index; err == nil && !line.shown {
			h.recent.forget(line.index)
			err = h.showHeld(p, line)
		}
		if err != nil {
			return err
		}
	}
	h.cut, e.held = h.cut || e.cut, e.held[:0]
	return h.showBetween(p, last, h.seen)
}

// showBetween prints the records between two lines of a hit that are near one of them. last is 0 for no line.
func (h *hits) showBetween(p *printer, last, next uint64) error {
	for i := max(last+1, h.recent.oldest(h.seen)); h.around > 0 && i < next; i++ {
		switch line := h.recent.at(i); {
		case (last == 0 || i > last+h.around) && i+h.around < next:
			i = next - h.around - 1
		case i+h.around >= h.newest && h.isBehindHit(i): // all of these are printed
			i = h.newest + h.around
		case line == nil || line.shown:
		case line.cut:
			h.cut = true
		default:
			line.of.forget(i)
			if err := h.showHeld(p, line); err != nil {
				return err
			}
		}
	}
	return nil
}

func (h *hits) showHeld(p *printer, line *heldLine) error {
	now := p.origin
	p.origin, line.shown = line.origin, true
	err := h.show(p, &line.record, line.index)
	p.origin = now
	return err
}

// show prints a record. Its index is 0 if it lies before the cursor of --after.
func (h *hits) show(p *printer, r *aof.Record, index uint64) error {
	if h.divides && p.records > 0 && index != h.shown+1 && index+h.shown > 0 {
		if _, err := p.w.WriteString("--\n"); err != nil {
			return outputError(err)
		}
	}
	h.shown = index
	return p.count(r)
}

// noteEnd says why nothing or not all was printed.
func (h *hits) noteEnd(note noter, printed uint64, ended error) {
	switch {
	case h.cut:
		note("some records before a match were omitted: cat buffers at most %d MiB of context", heldBytes>>20)
	case printed > 0 || ended != nil && !errors.Is(ended, io.EOF):
	case h.seen == 0:
		note("there are no records to search in this range")
	case h.errors && h.text != nil:
		note("no error with that text among %s", plural(h.seen, "record"))
	case h.errors:
		note("no error among %s", plural(h.seen, "record"))
	default:
		note("no match among %s", plural(h.seen, "record"))
	}
}

// sift gives a record to the hits, and moves the cursor over it. inTime tells whether the window has the record.
func (p *printer) sift(ctx context.Context, from recordReader, r *aof.Record, inTime bool) error {
	name, id := "", uint32(0)
	if m, several := from.(*merged); several {
		if name = m.name; p.hits.back != nil {
			id = m.Position().ID
		}
	}
	// The lines of a trace often have no time of their own, and then go by that of the first line.
	timeless := p.window.own && r.EventTime.IsZero()
	if !inTime && !timeless || !p.types.selects(r.Type) {
		if p.hits.full() {
			p.hits.beyond++
		}
		p.mark(from)
		return nil
	}
	if p.hits.back != nil {
		if err := p.hits.recall(ctx, p, name, id, r); err != nil {
			return err
		}
	}
	e, continues := p.hits.admit(name, 0, r)
	if p.mark(from); !inTime && !continues {
		return nil
	}
	if err := p.hits.take(p, e, r, continues); err != nil {
		return err
	}
	return p.hits.charge(ctx)
}

// charge counts the held records for the token that a server runs the verb for. The end of the request releases them.
func (h *hits) charge(ctx context.Context) error {
	const step = 64 << 10
	more := h.entries.bytes + h.recent.bytes + (len(h.entries.all)+len(h.recent.lines))*lineBytes - h.charged
	if more < step {
		return nil
	}
	h.charged += more
	if account := memory.AccountOf(ctx); account != nil {
		return account.Hold(int64(more))
	}
	return nil
}

// nextOfRest reads a record behind the last hit of --limit with -f. It returns io.EOF if none comes soon.
func nextOfRest(ctx context.Context, r recordReader) (aof.Record, error) {
	for {
		record, err := r.TryNext()
		var blocked *aof.WouldBlockError
		if !errors.Is(err, aof.ErrWouldBlock) {
			return record, err
		} else if !errors.As(err, &blocked) || blocked.Kind != aof.BlockHydration {
			break
		}
		select { // the record exists, and is on its way
		case <-blocked.Ready():
		case <-ctx.Done():
			return aof.Record{}, context.Cause(ctx)
		}
	}
	soon, stop := context.WithTimeout(ctx, restWait)
	defer stop()
	record, err := r.Next(soon)
	if err != nil && soon.Err() != nil && ctx.Err() == nil {
		err = io.EOF
	}
	return record, err
}
