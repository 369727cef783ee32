package sim_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit/testsize"
)

// A store is killed at any moment, its budget is lowered to anything that is allowed, and it is killed several times more, each time
// with little trimmed and with appends that take what there is. Whatever it was at, it takes a trim, and goes on once all is trimmed.
func TestALoweredBudgetNeverRefusesATrim(t *testing.T) {
	for seed := range uint64(testsize.Pick(t, 10, 200)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0xb0d))
			l := lowered{t: t, rng: rng, disk: memfs.New(seed)}
			l.o = aof.Options{HotFileSize: []int64{0, aof.MinHotFileSize}[rng.IntN(2)], HotOnly: rng.IntN(2) == 0}
			if l.o.HotFileSize > 0 && rng.IntN(2) == 0 {
				l.o.WarmBudget = 3 * coordinator.LeastWarmBudget(l.o.HotFileSize)
			}
			if rng.IntN(3) == 0 {
				l.o.Cold, l.o.UploadEvery = objecttest.NewMemory(), aof.Forever
			}
			l.live(500 + rng.IntN(3000))
			for range 1 + rng.IntN(6) {
				least := coordinator.LeastBudget(aof.MinHotFileSize)
				l.o.HotBudget = least + rng.Int64N(max(1, l.hot()*5/4-least))
				l.live(rng.IntN(300))
			}
			l.end()
		})
	}
}

// mostBeyond is how much more a life may take than its budget, and than it was opened with: small files for decisions, and snapshots.
const mostBeyond = 64 << 10

// lowered is a store whose budget is lowered.
type lowered struct {
	t    *testing.T
	rng  *rand.Rand
	disk *memfs.Mem
	o    aof.Options
}

// hot is what the budget is for.
func (l *lowered) hot() int64 { return l.disk.Used() - l.disk.Taken("warm") }

// live opens the store, and appends and trims until it is killed at its operation of that number, or for long enough.
func (l *lowered) live(until int) {
	var once sync.Once
	var mu sync.Mutex
	var next *memfs.Mem
	ops, killed := 0, make(chan struct{})
	disk, most := l.disk, max(l.o.HotBudget, l.hot())+mostBeyond
	kill := func() {
		once.Do(func() {
			next = disk.Kill(l.rng)
			close(killed) // before anybody is refused because of it
			disk.Stop()
		})
	}
	disk.SetHook(func(op *memfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if hot := l.hot(); l.o.HotBudget > 0 && hot > most {
			l.t.Errorf("%d bytes are taken, %d more than the budget and than when it was opened", hot, hot-most+mostBeyond)
			most = hot
		}
		if op.Kind.Changes() {
			if ops++; ops == until {
				kill()
			}
		}
		return nil
	})
	l.use(killed)
	mu.Lock()
	kill()
	mu.Unlock()
	l.disk = next
}

// use appends until nothing more is taken, and trims a little in between. What fails behind the kill says nothing.
func (l *lowered) use(killed <-chan struct{}) {
	s := l.open(killed)
	if s == nil {
		return
	}
	defer func() { _ = s.Close() }()
	rng := rand.New(rand.NewPCG(l.rng.Uint64(), 1))
	refused := 0
	for n := range 3000 {
		st, err := s.OpenStream(context.Background(), fmt.Sprint(n%7), nil)
		if err == nil {
			_, err = st.Append(context.Background(), make([]byte, rng.IntN(8000)))
		}
		if errors.Is(err, aof.ErrFull) {
			refused++
		}
		if st != nil && (rng.IntN(50) == 0 || refused > 0) {
			l.trims(st, st.Bounds().First+1, killed)
		}
		if over(killed) || refused > 20 {
			return
		}
	}
}

func (l *lowered) open(killed <-chan struct{}) *aof.Store {
	o := l.o
	o.FS = l.disk
	s, err := aof.Open(context.Background(), "sim", &o)
	if err != nil && !over(killed) {
		l.t.Fatalf("open with %d bytes: %v", o.HotBudget, err)
	}
	return s
}

// trims trims a stream, which has to be accepted.
func (l *lowered) trims(st *aof.Stream, before aof.Seq, killed <-chan struct{}) {
	l.t.Helper()
	b := st.Bounds()
	err := st.TrimBefore(context.Background(), min(before, b.Next))
	if err != nil && !over(killed) {
		l.t.Errorf("a trim with a budget of %d bytes, of which %d are taken: %v", l.o.HotBudget, l.hot(), err)
	}
}

func over(killed <-chan struct{}) bool {
	select {
	case <-killed:
		return true
	default:
		return false
	}
}

// end trims everything, and appends again.
func (l *lowered) end() {
	ctx := context.Background()
	s := l.open(nil)
	for name, info := range s.Streams() {
		st, err := s.Stream(ctx, name)
		if err != nil {
			l.t.Fatal(err)
		}
		l.trims(st, info.Bounds.Next, nil)
	}
	if err := s.Reclaim(ctx); err != nil {
		l.t.Errorf("reclaim: %v", err)
	}
	st, err := s.OpenStream(ctx, "another", nil)
	if err == nil {
		_, err = st.Append(ctx, make([]byte, 1000))
	}
	if err != nil {
		l.t.Errorf("append: %v", err)
	}
	if hot := l.hot(); l.o.HotBudget > 0 && hot > l.o.HotBudget {
		l.t.Errorf("%d bytes are taken of %d, and nearly nothing is needed", hot, l.o.HotBudget)
	}
	if err := s.Close(); err != nil {
		l.t.Errorf("close: %v", err)
	}
}
