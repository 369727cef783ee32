package cold

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit/testsize"
)

// The model: directories whose decisions are lines of text, lives of them that take the bucket and ship, copies of
// directories that do the same, and restores. All of them talk to one bucket at once, one request at a time, in an order
// that a seed decides, and at each request the answer may be lost, the effect may be late, come twice or not at all, or
// the life may end. After each request the bucket is held against what was promised.

// directory is what survives a life.
type directory struct {
	name  string
	list  []string // decisions, all durable
	terms []Term   // as a catalog keeps them; the last one ends with 0 until another life decides something
	over  bool     // it was fenced, or its rules say so
}

// life is one process.
type life struct {
	w       *world
	d       *directory
	rng     *rand.Rand
	bucket  *Bucket
	restore bool
	ask     chan struct{} // closed when it has ended
	grant   chan fate
	dead    bool
	began   bool // has decided something
	shipped bool // has shipped under its own list
}

type fate uint8

const (
	goesOn fate = iota
	diesBefore
	diesAfter
)

var errDead = errors.New("the process has ended")

// world is the bucket and who is at work on it.
type world struct {
	t        *testing.T
	seed     uint64
	rng      *rand.Rand
	mem      *objecttest.Memory
	calm     bool
	lives    []*life // at work
	dirs     []*directory
	takers   map[[16]byte]*life
	former   map[[16]byte]bool // had the head once, and lost it
	last     Head
	lastRaw  []byte
	lastList []string
	promised []string
	all      int // lives so far
	stray    int // snapshots that came late or twice
	robbed   int // lives that were at work when another one took the bucket
	trace    []string
	met      map[string]int
}

// gate is the bucket as one life sees it.
type gate struct {
	*objecttest.Memory
	l *life
}

// pass waits for the turn of the life.
func (g gate) pass(do func()) error {
	if g.l.dead {
		return errDead
	}
	g.l.ask <- struct{}{}
	f := <-g.l.grant
	if f == diesBefore {
		g.l.dead = true
		return errDead
	}
	do()
	if f == diesAfter {
		g.l.dead = true
		return errDead
	}
	return nil
}

func (g gate) Put(ctx context.Context, key string, body object.Body, opts object.PutOptions) (info object.Info, err error) {
	if dead := g.pass(func() { info, err = g.Memory.Put(ctx, key, body, opts) }); dead != nil {
		return info, dead
	}
	return info, err
}

func (g gate) Get(ctx context.Context, key string, r object.Range) (body io.ReadCloser, info object.Info, err error) {
	if dead := g.pass(func() { body, info, err = g.Memory.Get(ctx, key, r) }); dead != nil {
		return nil, info, dead
	}
	return body, info, err
}

func (g gate) Head(ctx context.Context, key string) (info object.Info, err error) {
	if dead := g.pass(func() { info, err = g.Memory.Head(ctx, key) }); dead != nil {
		return info, dead
	}
	return info, err
}

func (g gate) Delete(ctx context.Context, key string) (err error) {
	if dead := g.pass(func() { err = g.Memory.Delete(ctx, key) }); dead != nil {
		return dead
	}
	return err
}

func (w *world) note(format string, args ...any) {
	w.trace = append(w.trace, fmt.Sprintf(format, args...))
}

func (w *world) fail(format string, args ...any) {
	w.t.Helper()
	tail := w.trace[max(0, len(w.trace)-60):]
	w.t.Fatalf("seed %d: %s\n%s", w.seed, fmt.Sprintf(format, args...), strings.Join(tail, "\n"))
}

// begin starts a life and lets it run up to its first request.
func (w *world) begin(d *directory, restore bool) {
	w.all++
	l := &life{
		w: w, d: d, restore: restore, rng: rand.New(rand.NewPCG(w.seed, uint64(w.all)<<8)),
		ask: make(chan struct{}), grant: make(chan fate),
	}
	l.renew()
	w.lives = append(w.lives, l)
	w.note("%s: life %d begins", d.name, w.all)
	go func() {
		defer close(l.ask)
		l.run()
	}()
	w.settle(l)
}

// renew gives the life a bucket that knows nothing yet.
func (l *life) renew() {
	l.bucket = NewBucket(gate{l.w.mem, l}, l.rng.Uint64)
	l.w.takers[l.bucket.taker] = l
}

// settle waits until the life waits for its next request or has ended.
func (w *world) settle(l *life) {
	if _, asks := <-l.ask; asks {
		return
	}
	w.lives = slices.DeleteFunc(w.lives, func(x *life) bool { return x == l })
	if l.bucket.fenced() != nil {
		l.d.over = true
	}
	w.note("%s: the life ends (dead %v, fenced %v)", l.d.name, l.dead, l.bucket.fenced())
}

func (l *life) decide() {
	if n := len(l.d.terms); !l.began && n > 0 && l.d.terms[n-1].End == 0 {
		l.d.terms[n-1].End = uint64(len(l.d.list)) + 1
	}
	l.began = true
	l.d.list = append(l.d.list, fmt.Sprintf("%s/%d/%s", l.d.name, len(l.d.list)+1, strings.Repeat("x", l.rng.IntN(2)*l.rng.IntN(8000))))
}

// insist calls f again as long as the bucket is not to be had.
func (l *life) insist(f func() error) error {
	for range 50 {
		err := f()
		if err == nil || l.dead || errors.Is(err, ErrFenced) || errors.Is(err, ErrNoHead) || errors.Is(err, ErrWantsSnapshot) {
			return err
		}
		l.w.met["again"]++
		if !errors.Is(err, object.ErrUnavailable) && !errors.Is(err, errMoved) {
			l.w.fail("%s: %v", l.d.name, err)
		}
	}
	l.w.fail("%s: tried 50 times, and came nowhere", l.d.name)
	return nil
}

func (l *life) run() {
	ctx := context.Background()
	if l.restore {
		if l.restored(ctx) != nil {
			return
		}
	} else if err := l.own(ctx); err != nil {
		return
	}
	for range 2 + l.rng.IntN(30) {
		for range l.rng.IntN(6) {
			l.decide()
		}
		if l.insist(func() error { return l.ship(ctx) }) != nil {
			return
		}
	}
}

// own takes the bucket for a directory.
func (l *life) own(ctx context.Context) error {
	for range l.rng.IntN(2) * l.rng.IntN(20) { // before it needs the bucket
		l.decide()
	}
	known := Standing{Store: [16]byte{1}, Terms: slices.Clone(l.d.terms)}
	if n := len(known.Terms); n > 0 && known.Terms[n-1].End == 0 {
		known.Terms[n-1].End = uint64(len(l.d.list)) + 1
	}
	var claim, after uint64
	if err := l.insist(func() (err error) { claim, after, err = l.bucket.Claim(ctx, known); return }); err != nil {
		l.w.note("%s: claim: %v", l.d.name, err)
		return err
	}
	l.decide()
	past := slices.IndexFunc(l.d.terms, func(t Term) bool { return t.Claim == after })
	l.d.terms = append(l.d.terms[max(0, past):], Term{Claim: claim})
	return l.insist(func() error { return l.bucket.Take(ctx, claim, 1) })
}

// restored takes the bucket over, and begins a directory with what it knows.
func (l *life) restored(ctx context.Context) error {
	var h Head
	if err := l.insist(func() (err error) { l.renew(); h, err = l.bucket.TakeOver(ctx); return }); err != nil {
		return err
	}
	var list []string
	if !h.Snapshot.Zero() {
		var raw []byte
		if err := l.insist(func() (err error) { raw, err = l.bucket.ReadSnapshot(ctx, h.Snapshot); return }); err != nil {
			return err
		}
		list = strings.Split(string(raw), "\n")
	}
	for _, d := range h.Decisions {
		list = append(list, string(d))
	}
	if len(list) == 0 {
		return ErrNoHead
	}
	l.w.seen(list)
	// What a restore leaves out makes another catalog of the same length.
	list[0] = "restored " + list[0]
	if err := l.insist(func() error {
		return l.bucket.ShipSnapshot(ctx, uint64(len(list)), []byte(strings.Join(list, "\n")))
	}); err != nil {
		return err
	}
	l.d.list, l.d.terms, l.d.over = list, []Term{{Claim: h.Claim}}, false
	l.began = true // the same life goes on with it
	l.promise(len(list))
	return nil
}

func (l *life) ship(ctx context.Context) (err error) {
	n := len(l.d.list)
	if l.rng.IntN(4) > 0 {
		first := l.bucket.State().Shipped + 1
		if first > 3 {
			first -= uint64(l.rng.IntN(3)) // some that are shipped already
		}
		var some [][]byte
		for _, d := range l.d.list[first-1:] {
			some = append(some, []byte(d))
		}
		err = l.bucket.ShipDecisions(ctx, first, some)
		if err == nil {
			l.promise(n)
		}
		if !errors.Is(err, ErrWantsSnapshot) {
			return err
		}
		l.w.met["wants a snapshot"]++
	}
	if err = l.bucket.ShipSnapshot(ctx, uint64(n), []byte(strings.Join(l.d.list, "\n"))); err == nil {
		l.promise(n)
	}
	return err
}

// promise is called by a life that was told that so many decisions are shipped.
func (l *life) promise(n int) {
	l.shipped = true
	if s := l.bucket.State().Shipped; s < uint64(n) {
		l.w.fail("%s: %d decisions are shipped, and the state says %d", l.d.name, n, s)
	}
	if l.w.former[l.bucket.taker] && len(l.w.promised) > n {
		return // it succeeded before another one took the bucket, and hears of it later
	}
	l.w.promised = slices.Clone(l.d.list[:n])
	l.w.note("%s: %d decisions are shipped", l.d.name, n)
	l.w.check()
}

// script is what requests meet.
func (w *world) script(r objecttest.Request) objecttest.Fault {
	if w.calm || w.rng.IntN(4) > 0 {
		return objecttest.Fault{}
	}
	kinds := []objecttest.Kind{objecttest.Refuse, objecttest.Lose, objecttest.Late, objecttest.Twice}
	f := objecttest.Fault{Kind: kinds[w.rng.IntN(len(kinds))], Later: 1 + w.rng.IntN(12)}
	if (f.Kind == objecttest.Late || f.Kind == objecttest.Twice) && r.Op == objecttest.Put && strings.HasPrefix(r.Key, "snapshots/") {
		w.stray++
	}
	w.met[f.Kind.String()]++
	w.note("  %s %s: %s", r.Op, r.Key, f.Kind)
	return f
}

// step lets somebody make one request, or begins a life.
func (w *world) step() {
	if len(w.lives) < 3 && (len(w.lives) == 0 || w.rng.IntN(30) == 0) {
		w.arrive()
		return
	}
	l := w.lives[w.rng.IntN(len(w.lives))]
	f := goesOn
	if w.rng.IntN(40) == 0 {
		f = diesBefore + fate(w.rng.IntN(2))
		w.met["death"]++
	}
	l.grant <- f
	w.settle(l)
	w.check()
	if l.bucket.fenced() != nil && !l.restore && w.takers[w.last.Taker].d == l.d {
		w.fail("%s is fenced from what it has itself: %v", l.d.name, l.bucket.fenced())
	}
}

// arrive begins another life of a directory that has none at work, makes a rival out of a copy, or restores.
func (w *world) arrive() {
	var idle []*directory
	for _, d := range w.dirs {
		if !d.over && !slices.ContainsFunc(w.lives, func(l *life) bool { return l.d == d }) {
			idle = append(idle, d)
		}
	}
	name := fmt.Sprintf("d%d", len(w.dirs))
	switch some := w.rng.IntN(12); {
	case len(w.dirs) == 0:
		w.dirs = append(w.dirs, &directory{name: name, list: []string{"first"}})
		w.begin(w.dirs[0], false)
	case len(idle) > 0 && some < 9:
		w.begin(idle[w.rng.IntN(len(idle))], false)
	case some < 11:
		from := w.dirs[w.rng.IntN(len(w.dirs))]
		if from.over || len(from.list) == 0 {
			return
		}
		d := &directory{name: name, list: slices.Clone(from.list), terms: slices.Clone(from.terms)}
		w.dirs = append(w.dirs, d)
		w.met["rival"]++
		w.begin(d, false)
	case w.last.Claim != 0 && w.last.LastSeq() > 0:
		d := &directory{name: name, over: true} // until the restore has come through
		w.dirs = append(w.dirs, d)
		w.met["restore"]++
		w.begin(d, true)
	default: // everybody was fenced before anything was shipped
		w.dirs = append(w.dirs, &directory{name: name, list: []string{"first"}, terms: []Term{{w.last.Claim, 2}}})
		w.begin(w.dirs[len(w.dirs)-1], false)
	}
}

// finish ends all lives, restores once more in peace and looks at what is left over.
func (w *world) finish() {
	for len(w.lives) > 0 {
		l := w.lives[0]
		l.grant <- diesBefore
		w.settle(l)
	}
	w.mem.Settle()
	w.check()
	w.calm = true
	if w.last.LastSeq() == 0 {
		return
	}
	w.begin(&directory{name: "last"}, true)
	for len(w.lives) > 0 {
		w.lives[0].grant <- goesOn
		w.settle(w.lives[0])
		w.check()
	}
	known := map[string]bool{headKey: true, w.last.Snapshot.String(): true, w.last.Former.String(): true}
	for _, k := range w.last.Old {
		known[k.String()] = true
	}
	var left []string
	for _, key := range w.mem.Keys() {
		if !known[key] {
			left = append(left, key)
		}
	}
	// A life that was fenced while it put a snapshot leaves that, and a put that comes late may come too late.
	if bound := w.stray + w.robbed; len(left) > bound {
		w.fail("%d snapshots are left over, %d may be: %q", len(left), bound, left)
	}
	w.met["left over"] += len(left)
}

func TestTheBucketKeepsItsPromises(t *testing.T) {
	seeds, met := uint64(testsize.Pick(t, 5, 25)), map[string]int{}
	for seed := range seeds {
		w := &world{
			t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 1)), mem: objecttest.NewMemory(),
			takers: map[[16]byte]*life{}, former: map[[16]byte]bool{}, met: met,
		}
		w.mem.SetScript(w.script)
		for range 400 {
			w.step()
		}
		w.finish()
	}
	t.Log(met)
	for _, what := range []string{"refuse", "lose", "late", "twice", "death", "rival", "restore", "taken", "again", "wants a snapshot"} {
		if met[what] == 0 {
			t.Errorf("nothing met %q", what)
		}
	}
}
