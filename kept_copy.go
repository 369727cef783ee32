package aof

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"
	"strconv"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/kept"
)

// winner is the history of a store that goes on in the bucket.
type winner struct {
	catalog *catalog.Catalog // from a restore, or folded from a later head: it says where the earlier lives end
	store   [16]byte
	name    string // of the machine that has the turn, "" if it is not known
}

// keepAndClear copies the records that only this directory has into kept/, and then removes its store, so that a
// restore can begin there. The caller holds the lock, and has no store open. opts have their defaults.
//
// After an error or a crash, either the old store is whole or the copy counts. A repeated call finishes the job, and
// does nothing in a directory without a store. ErrInvalid: the directory holds another store. ErrFull: the disk has no
// room for the copy.
func keepAndClear(ctx context.Context, fsy fsys.FS, opts *Options, theirs winner) error {
	err := finishKept(ctx, fsy, opts)
	there := false
	if err == nil {
		there, err = kept.HasJournal(fsy)
	}
	if there {
		k := &keeping{fs: fsy, opts: opts, theirs: theirs}
		k.note = kept.Note{At: opts.Now(), Store: fmt.Sprintf("%x", theirs.store), To: theirs.name}
		err = errors.Join(k.run(ctx), finishKept(ctx, fsy, opts))
	}
	if errors.Is(err, fsys.ErrNoSpace) && !errors.Is(err, ErrFull) {
		err = fmt.Errorf("%w: %w", ErrFull, err)
	}
	if err != nil {
		return fmt.Errorf("save the rolled-back records: %w", err)
	}
	return nil
}

// finishKept completes or removes the copies that were begun, and reports the completed ones.
func finishKept(ctx context.Context, fsy fsys.FS, opts *Options) error {
	made, err := kept.Finish(fsy)
	for _, dir := range made {
		k := describeKept(context.WithoutCancel(ctx), fsy, dir)
		k.tell(newEventFeed(opts))
	}
	return err
}

// keeping is one attempt to copy what a directory has alone.
type keeping struct {
	fs      fsys.FS
	opts    *Options
	theirs  winner
	old     *View
	parting *kept.Parting
	note    kept.Note
	largest int64  // record or commit
	dropped uint64 // records of streams that the winner has deleted
}

func (k *keeping) run(ctx context.Context) error {
	dir, err := k.copy(ctx)
	if k.old != nil {
		err = errors.Join(err, k.old.Close())
	}
	if err == nil {
		err = kept.Commit(k.fs, dir, &k.note)
	}
	if err == nil && k.dropped > 0 {
		newEventFeed(k.opts).emit(Event{Kind: EventKept, Detail: fmt.Sprintf(
			"%d rolled-back records were not saved: their streams have been deleted since", k.dropped)})
	}
	return err
}

// copy makes the kept store, and returns its path.
func (k *keeping) copy(ctx context.Context) (dir string, err error) {
	if err := k.survey(ctx); err != nil {
		return "", err
	}
	if dir, err = kept.Begin(k.fs, k.note.At); err != nil || len(k.note.Streams) == 0 {
		return dir, err
	}
	size := min(max(4<<20, 2*k.largest), MaxHotFileSize)
	o := &Options{FS: fsys.Sub(k.fs, dir), HotFileSize: size, MaxBatch: batchRoom(size), Now: k.opts.Now}
	o.MaxRecord = recordRoom(o.MaxBatch)
	s, err := Open(ctx, dir, o)
	if err != nil {
		return "", err
	}
	written, err := k.write(ctx, s)
	if err = errors.Join(err, s.Close()); err != nil {
		return "", err
	}
	read, err := sumKept(ctx, dir, o)
	if err == nil && !bytes.Equal(read, written) {
		err = fmt.Errorf("%w: the copy in %s differs from what was written", ErrCorrupt, dir)
	}
	return dir, err
}

// keptRecordBytes is more than a record takes beside its contents, as a part of its own.
const keptRecordBytes = 256

// survey reads the old store, and writes into the note how it differs from the winner.
func (k *keeping) survey(ctx context.Context) error {
	v := &View{fs: k.fs, opts: *k.opts}
	l, err := load(ctx, source{fs: k.fs, packs: k.fs}, &v.opts, loadToView, newEventFeed(&Options{Now: k.opts.Now}))
	if err != nil {
		if err = openError(".", err); errors.Is(err, ErrCorrupt) {
			k.note.Problem, err = "the store cannot be read", nil
		}
		return err
	}
	v.readState, k.old = l, v
	if !l.report.Fresh && l.store != k.theirs.store {
		return invalidf("the directory holds store %x, and the bucket is that of store %x; name another directory",
			l.store, k.theirs.store)
	}
	if l.report.ReadOnly != nil {
		k.note.Problem = "the journal may have more records than can be found"
	}
	for _, d := range l.report.Damage {
		if d.Stream == "" || d.First == 0 { // no reader meets it
			k.damaged(d.File)
		}
	}
	reach := l.ledger.Reach()
	l.ledger.Read(func(c *catalog.Catalog) { k.parting = kept.Part(c, k.theirs.catalog, reach) }) // c stays as it is
	// size is that of the present record, and of those before it in its commit.
	var size int64
	var commit uint64
	err = k.read(ctx, func(r *StreamRecord) error {
		k.parting.See(r.id, uint64(r.Seq), r.Place)
		if r.Commit.Records == 0 || r.Commit.Place != commit {
			size, commit = 0, r.Commit.Place
		}
		entry := r.Entry()
		size += int64(entry.Size()) + keptRecordBytes
		k.largest = max(k.largest, size)
		return nil
	}, func(c *CorruptError) error {
		s, _, err := v.state(c.Stream)
		if err != nil || c.First == 0 {
			return c
		}
		if k.parting.Unreadable(s.Ordinal, uint64(c.First), uint64(c.Last)) {
			k.damaged(c.File)
		}
		return nil
	})
	k.note.Streams, k.dropped = k.parting.Streams()
	return err
}

func (k *keeping) damaged(file string) {
	if file != "" && !slices.Contains(k.note.Damaged, file) {
		k.note.Damaged = append(k.note.Damaged, file)
	}
}

// withCursors selects all streams. A part in SendersStream shows that a kept commit came from a store that sends.
var withCursors = []string{"*", SendersStream}

// read shows the records of the old store that the winner may lack, in their order.
func (k *keeping) read(ctx context.Context, see func(*StreamRecord) error, damaged func(*CorruptError) error) error {
	r, err := k.old.StoreReader(ctx, StoreReaderOptions{Names: withCursors})
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }() // which never fails
	for _, s := range r.due {
		s.next = max(s.next, Seq(k.parting.Start(s.ordinal)))
	}
	var request CommitRef // of a sender
	for {
		var corrupt *CorruptError
		switch rec, err := r.Next(ctx); {
		case errors.Is(err, io.EOF):
			return nil
		case errors.As(err, &corrupt):
			if err := damaged(corrupt); err != nil {
				return err
			}
		case err != nil:
			return err
		default:
			joinRequest(&request, &rec)
			if err := see(&rec); err != nil {
				return err
			}
		}
	}
}

// joinRequest makes the records of a sender's request one commit with their cursors. The first cursor says how many
// records the request has. last is the request that was met last.
func joinRequest(last *CommitRef, r *StreamRecord) {
	if n, _ := strconv.Atoi(r.Header("records")); r.Stream == SendersStream && n > 0 {
		*last = CommitRef{Place: r.Place, Records: n}
	}
	if r.Place < last.Place+uint64(last.Records) {
		r.Commit = CommitRef{Place: last.Place, Index: int(r.Place - last.Place), Records: last.Records}
	}
}

// write fills the kept store, and returns the checksum of its records.
func (k *keeping) write(ctx context.Context, s *Store) ([]byte, error) {
	streams, left := map[string]*Stream{}, uint64(0)
	for i := range slices.Backward(k.note.Streams) { // of two streams with one name, the later one has the records
		n := &k.note.Streams[i]
		st, err := s.OpenStream(ctx, n.Name, &StreamOptions{Metadata: n.Metadata})
		if err != nil {
			return nil, err
		}
		streams[n.Name], n.In, left = st, st.lane.Ordinal, left+kept.Count(n.Seqs)
	}
	var gathered Commit // the records of one commit, or one other record
	var place uint64
	flush := func() (err error) {
		if len(gathered.Append) > 0 {
			_, err = s.Commit(ctx, &gathered)
		}
		gathered = Commit{Ack: AckAccepted}
		return err
	}
	sum := sha256.New()
	err := k.read(ctx, func(r *StreamRecord) error {
		if !k.parting.Keeps(r.id, uint64(r.Seq), r.Place) {
			return nil
		}
		if r.EventTime.IsZero() {
			r.EventTime = r.Time
		}
		left--
		sumRecord(sum, r)
		if streams[r.Stream] == nil {
			return errReadsDiffer
		}
		var err error
		if r.Commit.Records == 0 || r.Commit.Place != place {
			err, place = flush(), r.Commit.Place
		}
		gathered.Append = append(gathered.Append, Part{Stream: r.Stream, Records: []Entry{r.Clone().Entry()}})
		return err
	}, func(*CorruptError) error { return nil })
	if err == nil {
		err = flush()
	}
	if err == nil && left != 0 {
		err = errReadsDiffer
	}
	if err == nil {
		err = s.Seal(ctx) // so that a listing reads no records
	}
	return sum.Sum(nil), err
}

var errReadsDiffer = fmt.Errorf("%w: two reads of the directory gave different records", ErrCorrupt)

func sumRecord(sum hash.Hash, r *StreamRecord) {
	_, _ = fmt.Fprintln(sum, r.Stream, r.EventTime.Unix(), r.EventTime.Nanosecond(), len(r.Data)) // a hash never fails
	if r.Type != "" || len(r.Headers) > 0 {
		_, _ = fmt.Fprintf(sum, "%q %q\n", r.Type, r.Headers)
	}
	if r.Key != nil || r.Null {
		_, _ = fmt.Fprintf(sum, "%t %q %t\n", r.Key != nil, r.Key, r.Null)
	}
	_, _ = sum.Write(r.Data)
}

// sumKept reads a kept store, and returns the checksum of its records.
func sumKept(ctx context.Context, dir string, o *Options) ([]byte, error) {
	v, err := Inspect(ctx, dir, o)
	if err != nil {
		return nil, err
	}
	defer func() { _ = v.Close() }() // it was only read
	r, err := v.StoreReader(ctx, StoreReaderOptions{Names: withCursors})
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }() // which never fails
	sum := sha256.New()
	for rec, err := range r.All(ctx) {
		if err != nil {
			return nil, err
		}
		sumRecord(sum, &rec)
	}
	return sum.Sum(nil), nil
}
