package sim_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit/testsize"
)

// Machines with a lease share a bucket. They lose power, are cut off, close and start again, and their syncs fail.
func TestMachinesShareABucket(t *testing.T) {
	met := eachSeed(t, bySize(t, 1, 20, 1000), func(f *fleet) {
		f.lease, f.calls, f.rests, f.killsToo = 3*time.Second, f.among(20, 80), 8*time.Second, true
		f.stalls, f.faults, f.cuts, f.badSyncs = f.among(15, 60, 0), f.among(20, 100), f.among(20, 60), f.among(20, 100)
		f.tight, f.follows, f.sleeps = f.oneIn(2), true, f.among(0, 0, 1000)
		for _, h := range []*host{f.newHost(false), f.newHost(false), f.newHost(false)}[:f.among(2, 3)] {
			f.running.Go(func() { h.run(0) })
		}
		f.pass(time.Minute)
	})
	if testsize.Of(t) != testsize.Small && !t.Failed() {
		for _, what := range []string{"takeovers", "crashes", "failed syncs", "records kept", "merges"} {
			demand(t, what, int64(met[what]), 1)
		}
	}
}

// This is the model of the tail, on the real store. An owner ships, packs and deletes, and three takers restore from
// its bucket at nearly the same time. Each sleeps at will, and each request may be late or arrive twice.
func TestMachinesSleepAtWillWhileThreeTakeOver(t *testing.T) {
	eachSeed(t, bySize(t, 4, 80, 4000), func(f *fleet) {
		f.eager = true
		owner, _ := f.newHost(false).start(1<<30, 0)
		f.await(time.Hour, f.inTail)
		f.mu.Lock()
		owner.calls = len(owner.history) + 30
		f.stalls, f.faults, f.races, f.judgeFrom = f.among(8, 30, 0), 30, true, f.tick()
		afters := []time.Duration{f.upTo(2 * time.Second), f.upTo(time.Second), f.upTo(time.Second)}
		f.mu.Unlock()
		lives := []<-chan struct{}{owner.dead}
		for _, after := range afters {
			f.pass(after)
			_, dead := f.newHost(true).start(3, 0)
			lives = append(lives, dead)
		}
		for _, dead := range lives {
			<-dead
		}
	})
}

// Machines without a lease go on after a loss of power, also when another has restored from their bucket meanwhile.
func TestMachinesRestoreAndStartAgainAtWill(t *testing.T) {
	eachSeed(t, bySize(t, 1, 5, 500), func(f *fleet) {
		f.calls, f.rests, f.killsToo, f.eager = 60, 2*time.Second, true, true
		f.stalls, f.sleeps, f.faults = f.among(4, 8, 20), f.among(100, 0), f.among(8, 50)
		f.cuts, f.badSyncs, f.tight = 20, 50, f.oneIn(2)
		owner := f.newHost(false)
		f.running.Go(func() { owner.run(0) })
		f.await(time.Hour, func() bool { return f.head.Chain.Claim != 0 })
		for range 3 {
			h := f.newHost(true)
			f.mu.Lock()
			after := f.upTo(5 * time.Second)
			f.mu.Unlock()
			f.running.Go(func() { h.run(after) })
		}
		f.pass(30 * time.Second)
	})
}

// A leader dies with records in the tail, and with others that only it has. The power of the machine that goes on
// fails at one step after the other: of a restore, or of a takeover into a directory that has records to keep.
func TestMachinesLosePowerAtEachStepOfGoingOn(t *testing.T) {
	met := tally{}
	for _, lease := range []time.Duration{0, time.Second} {
		for step, served := 1, false; !served && !t.Failed(); step += bySize(t, 97, 17, 1) {
			met.add(runFleet(t, 1, fmt.Sprintf("lease %v, step %d", lease, step), func(f *fleet) {
				f.lease, f.calls, f.rests = lease, 1, time.Second
				first, second := f.newHost(false), f.newHost(lease == 0)
				if lease > 0 {
					f.leadsAndDies(second)
				}
				f.leadsAndDies(first)
				f.mu.Lock()
				f.judgeFrom, f.rng = f.tick(), rand.New(rand.NewPCG(uint64(step), 0))
				f.mu.Unlock()
				s, dead := second.start(0, step)
				<-dead
				f.mu.Lock()
				served = s.served != 0
				f.mu.Unlock()
				_, dead = second.start(2, 0)
				if <-dead; lease > 0 {
					f.running.Go(func() { first.run(0) })
					f.running.Go(func() { second.run(0) })
				}
			}))
		}
	}
	t.Log(met)
}

// leadsAndDies runs a life until the bucket has some of its records in the tail, and lacks later ones.
func (f *fleet) leadsAndDies(h *host) {
	s, _ := h.start(1<<30, 0)
	f.await(time.Hour, func() bool { return len(s.history) > s.base+12 && f.inTail() })
	f.mu.Lock()
	s.cut, s.cutUntil = "put tail/", time.Now().Add(time.Hour)
	calls := len(s.history)
	f.mu.Unlock()
	f.await(3*time.Second, func() bool { return len(s.history) > calls+2 })
	f.mu.Lock()
	defer f.mu.Unlock()
	s.die()
}

// inTail reports whether the last change of the bucket was one of the tail.
func (f *fleet) inTail() bool { return strings.HasPrefix(f.phases[len(f.phases)-1].after, "tail/") }

// fleet is several machines over one bucket, in virtual time. The seed gives the faults, but not the order of
// goroutines, so a failure prints the last events: 200, or as many as -sim.tail says.
type fleet struct {
	weather
	ctx     context.Context
	bucket  *objecttest.Memory
	running sync.WaitGroup
	calmed  chan struct{}
	began   time.Time

	mu        sync.Mutex // guards the rest, the machines and their lives
	rng       *rand.Rand
	calm      bool // there are no more faults
	finished  *stint
	now       moment
	hosts     []*host
	stints    []*stint
	deeds     []*deed
	forgotten map[*deed]moment // by the creation of the stream
	head      cold.Head
	headSince time.Time
	phases    []phase
	judgeFrom moment
	met       tally
	events    []string
	violation string
}

// weather is the settings of a fleet. A fault with number n meets one in n, or none if n is 0.
type weather struct {
	lease    time.Duration
	fileSize int64
	tight    bool          // the budgets are small
	calls    int           // of one life, at most
	rests    time.Duration // between two lives, at most
	eager    bool          // clients hardly pause, and the bucket is asked for each record
	follows  bool          // half of the lives read the bucket while they wait for their turn
	killsToo bool          // some lives end without a loss of power

	stalls, sleeps int // a request or a sync takes seconds; a request takes minutes
	faults         int // a request is refused, loses its answer, or arrives twice
	cuts           int // before a call, the line is cut for some requests or all
	badSyncs       int

	races bool // puts of the tail take as long as a restore, and most puts that end a chain are refused
}

// tally counts what has happened.
type tally map[string]int

func (t tally) add(more tally) {
	for what, n := range more {
		t[what] += n
	}
}

func (t tally) String() string {
	var parts []string
	for _, what := range slices.Sorted(maps.Keys(t)) {
		parts = append(parts, fmt.Sprint(t[what], " ", what))
	}
	return strings.Join(parts, ", ")
}

func bySize(t *testing.T, small, whole, long int) int {
	return map[testsize.Size]int{testsize.Small: small, testsize.Whole: whole, testsize.Long: long}[testsize.Of(t)]
}

// eachSeed runs a fleet for each of n seeds, or as the flags say, until one fails.
func eachSeed(t *testing.T, n int, play func(*fleet)) tally {
	met := tally{}
	for seed := *firstSeed; seed < *firstSeed+cmp.Or(*seeds, n) && !t.Failed(); seed++ {
		met.add(runFleet(t, uint64(seed), fmt.Sprint("seed ", seed), play))
	}
	t.Log(met)
	return met
}

// runFleet plays, lets the fleet come to rest, and judges it.
func runFleet(t *testing.T, seed uint64, name string, play func(*fleet)) tally {
	var f *fleet
	synctest.Test(t, func(*testing.T) {
		ctx, cancel := context.WithCancel(context.Background())
		f = &fleet{
			ctx: ctx, bucket: objecttest.NewMemory(), calmed: make(chan struct{}), began: time.Now(), met: tally{},
			rng: rand.New(rand.NewPCG(seed, 0xf1ee7)), forgotten: map[*deed]moment{},
		}
		f.phases = []phase{{bucket: f.bucket.Clone(), after: "nothing"}}
		f.fileSize = []int64{aof.MinHotFileSize, aoftest.SmallFile}[seed%2]
		play(f)
		f.rest()
		cancel()
		f.running.Wait()
		f.judge()
	})
	if f.violation != "" {
		t.Errorf("%s\n%s: %s", strings.Join(f.events[max(0, len(f.events)-cmp.Or(*tail, 200)):], "\n"), name, f.violation)
	}
	return f.met
}

// rest ends the faults. Then some machine has to get a record into the bucket, and the others have to keep theirs.
func (f *fleet) rest() {
	f.mu.Lock()
	f.calm = true
	f.note("calm")
	f.mu.Unlock()
	if close(f.calmed); f.lease == 0 {
		<-time.After(time.Minute)
		f.finish(nil)
		f.newHost(true).start(1, 0)
	}
	if !f.await(10*time.Minute, func() bool { return f.finished != nil && f.finished.alive() }) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.violate("stuck", "no machine gets a record into the bucket")
		return
	}
	<-time.After(5 * f.lease)
}

func (f *fleet) finish(s *stint) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.finished = s
}

// await reports whether a condition comes true in time. It calls is under the mutex.
func (f *fleet) await(within time.Duration, is func() bool) bool {
	for end := time.Now().Add(within); time.Now().Before(end); <-time.After(100 * time.Millisecond) {
		f.mu.Lock()
		ok := is()
		f.mu.Unlock()
		if ok {
			return true
		}
	}
	return false
}

// pass waits for d, or until the fleet is calm.
func (f *fleet) pass(d time.Duration) {
	select {
	case <-time.After(d):
	case <-f.calmed:
		<-time.After(min(d, time.Millisecond))
	}
}

func (f *fleet) among(ns ...int) int                { return ns[f.rng.IntN(len(ns))] }
func (f *fleet) oneIn(n int) bool                   { return n > 0 && f.rng.IntN(n) == 0 }
func (f *fleet) faulty(n int) bool                  { return !f.calm && f.oneIn(n) }
func (f *fleet) upTo(d time.Duration) time.Duration { return time.Duration(f.rng.Int64N(int64(d))) }

func (f *fleet) tick() moment {
	f.now++
	return f.now
}

func (f *fleet) note(format string, args ...any) {
	at := fmt.Sprintf("%7.3f %4d ", time.Since(f.began).Seconds(), f.now)
	f.events = append(f.events, at+fmt.Sprintf(format, args...))
}

func (f *fleet) violate(class, format string, args ...any) {
	if f.violation == "" {
		f.violation = class + ": " + fmt.Sprintf(format, args...)
		f.note("violation: %s", f.violation)
	}
}
