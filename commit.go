package aof

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/segment"
)

// Commit is an atomic, conditional append to one or more streams. After any crash, restore or failover, either all of
// its records exist or none does. They share one timestamp and have consecutive global positions. Together they must
// not exceed Options.MaxBatch, and must fit into one journal file along with the streams that they create.
type Commit struct {
	If     []Condition // all must hold
	Append []Part      // at least one; a stream may have several
	Ack    Ack         // only for Store.Commit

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

// Receipt reports where the records of a Commit were appended.
type Receipt struct {
	Parts []PartReceipt // in the order of Commit.Append
}

// PartReceipt reports where the records of a Part were appended.
type PartReceipt struct {
	Stream      string
	First, Last Seq
	Cursor      Cursor // right after Last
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
// a name is invalid, or two conditions contradict each other. The other errors are those of [Stream.TryAppend] and
// [Store.CreateStream].
func (s *Store) TryCommit(c *Commit) (Receipt, error) {
	m, err := newCommitting(&s.opts, c)
	if err != nil {
		return Receipt{}, err
	}
	wr, err := s.tryLeader()
	if err != nil {
		return Receipt{}, err
	}
	m.bind(wr)
	if _, err := m.try(nil); err != nil {
		return Receipt{}, err
	}
	return m.receipt(), nil
}

// Commit atomically appends the records of c if all of its conditions hold, and returns when they have reached the
// level c.Ack. It needs one fsync. Under backpressure it waits in order with the other appends, and then checks the
// conditions again.
//
// An *UnsettledError is returned together with the receipt, and names the records of the first part. The whole commit
// was accepted, so do not repeat it. After any other error (the context's, or one of TryCommit except ErrWouldBlock),
// nothing was appended. AckBucket is refused in the same cases as by [Stream.AppendBatch].
func (s *Store) Commit(ctx context.Context, c *Commit) (Receipt, error) {
	m, err := newCommitting(&s.opts, c)
	if err != nil {
		return Receipt{}, err
	}
	if c.Ack > AckBucket { // a follower does not wait with a commit that the leader would refuse
		return Receipt{}, errAckLevel(c.Ack)
	}
	wr, err := s.leader(ctx)
	if err != nil {
		return Receipt{}, err
	}
	if err := wr.uploads.checkAck(c.Ack); err != nil {
		return Receipt{}, err
	}
	begin := time.Now()
	m.bind(wr)
	t, err := m.try(nil)
	if err != nil {
		// The line ends a wait when its lane is deleted. A commit goes by names, so it waits as no stream's.
		if t, err = inLine(ctx, wr.journal, wr.journal.Lane(0), err, m.try); err != nil {
			return Receipt{}, err
		}
	}
	done := m.receipt()
	if c.Ack == AckAccepted {
		return done, nil
	}
	first := done.Parts[0]
	if err := wr.journal.Wait(ctx, t); err != nil {
		return done, &UnsettledError{First: first.First, Last: first.Last, Err: translate(err)}
	}
	wr.appendTime.Since(begin)
	for i := 0; c.Ack == AckBucket && i < len(done.Parts); i++ {
		p := done.Parts[i]
		records := catalog.Range{Ordinal: m.Parts[i].Lane.Ordinal, First: uint64(p.First), Last: uint64(p.Last)}
		if err := wr.uploads.wait(ctx, records); err != nil {
			return done, &UnsettledError{First: first.First, Last: first.Last, Durable: true, Err: err}
		}
	}
	return done, nil
}

// committing is a Commit on its way into the journal. It is the ledger.Streams of that commit.
type committing struct {
	creation
	journal.Commit
	asked      *Commit
	conditions conditions
	createdMs  []int64 // of the stream of each part
}

// newCommitting checks a commit and converts its records.
func newCommitting(o *Options, c *Commit) (*committing, error) {
	if c == nil || len(c.Append) == 0 {
		return nil, invalidf("a commit needs at least one part")
	}
	m := &committing{asked: c, createdMs: make([]int64, len(c.Append))}
	m.Parts = make([]journal.Part, len(c.Append))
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

// bind chooses the writer that accepts the commit.
func (m *committing) bind(s *writer) {
	if m.store = s; len(m.conditions) > 0 {
		m.conditions.judgeCursors(s.ledger)
		m.Check = m.conditions.check
	}
}

// try makes one attempt.
func (m *committing) try(w *journal.Waiter) (journal.Ticket, error) {
	t, err := m.store.ledger.Append(&m.Commit, m, w)
	return t, m.store.refusal(err)
}

// Find implements ledger.Streams.
func (m *committing) Find(c *catalog.Catalog) ([]catalog.Created, error) {
	j := m.store.journal
	m.conditions.find(c, j)
	m.streams, m.decisions = nil, nil
	var made map[string]*Stream
	for i, p := range m.asked.Append {
		if state, ok := c.ByName(p.Stream); ok {
			m.Parts[i].Lane, m.createdMs[i] = j.Lane(state.Ordinal), state.CreatedMs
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
		m.Parts[i].Lane, m.createdMs[i] = made[p.Stream].lane, made[p.Stream].created.UnixMilli()
	}
	m.Joined = len(m.Parts)+len(m.decisions) > 1
	return m.decisions, m.admit(c)
}

// receipt describes the commit once it has been accepted.
func (m *committing) receipt() Receipt {
	done := Receipt{Parts: make([]PartReceipt, len(m.Parts))}
	lives, place := epochs{ledger: m.store.ledger}, m.Place-1
	for i, p := range m.Parts {
		name, n := m.asked.Append[i].Stream, len(p.Records)
		last := segment.Record{TimeMs: m.TimeMs, Payload: p.Records[n-1]}
		if place += uint64(n); p.Attrs != nil {
			last.Attrs = p.Attrs[n-1]
		}
		at := Cursor{
			Stream: m.store.journal.Identity(p.Lane, name, m.createdMs[i]),
			Epoch:  lives.of(place, 0), Seq: Seq(p.First) + Seq(n) - 1, Digest: last.Fingerprint(),
		}
		done.Parts[i] = PartReceipt{Stream: name, First: Seq(p.First), Last: at.Seq, Cursor: at}
	}
	return done
}
