package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"strings"
	"sync"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
)

// AOF is the store this repository is about, through its public interface.
type AOF struct{}

// Can implements System.
func (AOF) Can(OpKind) bool { return true }

// IsData implements System.
func (AOF) IsData(name string) bool {
	// A hot file keeps the name it was opened under, which ends in .tmp.
	return strings.HasPrefix(name, "journal/") && strings.Contains(name, ".aof")
}

// Open implements System.
func (AOF) Open(ctx context.Context, disk fsys.FS, o Setting) (Store, error) {
	s := &aofStore{}
	if m, ok := disk.(*memfs.Mem); ok {
		disk = merging{m, firstFile(o), 6 * o.HotFileSize, sliceHolds(o)}
	}
	st, err := aof.Open(ctx, "sim", s.options(disk, o))
	if err != nil {
		return nil, plain(err)
	}
	s.store, s.cold = st, o.Cold != nil
	return s, nil
}

func (s *aofStore) options(disk fsys.FS, o Setting) *aof.Options {
	return &aof.Options{
		HotFileSize: o.HotFileSize, MaxUnflushed: o.MaxUnflushed, HotBudget: o.Budget, WarmBudget: o.WarmBudget, HotOnly: o.HotOnly, WhenFull: whenFull(o.Wait),
		FS: disk, OnEvent: s.event, Now: o.Clock.Now, Cold: o.Cold, NewBucket: o.NewBucket, LocalAge: localAge(o), DeletedAge: deletedAge(o),
		Retention: aof.Retention{MaxAge: time.Duration(o.Retain.AgeMs) * time.Millisecond}, RetentionShare: retainShare, RetentionManual: o.Retain.Manual,
		UploadEvery: aof.Forever,
	}
}

// merging is a disk on which packs are merged when there are more than a few, and on which the same happens when a plan is
// run again.
type merging struct {
	*memfs.Mem
	first, uncut, holds int64
}

// firstFile is the size of a store's first hot files. In half of the stores all are of one size; which half follows from a
// setting that has nothing to do with it, so that plans that were written down stay what they are.
func firstFile(o Setting) int64 {
	if bits.TrailingZeros64(uint64(o.MaxUnflushed))%2 == 0 {
		return o.HotFileSize
	}
	return aof.MinHotFileSize
}

// sliceHolds is so little in half of the stores that each merged pack has as many slices as it can.
func sliceHolds(o Setting) int64 { return int64(bits.TrailingZeros64(uint64(o.MaxUnflushed)) / 2 % 2) }

// SliceHolds is asked for by the store.
func (m merging) SliceHolds() int64 { return m.holds }

// FirstFile is asked for by the store.
func (m merging) FirstFile() int64 { return m.first }

// MostUncut is asked for by the store.
func (m merging) MostUncut() int64 { return m.uncut }

// Merge is asked for by the store.
func (merging) Merge() (from int, fan int64) { return 1, 1 }

// ScansAtOnce is asked for by the store.
func (merging) ScansAtOnce() {}

// localAge is none in a life without the bucket.
func localAge(o Setting) time.Duration {
	if o.Cold == nil {
		return 0
	}
	return time.Duration(o.LocalMs) * time.Millisecond
}

// deletedAge is never where the setting does not say.
func deletedAge(o Setting) time.Duration {
	if o.DeletedMs == 0 {
		return aof.Forever
	}
	return time.Duration(o.DeletedMs) * time.Millisecond
}

func whenFull(wait bool) aof.WhenFull {
	if wait {
		return aof.WaitWhenFull
	}
	return aof.FailWhenFull
}

// Least is the least budget of a store.
func (AOF) Least(hotFileSize int64) int64 { return coordinator.LeastBudget(hotFileSize) }

// aofStore implements Store.
type aofStore struct {
	store *aof.Store
	cold  bool // it has a bucket

	mu     sync.Mutex
	events []string
	erased []uint64
}

func (s *aofStore) event(e aof.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.events = append(s.events, "event: "+string(e.Kind))
	if e.Kind == aof.EventMerged && strings.HasSuffix(e.Detail, ", in the bucket") {
		s.events = append(s.events, "merged: from the bucket")
	}
	if e.Kind == aof.EventErased {
		s.erased = append(s.erased, e.Pack)
	}
	if e.Kind == aof.EventFailed && e.Pack == 0 && errors.Is(e.Err, fsys.ErrNoSpace) &&
		strings.HasPrefix(e.Err.Error(), "compress ") {
		s.events = append(s.events, "cut: no room")
	}
}

func (s *aofStore) Create(ctx context.Context, name string, meta []byte) (Stream, error) {
	st, err := s.store.CreateStream(ctx, name, &aof.StreamOptions{Metadata: meta})
	if err != nil {
		return nil, plain(err)
	}
	return &aofStream{st}, nil
}

func (s *aofStore) Stream(ctx context.Context, name string) (Stream, error) {
	st, err := s.store.Stream(ctx, name)
	if err != nil {
		return nil, plain(err)
	}
	return &aofStream{st}, nil
}

func (s *aofStore) Delete(ctx context.Context, name string) error {
	return plain(s.store.DeleteStream(ctx, name))
}

func (s *aofStore) Streams() (all []StreamState) {
	for _, info := range s.store.Streams() {
		all = append(all, stateOf(info))
	}
	return all
}

func (s *aofStore) Seal(ctx context.Context) error { return plain(s.store.Seal(ctx)) }

func (s *aofStore) Verify(ctx context.Context) error {
	report, err := s.store.Verify(ctx, aof.VerifyOptions{Cold: s.cold})
	if err == nil && len(report.Damage) > 0 {
		return fmt.Errorf("%w: %+v", ErrDamaged, report.Damage[0])
	}
	return plain(err)
}

func (s *aofStore) Close() error { return plain(s.store.Close()) }

// aofStream implements Stream.
type aofStream struct{ st *aof.Stream }

func (s *aofStream) Append(ctx context.Context, mode Mode, b Batch) (uint64, error) {
	var seq aof.Seq
	var err error
	batch := &aof.Batch{ExpectNext: aof.Seq(b.Expect)}
	for i, r := range b.Recs {
		batch.Records = append(batch.Records, aof.Entry{Data: r})
		if b.Events != nil {
			batch.Records[i].EventTime = b.Events[i]
		}
	}
	plainly := b.Events == nil && b.Expect == 0
	switch {
	case mode == ModeTry && plainly:
		seq, err = s.st.TryAppend(b.Recs...)
	case mode == ModeTry:
		seq, err = s.st.TryAppendBatch(batch)
	case mode == ModeAccepted:
		batch.Ack = aof.AckAccepted
		seq, err = s.st.AppendBatch(ctx, batch)
	case plainly:
		seq, err = s.st.Append(ctx, b.Recs...)
	default:
		seq, err = s.st.AppendBatch(ctx, batch)
	}
	return uint64(seq), plain(err)
}

func (s *aofStream) WaitDurable(ctx context.Context, seq uint64) error {
	return plain(s.st.WaitDurable(ctx, aof.Seq(seq)))
}

func (s *aofStream) Trim(ctx context.Context, before uint64) error {
	return plain(s.st.TrimBefore(ctx, aof.Seq(before)))
}

func (s *aofStream) State() StreamState {
	info := s.st.Info()
	return stateOf(info)
}

func stateOf(info aof.StreamInfo) StreamState {
	b := info.Bounds
	return StreamState{
		Name: info.Name, Meta: info.Metadata, ID: info.ID,
		First: uint64(b.First), Durable: uint64(b.Durable), Next: uint64(b.Next),
	}
}

func (s *aofStream) Read(ctx context.Context, from, to uint64, visit func(Record) error) error {
	_, err := s.read(ctx, aof.ReaderOptions{From: aof.Seq(from), To: aof.Seq(to)}, visit)
	return err
}

// read returns the place behind the record that was visited last.
func (s *aofStream) read(ctx context.Context, o aof.ReaderOptions, visit func(Record) error) (string, error) {
	r, err := s.st.Reader(o)
	if err != nil {
		return "", plain(err)
	}
	defer func() { _ = r.Close() }()
	return visitAll(ctx, r, visit)
}

func visitAll(ctx context.Context, r *aof.Reader, visit func(Record) error) (string, error) {
	for {
		rec, err := r.Next(ctx)
		if errors.Is(err, io.EOF) {
			return r.Cursor().String(), nil
		}
		if err != nil {
			return r.Cursor().String(), plain(err)
		}
		if err := visit(recordOf(rec)); err != nil {
			return "", err
		}
	}
}

func recordOf(rec aof.Record) Record {
	return Record{Seq: uint64(rec.Seq), TimeMs: rec.Time.UnixMilli(), Event: rec.EventTime, Data: rec.Data}
}

// plain gives the errors of the store the names the oracle knows.
func plain(err error) error {
	var corrupt *aof.CorruptError
	var unsettled *aof.UnsettledError
	var full *aof.FullError
	var mismatch *aof.MismatchError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &corrupt):
		return fmt.Errorf("%w: %w", &DamageError{uint64(corrupt.First), uint64(corrupt.Last)}, err)
	case errors.As(err, &unsettled) && errors.Is(err, aof.ErrReadOnly):
		return fmt.Errorf("%w: %w: %w", ErrUnsettled, ErrGivenUp, err)
	case errors.As(err, &unsettled) && errors.Is(err, aof.ErrClosed):
		return fmt.Errorf("%w: %w: %w", ErrUnsettled, ErrClosed, err)
	case errors.As(err, &unsettled):
		return fmt.Errorf("%w: %w", ErrUnsettled, err)
	case errors.As(err, &mismatch):
		return fmt.Errorf("%w: %w", &MismatchError{uint64(mismatch.Expected), uint64(mismatch.Next)}, err)
	case errors.Is(err, aof.ErrUnavailable):
		return fmt.Errorf("%w: %w", ErrAway, err)
	case errors.Is(err, aof.ErrDiverged):
		return fmt.Errorf("%w: %w", ErrDiverged, err)
	case errors.As(err, &full) && (full.Budget > 0 || full.Backlog > 0):
		return fmt.Errorf("%w: %w", ErrRefused, err)
	case errors.Is(err, aof.ErrWouldBlock):
		return fmt.Errorf("%w: %w: %w", ErrRefused, ErrBusy, err)
	case errors.Is(err, aof.ErrClosed):
		return fmt.Errorf("%w: %w", ErrClosed, err)
	case errors.Is(err, aof.ErrExists):
		return fmt.Errorf("%w: %w", ErrExists, err)
	case errors.Is(err, aof.ErrTrimmed):
		return fmt.Errorf("%w: %w", ErrTrimmed, err)
	case errors.Is(err, aof.ErrCorrupt):
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}
