package aofcmd

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/aof2/aof"
)

// erasing hears what becomes of the objects that nobody needs any more.
type erasing struct {
	moved chan struct{} // something may have, since it was looked at
	mu    sync.Mutex
	err   error // the first that kept one from being deleted, or something else from being done: then nothing is waited for
}

func newErasing() *erasing { return &erasing{moved: make(chan struct{}, 1)} }

func (w *erasing) event(e aof.Event) {
	if e.Kind != aof.EventErased && e.Kind != aof.EventFailed && e.Kind != aof.EventFenced {
		return
	}
	w.mu.Lock()
	if w.err == nil {
		w.err = e.Err
	}
	w.mu.Unlock()
	select {
	case w.moved <- struct{}{}:
	default:
	}
}

func (w *erasing) failed() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}

// erasePatience is how long nothing has to happen until nobody waits any more: all that was to be uploaded is there.
const erasePatience = 10 * time.Second

var errEraseLater = errors.New("deletes are making no progress, or an interrupted upload may still arrive within " +
	"two minutes. The objects will be deleted later, while the store is open")

// wait returns when no object is left, or how many are because of what.
func (w *erasing) wait(ctx context.Context, s *aof.Store, show func(left int)) (left int, why error) {
	patience := time.NewTimer(erasePatience)
	defer patience.Stop()
	for {
		left = s.Stats().Queues.Erase.Waiting
		if why = w.failed(); left == 0 || why != nil {
			return left, why
		}
		show(left)
		select {
		case <-w.moved:
			patience.Reset(erasePatience)
		case <-patience.C:
			return left, errEraseLater
		case <-ctx.Done():
			return left, context.Cause(ctx)
		}
	}
}
