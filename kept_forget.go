package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/kept"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/tier/cold"
)

// keptChoice selects streams of kept stores by their entries in the note.
type keptChoice func(n *kept.Stream) bool

// keptByName selects what Forget means. A stream whose creation was taken back counts as the stream of its name,
// because its writers have gone on there.
func keptByName(known *ledger.Ledger, name string, o ForgetOptions) keptChoice {
	if name == "" {
		known.Read(func(c *catalog.Catalog) { s, _ := c.ByOrdinal(o.ID); name = s.Name })
	}
	return func(n *kept.Stream) bool {
		meant, follows := n.Name == name, Seq(1) // follows is the seq of the first record since the takeover
		if n.Same && o.ID != 0 {
			meant = n.ID == o.ID && (meant || name == "")
		}
		if n.Same && len(n.Seqs) > 0 {
			follows = Seq(n.Seqs[0].First)
		}
		// The kept records are older than all since the takeover, and newer than all before it.
		return meant && (o.Before == 0 || len(n.Seqs) > 0 && o.Before > follows)
	}
}

// keptBy selects what ForgetAll means.
func keptBy(is func(name string, id uint32) bool) keptChoice {
	return func(n *kept.Stream) bool {
		if n.Same {
			return is(n.Name, n.ID)
		}
		return is(n.Name, 0)
	}
}

// keptLooks is how often at most a machine that waits for its turn looks for deletions of streams that it has kept.
const keptLooks = 10 * time.Second

// keptWatch forgets the kept records of streams that the leader deletes, while this machine waits for its turn.
type keptWatch struct {
	heard uint64    // the last decision of the leader that was carried out here
	again time.Time // no look is taken before then
}

// look reads the leader's catalog, if that has changed and something is kept.
func (w *keptWatch) look(ctx context.Context, c *candidate, head *cold.Head) {
	if head.LastSeq() == w.heard || time.Now().Before(w.again) {
		return
	}
	w.again = time.Now().Add(keptLooks)
	if stores, _, err := kept.Stores(c.fs); err == nil && len(stores) == 0 {
		return
	}
	if k, err := c.source.Fold(ctx, head); err == nil { // the next look tries again
		w.hear(ctx, c, winner{catalog: k.Catalog, store: head.Store})
	}
}

// hear carries out the deletions in a catalog. A failure is only reported, because it must not hinder a takeover.
func (w *keptWatch) hear(ctx context.Context, c *candidate, leader winner) {
	if err := forgetDeletedKept(ctx, fsys.Guard(c.fs, c.lock), leader); err == nil {
		w.heard = leader.catalog.LastSeq()
	} else if ctx.Err() == nil {
		c.events.emit(Event{Kind: EventFailed, Detail: "erase the rolled-back records of a deleted stream", Err: err})
	}
}

// forgetDeletedKept forgets the kept records of the streams that the leader has deleted. The caller holds the lock of
// the directory. Unless there is something to forget, only the notes are read. After an error, the next call continues.
func forgetDeletedKept(ctx context.Context, fsy fsys.FS, leader winner) error {
	deleted := func(n kept.Stream) bool { return n.Same && leader.catalog.Gone(n.ID) }
	stores, _, err := kept.Stores(fsy)
	for _, dir := range stores {
		note, _ := kept.ReadNote(fsys.Sub(fsy, dir))
		if note.Store == fmt.Sprintf("%x", leader.store) && slices.ContainsFunc(note.Streams, deleted) {
			_, failed := forgetIn(ctx, fsy, dir, func(n *kept.Stream) bool { return deleted(*n) })
			err = cmp.Or(err, failed)
		}
	}
	return err
}

// forgetKept forgets streams in all kept stores of a directory, whose lock the caller holds. It reports whether there
// was such a stream. Its error is a *RemainsError.
func forgetKept(ctx context.Context, fsy fsys.FS, choose keptChoice) (found bool, err error) {
	stores, begun, err := kept.Stores(fsy)
	if err == nil && len(stores)+len(begun) > 0 {
		if _, err = kept.Finish(fsy); err == nil { // a copy that was interrupted has records too
			stores, _, err = kept.Stores(fsy)
		}
	}
	if err != nil {
		return false, &RemainsError{Files: []string{kept.Dir}, Err: translate(err)}
	}
	for _, dir := range stores {
		had, failed := forgetIn(ctx, fsy, dir, choose)
		found, err = found || had, cmp.Or(err, failed)
	}
	return found, err
}

// forgetIn is forgetKept for one kept store.
func forgetIn(ctx context.Context, fsy fsys.FS, dir string, choose keptChoice) (found bool, err error) {
	k := describeKept(ctx, fsy, dir)
	names := k.chosen(choose)
	if found = len(names) > 0; found || k.leftovers {
		err = forgetNames(ctx, fsys.Sub(fsy, dir), dir, names)
	}
	if err = cmp.Or(err, k.unread); err != nil {
		var left *RemainsError
		if errors.As(err, &left) {
			err = left.Err
		}
		return found, &RemainsError{Files: []string{dir}, Err: err}
	}
	if len(k.Damaged) > 0 {
		return found, &RemainsError{Files: k.Damaged, Err: errKeptDamage}
	}
	return found, nil
}

var errKeptDamage = fmt.Errorf("%w: a file of rolled-back records is damaged, so its contents are unknown; remove it",
	ErrCorrupt)

// forgetNames forgets these streams of a kept store, and those that were deleted there before. The note names a stream
// until that is done.
func forgetNames(ctx context.Context, store fsys.FS, dir string, names map[string]bool) (err error) {
	s, err := Open(ctx, dir, &Options{FS: store, MustExist: true, LockWait: 10 * time.Second})
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, s.Close()) }()
	stay := map[uint32]bool{}
	for name, info := range s.Streams() {
		stay[info.ID] = !names[name]
	}
	if err := s.ForgetAll(ctx, func(_ string, id uint32) bool { return !stay[id] }); err != nil {
		return err
	}
	note, found := kept.ReadNote(store)
	if !found {
		return nil
	}
	note.Streams = slices.DeleteFunc(note.Streams, func(n kept.Stream) bool { return !stay[n.In] })
	return translate(kept.WriteNote(store, &note))
}

// chosen returns the names of the selected streams. Of two entries with one name the later one decides, because it has
// the records.
func (k *keptStore) chosen(choose keptChoice) map[string]bool {
	names := map[string]bool{}
	for i := range k.noted {
		n := &k.noted[i]
		if delete(names, n.Name); choose(n) {
			names[n.Name] = true
		}
	}
	return names
}

// planKept returns the kept stores in which Forget would remove something, and the damaged files that hinder it.
func planKept(fsy fsys.FS, choose keptChoice) (paths []string, err error) {
	stores, paths, err := kept.Stores(fsy)
	for _, dir := range stores {
		k := describeKept(context.Background(), fsy, dir)
		if len(k.chosen(choose)) > 0 || k.unread != nil {
			paths = append(paths, dir)
		}
		paths = append(paths, k.Damaged...)
	}
	return paths, translate(err)
}
