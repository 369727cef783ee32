package aofhttp

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

const (
	heartbeat  = 3 * askAgain // a live answer sends something at least this often, so that proxies keep it
	chunkBytes = 32 << 10     // of an answer without a length are written at once

	// A quick client gets wideBytes at once, if there is memory for them. It has taken more than sockets hold, quickBytes, and no write took quickWrite.
	wideBytes  = 256 << 10
	quickBytes = 8 << 20
	quickWrite = 50 * time.Millisecond
)

// live takes a place for a request that waits for records. It is refused if there is none, while the server ends, and
// on a machine that may be out of date.
func (c *call) live() (leave func(), err error) {
	if err := checkStale(c); err != nil {
		return nil, err
	}
	s, err := c.seat(false, leastTurn)
	if err != nil {
		return nil, err
	}
	return s.leave, nil
}

// seat is live for what may take turns with others. It can have the place of one that has had it for so long.
func (c *call) seat(takesTurns bool, turn time.Duration) (*seat, error) {
	if c.h.Draining() {
		return nil, problem("closing", "the server is shutting down: reconnect and resume from the cursor")
	}
	if s := c.h.seats.take(c.h.o.MaxLive, takesTurns, turn); s != nil {
		return s, nil
	}
	return nil, c.h.crowded("no more are allowed")
}

// crowded is the problem of a request that has to wait because others follow.
func (h *Handler) crowded(so string) *Problem {
	remedy := "raise max_followers or aofhttp.Options.MaxLive"
	if h.fewFiles {
		remedy = "raise the server's open file limit (`ulimit -n`)"
	}
	p := problem("busy", "%d live readers are connected, and %s: %s", h.o.MaxLive, so, remedy)
	p.Limit = int64(h.o.MaxLive)
	return p
}

// flow is an answer without a length, written as records come.
type flow struct {
	*printer
	c     *call
	at    spot
	ended bool
	wide  bool            // it gathers wideBytes, and holds memory for them
	quick int             // bytes that were written since a write was slow
	ticks int             // while it waited
	stop  <-chan struct{} // closed when it has to end; nil lets it come to its own end
	seat  *seat           // that it has; nil if it waits for no record to come

	typed  bool  // only some types are sent
	passed *spot // behind records of other types, if the client has not been told of it
	idle   bool  // the client knows that there is no further record
}

// begin sends the header.
func (c *call) begin(ask *readAsk, first spot) *flow {
	h := c.w.Header()
	h.Set("Content-Disposition", "attachment")
	h.Set("X-Accel-Buffering", "no") // or nginx would hold records back
	c.writeBy(time.Now().Add(quiet))
	if (ask.follow || ask.form == formItems) && first.isKnown() {
		h.Set("Aof-Cursor", first.String())
	}
	c.head(http.StatusOK, ask.form.contentType())
	p := &printer{form: ask.form, until: ask.until, limit: ask.limit}
	return &flow{printer: p, c: c, at: first, typed: ask.typed()}
}

// write sends what has gathered. A client that takes nothing for too long is given up: its cursor stays good.
func (f *flow) write() error {
	if len(f.data) == 0 {
		return nil
	}
	err := f.writeTo(delivery{f.c, f.gathers()})
	f.data, f.large = f.data[:0], nil
	return err
}

// gathers is how many bytes are written at once.
func (f *flow) gathers() int {
	if f.wide {
		return wideBytes
	}
	return chunkBytes
}

// setWide takes the memory for a wide buffer, if the caller can spare it, or gives it back. The buffer is empty.
func (f *flow) setWide(wide bool) {
	switch {
	case wide && !f.wide:
		f.wide = f.c.Answers.HoldSpare(wideBytes)
	case !wide && f.wide:
		f.wide, f.data = false, nil
		f.c.Answers.Give(wideBytes)
	}
}

func (f *flow) flush() error {
	if err := f.write(); err != nil {
		return err
	}
	f.setWide(false)
	f.data, f.quick = nil, 0 // whoever waits holds no buffer
	err := http.NewResponseController(f.c.w).Flush()
	if f.stop == nil && errors.Is(err, http.ErrNotSupported) {
		return nil // it comes to an end, and can be sent then
	}
	return err
}

// add writes a record, unless that is behind the end that was asked for.
func (f *flow) add(rec *aof.Record, behind spot) (more bool, err error) {
	if !f.until.IsZero() && rec.Time.After(f.until) {
		return false, nil
	}
	length := f.length(rec)
	large := length > chunkBytes
	if large {
		length = besides
	}
	labels := wire.MostLabels(rec)
	if labels > chunkBytes/2 { // the buffer grows for this one record
		if err := f.c.Answers.Hold(int64(labels)); err != nil {
			return false, err
		}
		defer func() {
			if len(f.data) == 0 {
				f.data = nil
			}
			f.c.Answers.Give(int64(labels))
		}()
		length = max(length, f.gathers()) // so it is sent at once
	}
	length += labels
	sends := large || len(f.data)+2*length > f.gathers() // another record of that length would not fit
	if sends {
		if err := f.c.due(); err != nil {
			return false, err
		}
	}
	f.at, f.passed, f.idle = behind, nil, false
	if len(f.data) == 0 {
		f.data = slices.Grow(f.data, f.gathers())
	}
	if f.print(rec, &f.at, 0, large); sends {
		begin := time.Now()
		f.quick += len(f.data)
		if err = f.write(); time.Since(begin) >= quickWrite {
			f.quick = 0
		}
		f.setWide(!large && f.quick >= quickBytes)
	}
	return f.limit == 0 || f.records < f.limit, err
}

// errDrained ends an answer behind a whole record, because the server is being stopped. errTurn does because others wait for its place.
var (
	errDrained = errors.New("the server is shutting down")
	errTurn    = errors.New("other live readers are waiting for a slot")
)

// end closes the answer where it could not go on. Lines, events and items say why; the length-prefixed form breaks off, because its end would
// look complete.
func (f *flow) end(err error) error {
	if f.ended {
		return nil
	}
	f.ended = true
	f.tellPassed()
	if err == nil || errors.Is(err, io.EOF) {
		if f.form == formItems {
			f.data = wire.AppendItem(f.data, wire.ItemEnd, nil)
		}
		return f.flush()
	}
	if errors.Is(err, errDrained) {
		return f.flush()
	}
	if f.c.ctx().Err() != nil {
		return nil // nobody is there any more
	}
	p := *ProblemOf(sendOn(f.c, err))
	f.c.report(&p)
	p.Type = f.c.prefix() + "/problems/" + p.Kind
	switch f.form {
	case formRecords:
		_ = f.flush() // what came before is whole
		panic(http.ErrAbortHandler)
	case formItems:
		f.data = wire.AppendItem(f.data, wire.ItemProblem, problemJSON(&p))
	case formEvents:
		f.data = append(f.data, "event: problem\ndata: "...)
		f.data = append(append(f.data, problemJSON(&p)...), '\n')
	default:
		f.data = append(f.data, `{"problem":`...)
		f.data = append(f.data, problemJSON(&p)...)
		f.data[len(f.data)-1] = '}'
		f.data = append(f.data, '\n')
	}
	return f.flush()
}

// problemJSON is a problem in one line.
func problemJSON(p *Problem) []byte {
	b, err := json.Marshal(p)
	if err != nil {
		b = []byte(`{"kind":"internal","status":500}`)
	}
	return append(b, '\n')
}

// scan sends everything up to the newest record, with the cursor as a trailer. Aof-Durable is that record: who is cut off goes on up to there.
func (c *call) scan(from shelf, ask *readAsk) error {
	from.bound(ask, c.w.Header())
	r, err := from.open(c.ctx(), ask, false)
	if err != nil {
		return err
	}
	defer r.leave()
	if ask.form == formItems {
		f := c.begin(ask, r.spot())
		_ = f.end(f.follow(c.ctx(), r))
		return nil
	}
	if ask.typed() { // the first record may be far away, and a silent connection is given up
		c.w.Header().Set("Trailer", "Aof-Cursor")
		f := c.begin(ask, r.spot())
		_ = f.end(f.follow(c.ctx(), r))
		c.w.Header().Set("Aof-Cursor", f.at.String())
		return nil
	}
	rec, err := r.Next(c.ctx())
	if err != nil && !errors.Is(err, io.EOF) {
		return err // as a problem with a status, as long as nothing was sent
	}
	c.w.Header().Set("Trailer", "Aof-Cursor")
	f := c.begin(ask, r.spot())
	// A cursor costs a hash of its record. The length-prefixed form needs only the last one, unless a time ends it.
	each := ask.form != formRecords || !ask.until.IsZero()
	for more := true; err == nil && more; {
		if each {
			more, err = f.add(&rec, r.spot())
		} else {
			more, err = f.add(&rec, f.at)
		}
		if err == nil && more {
			rec, err = r.Next(c.ctx())
		}
	}
	if !each {
		f.at = r.spot()
	}
	c.w.Header().Set("Aof-Cursor", f.at.String())
	_ = f.end(err)
	return nil
}

// follow sends records as they come, until the client leaves or the server ends.
func (c *call) follow(from shelf, ask *readAsk) error {
	if all, err := c.hasAll(from, ask); err != nil {
		return err
	} else if all {
		c.head(http.StatusNoContent, "")
		return nil
	}
	if err := c.sendsAtOnce(); err != nil {
		return err
	}
	// The clients of these come back by themselves. With a limit they would count anew.
	takesTurns, least := (ask.form == formItems || ask.form == formEvents) && ask.limit == 0, leastTurn
	if takesTurns && from.isAtEnd(ask) {
		least = quietTurn
	}
	if err := checkStale(c); err != nil && from.isAtEnd(ask) { // other readers first get the records that are here
		return err
	}
	seat, err := c.seat(takesTurns, least)
	if err != nil {
		return err
	}
	defer seat.leave()
	r, err := from.open(c.ctx(), ask, false)
	if err != nil {
		return err
	}
	defer r.leave()
	c.endless = true
	f := c.begin(ask, r.spot())
	f.stop, f.seat = c.h.ending.Done(), seat
	if c.r.Method == http.MethodHead {
		return nil
	}
	if ask.form == formEvents && f.at.isKnown() { // a client that is cut off before the first record comes back to this place. Some take no id without data
		f.data = append(append(append(f.data, "id: "...), f.at.String()...), "\nevent: begin\ndata:\n\n"...)
	}
	err = f.follow(c.ctx(), r)
	turn := errors.Is(err, errTurn)
	if c.h.Draining() && c.ctx().Err() == nil || turn && ask.form == formEvents {
		if ask.form == formEvents {
			f.data = append(f.data, "retry: 1000\n\n"...)
		}
		err = errDrained
	} else if turn {
		err = c.h.crowded("others are waiting for a slot")
	}
	_ = f.end(err)
	return nil
}

func (f *flow) follow(ctx context.Context, r source) error {
	if err := f.flush(); err != nil { // the client sees that it is connected
		return err
	}
	tick := f.c.h.recheck()
	defer tick.Stop()
	for {
		rec, err := r.TryNext()
		var block *aof.WouldBlockError
		waits := errors.As(err, &block)
		if f.typed && (waits || errors.Is(err, io.EOF)) { // after another error, the reader is behind the damage
			f.passed = new(r.spot())
		}
		if waits {
			if err := f.wait(ctx, block, tick); err != nil {
				return err
			}
			continue
		}
		if err != nil {
			return err
		}
		if more, err := f.add(&rec, r.spot()); err != nil || !more {
			return err
		}
	}
}

// wait sends what there is and waits for more.
func (f *flow) wait(ctx context.Context, block *aof.WouldBlockError, tick *time.Ticker) error {
	ready := block.Ready()
	if block.Kind == aof.BlockTail && !f.idle {
		f.idle = f.typed // so that a record of another type costs the client no byte
		f.tellPassed()
		if f.form == formItems {
			f.data = wire.AppendItem(f.data, wire.ItemTail, nil)
		}
		if err := f.flush(); err != nil {
			return err
		}
	}
	var over <-chan struct{}
	if f.seat != nil && block.Kind == aof.BlockTail {
		over = f.seat.over
		f.seat.idle.Store(true)
		defer f.seat.idle.Store(false)
	}
	for {
		select {
		case <-ready:
			return nil
		case <-over:
			return errTurn
		case <-ctx.Done():
			return ctx.Err()
		case <-f.stop:
			return errDrained
		case <-tick.C:
			if err := f.c.still(); err != nil {
				return err
			}
			if err := checkStale(f.c); err != nil && block.Kind == aof.BlockTail {
				return err
			}
			if f.tellPassed(); f.typed && len(f.data) > 0 {
				if err := f.flush(); err != nil {
					return err
				}
			}
			if f.ticks++; f.ticks%int(heartbeat/askAgain) != 0 {
				continue
			}
			switch f.form {
			case formRecords:
				continue // nothing can stand between its records
			case formItems:
				f.data = wire.AppendItem(f.data, wire.ItemBeat, nil)
			case formEvents:
				f.data = append(f.data, ":\n"...)
			default:
				f.data = append(f.data, '\n')
			}
			if err := f.flush(); err != nil {
				return err
			}
		}
	}
}
