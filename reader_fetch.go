package aof

import (
	"context"
	"errors"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/read"
)

// This file has the methods with which a Reader gets its next record into memory.

// leaveFetch abandons the pending fetch, if there is one. If the fetch reads the local disk, leaveFetch waits for it.
// If the fetch waits for the bucket, it keeps the cursor, and the reader gets a new one that has yet to be positioned.
func (r *Reader) leaveFetch() {
	f := r.fetch
	if r.fetch = nil; f == nil {
		return
	}
	if !f.state.CompareAndSwap(fetchLocal, fetchAwaited) && f.state.CompareAndSwap(fetchRemote, fetchLeft) {
		r.newCursor(1)
		return
	}
	<-f.done.Reached(1)
}

// fetching returns the error of TryNext while the next record is being fetched.
func (r *Reader) fetching() error {
	return &WouldBlockError{Kind: BlockHydration, mark: &r.fetch.done, target: 1}
}

// fetched takes the result of the pending fetch, if there is one. It never waits.
func (r *Reader) fetched() error {
	f := r.fetch
	if f == nil || r.closed {
		return nil
	}
	if f.done.At() == 0 && !f.done.Ended() {
		return r.fetching()
	}
	r.fetch = nil
	if f.err == nil {
		return nil
	}
	return r.failed(f.err)
}

// nextHere is tryNext, but it reads the local disk in the calling goroutine.
func (r *Reader) nextHere(rec *Record) error {
	err := r.fetched()
	for err == nil {
		if err = r.step(rec); err == nil {
			return nil
		}
		if err == errFill {
			err = r.cursor.FillLocal()
			switch {
			case err == nil:
			case r.localOnly || !isRemote(err):
				err = r.failed(err)
			default:
				if err = r.askFar(); err == nil {
					err = r.fetching()
				}
			}
		}
	}
	return err
}

// takeFetch waits for the pending fetch and returns its error in the form for the caller.
func (r *Reader) takeFetch(ctx context.Context) error {
	select {
	case <-r.fetch.done.Reached(1):
	case <-ctx.Done():
		return ctxerr.Error(ctx)
	}
	err := r.fetch.err
	r.fetch = nil
	if err == nil {
		return nil
	}
	return r.failed(err)
}

// fill fetches the next record. It reads the local disk in the calling goroutine. It reads the bucket in another
// goroutine, so that ctx can end the wait.
func (r *Reader) fill(ctx context.Context) error {
	err := r.cursor.FillLocal()
	switch {
	case err == nil:
		return nil
	case r.localOnly || !isRemote(err):
		return r.failed(err)
	}
	if err = r.askFar(); err != nil {
		return err
	}
	return r.takeFetch(ctx)
}

// askFar starts fetching the next record from the bucket.
func (r *Reader) askFar() error {
	f, cursor := &fetch{}, r.cursor
	f.state.Store(fetchRemote)
	if !r.fetches.run(r.fetches.remote, func() { f.finish(cursor, cursor.Fill()) }) {
		return ErrClosed
	}
	r.fetch = f
	return nil
}

// isRemote reports whether a read was refused because it needs the bucket.
func isRemote(err error) bool {
	var far *read.RemoteError
	return errors.As(err, &far)
}
