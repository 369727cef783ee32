package aofclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/sent"
)

// round is the time from one start of the reader to the next failure. One load is on its way while the next is filled.
// Beside them, one question waits for the server's bucket.
type round struct {
	*sender
	reader unitReader
	byName map[string]*outgoing
	most   int // streams, beyond which the next round drops those that were deleted

	filling *shipment
	unit    []taken               // has been read, and did not fit into filling
	lacking map[*outgoing]aof.Seq // the last records that could not be read, as far as no load has said so
	ready   <-chan struct{}       // closed when the reader can go on; nil unless it waits
	atTail  bool                  // the reader has no further record
	spare   []byte                // the memory of the load before the last

	flying   *shipment
	asking   bool
	askedAt  time.Time
	landed   chan outcome
	answered chan outcome
	requests sync.WaitGroup
}

// outcome is what became of a request.
type outcome struct {
	a    *sent.Standing
	f    *failure
	took time.Duration
}

// Times of a round.
const (
	awaitEvery = time.Second      // at most, the server is asked to upload
	greetEvery = 30 * time.Second // an idle sender asks whether the server has gone back
	retryEvery = 5 * time.Minute  // stopped streams are tried again
)

// round asks the server and sends. It returns nil when ToNewest is fulfilled.
func (s *sender) round(ctx context.Context) *failure {
	all, f := s.begin(ctx)
	if f != nil {
		return f
	}
	r := &round{
		sender: s, byName: map[string]*outgoing{}, filling: &shipment{}, lacking: map[*outgoing]aof.Seq{},
		landed: make(chan outcome, 1), answered: make(chan outcome, 1), most: 2*len(all) + 1000,
	}
	s.progress.Stopped = nil
	for _, l := range all {
		r.byName[l.name], l.listed = l.outgoing, false
		if l.circle && l.Bounds.Durable > l.at.Seq {
			s.stop(ctx, l.outgoing, l.at.Seq+1, errCircle)
		}
		if l.Bounds.First > l.Bounds.Durable {
			r.lacking[l.outgoing] = l.Bounds.Durable
		}
	}
	o := aof.StoreReaderOptions{Names: s.o.Names, Only: s.selects, FromSeq: r.first, ToNewest: s.o.ToNewest}
	reader, err := sent.ReadAll(ctx, s.src, o)
	if err != nil {
		return s.here(err)
	}
	defer func() { _ = reader.Close() }() // which never fails
	r.reader = unitReader{r: reader, streams: s.streams}
	ctx, cancel := context.WithCancel(ctx)
	f = r.run(ctx)
	cancel()
	r.requests.Wait()
	if r.flying != nil {
		r.flying.doubt(false)
	}
	return f
}

var errCircle = fmt.Errorf("%w: it has records that came from this server, and sending them would create a loop",
	aof.ErrInvalid)

// doubt makes the next round ask about the streams of a load.
func (l *shipment) doubt(lives bool) {
	for _, st := range l.streams {
		st.known, st.lives = false, lives
	}
}

// first is StoreReaderOptions.FromSeq. A stream that was created during the round is taken to be new at the server too.
func (r *round) first(name string, begin aof.Cursor) aof.Seq {
	st := r.streams[sent.ID(begin.Stream)]
	if st == nil {
		st = &outgoing{id: sent.ID(begin.Stream), name: name}
		r.streams[st.id], r.byName[name] = st, st
	}
	if st.circle {
		return math.MaxUint64
	}
	return st.at.Seq + 1
}

// run sends until something fails.
func (r *round) run(ctx context.Context) *failure {
	tick := time.NewTicker(awaitEvery)
	defer tick.Stop()
	for overdue := false; ; {
		if err := r.fill(ctx); err != nil {
			return r.here(err)
		}
		if r.flying == nil && len(r.filling.streams) > 0 && (r.unit != nil || r.atTail || overdue) {
			if f := r.launch(ctx); f != nil {
				return f
			}
			overdue = false
			continue
		}
		if r.update(); r.o.ToNewest && r.progress.Safe {
			if behind := len(r.progress.Stopped) > 0; behind != r.behind {
				_, _ = r.c.ask(ctx, &sent.Question{Greeting: r.greeting(behind)}) // only for the server's list of senders
			}
			return nil
		}
		r.watch(ctx)
		var f *failure
		select {
		case <-r.ready:
			r.ready, r.atTail = nil, false
		case o := <-r.landed:
			f = r.land(ctx, o)
		case o := <-r.answered:
			f = r.hear(o)
		case <-tick.C:
			overdue, f = len(r.filling.streams) > 0, r.tick()
		case <-ctx.Done():
			f = &failure{err: ctxerr.Error(ctx)}
		}
		if f != nil {
			return f
		}
	}
}

// goOn is a round's ready while it has more to read, and lets its other work have a turn.
var goOn = func() chan struct{} { c := make(chan struct{}); close(c); return c }()

// fill reads until the load is full, or the reader has to wait.
func (r *round) fill(ctx context.Context) error {
	for skipped := 0; r.ready == nil && !r.atTail; {
		if r.unit == nil {
			unit, err := r.reader.read()
			if err != nil {
				if err = r.unread(ctx, err); err != nil {
					return err
				}
				continue
			}
			if r.unit = unit; r.stops(ctx, unit) {
				if r.unit, skipped = nil, skipped+1; skipped == 10_000 {
					r.ready = goOn
				}
				continue
			}
		}
		size := r.filling.sizeOf(r.unit)
		if !r.filling.takes(r.unit, size, &r.size) {
			return nil
		}
		r.filling.add(r.unit, size, r.o.Prefix)
		r.unit = nil
	}
	if r.atTail {
		r.addGaps()
	}
	return nil
}

// unread handles an error of the reader. It returns the error if the round cannot go on.
func (r *round) unread(ctx context.Context, err error) error {
	var block *aof.WouldBlockError
	var trimmed *aof.TrimmedError
	var damage *aof.CorruptError
	switch {
	case errors.As(err, &block):
		r.ready, r.atTail = block.Ready(), block.Kind == aof.BlockTail
	case errors.Is(err, io.EOF):
		r.atTail = true
	case errors.As(err, &trimmed) && r.byName[trimmed.Stream] != nil:
		r.lacking[r.byName[trimmed.Stream]] = trimmed.First - 1
	case errors.As(err, &damage) && r.byName[damage.Stream] != nil:
		if st := r.byName[damage.Stream]; sent.IsLost(r.src, damage) {
			r.lacking[st] = damage.Last
		} else {
			r.stop(ctx, st, max(damage.First, st.loaded.Seq+1), fmt.Errorf("%w; if that persists, "+
				"repair or trim the records", err))
		}
	default:
		return err
	}
	return nil
}

// addGaps adds to the load the gaps that no record follows. The server sees the others by the seqs.
func (r *round) addGaps() {
	l := r.filling
	for st, last := range r.lacking {
		if len(l.streams) > 0 && (len(l.streams) >= mostPieces || l.size+pieceBytes > r.size.most) {
			return
		}
		delete(r.lacking, st)
		n := len(st.branch.Gaps)
		named := n > 0 && st.branch.Gaps[n-1].Last >= last
		if last > st.loaded.Seq && !named && !st.fork && !st.circle && st.refused == nil && st.stop == 0 {
			l.pieceOf(st, r.o.Prefix).Lacks = last
			l.size += pieceBytes
		}
	}
}

// stops reports whether a unit cannot be sent, and then stops its streams.
func (r *round) stops(ctx context.Context, unit []taken) bool {
	var cause *outgoing
	var why error
	size := 0
	for i := range unit {
		t := &unit[i]
		n := t.entry.Size()
		switch size += n; {
		case t.st.stop != 0 && t.mark.Seq >= t.st.stop:
			cause, why = t.st, t.st.why
		case t.st.refused != nil:
			cause, why = t.st, t.st.refused
		case int64(n) > r.server.MaxRecord:
			cause, why = t.st, fmt.Errorf("%w: record %d has %d bytes, and the server's MaxRecord is %d",
				aof.ErrTooLarge, t.mark.Seq, n, r.server.MaxRecord)
		}
	}
	if why == nil && int64(size) > r.server.MaxBatch {
		why = fmt.Errorf("%w: the record or its commit has %d bytes, and the server accepts at most %d at once",
			aof.ErrTooLarge, size, r.server.MaxBatch)
	}
	for i := 0; why != nil && i < len(unit); i++ {
		if t := &unit[i]; cause == nil || t.st == cause {
			r.stop(ctx, t.st, t.mark.Seq, why)
		} else if !t.st.listed {
			r.stop(ctx, t.st, t.mark.Seq, sharedWith(cause.name, why))
		}
	}
	return why != nil
}

// launch sends the load that has been filled.
func (r *round) launch(ctx context.Context) *failure {
	l := r.filling
	if found, err := r.findCircles(ctx, l.streams, l.Streams); err != nil {
		return r.here(err)
	} else if found {
		return again
	}
	l.Greeting = r.greeting(!r.atTail)
	r.flying, r.filling, r.spare = l, &shipment{items: r.spare[:0]}, nil
	head := l.Head()
	r.requests.Go(func() {
		began := time.Now()
		a, f := r.c.post(ctx, "/v1/sent/records", sent.TypeLoad, head, l.items)
		r.landed <- outcome{a, f, time.Since(began)}
	})
	return nil
}

// land takes the outcome of a load.
func (r *round) land(ctx context.Context, o outcome) *failure {
	l := r.flying
	r.flying = nil
	r.size.took(o.took, o.f == nil || o.f.reached)
	if o.f != nil {
		return r.refusedLoad(ctx, l, o.f)
	}
	if !r.heard(o.a) {
		return r.wentBack()
	}
	for i, st := range l.streams {
		if i >= len(o.a.Streams) || len(o.a.Streams[i].Branches) != 1 {
			return r.here(errors.New("aof: the server's response does not match the streams of the request"))
		}
		if spans := l.Streams[i].Spans; len(spans) > 0 {
			st.at = spans[len(spans)-1].Last
		}
		st.known, st.fork, st.receipt = true, false, cmp.Or(o.a.Streams[i].Receipt, st.receipt)
		r.follows(ctx, st, &o.a.Streams[i].Branches[0])
		r.unsafe.add(st, o.a.Version)
		delete(r.notes.before, st.name) // it may be of a deleted stream of that name
		r.notes.change(st)
	}
	r.settle(o.a.Safe)
	if cap(l.items) <= 4*mostAim {
		r.spare = l.items
	}
	l.items, l.Load, l.streams = nil, sent.Load{}, nil // its streams still point to it
	p := &r.progress
	if p.Records, p.Bytes = p.Records+l.records, p.Bytes+l.bytes; l.records > 0 {
		p.Newest = l.newest
	}
	r.retries.pause, r.news = pause{}, true
	return nil
}

// refusedLoad returns how the round ends after a load that has failed.
func (r *round) refusedLoad(ctx context.Context, l *shipment, f *failure) *failure {
	var answer *AnswerError
	switch {
	case errors.Is(f.err, aof.ErrTooLarge) && (l.units > 1 || l.units == 0 && len(l.streams) > 1):
		r.size.refused(l.size)
		return again
	case errors.Is(f.err, aof.ErrTooLarge) && l.units == 1:
		for i, st := range l.streams {
			if spans := l.Streams[i].Spans; len(spans) > 0 {
				r.stop(ctx, st, spans[0].First, fmt.Errorf("the server does not accept the record or its commit: %w", f.err))
			}
		}
		return again
	case errors.As(f.err, &answer) && (answer.Kind == "forbidden" || answer.Kind == "invalid"):
		// The next question finds the stream, unless all had been asked about already.
		for _, st := range l.streams {
			f.passes = f.passes || !st.known || st.recalled
		}
	}
	l.doubt(errors.Is(f.err, aof.ErrMismatch))
	return f
}

// watch asks the server what its bucket has, or whether it is still the same, if that is due.
func (r *round) watch(ctx context.Context) {
	waits := r.unsafe.any()
	switch since := time.Since(r.askedAt); {
	case r.asking:
		return
	case waits && (since >= awaitEvery || r.o.ToNewest && r.progress.CaughtUp && !r.unsafe.isAwaited()):
	case !r.o.ToNewest && time.Since(r.progress.Answered) >= greetEvery:
	default:
		return
	}
	q := &sent.Question{Greeting: r.greeting(!r.progress.CaughtUp || len(r.progress.Stopped) > 0)}
	if waits {
		q.Await = r.unsafe.await(r.o.Prefix)
	}
	r.asking, r.askedAt = true, time.Now()
	r.requests.Go(func() {
		a, f := r.c.ask(ctx, q)
		r.answered <- outcome{a: a, f: f}
	})
}

// hear takes the outcome of watch.
func (r *round) hear(o outcome) *failure {
	if r.asking = false; o.f != nil {
		if errors.As(o.f.err, new(*AnswerError)) && o.f.reached {
			r.forget() // the stream of the Await may be refused by now
			r.unsafe = unsafety{}
		}
		return o.f
	}
	if !r.heard(o.a) {
		return r.wentBack()
	}
	r.settle(o.a.Safe)
	if r.bucketErr == nil {
		r.bucketSince = r.askedAt
	}
	if r.news, r.bucketErr = true, nil; o.a.Why == "" {
		return nil
	}
	r.bucketErr = fmt.Errorf("%w: %w: %s", aof.ErrUnavailable, sent.ErrNotInBucket, o.a.Why)
	if most := r.c.o.MostWait; r.o.ToNewest && r.progress.CaughtUp && most != 0 && time.Since(r.bucketSince) >= most {
		return &failure{err: r.bucketErr, reached: true, began: r.c.link.state.Load()}
	}
	return nil
}

// tick does the work that is due by the clock.
func (r *round) tick() *failure {
	if err := r.notes.writeIfDue(&r.progress); err != nil {
		return r.here(err)
	}
	if len(r.streams) > r.most && r.flying == nil {
		return again
	}
	if len(r.progress.Stopped) == 0 || r.flying != nil || r.o.ToNewest || time.Now().Before(r.retryAt) {
		return nil
	}
	for _, st := range r.streams {
		if st.stop != 0 {
			st.stop, st.known = 0, false
		}
	}
	r.size.reset(r.server.MaxBatch)
	return again
}

// update brings the progress up to date, and reports it if there is news.
func (r *round) update() {
	p := &r.progress
	caughtUp := r.atTail && r.flying == nil && len(r.filling.streams) == 0
	safe := caughtUp && !r.unsafe.any()
	if !r.unsafe.any() {
		r.bucketErr = nil
	}
	if caughtUp && !p.CaughtUp {
		r.retries.pause = pause{}
	}
	if r.news || caughtUp && (!p.CaughtUp || safe != p.Safe) {
		p.CaughtUp, p.Safe, p.Err, r.news = caughtUp, safe, r.bucketErr, false
		r.report()
	}
	p.CaughtUp, p.Safe = caughtUp, safe
}
