package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object"
)

const (
	// followPause is how long it takes at least from one look at a store that another program has to the next.
	followPause = 200 * time.Millisecond
	// followShare is how many times as long as a look the pause behind it is, so that following takes a small part of a
	// processor whatever a look costs.
	followShare = 9
	// settledAge is from which age on the time of a file tells that it has not been written to since: file systems count
	// it in steps.
	settledAge = 100 * time.Millisecond
)

// followBeside prints a stream of a store that another program has, without its lock: what one
// look finds, then what the next one finds behind that. Nobody tells of new records across
// processes, so it looks again when a file of the journal has been written to.
func (a *app) followBeside(ctx context.Context, name string, o catOptions) error {
	f := follower{name: name, options: o, printer: a.printer(&o)}
	f.options.follow = false // each look ends where what it finds does
	err := followShelves(ctx, a, &o, func(from shelf) (bool, error) {
		err := f.look(ctx, from)
		return err == nil && f.complete(), err
	})
	if !f.begun { // there was nothing to print
		return err
	}
	return catEnded(a.note, f.source, &f.options, f.printer, err)
}

// followShelves calls look each time the store may have changed, until all is printed. It is not for --server.
func followShelves(ctx context.Context, a *app, o *catOptions, look func(shelf) (complete bool, err error)) error {
	ofView := func(v *aof.View) (bool, error) { return look(viewShelf(a.dir, v, o)) }
	switch {
	case a.bucket != "":
		return followBucket(ctx, a, ofView)
	case a.open != nil:
		return lookAgain(ctx, a.home, func() (bool, error) { return look(storeShelf(a.dir, a.open, o, false)) })
	}
	e, err := a.settle(false)
	if err != nil {
		return err
	}
	return withBucket(ctx, e.Given.Bucket, func(bucket object.Store) error {
		return lookAgain(ctx, a.dir, func() (complete bool, err error) {
			err = a.view(ctx, bucket, func(v *aof.View) (err error) { complete, err = ofView(v); return err })
			return complete, err
		})
	})
}

// lookAgain looks until all is printed, each time after a file of the journal in dir has been written to.
func lookAgain(ctx context.Context, dir string, look func() (complete bool, err error)) error {
	for {
		start, was := time.Now(), lastWrite(dir)
		complete, err := look()
		if errors.Is(err, aof.ErrStale) {
			was, err = time.Time{}, nil // what has moved on is looked at again, and what moved it may have been the last write
		}
		if err != nil || complete {
			return err
		}
		if err = written(ctx, dir, was, max(followPause, followShare*time.Since(start))); err != nil {
			return err
		}
	}
}

// follower prints a stream in more than one look.
type follower struct {
	name    string
	options catOptions
	printer *printer
	source  source // of the last look
	begun   bool   // there was something to print from
}

// look prints what there is behind what was printed.
func (f *follower) look(ctx context.Context, from shelf) error {
	s, err := from.stream(ctx, f.name)
	if err != nil {
		return err
	}
	f.source = s
	ask, err := f.options.plan(s.name, s.bounds)
	if at := f.printer.at; at != (aof.Cursor{}) {
		ask, err = aof.ReaderOptions{FromCursor: at, To: min(s.bounds.Durable, cmp.Or(aof.Seq(f.options.to.value), s.bounds.Durable))}, nil
	}
	if err != nil {
		return err
	}
	f.begun = true
	if err := f.printer.read(ctx, s, ask, &f.options); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	return outputError(f.printer.w.Flush())
}

// complete tells whether all that was asked for is printed.
func (f *follower) complete() bool {
	p, to := f.printer, f.options.to
	return p.complete() || to.set && uint64(f.source.bounds.Durable) >= to.value
}

// lastWrite is when a file of the journal was written to for the last time, zero where it may be written to again
// without another time.
func lastWrite(dir string) (last time.Time) {
	entries, err := os.ReadDir(filepath.Join(dir, "journal"))
	if err != nil {
		return time.Time{} // the next look says what is the matter
	}
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	if time.Since(last) < settledAge {
		return time.Time{}
	}
	return last
}

// written waits for a pause, and then until a file of the journal has been written to since.
func written(ctx context.Context, dir string, since time.Time, pause time.Duration) error {
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick.C:
		}
		if last := lastWrite(dir); last.IsZero() || !last.Equal(since) {
			return nil
		}
	}
}
