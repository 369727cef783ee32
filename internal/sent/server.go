package sent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aof2/aof"
)

// Server takes the records of senders into a store. Any number of goroutines may use it.
type Server struct {
	*Table
	store  *aof.Store
	bucket bool
	now    func() time.Time
	slack  int // records that Stream may have beyond thrice those of the table
}

// NewServer returns the Server of a store. It reads and writes nothing before a sender comes.
func NewServer(store *aof.Store) *Server {
	o := store.Options()
	return &Server{Table: NewTable(store), store: store, bucket: o.Cold != nil && !o.HotOnly, now: o.Now, slack: 4096}
}

// Caller is the origin of a request.
type Caller struct {
	Name string
	// Append and Create return the refusal if the caller lacks that right for a stream. The rights for a name cover the
	// streams that the server has created for its later branches.
	Append, Create func(stream string) error
	// Created, if set, is told the result of each attempt to create a stream for the caller.
	Created func(stream string, err error)
	// Room returns the context with which a change waits for room in the store.
	Room func(context.Context) (context.Context, context.CancelFunc)
}

// An answer ends after this many streams, or this many spans, branches and gaps. All senders wait while it is made.
const (
	mostAnswered = 1000
	mostSpans    = 20_000
)

// standing returns the part of an answer that is about no stream. The caller has the turn.
func (s *Server) standing() *Standing {
	o, pos := s.store.Options(), s.log.Position()
	return &Standing{
		Store: ID(s.store.End().Store), Life: pos.Instance, Version: aof.Seq(pos.At.Seq), Safe: aof.Seq(pos.Safe),
		MaxRecord: o.MaxRecord, MaxBatch: o.MaxBatch,
	}
}

// Ask answers a question, but for its Await.
func (s *Server) Ask(ctx context.Context, from *Caller, q *Question) (a *Standing, err error) {
	if err := q.check(); err != nil {
		return nil, err
	}
	err = s.log.With(ctx, func() error {
		s.hear(ctx, from, &q.Greeting)
		a = s.standing()
		for i, spans := 0, 0; i < min(len(q.Streams), mostAnswered) && spans < mostSpans; i++ {
			k := s.known(ctx, from, q.Streams[i])
			a.Streams, spans = append(a.Streams, k), spans+len(k.Lives)
			for _, b := range k.Branches {
				spans += 1 + len(b.Gaps)
			}
		}
		return nil
	})
	for i := 0; err == nil && i < min(len(q.Receipts), len(a.Streams)); i++ {
		if k := &a.Streams[i]; k.Refused == "" && len(k.Branches) == 0 {
			k.CursorLost, err = s.hasReceipt(ctx, q.Streams[i], q.Receipts[i])
		}
	}
	if err != nil || a.Version == 0 {
		return a, err
	}
	st, err := s.store.Stream(ctx, Stream)
	if err != nil {
		return nil, err
	}
	return a, s.settle(ctx, st, a)
}

// known returns how far the server has a stream. The caller has the turn.
func (s *Server) known(ctx context.Context, from *Caller, asked Asked) (k Known) {
	if err := from.Append(asked.Name); err != nil {
		return Known{Refused: err.Error()}
	}
	e := cmp.Or(s.entries[keyOf(asked.Stream, asked.Name)], &entry{})
	for _, b := range e.branches {
		k.Branches = append(k.Branches, b.Branch)
	}
	if k.Version, k.Creates = e.version, from.Create(asked.Name) == nil; asked.Lives {
		k.Lives = e.newestLives()
	}
	for _, b := range append([]*history{{}}, e.branches...) {
		if st, err := s.store.Stream(ctx, b.Target(asked.Name)); err == nil || errors.Is(err, aof.ErrNotFound) {
			if refusal := from.mayWrite(asked.Name, b, st); refusal != nil {
				k.Refused = refusal.Error()
			}
		}
	}
	return k
}

// branchMetadata marks the streams that the server creates for later branches.
const branchMetadata = "aof: a diverged history of a sent stream"

// mayWrite checks that a caller with the right to append to name may write to st, the stream of branch b. st is nil if
// it does not exist. The sender chooses the suffix of a branch, so st may be somebody else's stream.
func (from *Caller) mayWrite(name string, b *history, st *aof.Stream) error {
	if st == nil {
		return from.Create(name)
	}
	refusal := from.Append(st.Name())
	if refusal == nil {
		return nil
	}
	if info := st.Info(); info.ID == b.Into || string(info.Metadata) == branchMetadata { // earlier versions set no mark
		return nil
	}
	return refusal
}

// receiptOf returns the Known.Receipt for a record of a branch. It has no digest, which would outlive Forget.
func receiptOf(stream ID, b *Branch, last aof.Cursor) string {
	last.Digest = 0
	return fmt.Sprintf("%s %s %s", stream, last, b.Suffix)
}

// hasReceipt reports whether the server has the record of a receipt for a stream, even if that record is trimmed.
// Records and cursors are committed together, so a restore or a failover never leaves the one without the other.
func (s *Server) hasReceipt(ctx context.Context, asked Asked, receipt string) (bool, error) {
	receipt, isOwn := strings.CutPrefix(receipt, asked.Stream.String()+" ")
	text, suffix, _ := strings.Cut(receipt, " ")
	last, err := aof.ParseCursor(text)
	if !isOwn || err != nil || len(suffix) >= aof.MaxStreamName {
		return false, nil
	}
	h, err := Open(ctx, s.store, (&Branch{Suffix: suffix}).Target(asked.Name))
	if errors.Is(err, aof.ErrNotFound) || err == nil && h.ID != ID(last.Stream) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return h.Has(ctx, MarkOf(last))
}

// settle waits until the version of an answer is durable.
func (s *Server) settle(ctx context.Context, st *aof.Stream, a *Standing) error {
	err := st.WaitDurable(ctx, a.Version)
	if err == nil && !s.bucket {
		a.Safe = a.Version
		s.noteSafe(ctx, st, a)
	}
	return err
}

// Await sets the Safe of an answer once the bucket has a version, or its Why if uploads fail. wait is
// Stream.WaitInBucket with a limit of time.
func (s *Server) Await(ctx context.Context, a *Standing, version aof.Seq, wait func(*aof.Stream, aof.Seq) error) {
	st, err := s.store.Stream(ctx, Stream)
	if err != nil || version <= a.Safe || version > a.Version {
		return
	}
	if err := wait(st, version); err != nil {
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
			err = s.store.Stats().UploadErr
		}
		if err != nil {
			a.Why = err.Error()
		}
		return
	}
	a.Safe = version
	s.noteSafe(ctx, st, a)
}

// Taken is a load that has been accepted. It is durable with record Version of Stream.
type Taken struct {
	Stream  *aof.Stream
	Version aof.Seq

	server *Server
	from   *Caller
	answer *Standing
}

// Settle returns the answer once the load is durable.
func (t *Taken) Settle(ctx context.Context) (*Standing, error) {
	t.server.log.Snapshot(ctx, t.server.slack, t.from.Room, t.server.rewrite)
	return t.answer, t.server.settle(ctx, t.Stream, t.answer)
}

// Take accepts the records of a load, in one commit with the cursors. ErrMismatch: the load does not follow what the
// server has, and the sender has to ask again.
func (s *Server) Take(ctx context.Context, from *Caller, l *Load, records []aof.Entry) (took *Taken, _ error) {
	if err := l.check(len(records)); err != nil {
		return nil, err
	}
	if l.Store == ID(s.store.End().Store) {
		return nil, invalidf("the sender is this store, or a copy of it")
	}
	for i := range l.Streams {
		if err := from.Append(l.Streams[i].Name); err != nil {
			return nil, err
		}
	}
	// Missing streams are created between two attempts: the table needs their ids, and must not wait for the disk.
	for attempt := 0; took == nil; attempt++ {
		var missing, branches []string
		err := s.log.With(ctx, func() (err error) {
			took, missing, branches, err = s.take(ctx, from, l, records)
			return err
		})
		if err == nil && took == nil && attempt == 3 {
			err = behindf("the target streams are repeatedly being deleted")
		}
		if err == nil && took == nil {
			err = s.create(ctx, from, missing, branches...)
		}
		if err != nil {
			return nil, err
		}
	}
	return took, nil
}

// take accepts a load, or returns the streams that have to be created first, and which of them are for later branches.
// The caller has the turn.
func (s *Server) take(
	ctx context.Context, from *Caller, l *Load, records []aof.Entry,
) (_ *Taken, missing, branches []string, _ error) {
	if l.Life != s.log.Position().Instance {
		return nil, nil, nil, behindf("the server has restarted since the sender fetched its cursors")
	}
	now, r := s.now().UTC(), rowOf(from, &l.Greeting)
	names, known := make([]string, len(l.Streams)), make([]Known, len(l.Streams))
	items := make([]*item, 0, len(l.Streams)+1)
	for i := range l.Streams {
		p := &l.Streams[i]
		key := keyOf(p.Stream, p.Name)
		b, lives, err := cmp.Or(s.entries[key], &entry{}).follow(p, now)
		if err != nil {
			return nil, nil, nil, err
		}
		names[i], known[i].Branches = b.Target(p.Name), []Branch{b.Branch}
		st, err := s.store.Stream(ctx, names[i])
		if err == nil || errors.Is(err, aof.ErrNotFound) {
			err = from.mayWrite(p.Name, b, st)
		}
		switch {
		case err != nil:
			return nil, nil, nil, err
		case st != nil:
			b.Into = st.Info().ID
		case b.Suffix != "":
			branches = append(branches, names[i])
			fallthrough
		default:
			missing = append(missing, names[i])
		}
		b.Sender, b.Via = r.key(), union(union([]ID{l.Store}, p.Via), b.Via)
		b.Via = b.Via[:min(len(b.Via), MostVia+1)]
		items = appendItems(items, key, []*history{b}, lives)
	}
	own, at := s.ready(ctx), s.log.Position().At
	if own == nil || own.Begin().Stream != at.Stream { // another load may have created it since the table caught up
		missing = append(missing, Stream)
	}
	if len(missing) > 0 {
		return nil, missing, branches, nil
	}
	r.count(s.rows[r.key()], records, now)
	room, done := from.Room(ctx)
	defer done()
	parts, err := s.write(room, append(items, &item{Sender: r}), l.parts(names, records), l.Groups)
	if err != nil {
		return nil, nil, nil, err
	}
	for i, part := range parts {
		piece := l.Parts[2*i]
		known[piece].Receipt = receiptOf(l.Streams[piece].Stream, &known[piece].Branches[0], part.Cursor)
	}
	a := s.standing()
	a.Streams = known
	return &Taken{Stream: own, Version: a.Version, server: s, from: from, answer: a}, nil, nil, nil
}

// ready returns Stream if it exists and no retention trims it, or nil.
func (s *Server) ready(ctx context.Context) *aof.Stream {
	st, err := s.store.Stream(ctx, Stream)
	if err != nil {
		return nil
	}
	if limits, own := st.Retention(); !own || limits != (aof.Retention{}) {
		return nil
	}
	return st
}

// creators is how many streams are created at the same time. They share their syncs.
const creators = 256

// create creates streams that may exist by now. Those that are also in branches get branchMetadata.
func (s *Server) create(ctx context.Context, from *Caller, names []string, branches ...string) error {
	slices.Sort(branches)
	for some := range slices.Chunk(names, creators) {
		var all sync.WaitGroup
		room, done := from.Room(ctx)
		errs := make([]error, len(some))
		for i, name := range some {
			_, isBranch := slices.BinarySearch(branches, name)
			all.Go(func() { errs[i] = s.createOne(room, from, name, isBranch) })
		}
		all.Wait()
		done()
		var late *aof.UnsettledError
		if err := cmp.Or(errs...); errors.As(err, &late) { // no record was accepted
			return fmt.Errorf("create the streams of a sender: %w", late.Err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (s *Server) createOne(ctx context.Context, from *Caller, name string, isBranch bool) error {
	if name != Stream {
		var o aof.StreamOptions
		if isBranch {
			o.Metadata = []byte(branchMetadata)
		}
		_, err := s.store.CreateStream(ctx, name, &o)
		if errors.Is(err, aof.ErrExists) {
			_, err = s.store.OpenStream(ctx, name, &o) // which waits until the other creation is durable
		} else if from.Created != nil {
			from.Created(name, err)
		}
		return err
	}
	st, err := s.store.OpenStream(ctx, name, &aof.StreamOptions{Retention: &aof.Retention{}})
	if err != nil || s.ready(ctx) != nil {
		return err
	}
	return st.SetRetention(ctx, &aof.Retention{})
}
