package cold

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/object"
)

// ability is whether one kind of request works. Each kind can fail alone, so only a request of the same kind says that it works again.
type ability struct{ failed atomic.Pointer[failure] }

type failure struct {
	err error
	at  time.Time
}

// failureHolds is for how long a failure counts of what nobody tries again.
const failureHolds = time.Hour

// note keeps how a request went. One that was given up says nothing.
func (a *ability) note(ctx context.Context, err error) {
	switch {
	case temporary(err), errors.Is(err, object.ErrUnavailable), errors.Is(err, object.ErrDenied):
		a.failed.Store(&failure{err, time.Now()})
	case ctx.Err() == nil:
		a.failed.Store(nil)
	}
}

func (a *ability) err() error {
	if f := a.failed.Load(); f != nil && time.Since(f.at) < failureHolds {
		return f.err
	}
	return nil
}

// Failures are why a pack could not be read, and why the bucket could not be listed, when that was last tried within an hour.
func (t *Tier) Failures() (read, list error) { return t.remote.reads.err(), t.remote.lists.err() }
