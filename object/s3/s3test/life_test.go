package s3test_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/s3"
)

// Budgets that hold a fraction of what is appended, and the records.
const (
	hotBudget   = 480 << 10
	warmBudget  = 160 << 10
	recordBytes = 1000
)

// bucketOf opens a bucket under a prefix of its own.
func bucketOf(t *testing.T, endpoint, profile, prefix string) *s3.Store {
	t.Helper()
	return open(t, s3.Config{Bucket: "bucket", Prefix: prefix, Endpoint: endpoint, Profile: profile})
}

// attempts is how often something is tried that a bucket could keep from being done. The log waits for answers by the
// clock, and on a machine that is busy with something else they may not come in that time.
const attempts = 20

// patiently tries again what failed because the bucket did not answer.
func (l *life) patiently(do func() error) error {
	var err error
	for range attempts {
		if err = do(); !errors.Is(err, aof.ErrUnavailable) {
			break
		}
		_ = l.Upload(ctx) // whatever it says: a bucket that was left alone is asked again
	}
	return err
}

// life is a store over a bucket, and what it has told.
type life struct {
	*aof.Store
	t  *testing.T
	mu struct {
		sync.Mutex
		next   chan struct{} // closed with the next event
		events []aof.Event
	}
}

// options are those of a store whose oldest packs lie in the bucket only.
func options(bucket object.Store) *aof.Options {
	o := aoftest.Small()
	o.HotBudget, o.WarmBudget, o.Cold = hotBudget, warmBudget, bucket
	o.UploadEvery = aof.Forever
	return o
}

// live opens a store.
func live(t *testing.T, d *aoftest.Disk, bucket object.Store) *life {
	t.Helper()
	l := &life{t: t}
	l.mu.next = make(chan struct{})
	o := options(bucket)
	o.OnEvent = l.event
	l.Store = d.Open(o)
	return l
}

func (l *life) event(e aof.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.events = append(l.mu.events, e)
	close(l.mu.next)
	l.mu.next = make(chan struct{})
}

// await waits until something is so, which an event tells.
func (l *life) await(so func() bool) {
	for {
		l.mu.Lock()
		next := l.mu.next
		l.mu.Unlock()
		if so() {
			return
		}
		<-next
	}
}

func (l *life) events() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.mu.events)
}

// failure waits until an event behind the first n tells of a failure, in these words.
func (l *life) failure(n int, words ...string) {
	l.await(func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return slices.ContainsFunc(l.mu.events[n:], func(e aof.Event) bool {
			return e.Kind == aof.EventFailed && is(e.Err, e.Err, words...)
		})
	})
}

// stream returns a stream, which is made if it is not there.
func (l *life) stream(name string) *aof.Stream {
	l.t.Helper()
	st, err := l.Stream(ctx, name)
	if errors.Is(err, aof.ErrNotFound) {
		st, err = l.CreateStream(ctx, name, nil)
	}
	if err != nil {
		l.t.Fatal(err)
	}
	return st
}

// record is what a record holds: nothing that compresses.
func record(name string, seq aof.Seq) []byte {
	b := make([]byte, recordBytes)
	rng := rand.NewChaCha8([32]byte([]byte(fmt.Sprintf("%-24.24s%08d", name, seq))))
	_, _ = rng.Read(b)
	return b
}

// fill appends records.
func (l *life) fill(name string, n int) {
	l.t.Helper()
	st := l.stream(name)
	for range n {
		want := st.Bounds().Next
		if seq, err := st.Append(ctx, record(name, want)); err != nil || seq != want {
			l.t.Fatalf("append to %s: %d, %v; want %d", name, seq, err, want)
		}
	}
}

// upload waits until all is in the bucket.
func (l *life) upload() {
	l.t.Helper()
	if err := l.patiently(func() error { return l.Upload(ctx) }); err != nil {
		l.t.Fatal(err)
	}
}

// refused fails unless an upload fails for a reason, in these words.
func (l *life) refused(words ...string) {
	l.t.Helper()
	var err error
	for range attempts {
		if err = l.Upload(ctx); is(err, aof.ErrUnavailable, words...) {
			return
		}
	}
	says(l.t, err, aof.ErrUnavailable, words...)
}

func (l *life) close() {
	l.t.Helper()
	if err := l.Close(); err != nil {
		l.t.Fatal(err)
	}
}

// frozen fills a stream until the oldest packs lie in the bucket only.
func (l *life) frozen(name string) {
	l.t.Helper()
	for l.Stats().Evicted < 3 {
		l.fill(name, 60)
		l.upload()
	}
	if l.Packs()[0].Local {
		l.t.Fatal("the oldest pack is on the disk")
	}
}

// allUp tells whether every pack has been uploaded.
func (l *life) allUp() bool {
	s := l.Stats()
	return s.Packs > 0 && s.ColdPacks == s.Packs
}

// read reads records first..last, each of which is what was appended, and returns how far it came.
func (l *life) read(name string, first, last aof.Seq) (aof.Seq, error) {
	l.t.Helper()
	r, err := l.stream(name).Reader(aof.ReaderOptions{From: first, To: last})
	if err != nil {
		return first, err
	}
	defer r.Close()
	for want := first; ; want++ {
		rec, err := r.Next(ctx)
		if errors.Is(err, io.EOF) {
			return want, nil
		}
		if err != nil {
			return want, err
		}
		if rec.Seq != want || !bytes.Equal(rec.Data, record(name, want)) {
			l.t.Fatalf("%s: record %d is %d, or another", name, want, rec.Seq)
		}
	}
}

// has fails unless a stream has records first..last, byte for byte.
func (l *life) has(name string, first, last aof.Seq) {
	l.t.Helper()
	if b := l.stream(name).Bounds(); b.First != first || b.Durable != last {
		l.t.Errorf("%s: %+v, want %d..%d", name, b, first, last)
	}
	next := first
	err := l.patiently(func() (err error) {
		next, err = l.read(name, next, last)
		return err
	})
	if err != nil || next != last+1 {
		l.t.Errorf("%s: read up to %d of %d..%d: %v", name, next, first, last, err)
	}
}

// hasLocal fails unless what lies on the disk is read from there.
func (l *life) hasLocal(name string) {
	l.t.Helper()
	for range attempts {
		from := l.local(name)
		end, err := l.read(name, from, l.last(name))
		if err == nil {
			return
		}
		if l.local(name) <= end { // it has not gone from there meanwhile
			l.t.Errorf("records on the disk: up to %d, %v", end, err)
			return
		}
	}
}

// sound fails unless a verification of everything finds nothing.
func (l *life) sound() {
	l.t.Helper()
	if rep := l.verify(); len(rep.Damage) > 0 {
		l.t.Errorf("%+v", rep)
	}
}

func (l *life) verify() (rep *aof.Report) {
	l.t.Helper()
	err := l.patiently(func() (err error) {
		rep, err = l.Verify(ctx, aof.VerifyOptions{Cold: true})
		return err
	})
	if err != nil {
		l.t.Fatal(err)
	}
	return rep
}

// local is the first record from which on all lie on the disk.
func (l *life) local(name string) aof.Seq {
	l.t.Helper()
	for _, p := range l.Packs() {
		for _, r := range p.Runs {
			if p.Local && r.Stream == name {
				return r.First
			}
		}
	}
	l.t.Fatalf("no pack of %s is on the disk", name)
	return 0
}

func (l *life) last(name string) aof.Seq { return l.stream(name).Bounds().Durable }

// restored is a store on a new disk, from the bucket alone.
func restored(t *testing.T, bucket object.Store) (*aoftest.Disk, *aof.Restored) {
	t.Helper()
	d := aoftest.NewDisk(t)
	var err error
	for range attempts {
		var r *aof.Restored
		if r, err = aof.Restore(ctx, d.Path(), bucket, &aof.RestoreOptions{FS: d.Options(nil).FS}); err == nil {
			return d, r
		}
	}
	t.Fatal(err)
	return nil, nil
}

// whole uploads the rest, loses the disk, and finds everything again in the bucket.
func (l *life) whole(clean object.Store, names ...string) {
	l.t.Helper()
	l.upload()
	bounds := map[string]aof.Bounds{}
	for _, name := range names {
		b := l.stream(name).Bounds()
		l.has(name, b.First, b.Durable)
		bounds[name] = b
	}
	l.close()
	d, told := restored(l.t, clean)
	if told.Unknown > 0 || len(told.Missing) > 0 {
		l.t.Errorf("the restore tells of %d unknown objects and of missing ones: %v", told.Unknown, told.Missing)
	}
	next := live(l.t, d, clean)
	for _, name := range names {
		next.has(name, bounds[name].First, bounds[name].Durable)
	}
	next.sound()
	next.close()
}

// is tells whether an error is of a kind, and it or the advice about it has all the words.
func is(err, kind error, words ...string) bool {
	text := fmt.Sprintf("%v; %s", err, object.Advice(err))
	return errors.Is(err, kind) && !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(text, w) })
}

// says fails unless an error is so.
func says(t *testing.T, err, kind error, words ...string) {
	t.Helper()
	if !is(err, kind, words...) {
		t.Errorf("got %v; %s; want %v, and something about %q", err, object.Advice(err), kind, words)
	}
}
