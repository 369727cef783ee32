package sim_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit/testsize"
)

// People copy the directory of a store, or clone its machine, and use copy and original with one bucket, side by side or by turns.
// Whatever the copies append, trim and merge in a few days, the original takes its bucket back and has lost nothing.
func TestCopiesCostTheOriginalNothing(t *testing.T) {
	for seed := range testsize.Pick(t, 5, 60) {
		synctest.Test(t, func(t *testing.T) {
			w := &twins{t: t, seed: uint64(seed), rng: rand.New(rand.NewPCG(uint64(seed), 0xc0b1)), bucket: objecttest.NewMemory()}
			w.run()
		})
	}
}

// twins is an original and its copies.
type twins struct {
	t      *testing.T
	seed   uint64
	rng    *rand.Rand
	bucket *objecttest.Memory
	all    []*twin // the original is the first
}

// twin is one directory and its store.
type twin struct {
	name   string
	disk   *aoftest.Disk
	store  *aof.Store
	stream *aof.Stream
	wrote  []string // what is in the stream; a copy begins with what the original had
}

const twinRecord = 700

func (w *twins) fatal(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("seed %d: "+format, append([]any{w.seed}, args...)...)
}

// ok ends the test unless err is nil or the one that may be.
func (w *twins) ok(what string, err, may error) {
	w.t.Helper()
	if err != nil && (may == nil || !errors.Is(err, may)) {
		w.fatal("%s: %v", what, err)
	}
}

// merging has packs merged as soon as there are a few.
type merging struct{ fsys.FS }

func (merging) Merge() (from int, fan int64) { return 4, 4 }

func (w *twins) open(x *twin) {
	w.t.Helper()
	o := x.disk.Options(&aof.Options{HotFileSize: aoftest.SmallFile, Cold: w.bucket, LocalAge: time.Minute})
	o.UploadEvery = aof.Forever
	o.FS = merging{o.FS}
	var err error
	x.store, err = aof.Open(context.Background(), x.disk.Path(), o)
	w.ok("open "+x.name, err, nil)
	x.stream, err = x.store.OpenStream(context.Background(), "s", nil)
	w.ok("open the stream of "+x.name, err, nil)
}

func (w *twins) write(x *twin, n int) {
	w.t.Helper()
	for range n {
		text := fmt.Sprintf("%s %d.", x.name, x.stream.Bounds().Next)
		_, err := x.stream.Append(context.Background(), []byte(text+strings.Repeat("x", twinRecord)))
		w.ok("append to "+x.name, err, nil)
		x.wrote = append(x.wrote, text)
	}
}

// copy makes another directory of the original, which runs.
func (w *twins) copy() {
	from := w.all[0]
	disk := from.disk.Copy()
	w.all = append(w.all, &twin{name: fmt.Sprintf("copy %d", len(w.all)), disk: disk, wrote: append([]string(nil), from.wrote...)})
	x := w.all[len(w.all)-1]
	w.open(x)
	if w.rng.IntN(4) > 0 {
		w.try(x)
	}
}

// try is what somebody does with a copy for a trial: it gets the bucket if the original has not changed it since.
func (w *twins) try(x *twin) {
	for range 1 + w.rng.IntN(4) {
		w.write(x, 20+w.rng.IntN(100))
		w.trim(x)
		w.ok("upload "+x.name, x.store.Upload(context.Background()), aof.ErrFenced)
		<-time.After(time.Duration(1+w.rng.IntN(5)) * time.Hour)
	}
}

func (w *twins) trim(x *twin) {
	b := x.stream.Bounds()
	w.ok("trim "+x.name, x.stream.TrimBefore(context.Background(), b.First+(b.Next-b.First)/2), nil)
}

// upload has all of them take the bucket at once. All but one may find that they do not have it.
func (w *twins) upload() {
	errs := make([]error, len(w.all))
	var wait sync.WaitGroup
	for i, x := range w.all {
		wait.Go(func() { errs[i] = x.store.Upload(context.Background()) })
	}
	wait.Wait()
	for i, err := range errs {
		w.ok("upload "+w.all[i].name, err, aof.ErrFenced)
	}
}

func (w *twins) run() {
	original := &twin{name: "the original", disk: aoftest.NewDisk(w.t)}
	w.all = []*twin{original}
	w.open(original)
	w.write(original, 300)
	w.upload()
	<-time.After(time.Hour) // what is in the bucket goes from the disk
	for range 25 {
		x := w.all[w.rng.IntN(len(w.all))]
		switch w.rng.IntN(6) {
		case 0:
			if len(w.all) < 3 {
				w.copy()
			}
		case 1:
			w.upload()
		case 2:
			w.ok("close "+x.name, x.store.Close(), nil)
			w.open(x)
		case 3:
			if x != original {
				w.try(x)
			}
		case 4:
			<-time.After(time.Duration(w.rng.IntN(5)) * time.Hour)
		default:
			w.write(x, 1+w.rng.IntN(60))
		}
	}
	owner := original
	for _, x := range w.all {
		if x.store.Upload(context.Background()) == nil {
			owner = x
		}
	}
	w.ok("adopt", original.store.AdoptBucket(context.Background()), nil)
	w.write(original, 30)
	w.ok("upload", original.store.Upload(context.Background()), nil)
	<-time.After(time.Hour)
	w.whole(original)
	if owner != original { // that was a mistake: the copy is the one that is to stay
		w.write(original, 200)
		w.trim(original)
		w.ok("upload", original.store.Upload(context.Background()), nil)
		<-time.After(24 * time.Hour)
		w.ok("adopt again", owner.store.AdoptBucket(context.Background()), nil)
		w.whole(owner)
	}
	for _, x := range w.all {
		w.ok("close "+x.name, x.store.Close(), nil)
	}
}

// whole fails unless every record is there, here and for who restores.
func (w *twins) whole(x *twin) {
	first := x.stream.Bounds().First
	r, err := x.stream.Reader(aof.ReaderOptions{From: first, ToNewest: true})
	w.ok("reader", err, nil)
	defer r.Close()
	for i, want := range x.wrote[first-1:] {
		rec, err := r.Next(context.Background())
		if got, _, _ := strings.Cut(string(rec.Data), "x"); err != nil || got != want {
			w.fatal("record %d of %s is %q, %v; want %q", int(first)+i, x.name, got, err, want)
		}
	}
	told, err := aof.Restore(context.Background(), "", w.bucket, &aof.RestoreOptions{DryRun: true})
	if err != nil || told.Streams[0].Records != uint64(len(x.wrote))-uint64(first)+1 {
		w.fatal("a restore gives back %+v of %d records: %v", told, len(x.wrote), err)
	}
}
