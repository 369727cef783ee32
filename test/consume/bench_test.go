package consume_test

import (
	"context"
	"errors"
	"net/http/httptest"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/test/kit"
)

// compare runs two sides alternately, each on that many records. It reports their median rates, and the median rate of
// the first as a share of the second's.
func compare(b *testing.B, records float64, side func(ours bool) time.Duration) {
	runs := map[string][]float64{}
	for first := true; b.Loop(); first = !first {
		rates := map[bool]float64{first: records / side(first).Seconds()}
		rates[!first] = records / side(!first).Seconds()
		for unit, v := range map[string]float64{
			"first/s": rates[true], "second/s": rates[false], "rate-ratio": rates[true] / rates[false],
		} {
			runs[unit] = append(runs[unit], v)
		}
	}
	for unit, values := range runs {
		slices.Sort(values)
		b.ReportMetric(values[len(values)/2], unit)
	}
}

func openDir(b *testing.B, dir string) (s *aof.Store, closeStore func()) {
	s, err := aof.Open(kit.Ctx, dir, nil)
	kit.Expect(b, "open", err, nil)
	return s, func() { kit.Expect(b, "close", s.Close(), nil) }
}

var kiB = kit.Noise(1, 1024)

// write calls do from 64 writers with the numbers below 64 * each, and returns how long that took.
func write(b *testing.B, each int, do func(n int) error) time.Duration {
	var writers sync.WaitGroup
	began := time.Now()
	for w := range 64 {
		writers.Go(func() {
			for i := range each {
				kit.Expect(b, "write", do(w*each+i), nil)
			}
		})
	}
	writers.Wait()
	return time.Since(began)
}

func commitTo(s *aof.Store, data []byte, ack aof.Ack, keyed bool) func(int) error {
	parts := []aof.Part{{Stream: "a", Records: []aof.Entry{{Data: data}}}}
	return func(n int) error {
		c := &aof.Commit{Append: parts, Ack: ack}
		if keyed {
			c.IdempotencyKey = strconv.Itoa(n)
		}
		_, err := s.Commit(kit.Ctx, c)
		return err
	}
}

func BenchmarkKeyedBesideUnkeyedCommits(b *testing.B) {
	compare(b, 64*500, func(keyed bool) time.Duration {
		s, closeStore := openDir(b, b.TempDir())
		defer closeStore()
		return write(b, 500, commitTo(s, kiB, aof.AckDurable, keyed))
	})
}

func BenchmarkNumberedBesideUnnumberedAppends(b *testing.B) {
	compare(b, 64*300, func(numbered bool) time.Duration {
		s, closeStore := openDir(b, b.TempDir())
		defer closeStore()
		kit.Create(b, s, "a")
		h, err := aofhttp.New(s, aofhttp.Options{Allow: aofhttp.Everybody, NoRequestNumbers: !numbered})
		kit.Expect(b, "handler", err, nil)
		server := httptest.NewServer(h)
		defer server.Close()
		c, err := aofclient.New(server.URL, nil)
		kit.Expect(b, "client", err, nil)
		defer func() { kit.Expect(b, "close", c.Close(), nil) }()
		st := c.Stream("a")
		return write(b, 300, func(int) error { _, err := st.Append(kit.Ctx, kiB); return err })
	})
}

func BenchmarkAnEmptyHandlerBesideRead(b *testing.B) {
	const records = 64 * 3000
	s, closeStore := openDir(b, b.TempDir())
	defer closeStore()
	write(b, records/64, commitTo(s, kiB, aof.AckDurable, false))
	runs := 0
	compare(b, records, func(consumes bool) time.Duration {
		ctx, cancel := context.WithCancel(kit.Ctx)
		defer cancel()
		began, n := time.Now(), 0
		if runs++; consumes {
			err := aof.Consume(ctx, s, strconv.Itoa(runs), aof.ConsumerOptions{}, func(context.Context, *aof.Delivery) error {
				if n++; n == records {
					cancel()
				}
				return nil
			})
			kit.Expect(b, "consume", err, context.Canceled)
			return time.Since(began)
		}
		for _, err := range s.Read(ctx, aof.StoreReaderOptions{ToNewest: true}) {
			if err != nil {
				b.Fatal(err)
			}
		}
		return time.Since(began)
	})
}

// The time includes the first lookup of a key, because that is when the store reads the keys.
func BenchmarkOpenWithAMillionKeys(b *testing.B) {
	dirs := map[bool]string{true: b.TempDir(), false: b.TempDir()}
	for keyed, dir := range dirs {
		s, closeStore := openDir(b, dir)
		write(b, aof.DefaultMaxKeys/64, commitTo(s, kiB[:100], aof.AckAccepted, keyed))
		closeStore()
	}
	open := func(keyed bool) (took time.Duration, heap float64) {
		began := time.Now()
		s, closeStore := openDir(b, dirs[keyed])
		defer closeStore()
		_, err := s.Receipt(kit.Ctx, &aof.Commit{IdempotencyKey: "other", Request: []byte{}})
		if took = time.Since(began); !errors.Is(err, aof.ErrNotFound) || keyed && s.Stats().Keys != aof.DefaultMaxKeys {
			b.Fatal(err, s.Stats().Keys)
		}
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return took, float64(m.HeapAlloc) / 1e6
	}
	for b.Loop() {
		without, _ := open(false)
		with, heap := open(true)
		b.ReportMetric((with - without).Seconds(), "more-seconds")
		b.ReportMetric(heap, "heap-MB")
	}
}
