package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/mover"
)

// Upload waits until the bucket has every record that was accepted before the call, and every earlier stream creation,
// deletion, trim and change of limits, so that a restore recreates the store as it was. It does not wait for later
// appends. It uploads the sealed files first, which may free the space for the next step. Then, if the open journal
// file has records, it seals and uploads that file.
//
// Work that failed before is retried at once, and Upload returns an error if it fails again: ErrFenced if the bucket
// belongs to another store, ErrUnavailable if it does not respond or its server does not honour conditional writes,
// ErrFull if there is no space for new packs, and a *MissingError if the bucket is at a new address and lacks objects
// that exist nowhere else. Damaged packs, and missing records that were not marked as lost, are skipped and named in an
// ErrCorrupt error; the bucket then has everything else. Upload returns ErrInvalid if the store has no bucket, or
// HotOnly is set.
func (s *Store) Upload(ctx context.Context) error {
	wr, err := s.leader(ctx)
	if err != nil {
		return err
	}
	if wr.uploads == nil {
		return invalidf("nothing can be uploaded: the store was opened without Options.Cold, or with HotOnly")
	}
	passed, err := wr.uploads.all(ctx)
	if err == nil {
		err = missingError(s.Missing())
	}
	return errors.Join(append(passed, err)...)
}

// all uploads everything that was accepted before the call. Its results are those of sealed.
func (u *uploads) all(ctx context.Context) (passed []error, err error) {
	s := u.store
	if err := s.use(ctx); err != nil {
		return nil, err
	}
	defer s.coordinator.Hurry()()
	if passed, err := u.sealed(ctx); err != nil {
		return passed, err
	}
	if s.journal.OpenHolds() || s.journal.Sealer.Rolled() != nil { // decisions alone need no seal: they are shipped
		if err := s.seal(ctx); err != nil {
			return nil, err
		}
		if passed, err := u.sealed(ctx); err != nil {
			return passed, err
		}
	}
	u.mover.Tell() // usually nothing is left to ship: each upload ships the decisions
	return u.sealed(ctx)
}

// allForTail is all, followed by a head behind which the tail can go on.
func (u *uploads) allForTail(ctx context.Context) (passed []error, err error) {
	if passed, err = u.all(ctx); err != nil || u.mover.Tail.Follows(u.store.journal.OpenID()) {
		return passed, err
	}
	u.mover.TellAll()
	return u.sealed(ctx)
}

// clearBucket removes the objects that are no packs of the store and may hold forgotten records. Close ends it.
func (u *uploads) clearBucket(ctx context.Context) error {
	if u == nil {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(u.mover.Context(), cancel)()
	err := u.clearTail(ctx)
	if err == nil {
		err = u.clearStrays(ctx)
	}
	if err != nil && u.mover.Context().Err() != nil {
		return ErrClosed
	}
	return err
}

// clearTail removes the bytes of all sealed hot files from the tail of the bucket.
func (u *uploads) clearTail(ctx context.Context) error {
	open, w := u.store.journal.OpenID(), u.mover.Tail
	err, claimed := w.Bar(ctx, open), false
	u.store.ledger.Read(func(c *catalog.Catalog) { claimed = c.Claim() != 0 })
	if err == nil && claimed {
		err = u.mover.Visit(ctx)
	}
	if err != nil {
		return &RemainsError{Err: translate(err)}
	}
	if u.mover.Bucket.Head.State().Chain.Claim == 0 {
		return nil
	}
	if _, err := u.allForTail(ctx); err != nil {
		return &RemainsError{Objects: []string{"tail/"}, Err: err}
	}
	for {
		left, err := w.Clear(ctx, open)
		if err == nil && len(left.Keys) > 0 {
			select {
			case <-time.After(time.Until(left.Until)):
				continue
			case <-ctx.Done():
				err = awaitedPuts(ctx, left.Until)
			}
		}
		if err != nil {
			return &RemainsError{Objects: left.Keys, Err: translate(err)}
		}
		return nil
	}
}

// clearStrays removes the packs and snapshots that a former owner has put into the bucket without telling of them. It
// names other unknown packs, which it may not remove.
func (u *uploads) clearStrays(ctx context.Context) error {
	for claimed := false; ; {
		if u.store.ledger.Read(func(c *catalog.Catalog) { claimed = c.Claim() != 0 }); !claimed {
			return nil
		}
		left, until, err := u.mover.Strays(ctx)
		switch {
		case err != nil:
		case len(left) > 0:
			err = errUnknownObjects
		case until.IsZero():
			return nil
		default:
			select {
			case <-time.After(time.Until(until)):
				continue
			case <-ctx.Done():
				left, err = []string{"packs/"}, awaitedPuts(ctx, until)
			}
		}
		return &RemainsError{Objects: left, Err: translate(err)}
	}
}

// awaitedPuts is the error of a wait for late puts that ctx has ended.
func awaitedPuts(ctx context.Context, until time.Time) error {
	return fmt.Errorf("an upload that was interrupted may arrive until %s: %w",
		until.UTC().Format(time.RFC3339), ctxerr.Error(ctx))
}

var errUnknownObjects = errors.New("aof: another copy of this store uploaded these objects, " +
	"and their contents are unknown; delete them once that copy is no longer needed")

// sealed returns when all files that are sealed by now are in the bucket, and their decisions are shipped. passed
// has the errors of the files and packs that were skipped; they do not hold up the others.
func (u *uploads) sealed(ctx context.Context) (passed []error, err error) {
	s, m := u.store, u.mover
	goal := mover.Goal{File: s.journal.OpenID() - 1} // before the first file is opened, this wraps and covers any file
	start := func() {
		s.journal.GetReady()
		if s.hasUnsaved() { // only a checkpoint searches the journal tail for them
			m.TellAll()
		}
		m.Retry()
		s.journal.FilesMayBeFree() // failed cuts are retried too
	}
	err = awaitJobs(ctx, s, start, func(w *coordinator.Wait) (done bool, err error) {
		done, passed, err = u.uploaded(w, &goal)
		return done, cmp.Or(s.use(context.Background()), err) // closing may be why packs were skipped
	})
	return passed, err
}

// hasUnsaved reports whether damaged records are in no pack of the bucket.
func (s *writer) hasUnsaved() (has bool) {
	s.ledger.Read(func(c *catalog.Catalog) { has = len(c.Unsaved()) > 0 })
	return has
}

// uploadErr returns the error that keeps packs from being uploaded at present, or nil.
func (s *writer) uploadErr() error {
	m := s.coordinator.Mover()
	if m == nil {
		return nil
	}
	_, away := m.Met()
	trouble, _ := m.Trouble()
	if s.leading != nil {
		trouble = cmp.Or(s.leading.holder.Status().Lost, trouble)
	}
	return translate(cmp.Or(m.Fenced(), trouble, away, m.Bound()))
}

// CheckBucket checks that the bucket is reachable and still belongs to this store. If the bucket has lost its snapshot,
// the store writes the snapshot again. Without CheckBucket, the store notices such problems only when it has something
// to upload, which can be weeks later. The result is also in Stats, as UploadErr and BucketSeen.
//
// If the journal tail in the bucket has lost an object, the store uploads packs in its place.
//
// A check costs two small requests, and two more if there is a journal tail. Its result is reused: a success for two
// minutes, a failure for one. If a call comes within twelve seconds of the previous one, as from a caller that polls
// for a change, results are reused for only ten seconds, and failed work is retried too. A monitor may therefore call
// CheckBucket each time before it reads Stats. If ctx has ended, CheckBucket does not wait, and the result appears in
// Stats later. Without a bucket it returns nil.
func (s *Store) CheckBucket(ctx context.Context) error { return s.instance().role.visitBucket(ctx) }

func (s *writer) visitBucket(ctx context.Context) error {
	var err error
	if m := s.coordinator.Mover(); m != nil {
		err = m.Visit(ctx)
		s.uploads.mendTail()
	}
	if s.use(context.Background()) != nil {
		return ErrClosed
	}
	return translate(err)
}

// uploaded reports whether the upload up to goal has ended, the errors of the skipped files and packs, and the error
// that has stopped the upload. While the upload continues, there are no errors.
func (u *uploads) uploaded(w *coordinator.Wait, goal *mover.Goal) (done bool, passed []error, err error) {
	s, m := u.store, u.mover
	cutting, uncut := s.coordinator.Uncut(goal.File)
	cutting = cutting || s.coordinator.Looks() // records that are missing may be found in a file that was mended
	left, lost := m.Left(goal, cutting)
	cutting = cutting || len(lost) > 0 && s.coordinator.Recuts() // a lost pack may be cut again
	for _, e := range append(uncut, lost...) {
		passed = append(passed, translate(e))
	}
	if err := m.Fenced(); err != nil || !cutting && !left {
		return true, passed, translate(err)
	}
	if err := w.BucketFailure(); err != nil {
		return true, passed, translate(err)
	}
	kinds := []coordinator.ActionKind{coordinator.Activate, coordinator.Cut}
	if !cutting {
		kinds = kinds[:1]
	}
	switch err := w.Obstacle(kinds...); {
	case err == nil:
		return false, nil, nil
	case errors.Is(err, fsys.ErrNoSpace):
		return true, passed, s.full(err)
	default:
		return true, passed, translate(err)
	}
}

// AdoptBucket makes this directory the owner of the bucket, even if a copy of this store, or a store restored from the
// bucket, has claimed it. That other store can then no longer change the bucket. AdoptBucket first checks that the
// bucket still has every object that this store has nowhere else, and returns a *MissingError if not. Then it uploads,
// like Upload. If the bucket belongs to neither this store nor a copy of it, the error is ErrFenced.
//
// If the bucket's manifest, the object "owner", is missing, AdoptBucket writes a new one. A damaged manifest has to be
// removed first. An empty bucket may be a disk that is not mounted, so it is refused with ErrFenced while records on
// this disk are damaged, unless Options.NewBucket is set.
//
// Call it also to confirm that a store which was copied or moved has no other copy in use: see EventMoved. With a Lease
// it does no more than that: it never takes the bucket from another machine.
func (s *Store) AdoptBucket(ctx context.Context) error {
	wr, err := s.leader(ctx)
	if err != nil {
		return err
	}
	m := wr.coordinator.Mover()
	if m == nil {
		return invalidf("there is no bucket to adopt: the store was opened without Options.Cold, or with HotOnly")
	}
	if wr.leading != nil { // the bucket is this store's already, or must not be taken from the leader
		if s.Turn().Leads {
			m.Bucket.Home.Confirm()
		}
		return cmp.Or(s.Turn().Lost, s.Upload(ctx))
	}
	if err := wr.uploads.mayAdopt(ctx); err != nil {
		return err
	}
	wr.journal.GetReady()
	m.Adopt()
	return s.Upload(ctx)
}
