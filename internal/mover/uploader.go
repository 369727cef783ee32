package mover

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/locator"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
	"github.com/aof2/aof/object"
)

// uploader uploads packs one at a time, in the order of their records, so that a restore has no gaps.
type uploader struct {
	*shared
	Copies *Copies

	generation uint64 // of the pack's file when the present upload began
}

// sends notes which pack is being uploaded, 0 for none.
func (u *uploader) sends(pack uint64) {
	u.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		st.Sending, u.generation = pack, st.Packs.Of(pack).Generation
	})
}

// upload makes an object of a pack. The upload is decided before the first byte is sent, so that the bucket never holds
// an object that the catalog does not know.
func (u *uploader) upload(pack uint64) (string, error) {
	u.sends(pack)
	defer u.sends(0)
	state, ok := u.packFile(pack)
	if !ok {
		return "", nil // dropped since
	}
	if state.Uploaded {
		return u.uploadAgain(pack, state)
	}
	var illegal *catalog.IllegalError
	if state.Claim == 0 {
		err := u.decide(func(c *catalog.Catalog) (catalog.Decision, error) { return catalog.Uploading{Pack: pack}, nil })
		if errors.As(err, &illegal) {
			return "", nil // the pack is no longer needed
		}
		if err != nil {
			return "", fmt.Errorf("record that pack %d is uploaded: %w", pack, err)
		}
		if state, ok = u.packFile(pack); !ok {
			return "", nil
		}
	}
	gone, err := u.put(pack, state)
	if gone || err != nil {
		return "", err
	}
	err = u.decide(u.Sched.Deciding(func(c *catalog.Catalog, st *sched.State) (catalog.Decision, error) {
		return u.uploaded(c, st, pack)
	}))
	if errors.As(err, &illegal) {
		return "", nil // dropped since
	}
	if err != nil {
		return "", fmt.Errorf("record that pack %d has been uploaded: %w", pack, err)
	}
	return fmt.Sprintf("pack %d is %s, %d bytes", pack, cold.Key(state.Claim, pack), state.Size), nil
}

// uploaded makes the decision that a pack has its object. It notes the upload before the catalog shows it, so that the
// upload is never taken for shipped.
func (u *uploader) uploaded(c *catalog.Catalog, st *sched.State, pack uint64) (catalog.Decision, error) {
	d := catalog.Uploaded{Pack: pack}
	if err := c.Check(d); err != nil {
		return nil, err
	}
	st.AddUnshipped(pack, c.LastSeq()+1)
	u.Copies.noteConfirmed(st, pack)
	return d, nil
}

// uploadAgain replaces the object of a pack: the same bytes under the same key, as after a crash. It first checks that
// the bucket is still this store's, because a new owner may have deleted the object.
func (u *uploader) uploadAgain(pack uint64, state catalog.PackFile) (string, error) {
	if state.Evicted {
		return "", nil
	}
	if err := u.withHead(func() error { return u.Bucket.Head.Holds(u.ctx) }); err != nil {
		return "", err
	}
	if gone, err := u.put(pack, state); gone || err != nil {
		return "", err
	}
	u.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		u.Copies.noteConfirmed(st, pack)
		st.DropLacking(func(p uint64) bool { return p == pack })
		st.Packs.Edit(pack).Rechecked = false
	})
	return fmt.Sprintf("pack %d is %s again, %d bytes", pack, cold.Key(state.Claim, pack), state.Size), nil
}

// put makes the object of a pack. gone is true if the pack was dropped meanwhile.
func (u *uploader) put(pack uint64, state catalog.PackFile) (gone bool, err error) {
	p, err := u.Warm.Pack(pack)
	if err != nil {
		return false, u.unreadable(pack, err)
	}
	err = u.Bucket.Packs.Upload(u.ctx, locator.Object(pack, state), outgoing{p, u.shared})
	if errors.Is(err, errGivenUp) {
		return true, nil // dropped since
	}
	if !errors.Is(err, cold.ErrUnavailable) && (errors.Is(err, object.ErrChecksum) || errors.Is(err, cold.ErrForeign) || errors.Is(err, cold.ErrUnreadable)) {
		return false, u.unreadable(pack, err) // the local file or the object is not what was written
	}
	return false, err
}

// unreadable sets aside a pack that cannot be uploaded, so that other packs can be.
func (u *uploader) unreadable(pack uint64, err error) error {
	if !errors.Is(err, cold.ErrForeign) && !errors.Is(err, warm.ErrUnknown) { // an unknown pack is just coming or going
		u.Warm.Doubt(pack)
	}
	if errors.Is(err, fs.ErrNotExist) { // the local file is missing; a missing object would have been put
		err = fmt.Errorf("%w: %w", packs.ErrDamaged, err)
	}
	u.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		p := st.Packs.Edit(pack)
		if p.Generation != u.generation {
			return // the error is about the file before the repair, so the pack is tried again
		}
		if p.Lost = err; isPassing(err) && st.RetryLost.IsZero() {
			st.RetryLost = time.Now().Add(unreadAgain)
		}
	})
	return &passedError{err}
}

// unreadAgain is how long a pack is skipped that could not be read, but may be whole.
const unreadAgain = time.Hour

// isPassing reports whether the error that kept a pack from being read may be temporary.
func isPassing(err error) bool {
	return errors.Is(err, cold.ErrUnreadable) || errors.Is(err, cold.ErrUnavailable)
}

// retryLostIfDue calls retryLost when it is time. It returns the next such time, or zero.
func retryLostIfDue(st *sched.State) time.Time {
	if !st.RetryLost.IsZero() && !time.Now().Before(st.RetryLost) {
		retryLost(st)
	}
	return st.RetryLost
}

// retryLost has packs tried again that could not be read, but may be whole.
func retryLost(st *sched.State) {
	st.RetryLost = time.Time{}
	for _, p := range st.Packs.All() {
		if isPassing(p.Lost) {
			p.Lost = nil
		}
	}
}

// passedError says that a pack is skipped.
type passedError struct{ error }

func (e *passedError) Unwrap() error { return e.error }
