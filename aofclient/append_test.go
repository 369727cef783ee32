package aofclient_test

import (
	"errors"
	"fmt"
	"net/http"
	"sort"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit/testsize"
)

func TestAnAppendIsThatOfTheLibrary(t *testing.T) {
	s := serve(t)
	st := s.stream("x")
	x := s.client(nil).Stream("x")
	seq, err := x.Append(t.Context(), []byte("a"), nil, []byte("\x00\xff"))
	check(t, err)
	equal(t, seq, 1)
	event := time.Date(1815, 12, 10, 1, 2, 3, 456789, time.UTC)
	seq, err = x.AppendBatch(t.Context(), &aof.Batch{Records: []aof.Entry{{Data: []byte("b"), EventTime: event}, {Data: []byte("c")}}, ExpectNext: 4, Ack: aof.AckAccepted})
	check(t, err)
	equal(t, seq, 4)
	check(t, st.WaitDurable(t.Context(), 5))
	equal(t, texts(t, st), []string{"a", "", "\x00\xff", "b", "c"})
	for rec, err := range x.Read(t.Context(), aof.ReaderOptions{From: 4, To: 5}) {
		check(t, err)
		if want := map[aof.Seq]time.Time{4: event}[rec.Seq]; !rec.EventTime.Equal(want) || rec.EventTime.IsZero() != want.IsZero() {
			t.Errorf("record %d has the time %v", rec.Seq, rec.EventTime)
		}
	}
	_, err = x.Append(t.Context())
	is(t, err, aof.ErrInvalid)
	_, err = x.AppendBatch(t.Context(), nil)
	is(t, err, aof.ErrInvalid)
	_, err = x.AppendBatch(t.Context(), &aof.Batch{Records: []aof.Entry{{}}, ExpectNext: 2})
	var faster *aof.MismatchError
	if !errors.As(err, &faster) || *faster != (aof.MismatchError{Stream: "x", Expected: 2, Next: 6}) {
		t.Errorf("%+v", err)
	}
}

// Many goroutines append at the same time, and each record is there once, whole batches behind one another.
func TestAppendsOfManyTravelTogether(t *testing.T) {
	for _, sole := range []bool{false, true} {
		s := serve(t)
		st := s.stream("x")
		x := s.client(&aofclient.Options{SoleWriter: sole}).Stream("x")
		const writers, each = 32, 20
		got := make([]map[aof.Seq]string, writers)
		var all sync.WaitGroup
		for w := range writers {
			got[w] = map[aof.Seq]string{}
			all.Go(func() {
				for i := range each {
					a, b := fmt.Sprint(w, i, "a"), fmt.Sprint(w, i, "b")
					seq, err := x.Append(t.Context(), []byte(a), []byte(b))
					if err != nil {
						t.Error(err)
					}
					got[w][seq], got[w][seq+1] = a, b
				}
			})
		}
		all.Wait()
		there := texts(t, st)
		equal(t, len(there), writers*each*2)
		for _, mine := range got {
			for seq, text := range mine {
				if there[seq-1] != text {
					t.Errorf("record %d is %q, and the writer was told %q", seq, there[seq-1], text)
				}
			}
		}
	}
}

// Whatever byte of the answer is the last to arrive: no record is there twice, and nobody is told that one is there or not who cannot know.
func TestAnAnswerThatIsCutOff(t *testing.T) {
	s := serve(t)
	st := s.stream("x")
	for cut := 1; ; cut += testsize.Pick(t, 7, 1) { // with none, the connection is broken before there is a request
		text := fmt.Sprint("plain ", cut)
		c := s.client(&aofclient.Options{HTTP: (&fragile{budgets: []int{cut}}).client()}).WithoutNumbers()
		_, err := c.Stream("x").Append(t.Context(), []byte(text))
		if err == nil {
			if cut < 100 {
				t.Errorf("after %d bytes the client believes that it has an answer", cut)
			}
			break
		}
		var lost *aofclient.LostError
		var unsettled *aof.UnsettledError
		if !errors.As(err, &lost) || !errors.As(err, &unsettled) || !errors.Is(err, aof.ErrUnsettled) || aof.Retryable(err) {
			t.Fatalf("after %d bytes: %v", cut, err)
		}
		if n := count(texts(t, st), text); n != 1 {
			t.Fatalf("after %d bytes: the record is there %d times", cut, n)
		}
		text = fmt.Sprint("conditional ", cut)
		next := st.Bounds().Next
		batch := &aof.Batch{Records: []aof.Entry{{Data: []byte(text)}}, ExpectNext: next}
		c = s.client(&aofclient.Options{HTTP: (&fragile{budgets: []int{cut}}).client()}).WithoutNumbers()
		_, err = c.Stream("x").AppendBatch(t.Context(), batch)
		if !errors.As(err, &lost) || lost.First != next || lost.Last != next || errors.Is(err, aof.ErrMismatch) {
			t.Fatalf("after %d bytes: %v", cut, err)
		}
		if n := count(texts(t, st), text); n != 1 {
			t.Fatalf("after %d bytes: the record is there %d times", cut, n)
		}
	}
}

// The same with a sole writer, who is told that the record is there, and where.
func TestAnAnswerToASoleWriterThatIsCutOff(t *testing.T) {
	s := serve(t)
	st := s.stream("x")
	for cut := 1; ; cut += testsize.Pick(t, 7, 1) {
		f := &fragile{budgets: []int{cut}}
		text := fmt.Sprint("sole ", cut)
		seq, err := s.client(&aofclient.Options{HTTP: f.client(), SoleWriter: true}).Stream("x").Append(t.Context(), []byte(text))
		check(t, err)
		if there := texts(t, st); count(there, text) != 1 || there[seq-1] != text {
			t.Fatalf("after %d bytes: the record is there %d times", cut, count(there, text))
		}
		if f.made.Load() == 1 {
			break // both answers came whole
		}
	}
}

// The server says that nothing happened, and that it passes.
func TestAnAppendWaitsForAServerThatIsBusy(t *testing.T) {
	s := serve(t)
	st := s.stream("x")
	refused := 0
	s.instead(func(w http.ResponseWriter, r *http.Request) {
		if refused++; refused > 3 {
			s.h.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, `{"kind":"starting","status":503,"retry":true,"detail":"soon"}`)
	})
	_, err := s.client(nil).Stream("x").Append(t.Context(), []byte("a"))
	check(t, err)
	equal(t, texts(t, st), []string{"a"})
}

// What fits into the store fits into a request, with all times.
func TestTheLargestBatchPasses(t *testing.T) {
	s := serveOn(t, aoftest.NewDisk(t), &aof.Options{MaxBatch: 64 << 10})
	st := s.stream("x")
	x := s.client(nil).Stream("x")
	for _, size := range []int{0, 1, 100} {
		for _, event := range []time.Time{{}, time.Unix(1, 2)} {
			batch := &aof.Batch{}
			fits := func(n int) bool { // as the store says, which takes none of these
				batch.Records = make([]aof.Entry, n)
				for i := range batch.Records {
					batch.Records[i] = aof.Entry{Data: make([]byte, size), EventTime: event}
				}
				batch.ExpectNext = 1 << 60
				_, err := st.TryAppendBatch(batch)
				return !errors.Is(err, aof.ErrTooLarge)
			}
			most := sort.Search(1<<14, func(n int) bool { return !fits(n + 1) })
			fits(most)
			if _, err := x.AppendBatch(t.Context(), batch); !errors.Is(err, aof.ErrMismatch) {
				t.Errorf("%d records of %d bytes: %v", most, size, err)
			}
		}
	}
}

// A store may take smaller batches than travel together. The client learns that, and does not try in vain each time.
func TestTheClientLearnsHowMuchMayTravelTogether(t *testing.T) {
	s := serveOn(t, aoftest.NewDisk(t), &aof.Options{MaxBatch: 64 << 10})
	st := s.stream("x")
	var asked, refused atomic.Int64
	s.instead(func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		if r.ContentLength > 64<<10 {
			refused.Add(1)
		}
		s.h.ServeHTTP(w, r)
	})
	x := s.client(&aofclient.Options{SoleWriter: true}).Stream("x")
	var all sync.WaitGroup
	for range 32 {
		all.Go(func() {
			for range 20 {
				if _, err := x.Append(t.Context(), make([]byte, 5<<10)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	equal(t, len(texts(t, st)), 32*20)
	if refused.Load() == 0 || asked.Load() > 32*20/2 { // each append that was refused with others travels alone
		t.Errorf("%d requests, of which %d were too large, for %d appends", asked.Load(), refused.Load(), 32*20)
	}
}
