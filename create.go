package aof

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
)

// CreateStream creates a stream and returns when the creation is durable. It returns ErrExists if a stream has that
// name, ErrInvalid if the name is not 1 to 255 bytes of UTF-8 without NUL or the metadata is too long, and ErrFull if
// HotBudget has no space for the stream's entry in the catalog.
func (s *Store) CreateStream(ctx context.Context, name string, o *StreamOptions) (*Stream, error) {
	wr, err := s.leader(ctx)
	if err != nil {
		return nil, err
	}
	if err := checkStream(name, o); err != nil {
		return nil, err
	}
	made := creation{store: wr}
	t, err := wr.decide(ctx, func(c *catalog.Catalog) (catalog.Decision, error) {
		if err := made.only(c, name, o); err != nil {
			return nil, err
		}
		return made.decisions[0], nil
	}, ledger.Hooks{Accepted: func(_ catalog.Decision, t journal.Ticket) {
		made.streams[0].lane = wr.journal.AddLane(made.decisions[0].Ordinal)
		made.Made(t)
	}})
	if err != nil {
		return nil, err
	}
	if err := wr.settled(ctx, t); err != nil {
		return nil, err
	}
	return made.streams[0], nil
}

// BeginStream creates a stream together with its first records, which get the seqs 1, 2, 3 and so on. It returns when
// they have reached the level b.Ack.
//
// If it fails, no stream is created, so no caller sees an empty one. There are two exceptions. After an
// *UnsettledError, both the stream and the records were accepted. If the records alone fill a journal file, the stream
// is created first, and remains if the append fails.
//
// The errors are those of [Store.CreateStream] and [Stream.AppendBatch]. After ErrExists, append to the existing
// stream.
func (s *Store) BeginStream(ctx context.Context, name string, o *StreamOptions, b *Batch) (*Stream, error) {
	if b != nil && b.IdempotencyKey != "" {
		return s.beginKeyed(ctx, name, o, b)
	}
	wr, err := s.leader(ctx)
	if err != nil {
		return nil, err
	}
	batch, err := b.journal()
	if err != nil {
		return nil, err
	}
	if err := wr.opts.checkBatch(&batch); err != nil {
		return nil, err
	}
	if err := wr.uploads.checkAck(b.Ack); err != nil {
		return nil, err
	}
	if err := checkStream(name, o); err != nil {
		return nil, err
	}
	begun := &beginning{creation: creation{store: wr}, name: name, options: o}
	begun.commit.Parts = []journal.Part{{Batch: batch}}
	t, err := wait(ctx, func() (journal.Ticket, error) {
		t, err := wr.ledger.Append(&begun.commit, begun, nil)
		return t, wr.refusal(err)
	})
	if errors.Is(err, ErrTooLarge) { // the records alone fill a hot file
		return createFor(ctx, s, name, o, b)
	} else if err != nil {
		return nil, err
	}
	st := begun.streams[0]
	if b.Ack == AckAccepted {
		return st, nil
	}
	if err := wr.journal.Wait(ctx, t); err != nil {
		return st, unsettled(t, len(b.Records), err)
	}
	if b.Ack == AckBucket {
		return st, wr.uploads.await(ctx, st, 1, Seq(len(b.Records)))
	}
	return st, nil
}

// createFor creates a stream, and then appends its first records in a separate step.
func createFor(ctx context.Context, s *Store, name string, o *StreamOptions, b *Batch) (*Stream, error) {
	st, err := s.CreateStream(ctx, name, o)
	if err != nil {
		return nil, err
	}
	_, err = st.AppendBatch(ctx, b)
	return st, err
}

// beginning is the ledger.Streams of BeginStream.
type beginning struct {
	creation
	name    string
	options *StreamOptions
	commit  journal.Commit
}

// Find implements ledger.Streams.
func (b *beginning) Find(c *catalog.Catalog) ([]catalog.Created, error) {
	if err := b.only(c, b.name, b.options); err != nil {
		return nil, err
	}
	part := &b.commit.Parts[0]
	if part.Lane = b.streams[0].lane; part.Expect > 1 {
		return nil, &MismatchError{Stream: b.name, Expected: Seq(part.Expect), Next: 1}
	}
	return b.decisions, nil
}

// checkStream refuses the name or the options of a stream that is to be created.
func checkStream(name string, o *StreamOptions) error {
	if why := catalog.CheckName(name); why != "" {
		return invalidf("stream name %q: %s", name, why)
	}
	if o == nil {
		return nil
	}
	if len(o.Metadata) > MaxMetadataBytes {
		return invalidf("metadata of %d bytes, the limit is %d", len(o.Metadata), MaxMetadataBytes)
	}
	if o.Retention != nil {
		return o.Retention.check("Retention")
	}
	return nil
}

// creation is the streams that one step creates. Its methods run under the ledger's mutex.
type creation struct {
	store     *writer
	streams   []*Stream
	decisions []catalog.Created
	empty     []*Stream // those that get no records in this step
	upgrades  bool      // one of the streams is the store's first state stream
}

// add plans another stream, and returns its handle.
func (m *creation) add(c *catalog.Catalog, name string, o *StreamOptions) *Stream {
	d := catalog.Created{
		Ordinal: c.NextOrdinal() + uint32(len(m.streams)), Name: name, TimeMs: m.store.opts.Now().UnixMilli(),
	}
	if o != nil {
		if d.Options, d.Own = slices.Clone(o.Metadata), o.Retention != nil; d.Own {
			d.Limits = o.Retention.limits()
		}
	}
	st := &Stream{
		store: m.store.instance, lane: journal.NewLane(d.Ordinal), name: name,
		created: time.UnixMilli(d.TimeMs), metadata: d.Options,
	}
	m.streams, m.decisions = append(m.streams, st), append(m.decisions, d)
	return st
}

// addEmpty is add for a stream that gets no records in this step. It returns the stream's ordinal.
func (m *creation) addEmpty(c *catalog.Catalog, name string, o *StreamOptions) uint32 {
	st := m.add(c, name, o)
	m.empty = append(m.empty, st)
	return st.lane.Ordinal
}

// only plans one stream, in place of those of an earlier attempt. Its name must be free.
func (m *creation) only(c *catalog.Catalog, name string, o *StreamOptions) error {
	if _, ok := c.ByName(name); ok {
		return fmt.Errorf("%w: stream %q", ErrExists, name)
	}
	m.streams, m.decisions = nil, nil
	m.add(c, name, o)
	return m.admit(c)
}

// admit refuses the streams if the budget has no room for them in the catalog. Room for the first is in reserve.
func (m *creation) admit(c *catalog.Catalog) error {
	if len(m.decisions) == 0 {
		return nil
	}
	return m.store.coordinator.AdmitStreams(c, m.decisions[1:])
}

// Made implements ledger.Streams.
func (m *creation) Made(t journal.Ticket) {
	if m.upgrades {
		m.store.streamed.add(t, Event{Kind: EventUpgraded, Detail: "the store now keeps idempotency keys, consumers, " +
			"numbered requests or Kafka state; versions without them can no longer open it or its bucket"})
	}
	for _, st := range m.empty { // the journal has learnt only of lanes with records
		st.lane = m.store.journal.AddLane(st.lane.Ordinal)
	}
	for _, st := range m.streams {
		if catalog.IsState(st.name) {
			continue
		}
		st.ticket = t
		st.keep()
		m.store.streamed.add(t, Event{Kind: EventCreated, Time: st.created, Stream: st.name, StreamID: st.lane.Ordinal})
	}
}
