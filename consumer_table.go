package aof

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/unsent"
)

// consumerItem is a record of catalog.ConsumersStream, as JSON. Each field that is set replaces the earlier value.
type consumerItem struct {
	Name       string      `json:"name,omitempty"`
	Definition *definition `json:"definition,omitempty"`
	Progress   *progress   `json:"progress,omitempty"`
	Reset      bool        `json:"reset,omitempty"`
	Deleted    bool        `json:"deleted,omitempty"`

	Sender *unsent.Stored `json:"sender,omitempty"` // instead of the other fields
}

// definition is the stored part of ConsumerOptions. It never changes.
type definition struct {
	Names      []string `json:"names"` // concealed
	Types      []string `json:"types"`
	InBucket   bool     `json:"in_bucket,omitempty"`
	Hold       bool     `json:"hold,omitempty"`
	AcceptGaps bool     `json:"accept_gaps,omitempty"`
	Digest     uint64   `json:"digest"` // of the ConsumerOptions, salted
}

// salted returns the stored form of a ConsumerOptions.digest, which depends on the names of streams. It differs in
// a pair, because the default of InBucket does.
func (cs *consumers) salted(digest uint64) uint64 {
	sum := sha256.Sum256(fmt.Append(nil, cs.journal.Store(), digest, cs.opts.Lease > 0))
	return binary.LittleEndian.Uint64(sum[:])
}

func (d *definition) equal(e *definition) bool { return d.Digest == e.Digest }

func (d *definition) types() TypeSet {
	if d.Types == nil {
		return TypeSet{}
	}
	return Types(d.Types...)
}

func (d *definition) selects(stream string) bool {
	return (&StoreReaderOptions{Names: d.Names}).selects(stream)
}

// progress is how far a consumer has come.
type progress struct {
	Position Position `json:"position"`
	Since    uint64   `json:"since"` // trims up to this decision are no loss: see catalog.TrimmedAfter
	Gaps     uint64   `json:"gaps,omitempty"`
	NewGaps  uint64   `json:"new_gaps,omitempty"` // those of Gaps that no commit has acknowledged
	MovedMs  int64    `json:"moved"`
}

// consumer is a copy of the stored state of a consumer. Its definition is nil if there is no such consumer.
type consumer struct {
	name string
	*definition
	progress
}

// reading returns the options for a reader of the records that the consumer has not handled.
func (c *consumer) reading() StoreReaderOptions {
	return StoreReaderOptions{Names: c.Names, Types: c.types(), After: c.Position, InBucket: c.InBucket}
}

// consumerEntry is a consumer with the state that is only in memory.
type consumerEntry struct {
	consumer
	session   *session    // nil if no process runs the consumer
	unhandled []unhandled // the first records after the position, if they are known
	changed   mark.Mark   // advances when a waiting fetch has to begin again

	// A bucket can learn of a trim before it has an earlier commit. A hold therefore ends at the position that the bucket
	// has, or a failover could keep the trim and roll the consumer back.
	uploaded uint64 // that position
	moves    []move // the oldest and the newest that are not known to be in the bucket
}

// move is a position, and the record of the table that has it.
type move struct{ seq, place uint64 }

// unhandled is a record that was fetched.
type unhandled struct {
	place uint64
	time  time.Time
}

// consumers is the table of consumers, and of the holds of senders. A View and a follower read it anew for each call.
//
// The table's lock serialises changes. The fields below mu are changed with both locks, or only with mu if they are not
// stored. mu may be taken under the ledger's lock, so that retention can check holds within its decision.
type consumers struct {
	*readState
	opts    *Options
	store   *writer // nil if the table is only read
	table   *stateTable
	ordered atomic.Bool // the directory has the files of the stored holds of senders

	mu      sync.Mutex
	byName  map[string]*consumerEntry
	senders map[string]unsent.Stored // by server
	places  map[recordID]uint64      // see exactPlace
	unsure  int                      // changes in progress that may add to a hold
	closed  bool
}

func newConsumers(from *readState, o *Options, s *writer) *consumers {
	cs := &consumers{readState: from, opts: o, store: s, places: map[recordID]uint64{}}
	cs.table = newStateTable(from, o.Now, catalog.ConsumersStream, stateContents{
		reset: cs.reset, apply: cs.apply, parts: cs.parts, size: func() int { return len(cs.byName) + len(cs.senders) },
		check: func(record []byte) error { return json.Unmarshal(record, new(consumerItem)) },
	})
	return cs
}

func (cs *consumers) reset() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.byName, cs.senders = map[string]*consumerEntry{}, map[string]unsent.Stored{}
}

func (cs *consumers) apply(r stateRecord, seq uint64) {
	var it consumerItem
	_ = json.Unmarshal(r.data, &it) // it has been checked, or was encoded here
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if it.Sender != nil {
		cs.senders[it.Sender.Server] = *it.Sender
		return
	}
	e := cs.byName[it.Name]
	if e == nil { // after a trim, a position may precede the definition in the snapshot
		e = &consumerEntry{consumer: consumer{name: it.Name}}
		cs.byName[it.Name] = e
	}
	if it.Progress != nil {
		if it.Progress.Gaps != e.Gaps {
			e.unhandled = nil // some of them may be gone
		}
		e.progress = *it.Progress
		e.uploaded = min(e.uploaded, e.Position.Place)
		e.moves = append(e.moves[:min(len(e.moves), 1)], move{seq, e.Position.Place})
		e.moves[0].place = min(e.moves[0].place, e.Position.Place) // after a reset
	}
	if it.Definition != nil && (e.definition == nil || !e.equal(it.Definition)) {
		e.definition, e.unhandled = it.Definition, nil
		e.replace(e.session.renewed()) // otherwise two processes could take turns at applying their options
	}
	if it.Reset || it.Deleted {
		e.unhandled = nil
		e.replace(nil)
	}
	if it.Deleted {
		delete(cs.byName, it.Name)
	}
}

// parts returns a snapshot in one part, because the table is small.
func (cs *consumers) parts() []func() [][]byte {
	return []func() [][]byte{func() (records [][]byte) {
		for _, c := range cs.all() {
			records = append(records, (&consumerItem{Name: c.name, Definition: c.definition, Progress: &c.progress}).encode())
		}
		for s := range maps.Values(cs.senders) {
			records = append(records, (&consumerItem{Sender: &s}).encode())
		}
		return records
	}}
}

func (it *consumerItem) encode() []byte {
	b, _ := json.Marshal(it) // none of its fields can fail
	return b
}

func (cs *consumers) get(name string) (c consumer) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if e := cs.byName[name]; e != nil {
		c = e.consumer
	}
	return c
}

func (cs *consumers) all() (all []consumer) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, e := range cs.byName {
		if e.definition != nil {
			all = append(all, e.consumer)
		}
	}
	return all
}

func errNoConsumer(name string) error { return fmt.Errorf("%w: consumer %q", ErrNotFound, name) }

// restart returns the progress of a consumer that begins anew, and for which earlier trims are no loss.
func (cs *consumers) restart(at Position, gaps uint64) *progress {
	p := &progress{Position: at, Gaps: gaps, MovedMs: cs.opts.Now().UnixMilli()}
	cs.ledger.Read(func(c *catalog.Catalog) { p.Since = c.LastSeq() })
	return p
}

// tryChange accepts the item that build returns, unless that is nil. Retention trims nothing meanwhile, because the
// item may extend a hold. The result is the seq of the table's last record.
func (cs *consumers) tryChange(build func() (*consumerItem, error)) (seq uint64, err error) {
	unsure := func(n int) {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		cs.unsure += n
	}
	err = cs.table.locked(func() error {
		unsure(1)
		defer unsure(-1)
		it, err := build()
		if it != nil {
			_, err = cs.table.tryChange(cs.store, stateRecord{data: it.encode()})
		}
		seq = cs.table.Position().At.Seq
		return err
	})
	return seq, err
}

// change is tryChange that waits for space, and until the table is durable. In a pair it also waits for the bucket.
func (cs *consumers) change(ctx context.Context, build func() (*consumerItem, error)) error {
	if err := cs.table.load(ctx); err != nil {
		return err
	}
	seq, err := wait(ctx, func() (uint64, error) { return cs.tryChange(build) })
	if err != nil {
		return err
	}
	lane := cs.table.find().lane
	if err = translate(cs.journal.WaitDurable(ctx, lane, seq)); err == nil && cs.store.leading != nil {
		err = cs.store.uploads.wait(ctx, catalog.Range{Ordinal: lane.Ordinal, First: seq, Last: seq})
	}
	if err != nil {
		return &UnsettledError{Err: err}
	}
	return nil
}

// changeExisting is change for a consumer that must exist.
func (cs *consumers) changeExisting(ctx context.Context, name string, build func(consumer) *consumerItem) error {
	return cs.change(ctx, func() (*consumerItem, error) {
		if c := cs.get(name); c.definition != nil {
			return build(c), nil
		}
		return nil, errNoConsumer(name)
	})
}

// guardByProgress makes the commit move the position of a consumer. It is a repeat if the position is there already.
func (m *committing) guardByProgress() error {
	cs, p := m.store.consumers, m.asked.Progress
	end, lives := m.store.end(), epochs{ledger: cs.ledger}
	foreign := p.To.Store != end.Store || p.To.Place > cs.journal.Order.Placed() ||
		lives.strange(p.To.Record.Epoch, p.To.Place)
	if p.To == p.From || p.To.Place < p.From.Place {
		return invalidf("the consumer's new position must be after its old one")
	}
	m.table = cs.table
	m.guard = func(w *journal.Waiter) (t journal.Ticket, err error) {
		var told uint64
		err = cs.onSession(p.Session, func(e *consumerEntry) { told = e.session.gaps; e.session.keepAlive() })
		if err != nil { // also after a failover that has rolled To back, so that the process fetches again
			return t, err
		} else if foreign {
			return t, fmt.Errorf("%w: the position %s is not one of this store", ErrDiverged, p.To)
		}
		c := cs.get(p.Session.Consumer)
		if c.Position == p.To {
			m.repeat()
			return t, nil
		} else if c.Position != p.From {
			return t, fmt.Errorf("%w: consumer %q is not at the position that the commit expects", ErrReplaced, c.name)
		}
		for i := range m.asked.Append {
			if err := checkOutput(c.Names, c.name, m.asked.Append[i].Stream); err != nil {
				return t, err
			}
		}
		c.Position, c.MovedMs, c.NewGaps = p.To, cs.opts.Now().UnixMilli(), c.NewGaps-min(c.NewGaps, told)
		t, err = cs.table.tryWrite(m, w, stateRecord{data: (&consumerItem{Name: c.name, Progress: &c.progress}).encode()})
		if err == nil && told > 0 {
			_ = cs.onSession(p.Session, func(e *consumerEntry) { e.session.gaps = 0 }) // a later session has none
		}
		return t, err
	}
	return nil
}

// storeOrders reconciles the holds of senders with their files, in a pair. After a failure, the next call tries again.
func (cs *consumers) storeOrders(ctx context.Context) {
	if cs.table.load(ctx) != nil {
		return
	}
	cs.mu.Lock()
	stored := maps.Clone(cs.senders)
	cs.mu.Unlock()
	changed, err := unsent.Files{FS: cs.store.fs}.Reconcile(stored, cs.store.end().Store)
	if err != nil {
		return
	}
	cs.ordered.Store(true)
	for _, order := range changed {
		_, _ = cs.tryChange(func() (*consumerItem, error) { return &consumerItem{Sender: &order}, nil })
	}
}
