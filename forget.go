package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/fsys"
)

// ForgetOptions select what to erase. The zero value is the whole stream.
type ForgetOptions struct {
	Before Seq    // only the records below this one; 0 deletes the stream
	ID     uint32 // StreamInfo.ID of the stream, which may have been deleted; 0 finds it by name
}

// Forget erases records that must not be kept anywhere, such as personal data under the GDPR. It deletes or trims the
// stream, and returns nil only when no file of the store and no object in its bucket holds these records, or the name
// and metadata of a deleted stream. To achieve this, it closes the open journal file, removes the journal files with
// any of this data, rewrites packs without the records and snapshots without the name, and deletes the old objects.
//
// Forget also works for a stream that was deleted or trimmed earlier. If one stream of that name exists and another was
// deleted, ForgetOptions.ID must select one. Forget returns ErrNotFound if there is no such stream and nothing is left
// of a deleted one. With the ID of a stream that once existed, a repeated call returns nil again.
//
// If Forget cannot finish now, a *RemainsError reports where the records may still be, and why. They cannot be read,
// and repeating the call continues the work. Rewriting packs can take a long time, so do not call Forget while a user
// waits for a response. To watch its progress, call it repeatedly with a short deadline: the *RemainsError lists the
// remaining files and objects, and until when they must stay.
//
// A store that has objects in a bucket must be opened with that bucket, or Forget does nothing and returns
// ErrUnavailable. A backup owns no objects, because the bucket is the original's. Open a backup without the bucket, or
// Forget does nothing and returns ErrFenced. Call Forget on the original too.
//
// Forget also erases this machine's rolled-back records of that name (see [ListKept]). With Before, it erases them if
// it erases any record that was appended after the failover that rolled them back.
//
// Forget cannot reach copies: disk snapshots, older versions of objects, backups, buckets that the store used before,
// and other copies of the directory.
//
// An interrupted upload, such as that of a killed process, may still arrive in the bucket for two minutes. Forget
// blocks it with an empty object under the same key, which is deleted later. It waits out the two minutes only in a
// bucket where deleted objects keep their keys (object.Probe.MarksCount), and after a failover or a restore, when the
// keys of the former owner's last uploads are unknown. Packs in the bucket that the store does not know may hold the
// records too. Forget deletes those from before a failover, and lists the others in a *RemainsError.
func (s *Store) Forget(ctx context.Context, name string, o ForgetOptions) error {
	wr, err := s.leader(ctx)
	if err != nil {
		return err
	}
	if err := wr.mayForget(ctx); err != nil {
		return err
	}
	choice := keptByName(wr.ledger, name, o)
	before, err := wr.deleteOrTrim(ctx, name, o)
	if err != nil {
		return err
	}
	wasKept, stays := forgetKept(ctx, fsys.Guard(s.fs, s.lock), choice)
	// This runs even if no stream was found: hot files may hold a deleted stream that the catalog no longer knows.
	if err := cmp.Or(wr.removeCopies(ctx, before), stays); err != nil || len(before) > 0 || wasKept {
		return err
	}
	return noneLeft(name)
}

// ForgetAll is like [Store.Forget] for every stream for which the given function returns true, such as those of one
// person. The function is called for each existing stream, for each deleted one whose records may remain, and for the
// streams that ListKept lists (with id 0 if this store never had them). Repeating the call therefore continues the work
// after any error, restart or restore. ForgetAll returns nil when nothing is left. A pack with records of several
// selected streams is rewritten only once.
func (s *Store) ForgetAll(ctx context.Context, is func(name string, id uint32) bool) error {
	wr, err := s.leader(ctx)
	if err != nil {
		return err
	}
	if err := wr.mayForget(ctx); err != nil {
		return err
	}
	var live, deleted []catalog.Named
	wr.ledger.Read(func(c *catalog.Catalog) { live, deleted = c.Names(), c.Deleted() })
	before := map[uint32]uint64{}
	for i, st := range slices.Concat(live, deleted) {
		if catalog.IsState(st.Name) || !is(st.Name, st.Ordinal) {
			continue
		}
		before[st.Ordinal] = math.MaxUint64
		if i >= len(live) {
			continue
		}
		if err := wr.deleteExactly(ctx, st.Ordinal, st.Name); err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
	}
	if err := allDecided(ctx, wr); err != nil { // some may have been deleted a moment ago
		return err
	}
	_, stays := forgetKept(ctx, fsys.Guard(s.fs, s.lock), keptBy(is))
	return cmp.Or(wr.removeCopies(ctx, before), stays)
}

// mayForget returns an error if nothing can be forgotten now. It is called before anything is deleted.
func (s *writer) mayForget(ctx context.Context) error {
	if err := s.use(ctx); err != nil {
		return err
	}
	if err := s.journal.Err(); err != nil {
		return s.refusal(err)
	}
	if err := s.checkBucket(ctx); err != nil {
		return err
	}
	s.journal.GetReady()
	return nil
}

// removeCopies has the files and objects with these records removed or rewritten. before has a seq for each stream,
// below which its records are meant; math.MaxUint64 means a deleted stream, with its name. removeCopies tries again
// while each attempt leaves fewer files, because one attempt may free the room that the next needs.
func (s *writer) removeCopies(ctx context.Context, before map[uint32]uint64) error {
	if err := s.seal(ctx); err != nil {
		return err
	}
	for most := math.MaxInt; ; {
		err := s.removeCopiesOnce(ctx, before)
		if strays := s.journal.Directory.Strays(); err == nil && len(strays) > 0 {
			return &RemainsError{Files: strays, Err: errStray}
		}
		if err == nil {
			return s.uploads.clearBucket(ctx)
		}
		var left *RemainsError
		if !errors.As(err, &left) || len(left.Objects) > 0 || len(left.Files) >= most {
			return err
		}
		most = len(left.Files)
	}
}

// removeCopiesOnce is one attempt of removeCopies. Even if the attempt fails, it removes the files that belong to no
// pack and the free files, which may hold the records too.
func (s *writer) removeCopiesOnce(ctx context.Context, before map[uint32]uint64) error {
	f := s.coordinator.Forget(before)
	defer f.Withdraw()
	err := s.awaitForgotten(ctx, f)
	if ctx.Err() == nil && !errors.Is(err, ErrClosed) {
		if e := cmp.Or(f.Sweep(), s.reclaim(ctx), f.Settle()); e != nil {
			err = cmp.Or(err, error(&RemainsError{Err: translate(e)}))
		}
	}
	return err
}

func noneLeft(name string) error {
	return fmt.Errorf("%w: stream %q, and nothing is left of one that was deleted", ErrNotFound, name)
}

// checkBucket returns an error if the store has objects in a bucket that it was opened without: they may hold the
// records. A backup passes without a bucket, because the objects that it knows are the original's. A backup opened with
// the original's bucket is refused: its packs would wait for changes that it may not make there.
func (s *writer) checkBucket(ctx context.Context) error {
	there, parted := false, false
	s.ledger.Read(func(c *catalog.Catalog) { parted = c.Parted() })
	if m := s.coordinator.Mover(); m != nil {
		if parted && errors.Is(translate(m.Visit(ctx)), ErrFenced) {
			return fmt.Errorf("%w: this is a backup, and the bucket is the original's; nothing was erased: "+
				"without the bucket, Forget clears the files here", ErrFenced)
		}
		return nil
	}
	if parted && !s.opts.HotOnly {
		return nil
	}
	s.ledger.Read(func(c *catalog.Catalog) {
		there = len(c.ObjectsToGo()) > 0
		for p := range c.Stored() {
			f, _ := c.PackFile(p.Pack)
			there = there || f.Claim != 0 // also if an upload has only begun
		}
	})
	if !there {
		return nil
	}
	return fmt.Errorf("%w: the store has objects there that may hold the same records, and was opened without it, "+
		"or with HotOnly; nothing was erased", ErrUnavailable)
}

// deleteOrTrim durably deletes or trims the records to be forgotten. It returns, for each stream, the seq below which
// records are to be forgotten.
func (s *writer) deleteOrTrim(ctx context.Context, name string, o ForgetOptions) (map[uint32]uint64, error) {
	var live catalog.StreamState
	var deleted []uint32
	var err error
	s.ledger.Read(func(c *catalog.Catalog) { live, deleted, err = findStreams(c, name, o.ID) })
	if err != nil {
		return nil, err
	}
	before := map[uint32]uint64{}
	for _, ordinal := range deleted {
		before[ordinal] = math.MaxUint64
	}
	if live.Ordinal == 0 {
		return before, allDecided(ctx, s) // it may have been deleted a moment ago
	}
	before[live.Ordinal] = math.MaxUint64
	if o.Before == 0 {
		return before, s.deleteExactly(ctx, live.Ordinal, live.Name)
	}
	before[live.Ordinal] = uint64(o.Before)
	st := s.handle(live)
	if st == nil {
		return nil, fmt.Errorf("%w: stream %q", ErrNotFound, live.Name)
	}
	report := s.consumers.losing(ctx, live.Ordinal, uint64(o.Before)-1)
	if err = s.trim(ctx, st.lane, uint64(o.Before), nil); err == nil { // without a place, it stops no consumer
		report()
	}
	return before, err
}

// findStreams returns the stream that name and id select in live, if it exists. Otherwise deleted lists the deleted
// streams that they select.
func findStreams(c *catalog.Catalog, name string, id uint32) (live catalog.StreamState, deleted []uint32, err error) {
	if id != 0 {
		state, known := c.ByOrdinal(id)
		switch {
		case id >= c.NextOrdinal(), catalog.IsState(state.Name):
			return live, nil, fmt.Errorf("%w: stream %d", ErrNotFound, id)
		case known && name != "" && state.Name != name:
			return live, nil, invalidf("stream %d is %q, not %q", id, state.Name, name)
		case known && !state.Deleted:
			return state, nil, nil
		}
		return live, []uint32{id}, nil
	}
	live, there := c.Visible(name)
	if deleted = c.DeletedAs(name); there && len(deleted) > 0 {
		return live, nil, invalidf("stream %q is number %d, and records remain of a deleted stream of that name: "+
			"number %d. Select one by its number",
			name, live.Ordinal, deleted[0])
	}
	return live, deleted, nil
}

// awaitForgotten waits until no file or object holds the data to be forgotten, or returns the error that prevents this.
func (s *writer) awaitForgotten(ctx context.Context, f *coordinator.Forgetting) error {
	defer s.coordinator.Hurry()()
	start := func() {
		s.journal.FilesMayBeFree() // failed actions are tried again
		if m := s.coordinator.Mover(); m != nil {
			m.Retry()
			m.Tell()
		}
	}
	var left coordinator.Holders
	err := awaitJobs(ctx, s, start, func(w *coordinator.Wait) (done bool, err error) {
		w.Watch(f.Told())
		if left, err = f.Step(); left.None {
			return true, nil
		}
		if err = cmp.Or(err, f.Stuck(w)); err == nil && left.Kept > 0 && left.Kept == len(left.Files)+len(left.Objects) {
			err = errKeptForCopy
		}
		if errors.Is(err, fsys.ErrNoSpace) {
			err = s.full(err)
		}
		return false, translate(err)
	})
	if err == nil || err == ErrClosed {
		return err
	}
	return remains(left, err)
}

var errStray = fmt.Errorf("%w: an unused journal file is damaged, so its contents are unknown; remove it", ErrCorrupt)

var errKeptForCopy = errors.New("aof: another copy of this store may need the objects in the bucket")

func remains(left coordinator.Holders, err error) error {
	slices.Sort(left.Files)
	slices.Sort(left.Objects)
	return &RemainsError{Files: slices.Compact(left.Files), Objects: slices.Compact(left.Objects), Until: left.Until, Err: err}
}
