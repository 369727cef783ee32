package aof

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/kept"
)

// Kept describes rolled-back records: those that this machine had not uploaded when another took over its bucket. They
// are saved in an ordinary store without a bucket, in their original order and in streams of the same names; read them
// with [Inspect]. A record that had no event time has its original time as one. The directory is never deleted
// automatically.
type Kept struct {
	Dir     string    // of that store, relative to the directory that ListKept was given
	Since   time.Time // when the machine detected that it was no longer the leader
	To      string    // the leader at that time; "" if it is not known
	Records uint64
	Bytes   int64 // disk space used, which counts against no budget
	Streams []KeptStream
	// Damaged are files of the former store that may hold more records, but could not be read. They are relative to the
	// same directory as Dir.
	Damaged []string
	Problem string // why this description may be incomplete; "" if it is complete
}

// KeptStream describes a stream whose records or metadata changes were rolled back by a failover. A name is listed
// twice if a stream was deleted and another was created under its name.
type KeptStream struct {
	Name        string
	Records     uint64
	First, Last Seq    // the original seqs of the first and last record; other records may have them now
	Unreadable  uint64 // damaged records that may not have been uploaded

	Created bool // the stream was created here, and the other machine did not know of it
	// Deleted reports that the stream's deletion or erasure was rolled back, so its records are back. Delete it again.
	Deleted bool
	// TrimmedBefore, if not 0, is the seq of a trim or erasure that was rolled back, so older records are back.
	TrimmedBefore Seq
	Limited       bool       // a change of the stream's limits to Retention was rolled back
	Retention     *Retention // with Limited, nil means those of the store
}

// ListKept describes the rolled-back records in a directory, oldest first. It takes no lock and writes nothing, so it
// works while the store is open, and in the directory of a follower. It uses only FS from opts. If there are no such
// records, it reads the directory once. It returns ErrNotFound if the directory does not exist.
func ListKept(ctx context.Context, dir string, opts *Options) ([]Kept, error) {
	var fsy fsys.FS
	if opts != nil {
		fsy = opts.FS
	}
	if fsy == nil {
		var err error
		if fsy, err = openDir(dir, false); errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%w: there is no directory %s", ErrNotFound, dir)
		} else if err != nil {
			return nil, openError(dir, err)
		}
		defer func() { _ = fsy.Close() }() // it was only read
	}
	stores, _, err := kept.Stores(fsy)
	if err != nil {
		return nil, openError(dir, err)
	}
	var all []Kept
	for _, store := range stores {
		all = append(all, describeKept(ctx, fsy, store).Kept)
	}
	if ctx.Err() != nil {
		return nil, ctxerr.Error(ctx)
	}
	return all, nil
}

// keptStore is a Kept with the facts that Forget needs.
type keptStore struct {
	Kept
	noted     []kept.Stream // the note's entry for each of Streams, with its name
	leftovers bool          // a stream was deleted in the kept store, and may not be forgotten yet
	unread    error         // why the streams are not known
}

// describeKept joins the note of a kept store with its streams.
func describeKept(ctx context.Context, fsy fsys.FS, dir string) *keptStore {
	store := fsys.Sub(fsy, dir)
	note, found := kept.ReadNote(store)
	k := &keptStore{Kept: Kept{Dir: dir, Since: note.At, To: note.To, Problem: note.Problem}}
	if !found {
		k.Problem = "its note is missing or damaged"
	}
	// The sizes and the list are as complete as the directories can be read. Inspect reports a failing disk.
	_, k.Bytes, _ = kept.Files(fsy, dir)
	k.Damaged, _, _ = kept.Files(fsy, dir+"/"+kept.Old)
	if begun, err := journal.Begun(store); err == nil && !begun && found && len(note.Streams) == 0 {
		return k
	}
	v, err := Inspect(ctx, dir, &Options{FS: store})
	if err != nil {
		k.Problem, k.unread = err.Error(), err
		return k
	}
	defer func() { _ = v.Close() }() // it was only read
	entries := map[uint32][]kept.Stream{}
	for _, n := range note.Streams {
		entries[n.In] = append(entries[n.In], n)
	}
	for name, info := range v.Streams() {
		if IsReservedStream(name) { // the new leader has its own
			delete(entries, info.ID)
			continue
		}
		k.Records += info.Records()
		if entries[info.ID] == nil {
			entries[info.ID] = []kept.Stream{{}}
		}
		for _, n := range entries[info.ID] {
			n.Name = name
			k.Streams, k.noted = append(k.Streams, keptStream(&n, info.Records())), append(k.noted, n)
		}
		delete(entries, info.ID)
	}
	k.leftovers = len(entries) > 0 || !found
	return k
}

func keptStream(n *kept.Stream, records uint64) KeptStream {
	s := KeptStream{
		Name: n.Name, Unreadable: kept.Count(n.Unreadable),
		Created: n.Created, Deleted: n.Deleted, TrimmedBefore: Seq(n.Trimmed), Limited: n.Limited,
	}
	if !n.Deleted {
		s.Records = records
	}
	if len(n.Seqs) > 0 {
		s.First, s.Last = Seq(n.Seqs[0].First), Seq(n.Seqs[len(n.Seqs)-1].Last)
	}
	if n.Limits != nil {
		limits := retentionOf(*n.Limits)
		s.Retention = &limits
	}
	return s
}

// tell reports a new kept store. Each event has an error, so that it is logged as a warning.
func (k *Kept) tell(events *eventFeed) {
	warn := func(stream, format string, args ...any) {
		events.emit(Event{Kind: EventKept, Stream: stream, Detail: k.Dir, Err: fmt.Errorf(format, args...)})
	}
	warn("", "another machine has taken over: %d records that were not yet uploaded were rolled back and saved; "+
		"`aof kept` lists them",
		k.Records)
	if len(k.Damaged) > 0 {
		warn("", "%w: %d files could not be read, and are kept as they are", ErrCorrupt, len(k.Damaged))
	}
	for _, s := range k.Streams {
		switch {
		case s.Deleted:
			warn(s.Name, "the failover rolled back the deletion of stream %q: delete or erase it again", s.Name)
		case s.TrimmedBefore != 0:
			warn(s.Name, "the failover rolled back the trim of stream %q before record %d", s.Name, s.TrimmedBefore)
		}
	}
}
