package aof

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/metric"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}

// Whoever looks for warnings alone hears what is wrong, and that earlier versions refuse the store from now on.
func TestWhatIsLoggedAsAWarning(t *testing.T) {
	for _, row := range []struct {
		event Event
		warns bool
	}{
		{Event{Kind: EventUpgraded}, true},
		{Event{Kind: EventSnapshot, Err: errors.New("no room")}, true},
		{Event{Kind: EventSnapshot}, false},
		{Event{Kind: EventSnapshot, Stream: "s"}, false},
	} {
		var log bytes.Buffer
		f := newEventFeed(&Options{Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))})
		if f.log(&row.event); (log.Len() > 0) != row.warns {
			t.Errorf("%+v: %q", row.event, log.String())
		}
	}
}

// A Reader that is closed, or made to stand elsewhere, while its TryNext waits for the local disk waits for that at most,
// and not for the bucket that is asked next.
func TestAReaderThatLeavesWaitsForNoBucket(t *testing.T) {
	for what, leave := range map[string]func(r *Reader) error{
		"close":     func(r *Reader) error { return r.Close() },
		"seek":      func(r *Reader) error { return r.Seek(2) },
		"seek time": func(r *Reader) error { return r.SeekTime(time.Now().Add(time.Hour)) },
	} {
		synctest.Test(t, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			s, err := Open(t.Context(), "", &Options{FS: memfs.New(1), Cold: bucket, HotFileSize: 32 << 10, HotBudget: 480 << 10})
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = s.Close() }()
			st, err := s.CreateStream(t.Context(), "s", nil)
			for range 600 {
				if err == nil {
					_, err = st.Append(t.Context(), make([]byte, 1000))
				}
			}
			if err = errors.Join(err, s.Upload(t.Context())); err == nil {
				_, err = s.Evict(t.Context())
			}
			if err != nil {
				t.Fatal(err)
			}
			bucket.SetScript(func(r objecttest.Request) objecttest.Fault {
				if strings.HasPrefix(r.Key, "packs/") {
					return objecttest.Fault{Delay: time.Hour}
				}
				return objecttest.Fault{}
			})
			r, err := st.Reader(ReaderOptions{From: 1})
			if err != nil {
				t.Fatal(err)
			}
			for range maxFetches { // others read the local disk
				s.instance().fetches.local <- struct{}{}
			}
			if _, err := r.TryNext(); !errors.Is(err, ErrWouldBlock) {
				t.Fatal(err)
			}
			begin, left := time.Now(), make(chan error)
			go func() { left <- leave(r) }()
			synctest.Wait()
			for range maxFetches {
				<-s.instance().fetches.local
			}
			if err := <-left; err != nil || time.Since(begin) > 0 {
				t.Errorf("%s: %v, after %v", what, err, time.Since(begin))
			}
			_ = r.Close()
		})
	}
}

// InFormerPacks reports whether a pack is not in the bucket yet, and those that it took the place of still are.
func (s *Store) InFormerPacks(pack uint64) (is bool) {
	s.instance().ledger.Read(func(c *catalog.Catalog) { is = c.Replaces(pack) })
	return is
}

// A quantile is never below the true one, and at most a quarter above.
func TestQuantiles(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for round := range 50 {
		var h metric.Histogram
		values := make([]uint64, 1+rng.IntN(3000))
		sum := uint64(0)
		for i := range values {
			values[i] = uint64(math.Exp(rng.Float64() * 20))
			h.Record(values[i])
			sum += values[i]
		}
		slices.Sort(values)
		s := histogram(&h)
		if s.Count != uint64(len(values)) || s.Sum != sum || s.Mean() != float64(sum)/float64(len(values)) {
			t.Fatalf("round %d: %d values of %d, want %d of %d", round, s.Count, s.Sum, len(values), sum)
		}
		for _, q := range []float64{0, 0.5, 0.9, 0.99, 1} {
			want := values[max(0, min(len(values), int(math.Ceil(q*float64(len(values)))))-1)]
			if got := s.Quantile(q); got < want || float64(got) > float64(want)*1.25 {
				t.Errorf("round %d: quantile %v of %d values is %d, want %d", round, q, len(values), got, want)
			}
		}
	}
}

func TestNothingWasRecorded(t *testing.T) {
	var h metric.Histogram
	if s := histogram(&h); s.Count != 0 || s.Quantile(0.5) != 0 || s.Mean() != 0 || len(s.Buckets) != 0 {
		t.Errorf("%+v", s)
	}
}

// Whoever goes on from a position while others append sees whole rounds: all records up to a place, and of none behind it that it was passed. Else it
// would begin behind records that it never got.
func TestAStoreReaderBeginsBetweenTwoRounds(t *testing.T) {
	const streams = 300
	tries := 1000
	if testsize.Race() {
		tries = 50
	}
	s, err := Open(t.Context(), "", &Options{FS: memfs.New(1)})
	if err != nil {
		t.Fatal(err)
	}
	var all []*Stream
	for i := range streams {
		st, err := s.CreateStream(t.Context(), string(rune('a'+i)), nil)
		if err == nil {
			_, err = st.Append(t.Context(), []byte("first"))
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, st)
	}
	enough := make(chan struct{})
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-enough:
				return
			default:
			}
			if _, err := all[i%streams].AppendBatch(t.Context(), &Batch{Records: []Entry{{}}, Ack: AckAccepted}); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for range tries {
		r, err := s.Reader(t.Context(), StoreReaderOptions{After: s.End()})
		if err != nil {
			t.Fatal(err)
		}
		var records uint64
		for _, last := range r.ends {
			records += last
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		if records != r.placed {
			t.Errorf("the streams have %d records, and %d are said to be durable", records, r.placed)
			break
		}
	}
	close(enough)
	writer.Wait()
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// A new stream is listed from the moment in which its first record is durable, and not before. That moment comes before
// the end of the round.
func TestAStreamIsListedOnceItsFirstRecordIsDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		disk := memfs.New(1)
		s, err := Open(t.Context(), "", &Options{FS: disk})
		must(s, err)
		defer func() { _ = s.Close() }()
		listed := func() bool { _, ok := maps.Collect(s.Streams())["new"]; return ok }
		one := &Batch{Records: []Entry{{}}, Ack: AckAccepted}
		old, err := s.CreateStream(t.Context(), "old", nil)
		must(old, err)

		// While the sync of this append is held, the new stream and the trim gather in one round.
		held, release := context.WithCancel(t.Context())
		defer release()
		disk.SetHook(func(op *memfs.Op) error {
			if op.Kind == memfs.OpSync {
				<-held.Done()
			}
			return nil
		})
		must(old.AppendBatch(t.Context(), one))
		synctest.Wait()
		must(s.BeginStream(t.Context(), "new", nil, one))
		var whenDurable bool
		trim, err := s.instance().writer.decide(t.Context(), func(*catalog.Catalog) (catalog.Decision, error) {
			return catalog.Trimmed{Ordinal: old.lane.Ordinal, First: 2}, nil
		}, ledger.Hooks{Durable: func() { whenDurable = listed() }})
		must(trim, err)

		before := listed()
		release()
		must(trim, s.instance().settled(t.Context(), trim))
		if before || !whenDurable {
			t.Errorf("listed before the sync: %v; when the record is durable: %v", before, whenDurable)
		}
	})
}

// However far Close has got, who meets a part of the store that is closed is told that the store is.
func TestAClosedPartIsAClosedStore(t *testing.T) {
	for _, part := range []error{journal.ErrClosed, warm.ErrClosed, cold.ErrClosed} {
		if err := translate(part); !errors.Is(err, ErrClosed) {
			t.Errorf("%v", err)
		}
	}
}

// Who waits until its context ends is refused, also when what it waited for comes at
// the same moment: nothing is accepted for a caller that has left.
func TestNothingIsTriedForACallerWhoseContextHasEnded(t *testing.T) {
	cause := errors.New("the caller has left")
	for range 64 { // of two channels that are ready either is taken
		ctx, leave := context.WithCancelCause(t.Context())
		tries, room := 0, &mark.Mark{}
		_, err := wait(ctx, func() (int, error) {
			if tries++; tries > 1 {
				return 1, nil
			}
			leave(cause)
			room.Advance(1)
			return 0, &WouldBlockError{Kind: BlockAdmission, mark: room, target: 1}
		})
		if tries != 1 || !errors.Is(err, cause) {
			t.Fatalf("%d attempts, %v", tries, err)
		}
	}
}

// Whoever is told of events may take long, and Stats counts them meanwhile.
func TestEventsAreCountedWhileSomebodyIsTold(t *testing.T) {
	var f *eventFeed
	f = newEventFeed(&Options{Now: time.Now, OnEvent: func(e Event) {
		if !f.mu.TryLock() {
			t.Fatal("who counts events would have to wait")
		}
		f.mu.Unlock()
		if n := f.count(e.Kind); n != 1 {
			t.Errorf("%d events", n)
		}
	}})
	f.emit(Event{Kind: EventSealed})
}

// Each listener hears every event while it listens, and none afterwards.
func TestListenersComeAndGo(t *testing.T) {
	heard := map[string]int{}
	hear := func(name string) func(Event) { return func(Event) { heard[name]++ } }
	f := newEventFeed(&Options{Now: time.Now, OnEvent: hear("always")})
	leaveFirst, leaveSecond := f.tell(hear("first")), f.tell(hear("second"))
	f.emit(Event{Kind: EventSealed})
	leaveFirst()
	leaveFirst() // a second time is no harm
	f.emit(Event{Kind: EventSealed})
	leaveSecond()
	f.emit(Event{Kind: EventSealed})
	if want := map[string]int{"always": 3, "first": 1, "second": 2}; !maps.Equal(heard, want) {
		t.Errorf("heard %v, want %v", heard, want)
	}
}
