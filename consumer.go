package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/aof2/aof/internal/catalog"
)

// Limits of consumers.
const (
	MaxConsumers     = 1000 // of a store
	MaxConsumerName  = 255  // bytes
	MaxConsumerNames = 100  // entries of ConsumerOptions.Names

	DefaultSessionTimeout = 10 * time.Second
)

// ConsumerOptions configure a consumer. The zero value receives all records of all streams, from the beginning.
type ConsumerOptions struct {
	// Names and Types select the records, as in StoreReaderOptions. If they differ from those that are stored, they
	// replace these once the process is the active one, and apply from the stored position on.
	Names []string
	Types TypeSet
	// Start is where a new consumer begins. It is ignored if the consumer exists.
	Start Start

	// InBucket delivers a record only once it is in the bucket, so that a failover cannot roll it back. With nil, it is
	// true in a pair.
	InBucket *bool
	// Hold keeps retention from trimming records that the consumer has not handled. If the disk or its budget is full,
	// the hold gives way, and the consumer loses these records. Stream.TrimBefore ignores holds.
	Hold bool
	// AcceptGaps continues after records that were trimmed or marked as lost before they were handled. Without it, the
	// consumer stops with ErrTrimmed or ErrCorrupt until it is reset.
	AcceptGaps bool

	// The other fields are only for Consume, and are not stored.

	// MaxAttempts is how often the handler is called for a record; 0 means until it succeeds. The pauses double from
	// about a second to a minute. After that, the record goes to DeadLetter. Without a DeadLetter, Consume returns the
	// handler's error, and the record stays unhandled.
	MaxAttempts int
	// DeadLetter is the stream that gets a copy of such a record, with the headers aof-consumer, aof-stream, aof-seq
	// and aof-error. If that copy is too large, it has no data, and only these headers and aof-omitted.
	DeadLetter string
	// Timeout is how long a standby waits after the last sign of life from this process; 0 means
	// DefaultSessionTimeout. It does not limit the handler.
	Timeout time.Duration
	// OnError is called for each failed attempt, and for each gap, which matches ErrTrimmed. With nil, these are logged
	// with slog.Default.
	OnError func(error)
}

// Start is where a consumer begins. Set at most one field; the zero value is the oldest record.
type Start struct {
	End   bool      // after all records that exist now
	Time  time.Time // at the first record that was accepted at this time or later
	After Position  // such as ConsumerInfo.Position, to continue after ErrTrimmed
}

// ConsumerInfo describes a consumer.
type ConsumerInfo struct {
	Name string
	// Names is the filter. Exact names are stored as hashes, so it lacks those that no stream has at present.
	Names                      []string
	Types                      TypeSet
	InBucket, Hold, AcceptGaps bool

	Position Position  // after the last record that was handled
	Moved    time.Time // when the position was last committed or reset
	Active   bool      // a process runs the consumer; only the leader knows this

	// Lag is the age of the oldest record that has not been handled, or 0 if there is none.
	Lag time.Duration
	// Stalled reports that the consumer has stopped with Err, or that records have waited for five minutes while its
	// position has not moved.
	Stalled bool
	// Gaps counts how often the consumer has missed records: their stream was deleted or erased or, with AcceptGaps,
	// they were trimmed or lost.
	Gaps uint64
	// Err is why the consumer cannot continue until it is reset, such as ErrTrimmed, or nil.
	Err error
}

const stalledAfter = 5 * time.Minute

func checkConsumerName(name string) error {
	if name == "" {
		return invalidf("the name of the consumer is empty")
	} else if strings.HasPrefix(name, KafkaGroupPrefix) {
		return invalidf("names that begin with %q are reserved for Kafka groups", KafkaGroupPrefix)
	}
	return checkLabel("the name of a consumer", name, MaxConsumerName)
}

// Check returns ErrInvalid if the options cannot be used for a consumer of that name.
func (o *ConsumerOptions) Check(name string) error {
	if len(o.Names) > MaxConsumerNames {
		return invalidf("a consumer has at most %d names, not %d; use a prefix such as \"orders-*\"",
			MaxConsumerNames, len(o.Names))
	}
	for _, n := range o.Names {
		if err := checkStream(n, nil); err != nil {
			return err
		}
	}
	switch {
	case o.MaxAttempts < 0:
		return invalidf("MaxAttempts is negative (%d)", o.MaxAttempts)
	case o.DeadLetter != "" && o.MaxAttempts == 0:
		return invalidf("DeadLetter needs MaxAttempts, because by default a record is retried for ever")
	case o.DeadLetter != "":
		if err := checkOutput(o.Names, name, o.DeadLetter); err != nil {
			return err
		}
	}
	return cmp.Or(checkConsumerName(name), o.Types.Check(), o.Start.check(), checkTimeout(o.Timeout))
}

// digest returns a hash of the options that are stored. It is never 0.
func (o *ConsumerOptions) digest() uint64 {
	set := func(s []string) []string { return slices.Compact(slices.Sorted(slices.Values(s))) }
	return xxhash.Sum64(fmt.Appendf(nil, "%t %q %q %t %t %t %t", o.Names == nil, set(o.Names), set(o.Types.List()),
		o.InBucket == nil, o.InBucket != nil && *o.InBucket, o.Hold, o.AcceptGaps)) | 1
}

// checkOutput refuses a stream to which a consumer may not append.
func checkOutput(names []string, consumer, stream string) error {
	if catalog.Selects(names, stream) {
		return invalidf("consumer %q would receive its own records from stream %q; narrow its Names, "+
			"or append to another stream", consumer, stream)
	}
	return checkStream(stream, nil)
}

func (s Start) check() error {
	if timed, after := !s.Time.IsZero(), s.After != (Position{}); s.End && (timed || after) || timed && after {
		return invalidf("a Start has more than one of End, Time and After; use one of them")
	}
	return nil
}

// startAt returns the position at which a consumer begins.
func (s *writer) startAt(ctx context.Context, start Start) (Position, error) {
	end := s.end()
	if start.End {
		return end, nil
	}
	if start.Time.After(s.opts.Now().Add(time.Minute)) { // clocks differ a little
		return Position{}, invalidf("a consumer cannot start at %v, which is in the future", start.Time)
	}
	if p := start.After; p != (Position{}) && p.Store != end.Store {
		return Position{}, fmt.Errorf("%w: the position is from another store", ErrDiverged)
	}
	r, err := s.reader(ctx, StoreReaderOptions{After: start.After, FromTime: start.Time, ToNewest: true, KeepGoing: true})
	if err != nil {
		return Position{}, err
	}
	defer func() { _ = r.Close() }() // which never fails
	if start.Time.IsZero() {
		return r.Position(), nil
	}
	switch first, err := r.Next(ctx); {
	case errors.Is(err, io.EOF):
		return end, nil
	case err != nil:
		return Position{}, err
	default:
		return positionAt(end.Store, max(first.Place, 1)-1, &epochs{ledger: s.ledger}), nil
	}
}

// SetConsumer creates a consumer, or changes the filter and the settings of the existing one. Call it to have a
// consumer hold back retention, or begin at the end, before its process first runs. An active [Consume] restores its
// own options. SetConsumer returns ErrTooMany beyond MaxConsumers, and ErrDiverged if Start.After is not a position of
// this store.
func (s *Store) SetConsumer(ctx context.Context, name string, o ConsumerOptions) error {
	if err := o.Check(name); err != nil {
		return err
	}
	wr, err := s.leader(ctx)
	if err != nil {
		return err
	}
	d := &definition{
		Names: catalog.Conceal(o.Names, wr.end().Store), Types: o.Types.List(),
		InBucket: *cmp.Or(o.InBucket, new(wr.opts.Lease > 0)), Hold: o.Hold, AcceptGaps: o.AcceptGaps,
		Digest: wr.consumers.salted(o.digest()),
	}
	if d.InBucket && wr.uploads == nil {
		return errNoBucket("InBucket")
	}
	cs := wr.consumers
	if err := cs.table.load(ctx); err != nil {
		return err
	}
	var start *Position
	if cs.get(name).definition == nil {
		at, err := wr.startAt(ctx, o.Start)
		if start = &at; err != nil {
			return err
		}
	}
	return cs.change(ctx, func() (*consumerItem, error) {
		switch c := cs.get(name); {
		case c.definition != nil && c.equal(d):
			return nil, nil
		case c.definition != nil:
			return &consumerItem{Name: name, Definition: d}, nil
		case start == nil:
			return nil, errNoConsumer(name) // it was deleted during this call
		case len(cs.byName) >= MaxConsumers:
			return nil, fmt.Errorf("%w consumers: a store has at most %d. Delete those that are no longer used",
				ErrTooMany, MaxConsumers)
		}
		return &consumerItem{Name: name, Definition: d, Progress: cs.restart(*start, 0)}, nil
	})
}

// ResetConsumer moves the position of a consumer, and lets one continue that has stopped with ErrTrimmed. A process
// that runs the consumer discards its uncommitted appends, and continues from the new position. ResetConsumer returns
// ErrNotFound if there is no such consumer.
func (s *Store) ResetConsumer(ctx context.Context, name string, to Start) error {
	if err := to.check(); err != nil {
		return err
	}
	wr, err := s.leader(ctx)
	if err != nil {
		return err
	} else if group, is := strings.CutPrefix(name, KafkaGroupPrefix); is {
		return kafkaEngine{s}.moveGroup(ctx, group, &to)
	}
	at, err := wr.startAt(ctx, to)
	if err != nil {
		return err
	}
	return wr.consumers.changeExisting(ctx, name, func(c consumer) *consumerItem {
		return &consumerItem{Name: name, Progress: wr.consumers.restart(at, c.Gaps), Reset: true}
	})
}

// DeleteConsumer removes a consumer with its position and its hold. A process that runs it stops with ErrNotFound.
// DeleteConsumer returns ErrNotFound if there is no such consumer.
func (s *Store) DeleteConsumer(ctx context.Context, name string) error {
	wr, err := s.leader(ctx)
	if err != nil {
		return err
	} else if group, is := strings.CutPrefix(name, KafkaGroupPrefix); is {
		return kafkaEngine{s}.moveGroup(ctx, group, nil)
	}
	return wr.consumers.changeExisting(ctx, name, func(consumer) *consumerItem {
		return &consumerItem{Name: name, Deleted: true}
	})
}

// Consumers describes the consumers and the Kafka groups (see KafkaGroupPrefix), sorted by name. To find their lag, it
// may read a record of each of their streams.
func (s *Store) Consumers(ctx context.Context) ([]ConsumerInfo, error) {
	all, err := onInstance(ctx, s, func(in *instance) ([]ConsumerInfo, error) {
		if err := in.use(ctx); err != nil {
			return nil, err
		} else if in.writer != nil {
			return in.writer.consumers.describe(ctx, in.reader)
		}
		return newConsumers(in.readState, in.opts, nil).describe(ctx, in.reader)
	})
	if err != nil {
		return nil, err
	}
	return kafkaEngine{s}.markActive(all), nil
}

// Consumers is like [Store.Consumers] for the view. It does not know which consumers are active.
func (v *View) Consumers(ctx context.Context) ([]ConsumerInfo, error) {
	return newConsumers(v.readState, &v.opts, nil).describe(ctx, v.StoreReader)
}

type openReader = func(context.Context, StoreReaderOptions) (*StoreReader, error)

func (cs *consumers) describe(ctx context.Context, open openReader) ([]ConsumerInfo, error) {
	if err := cs.table.load(ctx); err != nil {
		return nil, err
	}
	all := cs.all()
	if len(all) == 0 {
		return cs.kafkaTable(cs.opts).describe(ctx, nil, cs.opts)
	}
	var streams []catalog.Named
	cs.ledger.Read(func(c *catalog.Catalog) { streams = c.Names() })
	reveal, infos := catalog.Revealer(streams), make([]ConsumerInfo, len(all))
	for i, c := range all {
		info := ConsumerInfo{
			Name: c.name, Names: reveal(c.Names), Types: c.types(), InBucket: c.InBucket, Hold: c.Hold,
			AcceptGaps: c.AcceptGaps, Position: c.Position, Moved: time.UnixMilli(c.MovedMs), Gaps: c.Gaps,
			Active: cs.isActive(c.name),
		}
		oldest, err := cs.oldestUnhandled(ctx, c, open)
		if errors.Is(err, ErrDiverged) || errors.Is(err, ErrCorrupt) && !c.AcceptGaps {
			info.Err = err
		} else if err != nil {
			return nil, fmt.Errorf("find the lag of consumer %q: %w", c.name, err)
		}
		if !c.AcceptGaps {
			info.Err = cmp.Or(cs.trimmed(c), info.Err)
		}
		now := cs.opts.Now()
		if !oldest.IsZero() {
			info.Lag = max(now.Sub(oldest), time.Millisecond)
		}
		info.Stalled = info.Err != nil || min(info.Lag, now.Sub(info.Moved)) >= stalledAfter
		infos[i] = info
	}
	return cs.kafkaTable(cs.opts).describe(ctx, infos, cs.opts)
}

// oldestUnhandled returns the time of the first record after a consumer's position, or the zero time. It searches only
// if neither a fetch nor an earlier call has found the answer.
func (cs *consumers) oldestUnhandled(ctx context.Context, c consumer, open openReader) (time.Time, error) {
	if at, known := cs.knownUnhandled(c); known {
		return at, nil
	}
	o := c.reading()
	o.InBucket, o.ToNewest, o.KeepGoing = false, true, c.AcceptGaps
	r, err := open(ctx, o)
	if err != nil {
		return time.Time{}, err
	}
	defer func() { _ = r.Close() }() // which never fails
	for {
		switch rec, err := r.Next(ctx); {
		case errors.Is(err, ErrTrimmed):
		case errors.Is(err, io.EOF):
			return time.Time{}, nil
		case err != nil:
			return time.Time{}, err
		default:
			cs.noteUnhandled(c, []unhandled{{rec.Place, rec.Time}})
			return rec.Time, nil
		}
	}
}
