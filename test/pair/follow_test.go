package pair_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// near is how long a follower may take to show a record that the bucket has.
const near = 600 * time.Millisecond

// follow opens the machine's store with OpenOrFollow.
func (m *machine) follow() *machine {
	m.w.Helper()
	m.cancel, m.opened = func() {}, make(chan struct{})
	close(m.opened)
	if m.store, m.err = aof.OpenOrFollow(kit.Ctx, m.opts.Name, m.opts); m.err != nil {
		m.w.Fatalf("%s: %v", m.opts.Name, m.err)
	}
	return m
}

// followed returns a leader and its follower. The streams "s" and "t" have five records in a pack and five in the tail.
func (w *world) followed() (a, b *machine) {
	w.Helper()
	a = w.machine("a").follow()
	kit.Create(w, a.store, "s")
	kit.Create(w, a.store, "t")
	a.fill(5)
	kit.Expect(w, "upload", a.store.Upload(kit.Ctx), nil)
	a.fill(5)
	if b = w.machine("b").follow(); b.store.Turn().Leads || !a.store.Turn().Leads {
		w.Fatalf("a: %+v, b: %+v", a.store.Turn(), b.store.Turn())
	}
	return a, b
}

// fill appends n records to "s" and "t" in turn, and returns when the bucket has them.
func (m *machine) fill(n int) {
	m.w.Helper()
	s, t := kit.Stream(m.w, m.store, "s"), kit.Stream(m.w, m.store, "t")
	for range n {
		kit.Fill(m.w, s, 1, 100)
		kit.Fill(m.w, t, 1, 100)
	}
	kit.Expect(m.w, "wait for the bucket", t.WaitInBucket(kit.Ctx, t.Bounds().Durable), nil)
}

// takesOver expects the follower to lead within d.
func (m *machine) takesOver(d time.Duration) {
	m.w.Helper()
	for late := time.After(d); ; {
		turn := m.store.Turn()
		if turn.Leads {
			return
		}
		select {
		case <-turn.Changed:
		case <-late:
			m.w.Fatalf("%s does not lead after %v: %+v", m.opts.Name, d, m.store.Turn())
		}
	}
}

// reading is a loop over records that runs beside the test. Its fields may be read after synctest.Wait.
type reading struct {
	got []string // stream and seq of each record
	err error
}

// readAll starts a loop over each kind of reader of a follower. The loops end with the store.
func (m *machine) readAll() map[string]*reading {
	all := map[string]*reading{}
	start := func(name string, next func() (string, aof.Record, error)) {
		r := new(reading)
		all[name] = r
		go func() {
			for r.err == nil {
				stream, rec, err := next()
				if b := new(aof.WouldBlockError); errors.As(err, &b) {
					<-b.Ready()
				} else if r.err = err; err == nil && !kit.IsWhole(rec) {
					r.err = fmt.Errorf("record %d holds %q", rec.Seq, rec.Data)
				} else if err == nil {
					r.got = append(r.got, fmt.Sprint(stream, rec.Seq))
				}
			}
		}()
	}
	for name, o := range map[string]aof.ReaderOptions{
		"": {}, "undurable": {Undurable: true}, "in bucket": {InBucket: true},
	} {
		r, err := kit.Stream(m.w, m.store, "s").Reader(o)
		kit.Expect(m.w, "reader", err, nil)
		start("s "+name, func() (string, aof.Record, error) { rec, err := r.Next(kit.Ctx); return "s", rec, err })
	}
	r, err := kit.Stream(m.w, m.store, "s").Reader(aof.ReaderOptions{})
	kit.Expect(m.w, "reader", err, nil)
	start("s try", func() (string, aof.Record, error) { rec, err := r.TryNext(); return "s", rec, err })
	for name, o := range map[string]aof.StoreReaderOptions{
		"all": {}, "all in bucket": {InBucket: true}, "s only": {Prefix: "s"},
	} {
		r, err := m.store.Reader(kit.Ctx, o)
		kit.Expect(m.w, "reader", err, nil)
		start(name, func() (string, aof.Record, error) {
			rec, err := r.Next(kit.Ctx)
			return rec.Stream, rec.Record, err
		})
	}
	return all
}

// haveRead expects each loop to have read the first n records of its streams, in their order.
func (w *world) haveRead(all map[string]*reading, n int, end error) {
	w.Helper()
	synctest.Wait()
	for name, r := range all {
		var want []string
		for seq := 1; seq <= n; seq++ {
			if want = append(want, fmt.Sprint("s", seq)); name[0] == 'a' {
				want = append(want, fmt.Sprint("t", seq))
			}
		}
		if !slices.Equal(r.got, want) || !errors.Is(r.err, end) {
			w.Fatalf("reader %q has read %v and %v, want %d records of each stream and %v", name, r.got, r.err, n, end)
		}
	}
}

func TestReadersOfAFollowerGoOnThroughPacksAndTakeovers(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.followed()
		c := w.machine("c")
		c.line.wrap(func(_ context.Context, op objecttest.Op, _ string, do func() error) error {
			if op == objecttest.Put {
				return object.ErrDenied
			}
			return do()
		})
		onB, onC := b.readAll(), c.follow().readAll()
		n := 10
		expect := func() { w.Helper(); pass(near); w.haveRead(onB, n, nil); w.haveRead(onC, n, nil) }
		expect()
		for i := range 12 { // some looks find one object, some many, and some a new pack
			for range 1 + i%4*4 {
				a.fill(3)
				n += 3
			}
			if i%3 == 2 {
				kit.Expect(w, "upload", a.store.Upload(kit.Ctx), nil)
			}
			expect()
		}
		a.fill(2) // the followers have not seen these
		n += 2
		a.dies()
		b.takesOver(waits + 2*looks)
		b.fill(4)
		n += 4
		expect()
		pass(looks)
		if turn := c.store.Turn(); turn.Leader != "b" || turn.Behind > near || turn.Problem == nil {
			w.Errorf("the follower that may not write says %+v", turn)
		}
		b.end()
		w.haveRead(onB, n, aof.ErrClosed)
		pass(2 * term) // c cannot take over
		w.haveRead(onC, n, nil)
		c.line.around.Store(nil)
		c.takesOver(2 * term)
		c.fill(1)
		w.haveRead(onC, n+1, nil)
	})
}

func TestReadersThatRestDuringATakeoverGoOn(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.followed()
		st := kit.Stream(w, b.store, "s")
		middle, seeks := kit.Reader(t, st, aof.ReaderOptions{From: 3, To: 11}), kit.Reader(t, st, aof.ReaderOptions{})
		times := kit.Reader(t, st, aof.ReaderOptions{})
		newest := kit.Reader(t, st, aof.ReaderOptions{Last: 2, ToNewest: true})
		typed := kit.Reader(t, st, aof.ReaderOptions{To: 12, Types: aof.Types("rare")})
		_, err := middle.Next(kit.Ctx)
		kit.Expect(w, "next", err, nil)
		readers := map[string]*aof.StoreReader{}
		for want, o := range map[string]aof.StoreReaderOptions{
			"t9 s10 t10": {Last: 3, ToNewest: true}, "s11 t11 s12 t12": {After: b.store.End()},
			"t11 t12": {FromTime: time.Now().Add(time.Second), Names: []string{"t"}},
			"s10 t10": {Last: 3, ToNewest: true},
		} {
			readers[want], err = b.store.Reader(kit.Ctx, o)
			kit.Expect(w, "reader", err, nil)
		}
		_, err = readers["s10 t10"].Next(kit.Ctx)
		kit.Expect(w, "next", err, nil)
		a.end()
		b.takesOver(2 * looks)
		later := time.Now()
		b.fill(2)
		kit.ExpectSeqs(w, kit.Drain(w, middle), 4, 11)
		kit.ExpectSeqs(w, kit.Drain(w, newest), 9, 10)
		if got := kit.Drain(w, typed); len(got) > 0 || typed.Cursor().Seq != 12 {
			w.Errorf("the reader of a type that no record has got %v, up to %v", got, typed.Cursor())
		}
		kit.Expect(w, "seek", errors.Join(seeks.Seek(12), times.SeekTime(later)), nil)
		if seeks.Cursor().Seq != 11 || times.Cursor().Seq != 10 {
			w.Errorf("the readers stand behind %d and %d", seeks.Cursor().Seq, times.Cursor().Seq)
		}
		for want, r := range readers {
			ctx, cancel := context.WithTimeout(kit.Ctx, time.Second)
			var got []string
			for rec, err := range r.All(ctx) {
				if err == nil {
					got = append(got, fmt.Sprint(rec.Stream, rec.Seq))
				}
			}
			if cancel(); strings.Join(got, " ") != want {
				w.Errorf("got %v, want %s", got, want)
			}
		}
	})
}

func TestAppendsOnAFollowerWaitForItsTurn(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.followed()
		st, gone := kit.Stream(w, b.store, "s"), kit.Stream(w, b.store, "t")
		_, err := st.TryAppend([]byte("x"))
		ready := kit.Blocked(w, err, aof.BlockLease).Ready()
		_, err = st.Append(kit.Ctx)
		kit.Expect(w, "an empty append", err, aof.ErrInvalid)
		var seq aof.Seq
		var theirs, ours *aof.Stream
		go func() { seq, err = st.Append(kit.Ctx, kit.Padded(12, 0)) }()
		go func() { theirs, _ = b.store.OpenStream(kit.Ctx, "theirs", nil) }()
		go func() { ours, _ = b.store.OpenStream(kit.Ctx, "ours", nil) }()
		kit.Create(w, a.store, "theirs")
		a.fill(1)
		if pass(term); seq != 0 || theirs == nil || ours != nil || kit.IsClosed(ready) {
			w.Fatalf("before the turn: seq %d, streams %v and %v", seq, theirs, ours)
		}
		kit.Expect(w, "delete", a.store.DeleteStream(kit.Ctx, "t"), nil)
		a.end()
		if pass(2 * looks); seq != 12 || err != nil || ours == nil || !kit.IsClosed(ready) {
			w.Fatalf("after the turn: seq %d, %v, stream %v", seq, err, ours)
		}
		kit.ExpectSeqs(w, kit.Read(w, st, aof.ReaderOptions{}), 1, 12)
		_, err = gone.TryAppend([]byte("x"))
		kit.Expect(w, "append to a deleted stream", err, aof.ErrNotFound)
	})
}

func TestAFollowerShowsTheDecisionsOfTheLeader(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.followed()
		var told []string
		b.store.OnEvent(func(e aof.Event) {
			if e.Stream != "" {
				told = append(told, fmt.Sprint(e.Kind, " ", e.Stream, e.StreamID))
			}
		})
		waiting := kit.Reader(t, kit.Stream(w, b.store, "t"), aof.ReaderOptions{From: 11})
		kit.Expect(w, "delete", a.store.DeleteStream(kit.Ctx, "t"), nil)
		kit.Create(w, a.store, "t")
		kit.Expect(w, "trim", kit.Stream(w, a.store, "s").TrimBefore(kit.Ctx, 8), nil)
		a.fill(1)
		pass(near)
		_, err := waiting.TryNext()
		kit.Expect(w, "read a deleted stream", err, aof.ErrNotFound)
		kit.ExpectSeqs(w, kit.Read(w, kit.Stream(w, b.store, "s"), aof.ReaderOptions{}), 8, 11)
		kit.ExpectSeqs(w, kit.Read(w, kit.Stream(w, b.store, "t"), aof.ReaderOptions{}), 1, 1)
		if got, want := b.store.End(), a.store.End(); got != want || b.store.Stats().Streams != 2 {
			w.Errorf("the follower ends at %v, the leader at %v", got, want)
		}
		kit.Create(w, a.store, "u")
		a.end()
		b.takesOver(2 * looks)
		kit.Create(w, b.store, "v")
		if synctest.Wait(); strings.Join(told, ", ") != "deleted t2, created t3, created u4, created v5" {
			w.Errorf("the events are %v", told)
		}
	})
}

func TestACursorAheadOfTheFollowerIsStale(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.followed()
		a.fill(1)
		cursor, err := kit.Stream(w, a.store, "s").CursorAfter(kit.Ctx, 11)
		kit.Expect(w, "cursor", err, nil)
		for _, want := range []error{aof.ErrStale, nil} {
			_, err = kit.Stream(w, b.store, "s").Reader(aof.ReaderOptions{FromCursor: cursor})
			kit.Expect(w, "a cursor", err, want)
			_, err = b.store.Reader(kit.Ctx, aof.StoreReaderOptions{After: a.store.End()})
			kit.Expect(w, "a position", err, want)
			pass(near)
		}
	})
}

func TestAFollowerBeginsWhileTheBucketIsAway(t *testing.T) {
	inWorld(t, func(w *world) {
		a, _ := w.followed()
		c := w.machine("c")
		c.line.cut.Store(true)
		_, err := c.follow().store.Stream(kit.Ctx, "s")
		kit.Expect(w, "stream", err, aof.ErrUnavailable)
		_, err = c.store.Reader(kit.Ctx, aof.StoreReaderOptions{After: a.store.End()})
		kit.Expect(w, "reader", err, aof.ErrUnavailable)
		c.line.cut.Store(false)
		pass(near)
		all := c.readAll()
		w.haveRead(all, 10, nil)
		if created := c.told(aof.EventCreated); len(created) != 2 {
			w.Errorf("the events are %v", created)
		}
		c.line.cut.Store(true)
		a.fill(1)
		pass(time.Minute)
		w.haveRead(all, 10, nil)
		if turn := c.store.Turn(); turn.Behind < time.Minute || c.store.Stats().ReadErr == nil {
			w.Errorf("the follower says %+v", turn)
		}
		kit.Expect(w, "check", c.store.CheckBucket(kit.Ctx), aof.ErrUnavailable)
		c.line.cut.Store(false)
		pass(near)
		w.haveRead(all, 11, nil)
	})
}

func TestOpenOrFollowRefusesWhatOpenDoes(t *testing.T) {
	inWorld(t, func(w *world) {
		_, b := w.followed()
		_, err := aof.OpenOrFollow(kit.Ctx, "b", b.opts)
		kit.Expect(w, "a locked directory", err, aof.ErrLocked)
		c := w.machine("c")
		c.opts.Lease, c.opts.Cold = 0, nil
		_, err = aof.OpenOrFollow(kit.Ctx, "c", c.opts)
		kit.ExpectSays(t, "no lease", err, aof.ErrInvalid, "Lease")
		c.start().leads(0).append(aof.AckDurable, "of another store")
		_, err = aof.OpenOrFollow(kit.Ctx, "c", c.again().opts)
		kit.ExpectSays(t, "another store", err, aof.ErrFenced, "empty directory")
	})
}

func TestAFollowerWithAFullDiskGoesOnFollowing(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.followed()
		all := b.readAll()
		b.disk.SetCapacity(1)
		a.dies()
		pass(3 * term)
		if turn := b.store.Turn(); turn.Leads || turn.Problem == nil {
			w.Fatalf("the follower says %+v", turn)
		}
		w.haveRead(all, 10, nil)
		b.disk.SetCapacity(1 << 30)
		b.takesOver(3 * term)
		b.fill(1)
		w.haveRead(all, 11, nil)
	})
}

func TestTakeIsRefusedWhileTheLeaderLives(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.followed()
		kit.ExpectSays(t, "take", b.store.Take(kit.Ctx), aof.ErrFenced, "is still running")
		a.dies()
		pass(term / 2)
		began := time.Now()
		kit.Expect(w, "take", b.store.Take(kit.Ctx), nil)
		if !b.store.Turn().Leads || time.Since(began) > 2*looks {
			w.Fatalf("after %v the follower says %+v", time.Since(began), b.store.Turn())
		}
		b.fill(1)
		kit.Expect(w, "take again", b.store.Take(kit.Ctx), nil)
	})
}

func TestAFollowerStartsAnewWithAnotherHistory(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.followed()
		older := w.bucket.Clone()
		early := kit.Reader(t, kit.Stream(w, b.store, "s"), aof.ReaderOptions{})
		all := b.readAll()
		lost := kit.Create(w, a.store, "lost")
		a.fill(2)
		pass(near)
		lost = kit.Stream(w, b.store, lost.Name())
		a.dies()
		for _, key := range w.bucket.Keys() { // the bucket is put back
			kit.Expect(w, "delete", w.bucket.Delete(kit.Ctx, key), nil)
		}
		for _, key := range older.Keys() {
			data, _ := older.Data(key)
			w.bucket.Place(key, data)
		}
		b.line.cut.Store(true)
		c := w.machine("c").start().leads(2 * term)
		other := kit.Create(w, c.store, "other")
		c.fill(5)
		b.line.cut.Store(false)
		pass(near)
		w.haveRead(all, 12, aof.ErrDiverged)
		_, err := early.Next(kit.Ctx)
		kit.Expect(w, "a reader before the fork", err, nil)
		kit.ExpectSeqs(w, kit.Read(w, kit.Stream(w, b.store, "s"), aof.ReaderOptions{}), 1, 15)
		c.end()
		b.takesOver(2 * looks)
		kit.Expect(w, "delete a stream whose id was given again", lost.Delete(kit.Ctx), aof.ErrDiverged)
		kit.Stream(w, b.store, other.Name())
	})
}

// The leader sleeps in a put of the tail, and wakes after another machine has taken over.
func TestAFollowerShowsNoRecordOfALeaderThatHasLostTheBucket(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.followed()
		view, err := aof.InspectBucket(kit.Ctx, w.bucket, nil)
		kit.Expect(w, "inspect", err, nil)
		defer view.Close()
		var late atomic.Value // the key of the put that is held back
		var wakes atomic.Bool
		put := make(chan func() error, 1)
		a.line.wrap(func(ctx context.Context, op objecttest.Op, key string, do func() error) error {
			if op == objecttest.Put && strings.HasPrefix(key, "tail/") && !wakes.Swap(true) {
				late.Store(key)
				put <- do
			}
			<-ctx.Done()
			return errCut
		})
		kit.Fill(w, kit.Stream(w, a.store, "s"), 1, 100)
		pass(2 * time.Second)
		b.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
			if op == objecttest.Put && late.Load() == key { // the taker has read the chain, and is about to close it
				kit.Expect(w, "the late put", (<-put)(), nil)
				_, err := view.Refresh(kit.Ctx)
				kit.Expect(w, "refresh", err, nil)
			}
			return do()
		})
		b.takesOver(2 * term)
		_, err = view.Refresh(kit.Ctx)
		kit.Expect(w, "refresh", err, nil)
		if info, _ := view.Stream("s"); info.Bounds.Durable != 10 || len(put) > 0 {
			w.Errorf("the view has %+v", info.Bounds)
		}
	})
}

func TestAnIdleFollowerListsNothing(t *testing.T) {
	inWorld(t, func(w *world) {
		_, b := w.followed()
		pass(term)
		var gets, others atomic.Int64
		b.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
			if op == objecttest.Get {
				gets.Add(1)
			} else if !strings.HasPrefix(key, "followers/") {
				others.Add(1)
			}
			return do()
		})
		if pass(time.Minute); gets.Load() > 5*60+5 || others.Load() > 0 {
			w.Errorf("%d gets and %d other requests in a minute", gets.Load(), others.Load())
		}
	})
}
