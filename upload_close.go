package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/locator"
)

// atClose implements Options.UploadOnClose. A leader has already tried to upload its backlog, so for it atClose only
// reports what is left.
func (u *uploads) atClose() {
	if u == nil || !u.store.opts.UploadOnClose {
		return
	}
	s := u.store
	var err error
	if s.leading == nil {
		ctx, cancel := context.WithTimeout(context.Background(), s.opts.CloseTimeout)
		defer cancel()
		err = u.insist(ctx, u.backlog)
	}
	if left := s.backlog(); left > 0 {
		left = cmp.Or(s.stats().OnlyHere.Records, left) // state records count only if there are no others
		err = cmp.Or(s.uploadErr(), err, errors.New("aof: the last upload did not finish"))
		s.events.emit(Event{Kind: EventFailed, Err: err, Detail: fmt.Sprintf(
			"records that remain only on this disk: %d; keep the directory until `aof upload` has succeeded", left)})
	}
}

// closeRetry is the pause between two attempts to upload at Close.
const closeRetry = 250 * time.Millisecond

// insist repeats an upload until ctx ends, as long as records are only on this disk and its error can pass.
func (u *uploads) insist(ctx context.Context, upload func(context.Context) error) error {
	for {
		err := upload(ctx)
		if !mayPass(err) || u.store.backlog() == 0 {
			return err
		}
		select {
		case <-time.After(closeRetry):
			u.mover.Retry()
		case <-ctx.Done():
			return err
		}
	}
}

// backlog refuses further appends and uploads the accepted ones.
func (u *uploads) backlog(ctx context.Context) error {
	s := u.store
	s.journal.RefuseCallers()
	if err := s.journal.WaitAccepted(ctx); err != nil {
		return translate(err)
	}
	if !s.journal.Supply.Wants().Active { // nothing has changed since Open, but an earlier run may have left a backlog
		if s.backlog() == 0 {
			return nil
		}
		if err := u.mover.LookAll(ctx); err != nil || s.backlog() == 0 {
			return translate(err)
		}
		if !u.mayCatchUp() {
			return errors.New("aof: the directory was copied or has an older format, and was only read")
		}
	}
	return u.accepted(ctx)
}

// accepted returns when the bucket has all accepted records. It prefers the tail, which takes them in one request.
// Packs could take seconds, in which no appends are accepted.
func (u *uploads) accepted(ctx context.Context) error {
	if err := u.store.journal.WaitAccepted(ctx); err != nil {
		return translate(err)
	}
	if u.mover.Flush(ctx) == nil {
		return nil
	}
	passed, err := u.all(ctx)
	return errors.Join(append(passed, err)...)
}

// restock uploads again the packs on this disk that the bucket has lost, which the next leader would lack. It looks for
// a second at most, and ignores failures: a gap does not prevent a handover, and the next leader reports it.
func (u *uploads) restock(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	missing, _ := locator.Absent(limited, u.store.ledger, u.mover.Bucket.Packs)
	if len(missing) > 0 && len(u.mover.Restock(missing)) < len(missing) {
		_, _ = u.sealed(ctx)
	}
}

// mayCatchUp reports whether a store that was only read may upload the records of earlier runs. Reading alone must
// neither upgrade the format nor let a copy take the bucket from the original.
func (u *uploads) mayCatchUp() (may bool) {
	u.store.ledger.Read(func(c *catalog.Catalog) {
		last, _ := c.LifeAt(math.MaxUint64) // the older format does not record runs
		may = last.First != 0
	})
	return may && !u.mover.Bucket.Home.Elsewhere()
}
