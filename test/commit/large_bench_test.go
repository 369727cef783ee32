package commit_test

import (
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// neverMerged is a file system on which a store keeps all its packs.
type neverMerged struct{ fsys.FS }

func (neverMerged) Merge() (from int, fan int64) { return math.MaxInt32, 4 }

// Background workers plan under the ledger's lock, which commits need too. This measures how long commits take while a
// store with a large catalog seals, compresses and uploads. The disk is in memory, so that no fsync hides the lock.
func BenchmarkCommitLatencyInALargeStore(b *testing.B) {
	const streams, packs, writers, each = 100_000, 1000, 4, 5000
	o := &aof.Options{FS: neverMerged{memfs.New(1)}, HotFileSize: 1 << 20, Cold: objecttest.NewMemory()}
	s, err := aof.Open(kit.Ctx, "memory", o)
	if err != nil {
		b.Fatal(err)
	}
	defer func() { kit.Expect(b, "close", s.Close(), nil) }()
	for n := range packs {
		commit(b, s, part(kit.StreamName(n), "a record"))
		kit.Expect(b, "upload", s.Upload(kit.Ctx), nil)
	}
	kit.InParallel(streams, func(n int) { commit(b, s, part(kit.StreamName(n), "a record")) })
	kit.Expect(b, "upload", s.Upload(kit.Ctx), nil)
	if got := s.Stats(); got.Streams != streams || got.Packs < packs {
		b.Fatalf("%d streams and %d packs", got.Streams, got.Packs)
	}

	text := string(kit.Noise(1, 512))
	var all []time.Duration
	for b.Loop() {
		took := make([]time.Duration, writers*each)
		var running sync.WaitGroup
		for w := range writers {
			running.Go(func() {
				for i := w * each; i < (w+1)*each; i++ {
					c := of(part(kit.StreamName(i), text), part(kit.StreamName(streams-1-i), text))
					begin := time.Now()
					_, err := s.Commit(kit.Ctx, c)
					took[i] = time.Since(begin)
					kit.Expect(b, "commit", err, nil)
				}
			})
		}
		running.Wait()
		all = append(all, took...)
	}
	slices.Sort(all)
	for unit, share := range map[string]float64{"p50-µs": 0.5, "p99-µs": 0.99, "p99.9-µs": 0.999} {
		b.ReportMetric(all[int(share*float64(len(all)))].Seconds()*1e6, unit)
	}
}
