package sim_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/test/sim"
)

// This file has the machines and their lives.

// host is a machine.
type host struct {
	fleet    *fleet
	name     string
	disk     *memfs.Mem
	restores bool // a person has to restore the store before it is opened
	lives    int
}

func (f *fleet) newHost(restores bool) *host {
	f.mu.Lock()
	defer f.mu.Unlock()
	h := &host{fleet: f, name: string(rune('A' + len(f.hosts))), restores: restores}
	h.disk, f.hosts = h.newDisk(), append(f.hosts, h)
	return h
}

func (h *host) newDisk() *memfs.Mem {
	disk := memfs.New(h.fleet.rng.Uint64())
	disk.MoveTo(fsys.Identity{Directory: fmt.Sprint(h.name, h.lives)})
	return disk
}

// stint is one life of a machine. The mutex of the fleet guards its fields.
type stint struct {
	*host
	no        int
	ctx       context.Context // ends with the life
	cancel    context.CancelFunc
	dead      chan struct{}
	diesIn    int               // crash points until it dies; it never does if this is 0
	calls     int               // that its client makes before it closes the store
	written   map[string][]int  // the calls whose bytes wait for a sync, by file
	lastBytes map[string][]byte // of the last write, by file

	cut      string // requests that begin with this text are refused until cutUntil
	cutUntil time.Time
	renewed  time.Time // when the newest put of the head began that has landed

	took, served moment // when it replaced the head of another life, and when its client began
	died         moment
	taker        bool // its store came from the bucket
	base         int  // how many calls of history are those of other lives
	history      history
}

func (s *stint) String() string { return fmt.Sprint(s.name, s.no) }

// start begins a life. The result is closed when the disk is free for the next.
func (h *host) start(calls, diesIn int) (*stint, <-chan struct{}) {
	f := h.fleet
	f.mu.Lock()
	defer f.mu.Unlock()
	h.lives++
	s := &stint{host: h, no: h.lives, calls: calls, diesIn: diesIn, dead: make(chan struct{})}
	s.written, s.lastBytes = map[string][]int{}, map[string][]byte{}
	s.ctx, s.cancel = context.WithCancel(f.ctx)
	f.stints = append(f.stints, s)
	disk := h.disk
	disk.SetHook(s.onDisk)
	f.running.Go(func() {
		err := s.live(disk)
		f.mu.Lock()
		defer f.mu.Unlock()
		f.note("%v ends: %v", s, err)
		excused := slices.ContainsFunc(excuses, func(e error) bool { return errors.Is(err, e) })
		if full := (*aof.FullError)(nil); errors.As(err, &full) { // without its bucket, a store fills its budgets
			excused = excused || errors.Is(full.UploadErr, aof.ErrFenced)
		}
		if err != nil && s.ctx.Err() == nil && !excused {
			f.violate("error", "%v: %v", s, err)
		}
		if s.alive() && f.lease == 0 && errors.Is(err, aof.ErrFenced) && f.oneIn(2) {
			defer func() { h.disk, h.restores = h.newDisk(), true }()
		}
		s.die()
	})
	return s, s.dead
}

// excuses are the errors that may end a life.
var excuses = []error{aof.ErrFenced, aof.ErrUnavailable, aof.ErrReadOnly, aof.ErrNotFound, memfs.ErrIO}

// run starts one life after the other.
func (h *host) run(after time.Duration) {
	f := h.fleet
	for f.pass(after); f.ctx.Err() == nil; f.pass(after) {
		f.mu.Lock()
		calls, diesIn := 1+f.rng.IntN(f.calls), 0
		if after = f.upTo(f.rests); f.oneIn(2) {
			diesIn = 1 + f.rng.IntN(12*f.calls)
		}
		over := f.calm && f.lease == 0 || f.violation != ""
		f.mu.Unlock()
		if over {
			return
		}
		_, dead := h.start(calls, diesIn)
		<-dead
		<-time.After(time.Second)
	}
}

func (s *stint) alive() bool {
	select {
	case <-s.dead:
		return false
	default:
		return true
	}
}

// point is a crash point. It reports whether the life goes on.
func (s *stint) point() bool {
	if f := s.fleet; s.alive() {
		f.met["crash points"]++
		if s.diesIn--; s.diesIn == 0 && !f.calm {
			f.met["crashes"]++
			s.die()
		}
	}
	return s.alive()
}

// die cuts the power, or kills the process.
func (s *stint) die() {
	if !s.alive() {
		return
	}
	f, disk := s.fleet, s.disk
	if f.note("%v dies", s); f.killsToo && f.oneIn(3) {
		s.disk = disk.Kill(f.rng)
	} else {
		s.disk = disk.Crash(f.rng, memfs.RandomLoss(f.rng))
	}
	disk.Stop()
	s.cancel()
	close(s.dead)
	s.died = f.tick()
	for _, ids := range s.written { // the next life syncs the bytes that it finds
		f.synced(ids)
	}
}

func (s *stint) options(disk fsys.FS) *aof.Options {
	f := s.fleet
	o := &aof.Options{
		FS: merging{disk}, Cold: wire{f.bucket, s}, UploadEvery: time.Second, Lease: f.lease, Name: s.name,
		HotFileSize: f.fileSize,
	}
	o.OnEvent = func(e aof.Event) {
		f.mu.Lock()
		defer f.mu.Unlock()
		if e.Kind == aof.EventMerged {
			f.met["merges"]++
		} else if e.Err != nil {
			f.note("%v: %v: %v", s, e.Kind, e.Err)
		}
	}
	if f.tight {
		o.HotBudget, o.WarmBudget = coordinator.LeastBudgetUpTo(f.fileSize), coordinator.LeastWarmBudget(f.fileSize)
		o.LocalAge = time.Second
	}
	return o
}

// live restores the store if it has to, opens it, and runs the client.
func (s *stint) live(disk *memfs.Mem) error {
	f, o, restored := s.fleet, s.options(disk), false
	f.mu.Lock()
	restores, open := s.restores, aof.Open
	if f.lease > 0 && f.follows && f.oneIn(2) {
		open = s.follow
	}
	f.mu.Unlock()
	if restores {
		_, err := aof.Restore(s.ctx, s.name, o.Cold, &aof.RestoreOptions{FS: disk})
		if restored = err == nil; !restored && !errors.Is(err, aof.ErrInvalid) { // an earlier life may have finished it
			return err
		}
	}
	store, err := open(s.ctx, s.name, o)
	if err != nil {
		return err
	}
	var waits sync.WaitGroup
	defer s.close(store, &waits)
	c, err := contentsOf(s.ctx, store, f.find)
	if err != nil {
		return s.unless(store, err)
	}
	if !s.serve(c, restored || !store.Turn().TookOver.IsZero()) {
		return nil
	}
	return (&caller{stint: s, store: store, waits: &waits}).run()
}

// close closes a store, which has to end the calls that wait.
func (s *stint) close(store *aof.Store, waits *sync.WaitGroup) {
	_ = store.Close() // the next life finds out what is left
	late := time.AfterFunc(time.Second, func() {
		s.fleet.mu.Lock()
		defer s.fleet.mu.Unlock()
		s.fleet.violate("hang", "a call of %v waits after Close\n%s", s, sim.Stacks())
	})
	waits.Wait()
	late.Stop()
}

// follow is Open for a machine that reads while it waits. No takeover may take back a record that it has shown.
func (s *stint) follow(ctx context.Context, dir string, o *aof.Options) (*aof.Store, error) {
	f := s.fleet
	store, err := aof.OpenOrFollow(ctx, dir, o)
	if err != nil {
		return nil, err
	}
	for turn := store.Turn(); !turn.Leads; turn = store.Turn() {
		c, err := contentsOf(ctx, store, f.find)
		if failed := cmp.Or(ctx.Err(), turn.Lost); failed != nil || errors.Is(err, errInvented) {
			return nil, errors.Join(cmp.Or(failed, err), store.Close())
		}
		if now := store.Turn(); err == nil && !now.Leads && now.Lost == nil {
			f.mu.Lock()
			f.met["looks of followers"]++
			for _, r := range c.records {
				f.promise(r.of)
			}
			f.mu.Unlock()
		}
		select {
		case <-turn.Changed:
		case <-time.After(2 * time.Second):
		}
	}
	return store, nil
}

// unless returns err, unless the store has lost the bucket. Its successor erases objects without asking.
func (s *stint) unless(store *aof.Store, err error) error {
	if errors.Is(err, errInvented) {
		return err
	}
	f := s.fleet
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.lease > 0 && f.head.Lease.Name != s.name || store.Turn().Lost != nil {
		return aof.ErrFenced
	}
	return err
}

// torn returns the history of a life without the appends that its end has cost, as c shows. The frames of a round are
// arranged by stream, so a part of the last round is no prefix of the calls.
func (s *stint) torn(c *contents) history {
	return slices.DeleteFunc(slices.Clone(s.history), func(d *deed) bool {
		there := slices.ContainsFunc(c.records, func(r held) bool { return r.of == d })
		return d.kind == appends && d.by == s && !d.synced.by(s.died) && !there
	})
}

// serve takes the contents of the store as the beginning of this life's history.
func (s *stint) serve(c *contents, taker bool) bool {
	f := s.fleet
	f.mu.Lock()
	defer f.mu.Unlock()
	h, ok := f.explain(c)
	for _, before := range f.stints {
		if !ok && !taker && before.host == s.host {
			h, ok = before.torn(c).explains(c)
		}
	}
	if !ok {
		f.violate("no prefix", "%v begins with %v", s, c)
	}
	if !ok || !s.alive() {
		return false
	}
	for _, d := range h {
		if !taker && d.synced == 0 { // Open has synced the bytes that it found, also those of an unfinished write
			d.synced = f.tick()
		}
	}
	s.history, s.base, s.taker, s.served, s.restores = h, len(h), taker, f.tick(), false
	f.note("%v serves, as a taker: %v: %v", s, taker, c)
	if f.met["lives that served"]++; taker {
		f.met["takeovers"]++
		for _, r := range c.records {
			f.promise(r.of)
		}
	}
	return true
}
