package aof

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/kafka/table"
	"github.com/aof2/aof/internal/state"
)

func init() { table.Engine = func(store any) any { return kafkaEngine{store.(*Store)} } }

// kafkaTable is the state of the Kafka listener, in catalog.KafkaStream.
type kafkaTable struct {
	*stateTable
	contents *table.Table // guarded by the table's lock
	swept    time.Time    // likewise

	mu    sync.Mutex
	times map[recordID]time.Time // see timeOf
}

// kafkaTable returns the table, which is not read before its first use.
func (l *readState) kafkaTable(o *Options) *kafkaTable {
	l.kafkaOnce.Do(func() {
		k := &kafkaTable{times: map[recordID]time.Time{}}
		k.stateTable = newStateTable(l, o.Now, catalog.KafkaStream, stateContents{
			reset: func() { k.contents, k.swept = table.New(), time.Time{} }, check: table.Check,
			apply: func(r stateRecord, _ uint64) { k.contents.Apply(r.data) },
			size:  func() int { return k.contents.Size() }, parts: func() []func() [][]byte { return k.contents.Parts() },
		})
		l.kafka = k
	})
	return l.kafka
}

// sweep removes expired state, at most once in tidyEvery. The caller holds the table's lock. Requests call it too,
// because the stateKeeper runs neither on a follower nor before the first append, which a full table could refuse.
func (k *kafkaTable) sweep() {
	if time.Since(k.swept) >= tidyEvery {
		var streams *catalog.Catalog // a copy, so that commits do not wait for the sweep
		k.from.ledger.Read(func(c *catalog.Catalog) { streams = c.Clone() })
		k.swept = time.Now()
		k.contents.Sweep(k.now(), func(id uint32) bool { return !streams.Gone(id) })
	}
}

// kafkaEngine has the calls that package aofkafka needs beyond the public API. They are documented there, in the
// interface engine.
type kafkaEngine struct{ store *Store }

// settle waits until an accepted change has reached a level.
type settle = func(context.Context, Ack) error

func (e kafkaEngine) SetActive(list func() []string) { e.store.activeGroups.Store(&list) }

func (e kafkaEngine) Stream(id uint32) *Stream {
	if st := e.store.instance().handleOf(id); st != nil && !catalog.IsState(st.name) {
		return st
	}
	return nil
}

func (kafkaEngine) Reader(ctx context.Context, st *Stream, o ReaderOptions) (*Reader, error) {
	return st.reader(ctx, o)
}

func (e kafkaEngine) View(ctx context.Context, view func(*table.Table)) error {
	_, err := onInstance(ctx, e.store, func(in *instance) (any, error) {
		k := in.kafkaTable(in.opts)
		return nil, k.With(ctx, func() error { k.sweep(); view(k.contents); return nil })
	})
	return err
}

func (e kafkaEngine) Topic(ctx context.Context, name string) (t table.Topic, err error) {
	st, err := e.store.Stream(ctx, name)
	if err == nil {
		err = e.View(ctx, func(all *table.Table) { t = all.Topic(st.lane.Ordinal) })
	}
	return t, err
}

func (kafkaEngine) Visible(ctx context.Context, st *Stream) (b Bounds, last Seq, err error) {
	s := st.store
	if st.lane.Tail().Ended() {
		return b, 0, cmp.Or(s.use(ctx), fmt.Errorf("%w: stream %q has been deleted", ErrNotFound, st.name))
	}
	if s.opts.Lease == 0 {
		b = st.Bounds()
		return b, b.Durable, nil
	}
	last, err = st.InBucket(ctx)
	b = st.Bounds()
	return b, max(last, b.First-1), err
}

func (kafkaEngine) Reached(st *Stream, seq Seq) <-chan struct{} {
	s := st.store
	if s.opts.Lease == 0 || st.lane.Tail().Ended() {
		return st.lane.Tail().Reached(uint64(seq))
	}
	changed := s.journal.Changed()
	at := changed.At()
	if s.role.newestInBucket(st.lane) >= seq {
		return changed.Reached(at)
	}
	return changed.Reached(at + 1)
}

func (e kafkaEngine) Append(
	ctx context.Context, st *Stream, records []Entry, b *table.Batch, overtakes bool,
) (Seq, settle, error) {
	m, err := keyedCommit(st.store.opts, st.name, &Batch{Records: records})
	if err != nil {
		return 0, nil, err
	}
	wr, err := e.store.leader(ctx)
	if m.only = st; err == nil {
		err = m.bind(wr, state.Origin{})
	}
	if err != nil {
		return 0, nil, err
	}
	if k := wr.kafkaTable(wr.opts); b != nil {
		b.Stream, b.TimeMs, m.table = st.lane.Ordinal, k.now().UnixMilli(), k.stateTable
		m.guard = func(w *journal.Waiter) (t journal.Ticket, err error) {
			first, err := k.contents.Admit(b, overtakes)
			if first != 0 {
				m.repeat(state.Part{Ordinal: b.Stream, Records: uint32(b.Records), First: first})
			}
			if first != 0 || err != nil {
				return t, err
			}
			record := b.Record()
			m.Stamped = func() { table.SetFirst(record, m.parts()[0].First) }
			return k.tryWrite(m, w, stateRecord{data: record})
		}
	}
	a, err := m.enter(ctx)
	if err != nil {
		return 0, nil, err
	}
	return Seq(a.parts[0].First), a.wait, nil
}

func (e kafkaEngine) Change(ctx context.Context, build func(*table.Table) ([]byte, error)) (settle, error) {
	return e.change(ctx, func(k *kafkaTable, m *committing, w *journal.Waiter) (t journal.Ticket, err error) {
		record, err := build(k.contents)
		if record == nil || err != nil {
			m.repeat() // the change that made this one unnecessary may not be durable yet
			return t, err
		}
		return k.tryWrite(m, w, stateRecord{data: record})
	})
}

func (e kafkaEngine) Grow(ctx context.Context, t *table.Topic, names []string, o *StreamOptions) (settle, error) {
	before := slices.Clip(t.Streams)
	return e.change(ctx, func(k *kafkaTable, m *committing, w *journal.Waiter) (journal.Ticket, error) {
		records := make([]stateRecord, 1)
		m.creates = func(c *catalog.Catalog) error { // only now are the ids of the streams known
			t.Streams = before
			for _, name := range names {
				if _, ok := c.ByName(name); ok {
					return fmt.Errorf("%w: stream %q", ErrExists, name)
				}
				t.Streams = append(t.Streams, m.addEmpty(c, name, o))
			}
			records[0].data = t.Record()
			m.all[0].Records[0] = records[0].data
			return nil
		}
		return k.tryWrite(m, w, records...)
	})
}

// change makes a commit of state alone. try is one attempt, with the table's lock.
func (e kafkaEngine) change(
	ctx context.Context, try func(*kafkaTable, *committing, *journal.Waiter) (journal.Ticket, error),
) (settle, error) {
	wr, err := e.store.leader(ctx)
	if err != nil {
		return nil, err
	}
	k, m := wr.kafkaTable(wr.opts), stateCommit(wr)
	m.table = k.stateTable
	m.guard = func(w *journal.Waiter) (journal.Ticket, error) {
		m.first = nil
		return try(k, m, w)
	}
	a, err := m.enter(ctx)
	if err != nil {
		return nil, err
	}
	return a.wait, nil
}
