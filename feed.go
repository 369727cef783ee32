package aof

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/mover"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/retention"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
	"github.com/aof2/aof/object"
)

// eventFeed counts events and delivers them to the listeners, one at a time. Reading the counts never waits for a
// listener.
type eventFeed struct {
	opts   *Options
	harmed harmed         // the known damage
	ledger *ledger.Ledger // to look up streams; set before any damage is reported
	turn   chan struct{}  // holds a token while the listeners are being called
	later  chan Event     // hands events to emitStream while it is calling the listeners
	// aside is emit for readers, which may hold a mutex that a listener waits for. In a Store, another goroutine delivers
	// the event.
	aside func(Event)
	mu    struct {
		sync.Mutex
		counts map[EventKind]uint64
		told   []*func(Event) // listeners added by Store.OnEvent; the slice is replaced, never changed
	}
}

func newEventFeed(o *Options) *eventFeed {
	f := &eventFeed{opts: o, turn: make(chan struct{}, 1), later: make(chan Event)}
	f.mu.counts, f.aside = make(map[EventKind]uint64), f.emit
	return f
}

func (f *eventFeed) count(k EventKind) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.counts[k]
}

// all returns the number of events of each kind.
func (f *eventFeed) all() map[EventKind]uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.mu.counts)
}

// emit delivers an event to all listeners, and returns when that is done. If emitStream is calling the listeners, emit
// hands the event to it and returns at once: a listener may be waiting for an append that waits for this emit.
func (f *eventFeed) emit(e Event) {
	f.note(&e)
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }() // also if a listener panics
		f.say(&e)
	case f.later <- e:
	}
}

// emitStream is emit for the events of the streamFeed. Only Close may wait for the goroutine that calls it.
func (f *eventFeed) emitStream(e Event) {
	f.note(&e)
	f.turn <- struct{}{}
	defer func() { <-f.turn }()
	for next := []Event{e}; len(next) > 0; next = next[1:] {
		said := make(chan struct{})
		go func(e Event) {
			defer close(said)
			f.say(&e)
		}(next[0])
		for saying := true; saying; {
			select {
			case more := <-f.later:
				next = append(next, more)
			case <-said:
				saying = false
			}
		}
	}
}

// note gives an event its time, unless it has one, and counts it.
func (f *eventFeed) note(e *Event) {
	if e.Time.IsZero() {
		e.Time = f.opts.Now()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.counts[e.Kind]++
}

// say calls all listeners. The caller holds f.turn.
func (f *eventFeed) say(e *Event) {
	f.log(e)
	if f.opts.OnEvent != nil {
		f.opts.OnEvent(*e)
	}
	f.mu.Lock()
	all := f.mu.told
	f.mu.Unlock()
	for _, told := range all {
		(*told)(*e)
	}
}

// log writes the event to the Logger. Events about streams get the debug level, because streams may be created and
// deleted by the thousand.
func (f *eventFeed) log(e *Event) {
	level := slog.LevelInfo
	switch {
	case e.Err != nil, e.Kind == EventUpgraded: // an upgrade cannot be undone
		level = slog.LevelWarn
	case e.Kind == EventProbed && strings.HasPrefix(e.Detail, cold.Limited):
		level = slog.LevelWarn
	case e.Stream != "":
		level = slog.LevelDebug
	}
	l, ctx := f.opts.Logger, context.Background()
	if l == nil || !l.Enabled(ctx, level) {
		return
	}
	attrs := []slog.Attr{slog.String("event", string(e.Kind))}
	if e.File != 0 {
		attrs = append(attrs, slog.Uint64("file", e.File))
	}
	if e.Pack != 0 {
		attrs = append(attrs, slog.Uint64("pack", e.Pack))
	}
	if e.Stream != "" {
		attrs = append(attrs, slog.String("stream", e.Stream))
	}
	if e.Detail != "" {
		attrs = append(attrs, slog.String("detail", e.Detail))
	}
	if e.Err != nil {
		attrs = append(attrs, slog.Any("err", e.Err))
	}
	l.LogAttrs(ctx, level, "aof", attrs...)
}

// tell adds a listener, which is called until leave returns. leave waits for the delivery in progress.
func (f *eventFeed) tell(told func(Event)) (leave func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.told = append(slices.Clone(f.mu.told), &told)
	return func() {
		f.turn <- struct{}{}
		defer func() { <-f.turn }()
		f.mu.Lock()
		defer f.mu.Unlock()
		f.mu.told = slices.DeleteFunc(slices.Clone(f.mu.told), func(t *func(Event)) bool { return t == &told })
	}
}

// passed reports a pack that is read from the bucket because its file is damaged.
func (f *eventFeed) passed(pack uint64, err error) {
	f.aside(Event{Kind: EventDamage, Time: f.opts.Now(), Pack: pack, Detail: fmt.Sprintf("pack %d is read from the bucket from now on", pack), Err: &CorruptError{File: warm.Name(pack), Problem: err.Error()}})
}

// expires reports that a rule of the bucket will delete objects.
func (f *eventFeed) expires(key string, at time.Time) {
	f.emit(Event{Kind: EventLifecycle, Err: fmt.Errorf(
		"a lifecycle rule of the bucket deletes %s on %s, and other objects like it: "+
			"exempt the prefix of this store from that rule, or their records are lost",
		key, at.UTC().Format(time.DateOnly))})
}

// damage remembers bytes that do not verify, and reports them to tell unless they are already known. All code that
// finds damage calls it.
func (f *eventFeed) damage(d KnownDamage, tell func(Event)) {
	if now := f.opts.Now(); d.Met.IsZero() {
		d.Met, d.Again = now, now
	}
	if f.harmed.add(f.ledger, d) && !d.Write {
		tell(Event{Kind: EventDamage, Time: f.opts.Now(), Err: &CorruptError{File: d.File, Offset: d.Offset, Stream: d.Stream, First: d.First, Last: d.Last, Problem: d.Problem}})
	}
}

var journalEvents = map[journal.EventKind]EventKind{
	journal.Prepared: EventPrepared, journal.Rolled: EventRolled, journal.Sealed: EventSealed,
	journal.Recycled: EventRecycled, journal.Poisoned: EventPoisoned, journal.ReadOnly: EventReadOnly,
	journal.ClockWentBack: EventClock, journal.Sidestepped: EventDamage, journal.NoRoom: EventFailed,
	journal.Upgraded: EventUpgraded,
}

// journal passes on an event of the journal.
func (f *eventFeed) journal(e journal.Event) {
	if e.Kind == journal.Poisoned {
		f.damage(KnownDamage{Damage: Damage{Problem: e.Err.Error()}, Write: true}, f.emit)
	}
	f.emit(Event{Kind: journalEvents[e.Kind], File: e.File, Detail: e.Detail, Err: e.Err})
}

var coordinatorEvents = map[coordinator.ActionKind]EventKind{
	coordinator.Snapshot: EventSnapshot, coordinator.Cut: EventCut, coordinator.Merge: EventMerged, coordinator.Drop: EventDropped, coordinator.Evict: EventEvicted,
	coordinator.Retain: EventExpired,
}

var moverEvents = map[mover.Kind]EventKind{
	mover.Probe: EventProbed, mover.Claim: EventTaken, mover.Upload: EventUploaded, mover.Erase: EventErased,
	mover.Hydrate: EventHydrated, mover.Arrive: EventMoved,
}

// mover passes on an event of the mover.
func (f *eventFeed) mover(e mover.Event) {
	kind := moverEvents[e.Move.Kind]
	switch {
	case mover.IsFenced(e.Err):
		kind = EventFenced
	case errors.Is(e.Err, packs.ErrDamaged):
		kind = EventDamage
	case errors.Is(e.Err, object.ErrArchived):
		kind = EventLifecycle
	case e.Err != nil:
		kind = EventFailed
	}
	f.harmed.mended(kind, e.Move.Pack)
	f.emit(Event{Kind: kind, Pack: e.Move.Pack, Detail: e.Detail, Err: translate(e.Err)})
}

// coordinator passes on an action of the coordinator, done or failed.
func (f *eventFeed) coordinator(e coordinator.Event) {
	kind := coordinatorEvents[e.Action.Kind]
	var held *retention.HeldError
	switch {
	case errors.As(e.Err, &held):
		kind = EventHeld
	case errors.Is(e.Err, segment.ErrDamaged), errors.Is(e.Err, packs.ErrDamaged):
		kind = EventDamage
	case e.Err != nil:
		kind = EventFailed
	}
	f.harmed.mended(kind, e.Action.Pack)
	if e.Mended {
		f.harmed.forget(func(k *harm) bool { return k.File == journal.FileName(e.Action.File) })
	}
	f.emit(Event{Kind: kind, File: e.Action.File, Pack: e.Action.Pack, Detail: e.Detail, Err: e.Err})
}

// streamFeed reports the creation and deletion of streams, in the order of the decisions, once each is durable. It also
// reports damage that readers meet. It calls the listeners from a goroutine of its own, because a caller that appends,
// reads or creates a stream may hold a mutex that a listener waits for.
type streamFeed struct {
	journal *journal.Journal
	tell    func(Event)
	work    sync.WaitGroup // the goroutine, which runs while there are events to report
	mu      struct {
		sync.Mutex
		waiting []streamNews
		telling bool
		ended   bool
	}
}

// streamNews is an event with the decision that it is about.
type streamNews struct {
	ticket journal.Ticket // zero if the event is about no decision
	event  Event
}

// add queues an event. For a decision, it is called in the step that accepts the decision.
func (f *streamFeed) add(t journal.Ticket, e Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.ended {
		return
	}
	f.mu.waiting = append(f.mu.waiting, streamNews{t, e})
	if !f.mu.telling {
		f.mu.telling = true
		f.work.Go(f.run)
	}
}

// run reports the queued events. If a decision did not become durable, its event is dropped: the next life of the store
// finds out whether the decision survived.
func (f *streamFeed) run() {
	for {
		f.mu.Lock()
		news := f.mu.waiting
		f.mu.waiting = nil
		f.mu.telling = len(news) > 0
		f.mu.Unlock()
		if len(news) == 0 {
			return
		}
		for i := range news {
			if t := news[i].ticket; t == (journal.Ticket{}) || f.journal.WaitDone(t) == nil {
				f.tell(news[i].event)
			}
		}
	}
}

// end stops the feed, and returns when all queued events are reported. It is called once every round has ended.
func (f *streamFeed) end() {
	f.mu.Lock()
	f.mu.ended = true
	f.mu.Unlock()
	f.work.Wait()
}
