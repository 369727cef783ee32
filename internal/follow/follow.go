// Package follow sends the lines of a growing log file to a stream, each line once. It is aof append --follow.
//
// It hides how the follower knows which lines the stream has, after a crash, a lost answer or a restore of the store.
// Package logfile hides the rotation of the log. A Store hides whether the store is open here or in another program.
//
// The follower sends lines in batches. A batch is in the stream whole or not at all. Before each batch the follower
// writes a checkpoint to its state file, with the seq that the batch must get. If the answer is lost, the records from
// that seq on show whether the batch has arrived.
//
// A checkpoint pairs an offset in the log with a record of the stream. If the stream loses its last records, the
// follower goes back to the newest checkpoint whose record is still there. See resend.go.
//
// The method send decides on each answer to an append. After a start or an unclear answer, settle decides which lines
// are sent
// again. Both are in send.go.
package follow

import (
	"cmp"
	"context"
	"errors"
	"io"
	"path/filepath"
	"sync"
	"time"

	"github.com/aof2/aof/internal/logfile"
)

const (
	// BatchLines is the largest number of lines in a batch.
	BatchLines = 64 << 10
	batchBytes = 1 << 20

	idlePause   = 250 * time.Millisecond // The follower polls: nothing announces new lines or a server that is back.
	shortWhile  = time.Second            // A shorter trouble is not reported, because a server may just be restarting.
	silentStore = 3 * time.Second        // A store that says nothing for this long is reported.
	mostRefused = 3                      // After so many lost races for a seq, a batch is sent without an expected seq.
)

// Options says which log a follower sends, and where to.
type Options struct {
	Path   string // of the log
	State  string // the path of the state file; "" is .NAME.aof in the directory of the log
	Stream string // the name of the stream that Store gives access to
	Store  Store
	Notes  io.Writer // gets the notes for the user, each a line that begins with "aof: note: "
}

// Follower sends one log to one stream. Only one goroutine may use it.
type Follower struct {
	path, stream string
	store        Store

	log     *logfile.Reader
	state   *stateFile
	current checkpoint
	dirty   bool // The state file is behind current, or still has a pending batch.

	settled  bool // The follower knows which lines the stream has.
	answered bool // The store has answered once, so the command line is not wrong.
	// doubt counts the lines of a batch that may still be on its way. Exactly these lines are sent again. So the stream
	// gets the same records, whichever of the two batches arrives first. Unlike current.Pending, it outlasts settle.
	doubt     int
	refused   int       // batches in a row whose seq another writer took
	mostLines int       // lines in a batch; 0 until the store has refused a batch for its size
	keptAt    time.Time // when keepFiles ran last

	report     reporter
	storeNotes storeNotes
}

// Open locks the state file and reads how far the log was sent. While the disk fails, Open reports that and tries
// again, until ctx ends. Trouble with the state file is a *StateError.
func Open(ctx context.Context, o Options) (*Follower, error) {
	f := &Follower{path: o.Path, stream: o.Stream, store: o.Store, report: reporter{to: o.Notes}}
	for {
		err := f.open(cmp.Or(o.State, statePath(o.Path)))
		if err == nil {
			return f, nil
		}
		if _, kind := f.store.Explain(err); kind != DiskFailure {
			return nil, err
		}
		f.complain(ctx, err)
		if f.pause(ctx); ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
}

// open is one attempt of Open.
func (f *Follower) open(state string) error {
	file, last, err := openState(state)
	switch {
	case errors.Is(err, errInUse):
		return &StateError{Problem: InUse, Path: state, Err: err}
	case file == nil:
		return &StateError{Problem: Unwritable, Path: state, Err: err}
	}
	f.state, f.current = file, last
	f.current.Stream = cmp.Or(f.current.Stream, f.stream)
	if last.Pending != nil {
		f.doubt = last.Pending.Lines.Records
	}
	switch {
	case err != nil:
		err = &StateError{Problem: Damaged, Path: state, Err: err}
	case f.current.Stream != f.stream:
		err = &StateError{Problem: OtherStream, Path: state, Stream: f.current.Stream}
	case f.current.OldText != nil:
		f.current.Past, err = logfile.Adopt(f.path, *f.current.OldText)
		f.current.OldText = nil
	}
	var older []string
	if err == nil {
		f.log, older, err = logfile.Open(f.path, f.current.Past)
	}
	if err == nil {
		err = f.save()
	}
	if err != nil {
		file.close()
		return err
	}
	if len(older) > 0 && !f.current.StateLost {
		f.noteOlder(older)
	}
	return nil
}

// Close closes the log and unlocks the state file. It writes nothing.
func (f *Follower) Close() {
	f.log.Close()
	f.state.close()
}

// Run sends lines until ctx ends. It reports each trouble and tries again. Its error is that of Step, or that of the
// last checkpoint.
func (f *Follower) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		more, err := f.Step(ctx)
		if err != nil {
			return err
		}
		if !more {
			f.pause(ctx)
		}
	}
	if f.dirty && f.current.Pending == nil {
		return f.save()
	}
	return nil
}

// Step sends at most one batch, and reports whether the next step can follow without a pause. It fails only with a
// UsageFailure of a store that has never answered.
func (f *Follower) Step(ctx context.Context) (more bool, err error) {
	if !f.settled {
		if err := f.settle(ctx); err != nil || !f.settled {
			f.keepFiles(ctx)
			return false, err
		}
	}
	if time.Since(f.keptAt) >= shortWhile { // A file may be removed while the lines of older files are being sent.
		f.keepFiles(ctx)
	}
	lines, err := f.log.Lines(batchBytes, cmp.Or(f.doubt, f.mostLines, BatchLines))
	var long *logfile.LongLineError
	switch {
	case errors.Is(err, logfile.ErrLost):
		f.report.note("the last lines sent are no longer in %s, or in any file in %s or in a "+
			"directory directly below it. Lines written soon after them may be missing",
			f.path, filepath.Dir(f.path))
		return true, nil
	case errors.As(err, &long):
		f.noteLeftOut(long.Size)
		return true, nil
	case errors.Is(err, logfile.ErrNoFile):
		f.report.trouble(ctx, f.path+": "+f.explain(err), "Its lines will be sent once it exists")
		return false, nil
	case err != nil:
		f.report.trouble(ctx, f.path+": "+f.explain(err), linesWait)
		return false, nil
	case len(lines) == 0:
		if f.dirty {
			f.complain(ctx, f.save())
		}
		return false, nil
	}
	return f.send(ctx, lines), nil
}

// pause waits before the next step. It waits longer during a trouble.
func (f *Follower) pause(ctx context.Context) {
	pause := idlePause
	if !f.report.since.IsZero() {
		pause *= 4
	}
	select {
	case <-ctx.Done():
	case <-time.After(pause):
	}
}

// save writes the checkpoint to the state file.
func (f *Follower) save() error {
	f.current.Past = f.log.Past()
	if err := f.state.write(&f.current); err != nil {
		return &StateError{Problem: Unwritable, Path: f.state.path, Err: err}
	}
	f.dirty = f.current.Pending != nil
	return nil
}

// keepFiles opens the files that were rotated and are not sent yet. An open file can be read after its removal.
func (f *Follower) keepFiles(ctx context.Context) {
	f.keptAt = time.Now()
	switch all, err := f.log.Keep(); {
	case err != nil && !errors.Is(err, logfile.ErrNoFile):
		f.report.trouble(ctx, f.path+": "+f.explain(err), linesWait)
	case !all:
		f.report.once("over 100 files of %s, or 1 GiB of deleted ones, are waiting, so the newest are not kept open. "+
			"Lines will be lost if such a file is deleted before it is read", f.path)
	}
}

// use calls the store, and returns the store's notes. If the call takes long, use reports the reason meanwhile.
func (f *Follower) use(ctx context.Context, use func(Stream) error) (notes string, err error) {
	f.storeNotes.reset(func(text string) { f.report.lateTrouble(ctx, text) })
	reported := make(chan struct{})
	silence := time.AfterFunc(silentStore, func() {
		defer close(reported)
		f.storeNotes.reportSilence()
	})
	err = f.store.Use(ctx, &f.storeNotes, use)
	if !silence.Stop() {
		<-reported
	}
	return f.storeNotes.all.String(), err
}

// useAndKeepFiles is use, with keepFiles running meanwhile. A server may take a request and never answer it. The
// function use must not touch f.log.
func (f *Follower) useAndKeepFiles(ctx context.Context, use func(Stream) error) (notes string, err error) {
	ended := make(chan struct{})
	var keeping sync.WaitGroup
	defer keeping.Wait()
	defer close(ended)
	keeping.Go(func() {
		for {
			select {
			case <-ended:
				return
			case <-time.After(shortWhile):
			}
			f.storeNotes.locked(func() { f.keepFiles(ctx) })
		}
	})
	return f.use(ctx, use)
}
