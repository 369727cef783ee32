package aof

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/state"
)

// Commit is an atomic, conditional append to one or more streams. After any crash, restore or failover, either all of
// its records exist or none does. They share one timestamp and have consecutive global positions. Together they must
// not exceed Options.MaxBatch, and must fit into one journal file along with the streams that they create.
type Commit struct {
	If     []Condition // all must hold
	Append []Part      // at least one, unless Progress is set; a stream may have several
	Ack    Ack         // only for Store.Commit

	// IdempotencyKey makes the commit safe to retry. While the store remembers the key (see Options.KeyAge), another
	// commit with it appends nothing and returns the first receipt, whether or not its conditions hold. If its records
	// differ, the error is ErrKeyReused. A key has at most MaxIdempotencyKey bytes; "" means none.
	IdempotencyKey string
	// Request, if not nil, is compared instead of the records. Use it if a retry may produce different records.
	Request []byte

	// Progress moves the position of a consumer in the same commit. [Consume] sets it. It excludes IdempotencyKey.
	Progress *Progress

	// Groups is for a program that forwards several commits of another store as one. It lists the number of records in
	// each original commit, in order; each remaining record forms its own group. Record.Commit then describes the
	// record's group. Without Groups, all records form one group. Only a Store accepts Groups.
	Groups []int
}

// Part holds the records of a Commit for one stream. If the stream does not exist, the commit creates it.
type Part struct {
	Stream  string
	Records []Entry        // at least one
	Options *StreamOptions // used only if this part creates the stream

	// MustExist prevents the part from creating its stream. If the stream does not exist, the commit fails with
	// ErrNotFound, whether or not its conditions hold.
	MustExist bool
}

// CommitRef identifies the Commit to which a record belongs.
type CommitRef struct {
	Place   uint64 // global position of the commit's first record, which identifies the commit in the store
	Index   int    // how many records of the commit come before this one
	Records int    // how many records the commit has
}

// commitOf returns the CommitRef of a record.
func commitOf(rec *segment.Record) CommitRef {
	index, records := segment.DecodeCommit(rec.Attrs)
	if records == 0 {
		return CommitRef{}
	}
	return CommitRef{Place: rec.Place - uint64(index), Index: index, Records: records}
}

// TryCommit accepts a commit, or refuses it without effect. It ignores the commit's Ack and never waits for the disk.
// The records become durable together, so WaitDurable for any of them waits for all.
//
// It returns a *ConditionError if a condition does not hold, and ErrInvalid if there is no part, a part has no record,
// a name is invalid, or two conditions contradict each other. With an IdempotencyKey, it returns ErrKeyReused,
// ErrTooMany if Options.MaxKeys is reached, and BlockHydration while the keys are being read after Open. The other
// errors are those of [Stream.TryAppend] and [Store.CreateStream].
func (s *Store) TryCommit(c *Commit) (Receipt, error) {
	m, err := newCommitting(&s.opts, c)
	if err != nil {
		return Receipt{}, err
	}
	return s.tryCommit(m)
}

func (s *Store) tryCommit(m *committing) (Receipt, error) {
	wr, err := s.tryLeader()
	if err == nil {
		err = m.bind(wr, state.Origin{})
	}
	if err == nil && m.table != nil {
		err = cmp.Or(wr.use(context.Background()), m.table.tryLoad())
	}
	if err == nil {
		_, err = m.try(nil)
	}
	if err != nil {
		return Receipt{}, err
	}
	return m.receipt(), nil
}

// Commit atomically appends the records of c if all of its conditions hold, and returns when they have reached the
// level c.Ack. It needs one fsync. Under backpressure it waits in order with the other appends, and then checks the
// conditions again.
//
// An *UnsettledError is returned together with the receipt, and names the records of the first part. The whole commit
// was accepted, so repeat it only with an IdempotencyKey. A repeat returns when the first commit has reached c.Ack.
// After any other error (the context's, or one of TryCommit except ErrWouldBlock),
// nothing was appended. AckBucket is refused in the same cases as by [Stream.AppendBatch].
func (s *Store) Commit(ctx context.Context, c *Commit) (Receipt, error) {
	m, err := newCommitting(&s.opts, c)
	if err != nil {
		return Receipt{}, err
	}
	return s.commit(ctx, m)
}

func (s *Store) commit(ctx context.Context, m *committing) (Receipt, error) {
	ack := m.asked.Ack
	if ack > AckBucket { // a follower does not wait with a commit that the leader would refuse
		return Receipt{}, errAckLevel(ack)
	}
	wr, err := s.leader(ctx)
	if err == nil {
		err = cmp.Or(wr.uploads.checkAck(ack), m.bind(wr, state.OriginOf(ctx)))
	}
	if err != nil {
		return Receipt{}, err
	}
	a, err := m.enter(ctx)
	if err != nil {
		return Receipt{}, err
	}
	return m.receipt(), a.wait(ctx, ack)
}

// enter has the commit accepted, or recognised as a repeat. It waits under backpressure.
func (m *committing) enter(ctx context.Context) (accepted, error) {
	if m.table != nil {
		if err := m.table.load(ctx); err != nil {
			return accepted{}, err
		}
	}
	j, began := m.store.journal, time.Now()
	t, err := m.try(nil)
	if err != nil {
		// The line ends a wait when its lane is deleted. A commit goes by names, so it waits as no stream's.
		if t, err = inLine(ctx, j, j.Lane(0), err, m.try); err != nil {
			return accepted{}, err
		}
	}
	return m.accepted(t, began), nil
}

// committing is a Commit on its way into the journal. It is the ledger.Streams of that commit.
type committing struct {
	creation
	journal.Commit
	asked      *Commit
	conditions conditions
	only       *Stream // the stream of a Batch, which a later stream of its name must not replace

	creates func(*catalog.Catalog) error // may plan further streams with addEmpty; called by Find

	// all has the state records, if any, and then the parts that were asked for. The state comes first, so that
	// Store.End is the position of a record that readers see.
	all       []journal.Part
	createdMs []int64 // of the stream of each part that was asked for

	table    *stateTable                                   // that the commit changes; nil for none
	guard    func(*journal.Waiter) (journal.Ticket, error) // makes one attempt, with the lock of table
	stateSeq uint64                                        // of the commit's last state record

	done  state.Receipt
	first *state.Found // the commit that this one repeats
}

// parts returns the parts that were asked for.
func (m *committing) parts() []journal.Part { return m.all[min(1, len(m.all)):] }

// withState returns the part for records of a table, which is empty.
func (m *committing) withState(t *stateTable) *journal.Part {
	m.table, m.all[0], m.Parts = t, journal.Part{State: true}, m.all
	return &m.all[0]
}

// newCommitting checks a commit and converts its records.
func newCommitting(o *Options, c *Commit) (*committing, error) {
	if c == nil || len(c.Append) == 0 && c.Progress == nil {
		return nil, invalidf("a commit needs at least one part")
	}
	if c.Progress != nil && c.IdempotencyKey != "" {
		return nil, invalidf("a commit with a consumer's Progress is safe to retry, and takes no IdempotencyKey")
	}
	if err := checkKey(c.IdempotencyKey, c.Request); err != nil {
		return nil, err
	}
	m := &committing{asked: c, createdMs: make([]int64, len(c.Append))}
	m.all = make([]journal.Part, 1+len(c.Append))
	m.Parts = m.parts()
	records := 0
	for _, p := range c.Append {
		records += len(p.Records)
	}
	groups, err := newGrouping(c.Groups, records)
	if err != nil {
		return nil, err
	}
	length := int64(0)
	for i, p := range c.Append {
		b, err := (&Batch{Records: p.Records}).journal()
		if err = cmp.Or(checkStream(p.Stream, p.Options), err, o.checkBatch(&b)); err != nil {
			if len(c.Append) == 1 && len(c.Groups) == 1 { // it stands for a Batch
				return nil, err
			}
			return nil, fmt.Errorf("%w (part %d of the commit)", err, i+1)
		}
		groups.mark(&b)
		m.Parts[i].Batch, length = b, length+b.Length()
		if length > o.MaxBatch {
			return nil, fmt.Errorf("%w: the commit's %d records take more than MaxBatch, which is %d bytes",
				ErrTooLarge, records, o.MaxBatch)
		}
	}
	m.conditions, err = newConditions(c.If)
	return m, err
}

// grouping gives the records of a commit their CommitRefs, one after another.
type grouping struct {
	sizes []int // of the next record's group, and of those after it
	index int   // of the next record in its group
}

func newGrouping(sizes []int, records int) (grouping, error) {
	if len(sizes) == 0 {
		return grouping{sizes: []int{records}}, nil
	}
	for i, n := range sizes {
		if records -= n; n < 1 || records < 0 {
			return grouping{}, invalidf("group %d of the commit cannot have %d records", i+1, n)
		}
	}
	return grouping{sizes: sizes}, nil
}

// mark adds the attribute of a commit to the records of the next batch. A group of one record has none.
func (g *grouping) mark(b *journal.Batch) {
	var all []byte
	for i := 0; i < len(b.Records) && len(g.sizes) > 0; i++ {
		if size := g.sizes[0]; size > 1 {
			if all == nil {
				all = roomForMarks(b)
			}
			from := len(all)
			all = append(segment.AppendCommit(all, g.index, size), b.Attrs[i]...)
			b.Attrs[i] = all[from:]
		}
		if g.index++; g.index == g.sizes[0] {
			g.sizes, g.index = g.sizes[1:], 0
		}
	}
}

// roomForMarks gives a batch its Attrs, and returns memory for all of them with their marks.
func roomForMarks(b *journal.Batch) []byte {
	if b.Attrs == nil {
		b.Attrs = make([][]byte, len(b.Records))
	}
	size := len(b.Attrs) * segment.MaxCommitAttributeBytes
	for _, own := range b.Attrs {
		size += len(own)
	}
	return make([]byte, 0, size)
}

// bind chooses the writer that accepts the commit, and the table that guards it.
func (m *committing) bind(s *writer, from state.Origin) (err error) {
	if m.store = s; len(m.conditions) > 0 {
		m.conditions.judgeCursors(s.ledger)
		m.Check = m.conditions.check
	}
	switch {
	case m.asked.Progress != nil:
		err = m.guardByProgress()
	case m.asked.IdempotencyKey != "":
		m.guardByKey(from.Caller)
	case from.Client != "":
		m.guardByNumber(from)
	}
	if m.only != nil && err == nil {
		m.only, err = handleIn(s.instance, m.only)
	}
	return err
}

// try makes one attempt.
func (m *committing) try(w *journal.Waiter) (t journal.Ticket, err error) {
	if m.guard == nil {
		return m.accept(w)
	}
	err = m.table.locked(func() error {
		t, err = m.guard(w)
		return err
	})
	return t, err
}

// accept passes the commit to the journal.
func (m *committing) accept(w *journal.Waiter) (journal.Ticket, error) {
	t, err := m.store.ledger.Append(&m.Commit, m, w)
	return t, m.store.refusal(err)
}

// Find implements ledger.Streams.
func (m *committing) Find(c *catalog.Catalog) ([]catalog.Created, error) {
	j := m.store.journal
	m.conditions.find(c, j)
	m.streams, m.decisions, m.empty = nil, nil, nil
	var made map[string]*Stream
	parts := m.parts()
	for i, p := range m.asked.Append {
		if m.only != nil {
			parts[i].Lane, m.createdMs[i] = m.only.lane, m.only.created.UnixMilli()
			continue
		}
		if s, ok := c.ByName(p.Stream); ok {
			parts[i].Lane, m.createdMs[i] = j.Lane(s.Ordinal), s.CreatedMs
			continue
		}
		if p.MustExist {
			return nil, fmt.Errorf("%w: stream %q (part %d of the commit)", ErrNotFound, p.Stream, i+1)
		}
		if made == nil {
			made = map[string]*Stream{}
		}
		if made[p.Stream] == nil {
			made[p.Stream] = m.add(c, p.Stream, p.Options)
		}
		parts[i].Lane, m.createdMs[i] = made[p.Stream].lane, made[p.Stream].created.UnixMilli()
	}
	if m.creates != nil {
		if err := m.creates(c); err != nil {
			return nil, err
		}
	}
	if t := m.table; t != nil {
		if s := t.stream.Load(); s != nil {
			m.all[0].Lane = s.lane
		} else { // the table's lock is held, so no other commit has created it
			m.all[0].Lane, m.upgrades = m.add(c, t.name, nil).lane, c.StateStreams() == 0
		}
	}
	m.Joined = len(m.Parts)+len(m.decisions) > 1
	return m.decisions, m.admit(c)
}
