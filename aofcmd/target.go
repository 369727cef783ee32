package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/follow"
	"github.com/aof2/aof/internal/wire"
)

// target is the stream that append appends to. It need not exist yet.
type target interface {
	exists() bool
	// bounds are those of a stream without records if there is none. Of a store that is served, they are what was heard last.
	bounds() aof.Bounds
	// maxRecord is the size of the longest record, 0 if the server does not tell.
	maxRecord() int64
	create(ctx context.Context) error
	// append makes the stream if there is none.
	append(ctx context.Context, b *aof.Batch) (first aof.Seq, err error)
	waitDurable(ctx context.Context, seq aof.Seq) error
	// checkBucket refuses a store that cannot acknowledge its bucket.
	checkBucket(ctx context.Context) error
	// waitInBucket waits for record last. It fails if damage has taken a record from first on.
	waitInBucket(ctx context.Context, first, last aof.Seq) error

	reader(ctx context.Context, o aof.ReaderOptions) (recordReader, error)
	// cursorAfter is Stream.Begin for seq 0. Its error is follow.ErrMayNotRead for a token that may only append.
	cursorAfter(ctx context.Context, seq aof.Seq) (aof.Cursor, error)
	// end is that of the store.
	end(ctx context.Context) (aof.Position, error)
}

// withTarget runs use on a stream, wherever its store is open. expect is what the first record has to become, 0 is anything. The store and the
// stream may be missing unless a later record than the first is expected.
func (a *app) withTarget(ctx context.Context, name string, expect aof.Seq, use func(target) error) error {
	far, err := a.nearOrFar(ctx, name, expect, use)
	if far == nil {
		return err
	}
	defer far.close()
	return use(far)
}

// nearOrFar is withTarget for a store that this process can have. Otherwise it returns the stream of the program that has the store open.
func (a *app) nearOrFar(ctx context.Context, name string, expect aof.Seq, use func(target) error) (far *farTarget, err error) {
	_, err = a.withStoreOr(ctx, expect <= 1, func(s *aof.Store) error {
		near, err := a.nearTarget(ctx, s, name, expect)
		if err != nil {
			return err
		}
		return use(near)
	}, func() (err error) {
		far, err = a.farTarget(ctx, name, expect)
		return err
	})
	return far, err
}

// nearTarget is a stream of a store that this process has open.
type nearTarget struct {
	app    *app
	store  *aof.Store
	name   string
	stream *aof.Stream // nil as long as there is none
	waits  func()      // called when a batch has not been accepted for a while
}

func (a *app) nearTarget(ctx context.Context, s *aof.Store, name string, expect aof.Seq) (*nearTarget, error) {
	stream, err := s.Stream(ctx, name)
	missing := expect <= 1 && errors.Is(err, aof.ErrNotFound)
	if missing {
		err = a.may(aofhttp.Create, name)
	}
	if err != nil {
		return nil, streamError(a.dir, name, s.Recovery(), err)
	}
	if r := s.Recovery().ReadOnly; r != nil && (expect != 0 || missing) {
		return nil, r // where records may be hidden, what is next tells nothing
	}
	return &nearTarget{app: a, store: s, name: name, stream: stream, waits: sync.OnceFunc(func() { noteWait(a.note, s) })}, nil
}

func (t *nearTarget) exists() bool { return t.stream != nil }

func (t *nearTarget) bounds() aof.Bounds {
	if t.stream == nil {
		return aof.Bounds{First: 1, Next: 1}
	}
	return t.stream.Bounds()
}

func (t *nearTarget) maxRecord() int64 { return t.store.Options().MaxRecord }

func (t *nearTarget) create(ctx context.Context) (err error) {
	if t.stream == nil {
		t.stream, err = t.store.OpenStream(ctx, t.name, nil)
	}
	return err
}

func (t *nearTarget) append(ctx context.Context, b *aof.Batch) (first aof.Seq, err error) {
	defer unlessSoon(longWait, t.waits)()
	if t.stream == nil {
		t.stream, err = t.store.BeginStream(ctx, t.name, nil, b)
		if err == nil {
			return 1, nil
		}
		if errors.Is(err, aof.ErrExists) { // somebody was faster
			t.stream, err = t.store.Stream(ctx, t.name)
		}
		if err != nil {
			return 0, err
		}
	}
	return t.stream.AppendBatch(ctx, b)
}

func (t *nearTarget) waitDurable(ctx context.Context, seq aof.Seq) error {
	return t.stream.WaitDurable(ctx, seq)
}

func (t *nearTarget) reader(_ context.Context, o aof.ReaderOptions) (recordReader, error) {
	if err := t.app.may(aofhttp.Read, t.name); err != nil {
		return nil, err
	}
	return readerOf(t.stream.Reader)(o)
}

func (t *nearTarget) cursorAfter(ctx context.Context, seq aof.Seq) (aof.Cursor, error) {
	if seq == 0 {
		return t.stream.Begin(), nil
	}
	return t.stream.CursorAfter(ctx, seq)
}

func (t *nearTarget) end(context.Context) (aof.Position, error) { return t.store.End(), nil }

// farTarget is a stream of a store that another program serves. Each append returns when it is durable.
type farTarget struct {
	*remote
	stream    *aofclient.Stream
	found     bool
	heard     aof.Bounds
	unsettled error // why records that were accepted are not known to be durable
}

func (a *app) farTarget(ctx context.Context, name string, expect aof.Seq) (*farTarget, error) {
	s, err := a.connect(ctx, name, false)
	if err != nil {
		return nil, err
	}
	t := &farTarget{remote: s, stream: s.client.Stream(name)}
	switch err = t.look(ctx); {
	case err != nil:
	case !t.found && expect > 1:
		err = s.noStream(name)
	case s.terms.ReadOnly != nil && (expect != 0 || !t.found): // as for a nearTarget
		err = s.terms.ReadOnly
	case !s.allows(aofhttp.Create):
		err = t.create(ctx) // so the server refuses before any input is read, and says why
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return t, nil
}

// look asks where the stream ends.
func (t *farTarget) look(ctx context.Context) error {
	return t.promptly(ctx, t.stream.Name(), func(ctx context.Context) error {
		b, err := t.ask(ctx)
		switch {
		case err == nil:
			t.heard, t.found = b, true
		case errors.Is(err, aof.ErrNotFound):
			t.heard, t.found, err = aof.Bounds{First: 1, Next: 1}, false, nil
		}
		return err
	})
}

// ask returns the bounds of the stream. An append that cannot succeed tells them to a token that may not read, and is refused to one that may not append.
func (t *farTarget) ask(ctx context.Context) (aof.Bounds, error) {
	reads := t.allows(aofhttp.Read) && t.allows(aofhttp.Append)
	if reads && t.terms.Role == "" { // in a pair, a follower would answer with bounds that are behind
		return t.stream.Bounds(ctx)
	}
	_, err := t.stream.AppendBatch(ctx, &aof.Batch{Records: make([]aof.Entry, 1), ExpectNext: math.MaxInt64})
	var other *aof.MismatchError
	if !errors.As(err, &other) {
		return aof.Bounds{}, cmp.Or(t.harmless(err), errors.New("the server accepted an append that it should have rejected"))
	}
	if reads {
		return t.stream.Bounds(ctx)
	}
	return aof.Bounds{First: 1, Durable: other.Next - 1, Next: other.Next}, nil
}

func (t *farTarget) exists() bool       { return t.found }
func (t *farTarget) bounds() aof.Bounds { return t.heard }
func (t *farTarget) maxRecord() int64   { return t.terms.MaxRecord }

func (t *farTarget) create(ctx context.Context) error {
	if t.found {
		return nil
	}
	return t.within(ctx, 2*answerWait, "", func(ctx context.Context) error {
		_, err := t.client.OpenStream(ctx, t.stream.Name(), nil)
		t.found = err == nil
		return t.harmless(err)
	})
}

// harmless is the error of a request that appends no record, whether it has arrived or not.
func (t *farTarget) harmless(err error) error {
	var lost *aofclient.LostError
	if errors.As(err, &lost) {
		return awayError{t.explainServer(errors.New(plain(lost.Err)))}
	}
	return err
}

// slowestLine is how many bytes a second a connection carries at least. An append that takes longer is given up.
const slowestLine = 4 << 10

func (t *farTarget) append(ctx context.Context, b *aof.Batch) (first aof.Seq, err error) {
	if err := t.create(ctx); err != nil {
		return 0, err
	}
	size := 0
	for i := range b.Records {
		size += wire.ItemHeadBytes + len(b.Records[i].Data)
	}
	while := 2*answerWait + time.Duration(size/slowestLine)*time.Second
	err = t.within(ctx, while, t.stream.Name(), func(ctx context.Context) (err error) {
		first, err = t.stream.AppendBatch(ctx, &aof.Batch{Records: b.Records, ExpectNext: b.ExpectNext})
		return err
	})
	t.hear(first, len(b.Records), err)
	return first, err
}

// hear notes what the result of an append says about the end of the stream.
func (t *farTarget) hear(first aof.Seq, records int, err error) {
	var other *aof.MismatchError
	switch {
	case err == nil:
		t.heard.Next = first + aof.Seq(records)
		t.heard.Durable, t.found = t.heard.Next-1, true
	case first != 0:
		t.unsettled = err
	case errors.As(err, &other):
		t.heard.Next = other.Next
	}
}

func (t *farTarget) waitDurable(context.Context, aof.Seq) error { return t.unsettled }

func (t *farTarget) reader(ctx context.Context, o aof.ReaderOptions) (recordReader, error) {
	o.LocalOnly = false // only whoever has the store open can choose
	return t.remote.reader(ctx, t.stream.Name(), o)
}

func (t *farTarget) cursorAfter(ctx context.Context, seq aof.Seq) (at aof.Cursor, err error) {
	if !t.allows(aofhttp.Read) {
		return at, follow.ErrMayNotRead
	}
	err = t.promptly(ctx, "", func(ctx context.Context) (err error) {
		if seq == 0 {
			at, err = t.stream.Begin(ctx)
		} else {
			at, err = t.stream.CursorAfter(ctx, seq)
		}
		return err
	})
	return at, err
}
