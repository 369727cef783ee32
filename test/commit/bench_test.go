package commit_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/test/kit"
)

// inTurns runs two sides by turns, and reports the median of the time of ours divided by that of the other.
func inTurns(b *testing.B, ours, other func() time.Duration) {
	var ratios []float64
	for b.Loop() {
		var times [2]time.Duration
		for i := range 2 {
			side := (i + len(ratios)) % 2
			times[side] = []func() time.Duration{ours, other}[side]()
		}
		ratios = append(ratios, float64(times[0])/float64(times[1]))
	}
	slices.Sort(ratios)
	b.ReportMetric(ratios[len(ratios)/2], "times-as-long")
	b.ReportMetric(ratios[len(ratios)/4], "lower-quartile")
	b.ReportMetric(ratios[len(ratios)*3/4], "upper-quartile")
}

func open(b *testing.B, dir string) *aof.Store {
	s, err := aof.Open(kit.Ctx, dir, nil)
	if err != nil {
		b.Fatal(err)
	}
	return s
}

// 64 writers append three records of 1 KiB at a time to a new store: as a commit to three streams, or as a batch.
func BenchmarkThreeStreamsBesideOne(b *testing.B) {
	one := []aof.Entry{{Data: kit.Noise(1, 1024)}}
	c := of(aof.Part{Stream: "a", Records: one}, aof.Part{Stream: "b", Records: one}, aof.Part{Stream: "c", Records: one})
	batch := &aof.Batch{Records: slices.Repeat(one, 3)}
	side := func(write func(*aof.Store, *aof.Stream) error) func() time.Duration {
		return func() time.Duration {
			s := open(b, b.TempDir())
			defer func() { kit.Expect(b, "close", s.Close(), nil) }()
			commit(b, s, c.Append...)
			st, begin := kit.Stream(b, s, "a"), time.Now()
			var writers sync.WaitGroup
			for range 64 {
				writers.Go(func() {
					for range 250 {
						kit.Expect(b, "write", write(s, st), nil)
					}
				})
			}
			writers.Wait()
			return time.Since(begin)
		}
	}
	inTurns(b,
		side(func(s *aof.Store, _ *aof.Stream) error { _, err := s.Commit(kit.Ctx, c); return err }),
		side(func(_ *aof.Store, st *aof.Stream) error { _, err := st.AppendBatch(kit.Ctx, batch); return err }))
}

// One store has a million commits of two parts, the other the same records as two million batches.
func BenchmarkOpenBehindAMillionCommits(b *testing.B) {
	for _, streams := range []int{2, 10_000} {
		b.Run(fmt.Sprint(streams, " streams"), func(b *testing.B) { openBehindCommits(b, streams) })
	}
}

func openBehindCommits(b *testing.B, streams int) {
	filled := func(write func(*aof.Store, ...aof.Part) error) func() time.Duration {
		dir := b.TempDir()
		s := open(b, dir)
		kit.InParallel(streams, func(i int) { kit.Create(b, s, kit.StreamName(i)) })
		for n := range 1_000_000 {
			if n == 900_000 { // opening reads the open file, so both get as many records there
				kit.Expect(b, "seal", s.Seal(kit.Ctx), nil)
			}
			text := fmt.Sprintf("%0100d", n)
			from, to := kit.StreamName(2*n%streams), kit.StreamName((2*n+1)%streams)
			kit.Expect(b, "write", write(s, part(from, text), part(to, text)), nil)
		}
		kit.Expect(b, "close", s.Close(), nil)
		return func() time.Duration {
			begin := time.Now()
			s := open(b, dir)
			took := time.Since(begin)
			kit.Expect(b, "close", s.Close(), nil)
			return took
		}
	}
	inTurns(b, filled(func(s *aof.Store, parts ...aof.Part) error {
		_, err := s.Commit(kit.Ctx, &aof.Commit{Append: parts, Ack: aof.AckAccepted})
		return err
	}), filled(func(s *aof.Store, parts ...aof.Part) (err error) {
		for i := 0; i < len(parts) && err == nil; i++ {
			batch := &aof.Batch{Records: parts[i].Records, Ack: aof.AckAccepted}
			_, err = kit.Stream(b, s, parts[i].Stream).AppendBatch(kit.Ctx, batch)
		}
		return err
	}))
}
