package aofclient_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit/testsize"
)

// typed returns an entry for each letter, which is its type. A dot has neither a type nor a header.
func typed(letters string) *aof.Batch {
	b := &aof.Batch{}
	for i, c := range letters {
		e := aof.Entry{Data: fmt.Append(nil, i)}
		if c != '.' {
			e.Type, e.Headers = string(c), []aof.Header{{Name: "z", Value: fmt.Sprint("line\n", i)}, {Name: "a"}}
		}
		b.Records = append(b.Records, e)
	}
	return b
}

func whole(r aof.Record) string {
	return fmt.Sprintf("%d %q %q %s %v %v", r.Seq, r.Type, r.Headers, r.Data, r.Commit, r.Cursor())
}

func wholeOfAll(r aof.StreamRecord) string { return whole(r.Record) + r.Position().String() }

func collect[R any](t *testing.T, records iter.Seq2[R, error], text func(R) string) (texts []string) {
	t.Helper()
	for rec, err := range records {
		check(t, err)
		texts = append(texts, text(rec))
	}
	return texts
}

func TestTypesHeadersAndCommitsAreThoseOfTheLibrary(t *testing.T) {
	s := serve(t)
	st, c, ctx := s.stream("x"), s.client(nil), t.Context()
	_, err := c.Stream("x").AppendBatch(ctx, typed("ab.A"))
	check(t, err)
	_, err = s.store.Commit(ctx, &aof.Commit{Append: []aof.Part{
		{Stream: "y", Records: typed("ba").Records}, {Stream: "x", Records: typed("ab.").Records},
	}})
	check(t, err)
	for rec := range st.Read(ctx, aof.ReaderOptions{To: 1}) {
		equal(t, rec.Entry(), typed("a").Records[0])
	}
	for _, types := range []aof.TypeSet{{}, aof.Types("a"), aof.Types("", "b"), aof.Types("none")} {
		for _, o := range []aof.ReaderOptions{{ToNewest: true}, {To: 6}, {Last: 3, ToNewest: true}} {
			o.Types = types
			equal(t, collect(t, c.Stream("x").Read(ctx, o), whole), collect(t, st.Read(ctx, o), whole))
		}
		for _, last := range []uint64{0, 4} {
			o := aof.StoreReaderOptions{Types: types, Last: last, ToNewest: true}
			equal(t, collect(t, c.Read(ctx, o), wholeOfAll), collect(t, s.store.Read(ctx, o), wholeOfAll))
		}
	}
}

// Wherever a connection breaks, no record gets a header of another one, and the cursor ends behind all records.
func TestAReaderOfSomeTypesGoesOnWhereItWasCutOff(t *testing.T) {
	s := serve(t)
	st := s.stream("x")
	_, err := st.AppendBatch(t.Context(), typed("ba.bab.b"))
	check(t, err)
	o := aof.ReaderOptions{ToNewest: true, Types: aof.Types("a", "")}
	labels := func(r aof.Record) string { return fmt.Sprint(r.Seq, r.Entry()) }
	want := collect(t, st.Read(t.Context(), o), labels)
	end, err := st.CursorAfter(t.Context(), 8)
	check(t, err)
	for cut := 300; ; cut += testsize.Pick(t, 29, 1) {
		f := &fragile{budgets: []int{cut}}
		ctx, done := context.WithTimeout(t.Context(), time.Minute)
		r, err := s.client(&aofclient.Options{HTTP: f.client()}).Stream("x").Reader(ctx, o)
		check(t, err)
		equal(t, collect(t, r.All(ctx), labels), want)
		equal(t, r.Cursor(), end)
		check(t, r.Close())
		if done(); f.made.Load() == 1 {
			break
		}
	}
}

func TestAFollowerOfARareTypeKeepsItsConnectionAndMovesOn(t *testing.T) {
	var requests atomic.Int64
	front := func(http.ResponseWriter, *http.Request) bool { requests.Add(1); return false }
	inBubble(t, front, func(t *testing.T, st *aof.Stream, x *aofclient.Stream) {
		r, err := x.Reader(t.Context(), aof.ReaderOptions{Types: aof.Types("a")})
		check(t, err)
		defer r.Close()
		var appends sync.WaitGroup
		appends.Go(func() {
			for range 100 {
				_, _ = st.AppendBatch(t.Context(), typed("b"))
				<-time.After(time.Second)
			}
		})
		ctx, done := context.WithTimeout(t.Context(), 5*time.Minute)
		defer done()
		_, err = r.Next(ctx)
		appends.Wait()
		is(t, err, context.DeadlineExceeded)
		equal(t, r.Cursor().Seq, 100)
		_, err = st.AppendBatch(t.Context(), typed("ba"))
		check(t, err)
		began := time.Now()
		rec, err := r.Next(t.Context())
		if err != nil || rec.Seq != 102 || time.Since(began) > 0 || requests.Load() != 1 {
			t.Errorf("record %d after %v and %d requests, %v", rec.Seq, time.Since(began), requests.Load(), err)
		}
	})
}

func TestAppendsThatTravelTogetherKeepTheirHeaders(t *testing.T) {
	var gate chan struct{}
	front := func(http.ResponseWriter, *http.Request) bool { <-gate; return false }
	inBubbleWith(t, aofclient.Options{SoleWriter: true}, front, func(t *testing.T, st *aof.Stream, c *aofclient.Client) {
		gate = make(chan struct{})
		var appends sync.WaitGroup
		for _, letters := range []string{"a", ".", "b.", "\n", "c"} {
			appends.Go(func() {
				b := typed(letters)
				first, err := c.Stream("x").AppendBatch(t.Context(), b)
				if letters == "\n" {
					is(t, err, aof.ErrInvalid)
					return
				}
				o := aof.ReaderOptions{From: first, To: first + aof.Seq(len(letters)) - 1}
				for rec, err := range st.Read(t.Context(), o) {
					equal(t, fmt.Sprint(rec.Entry(), err), fmt.Sprint(b.Records[rec.Seq-first], nil))
				}
			})
		}
		synctest.Wait()
		close(gate)
		appends.Wait()
		equal(t, st.Bounds().Next, 6)
	})
}

// The answer is that of the last version without types and headers.
func TestAnOlderServerRefusesATypeAndIsNamed(t *testing.T) {
	s := serve(t)
	s.instead(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprint(w, `{"kind":"invalid","status":400,"detail":"there is an item 'y' at byte 0, `+
			`where the data of a record should be; nothing was appended"}`)
	})
	b := typed("a")
	b.ExpectNext = 1
	_, err := s.client(nil).Stream("x").AppendBatch(t.Context(), b)
	if !errors.Is(err, aof.ErrInvalid) || !strings.Contains(err.Error(), "older version") {
		t.Error(err)
	}
}

// counted is a connection that counts the bytes that arrive.
type counted struct {
	net.Conn
	bytes *atomic.Int64
}

func (c counted) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.bytes.Add(int64(n))
	return n, err
}

// hundredTypes serves a stream whose records have a hundred types in turn, and a header. read reads one of the types,
// with the server's help or without it, and returns how many bytes have arrived.
func hundredTypes(tb testing.TB, store *aof.Store, records, size int) (read func(aof.TypeSet) int64) {
	ctx := tb.Context()
	st, err := store.CreateStream(ctx, "x", nil)
	b := &aof.Batch{Ack: aof.AckAccepted}
	for i := range 100 {
		headers := []aof.Header{{Name: "cause", Value: "4bf92f3577b34da6"}}
		b.Records = append(b.Records, aof.Entry{Data: make([]byte, size), Type: fmt.Sprint("order.", i), Headers: headers})
	}
	for i := 0; i < records && err == nil; i += 100 {
		_, err = st.AppendBatch(ctx, b)
	}
	h, notServed := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody})
	if err = errors.Join(err, notServed, st.WaitDurable(ctx, aof.Seq(records))); err != nil {
		tb.Fatal(err)
	}
	server, bytes := httptest.NewServer(h), new(atomic.Int64)
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return counted{conn, bytes}, err
	}
	counting := &http.Client{Transport: &http.Transport{DialContext: dial}}
	c, err := aofclient.New(server.URL, &aofclient.Options{HTTP: counting})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = c.Close(); h.Drain(); server.Close() })
	return func(types aof.TypeSet) int64 {
		r, err := c.Stream("x").Reader(ctx, aof.ReaderOptions{ToNewest: true, Types: types})
		found := 0
		for err == nil {
			var rec aof.Record
			if rec, err = r.Next(ctx); rec.Type == "order.42" {
				found++
			}
		}
		if !errors.Is(err, io.EOF) || found != records/100 || r.Close() != nil {
			tb.Fatalf("%d records, %v", found, err)
		}
		return bytes.Swap(0)
	}
}

func TestOneTypeAmongAHundredTakesAtMostTwoPercentOfTheBytes(t *testing.T) {
	read := hundredTypes(t, aoftest.Memory(t, nil), 2000, 100)
	if some, all := read(aof.Types("order.42")), read(aof.TypeSet{}); some*50 > all {
		t.Errorf("%d of %d bytes", some, all)
	}
}

// BenchmarkOneTypeAmongAHundred reads 40,000 records on loopback, in turns with the server looking for the type and
// with the client doing so.
func BenchmarkOneTypeAmongAHundred(b *testing.B) {
	for _, size := range []int{100, 1024} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			store, err := aof.Open(b.Context(), b.TempDir(), nil)
			if err != nil {
				b.Fatal(err)
			}
			b.Cleanup(func() { _ = store.Close() })
			read := hundredTypes(b, store, 40_000, size)
			var took, bytes [2]float64
			for b.Loop() {
				for i, types := range []aof.TypeSet{aof.Types("order.42"), {}} {
					began := time.Now()
					bytes[i] += float64(read(types))
					took[i] += time.Since(began).Seconds()
				}
			}
			b.ReportMetric(1000*took[0]/float64(b.N), "server-ms")
			b.ReportMetric(1000*took[1]/float64(b.N), "client-ms")
			b.ReportMetric(took[1]/took[0], "times-as-fast")
			b.ReportMetric(100*bytes[0]/bytes[1], "%-of-bytes")
		})
	}
}
