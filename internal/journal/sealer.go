package journal

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// Sealer makes complete files immutable, and reads and mends sealed ones. One goroutine at a time calls Seal.
type Sealer struct {
	*core
	dir *Directory

	states map[uint32]digestState // by ordinal; only Seal uses them

	metDamage bool // Open has reported damage
}

// Seal is what a sealed file holds.
type Seal struct {
	File      *File
	DataEnd   int64
	Size      int64
	Checksum  uint64
	IndexHash [32]byte
	Runs      []SealedRun // by ordinal, without the journal's own
}

// SealedRun is the records of one stream in a sealed file.
type SealedRun struct {
	Ordinal     uint32
	First, Last uint64
	Bytes       int64
	Newest      int64 // no record of it has a later time
}

// digestState is the digest of a stream after a record.
type digestState struct {
	last  uint64
	state []byte
}

// Rolled returns the oldest file that is complete and not sealed, or nil.
func (sl *Sealer) Rolled() *File {
	sl.mu.Lock()
	defer sl.mu.Unlock()
	for _, f := range sl.mu.files {
		if f.State() == read.StateRolled {
			return f
		}
	}
	return nil
}

// Seal writes the run index and the footer after the data of a complete file, cuts off the unused room, and syncs. The
// data is not changed. Seal is called for one file at a time, in order. known supplies digest states that outlived
// their file. If a crash came between the footer and the decision, the file is read and left as it is. pace is called
// after every paceBytes of data; it may wait.
func (sl *Sealer) Seal(f *File, known func(ordinal uint32) (last uint64, state []byte), pace func()) (Seal, error) {
	s, err := sl.seal(f, known, pace)
	sl.mu.Lock()
	defer sl.mu.Unlock()
	if failed := err != nil; failed != sl.mu.unsealable {
		sl.mu.unsealable = failed
		sl.bumpLocked()
	}
	return s, err
}

func (sl *Sealer) seal(f *File, known func(ordinal uint32) (last uint64, state []byte), pace func()) (Seal, error) {
	sl.outline()
	if !f.sealed {
		if err := sl.settleFooter(f); err != nil {
			return Seal{}, fmt.Errorf("seal %s: %w", f.Name(), err)
		}
	}
	if ft := f.KnownFooter(); ft != nil && ft.DataEnd == f.End() {
		s, err := sl.sealFound(f, ft)
		if !errors.Is(err, segment.ErrDamaged) && !errors.Is(err, segment.ErrNotSegment) {
			return s, err
		}
		f.ForgetFooter() // the crash came before the index was whole: it is written anew
	}
	b := newSealBuilder(sl, f, known, pace)
	if err := b.walk(); err != nil {
		return Seal{}, fmt.Errorf("seal %s: %w", f.Name(), err)
	}
	s, err := b.write()
	if err != nil {
		return Seal{}, fmt.Errorf("seal %s: %w", f.Name(), err)
	}
	sl.forgetStates()
	if b.bad {
		if err := sl.TellDamage(f); err != nil {
			return Seal{}, fmt.Errorf("seal %s: %w", f.Name(), err)
		}
	}
	return s, nil
}

// settleFooter syncs a file that was found with a footer, and reads the footer again. The process that wrote it may
// have died before the sync, and the seal must not be decided before the footer is durable.
func (sl *Sealer) settleFooter(f *File) error {
	ft := f.KnownFooter()
	if ft == nil {
		return nil
	}
	if err := sl.dir.settleFile(f.Name(), true); err != nil {
		return err
	}
	f.ForgetFooter()
	sl.Records.ForgetIndex(f.File)
	if _, err := f.ReadFooter(ft.Size()); err != nil && !errors.Is(err, read.ErrNoFooter) {
		return err
	}
	return nil
}

// sealFound describes a file that has its footer.
func (sl *Sealer) sealFound(f *File, ft *segment.Footer) (Seal, error) {
	x, err := sl.Records.Index(f.File)
	if err != nil {
		return Seal{}, err
	}
	s := Seal{File: f, DataEnd: ft.DataEnd, Size: ft.Size(), Checksum: ft.Checksum, IndexHash: ft.IndexHash}
	for i := range x.Len() {
		r, err := x.Run(i)
		if err != nil {
			return Seal{}, fmt.Errorf("%s: %w", f.Name(), err)
		}
		if r.Ordinal == 0 {
			continue
		}
		s.Runs = append(s.Runs, SealedRun{r.Ordinal, r.First, r.Last, r.Bytes(), r.Newest()})
		sl.states[r.Ordinal] = digestState{r.Last, r.After}
	}
	return s, nil
}

// forgetStates lets go of the digest states of streams that are gone, once they
// are many.
func (sl *Sealer) forgetStates() {
	sl.mu.Lock()
	defer sl.mu.Unlock()
	if len(sl.states) <= 2*len(sl.mu.lanes)+64 {
		return
	}
	for ordinal := range sl.states {
		if sl.mu.lanes[ordinal] == nil {
			delete(sl.states, ordinal)
		}
	}
}

// SealDecided notes that the decision about a sealed file is durable: from now on its run index says where its records
// lie.
func (sl *Sealer) SealDecided(s Seal) {
	// all writes are synced, and readers reopen the file; closing may free room, hence RetryWithMoreRoom below
	_ = s.File.CloseHandle()
	s.File.SetState(read.StateSealed)
	sl.metrics.Seal.Done(s.File.ID)
	sl.mu.Lock()
	lanes := make([]*Lane, 0, len(s.Runs)+1)
	lanes = append(lanes, sl.mu.lanes[0])
	for _, r := range s.Runs {
		if l := sl.mu.lanes[r.Ordinal]; l != nil {
			lanes = append(lanes, l)
		}
	}
	sl.gate.RetryWithMoreRoom()
	sl.mu.Unlock()
	for _, l := range lanes {
		l.Sealed(s.File.File)
	}
	sl.event(Event{Kind: Sealed, File: s.File.ID, Detail: fmt.Sprintf("%d bytes of data, %d streams", s.DataEnd, len(s.Runs))})
}

// sealBuilder walks a complete file and collects what its index says.
type sealBuilder struct {
	sl      *Sealer
	file    *File
	known   func(ordinal uint32) (last uint64, state []byte)
	pace    func()
	passed  int // bytes since pace was called
	runs    map[uint32]*sealingRun
	frames  uint64
	records uint64
	sum     uint64
	holes   bool // ranges without a frame were met
	bad     bool // holes or other bytes that do not verify were met
}

// sealingRun is a run while it grows.
type sealingRun struct {
	segment.Run
	digest *segment.Digester // nil when the digest of this run cannot be known
}

func newSealBuilder(sl *Sealer, f *File, known func(uint32) (uint64, []byte), pace func()) *sealBuilder {
	return &sealBuilder{sl: sl, file: f, known: known, pace: pace, runs: map[uint32]*sealingRun{}}
}

// walk reads the whole data once: extents, digests and the checksum of the bytes.
func (b *sealBuilder) walk() error {
	if b.file.poisoned {
		h, err := b.file.Use()
		if err == nil {
			err = errors.Join(h.DropCache(), h.Done())
		}
		if err != nil {
			return err
		}
	}
	if err := b.sl.repairStart(b.file); err != nil {
		return err
	}
	r := &segment.SummingReader{File: b.file}
	if _, err := r.ReadAt(make([]byte, segment.HeaderBytes), 0); err != nil {
		return err
	}
	w := segment.NewWalker(r, b.file.Nonce, segment.HeaderBytes, b.file.End(), segment.WalkerOptions{})
	for {
		if !w.Next() {
			var invalid *segment.InvalidError
			if w.Err() == nil {
				break
			}
			if !errors.As(w.Err(), &invalid) {
				return w.Err()
			}
			b.holes, b.bad = true, true
			if !w.Resync() {
				break
			}
			continue
		}
		if err := b.add(w); err != nil {
			return err
		}
	}
	if b.holes {
		b.hold()
	}
	var err error
	b.sum, err = r.Finish(b.file.End())
	return err
}

// pass counts processed bytes, and calls pace after every paceBytes.
func (b *sealBuilder) pass(bytes int) {
	if b.passed += bytes; b.passed >= paceBytes {
		b.passed = 0
		b.pace()
	}
}

// add takes the walker's frame into its run.
func (b *sealBuilder) add(w *segment.Walker) error {
	fr := w.FrameRef()
	b.pass(segment.FrameHeaderBytes)
	b.frames++
	b.records += uint64(fr.Count)
	if fr.Count == 0 || fr.Kind == segment.KindRoll {
		return nil
	}
	r := b.runs[fr.Ordinal]
	if r != nil && fr.First <= r.Last {
		return nil // found at open and reported: such records are not the stream's
	}
	if r == nil {
		r = &sealingRun{Run: segment.Run{Ordinal: fr.Ordinal, First: fr.First}}
		b.begin(r)
		b.runs[fr.Ordinal] = r
	} else if fr.First != r.Last+1 {
		r.digest = nil
	}
	r.Last = fr.Last()
	r.grow(fr.Extent())
	for fr.Ordinal != 0 {
		if w.NextRecord() {
			rec := w.RecordRef()
			b.pass(segment.RecordHeaderBytes + len(rec.Attrs) + len(rec.Payload))
			if r.digest != nil {
				r.digest.Add(*rec)
			}
			continue
		}
		err := w.RecordErr()
		if err == nil {
			return nil
		}
		var bad *segment.RecordError
		if !errors.As(err, &bad) {
			return err
		}
		r.digest, b.bad = nil, true
	}
	return nil
}

// grow adds a frame to the last extent, or begins another one.
func (r *sealingRun) grow(e segment.Extent) {
	if n := len(r.Extents); n > 0 {
		if r.Extents[n-1].Join(e, read.ExtentBytes) {
			return
		}
	}
	r.Extents = append(r.Extents, e)
}

// begin finds the state of the stream's digest before the run. If earlier records were lost, the digest begins anew and
// the run is marked Restarted.
func (b *sealBuilder) begin(r *sealingRun) {
	if r.Ordinal == 0 {
		return
	}
	state, ok := b.sl.stateBefore(r.Ordinal, r.First, b.known)
	if !ok {
		r.Restarted, state = true, nil
	}
	d, err := segment.NewDigester(state)
	if err != nil {
		r.Restarted = true
		d, _ = segment.NewDigester(nil)
		state = nil
	}
	r.Before, r.digest = state, d
}

// stateBefore looks for the digest's state before record first of a stream.
func (sl *Sealer) stateBefore(ordinal uint32, first uint64, known func(uint32) (uint64, []byte)) ([]byte, bool) {
	if first == 1 {
		return nil, true
	}
	if s, ok := sl.states[ordinal]; ok {
		return s.state, s.last == first-1 && len(s.state) > 0
	}
	if l := sl.Lane(ordinal); l != nil {
		for _, r := range l.Runs() {
			if r.Last != first-1 || r.File.State() != read.StateSealed {
				continue
			}
			if x, err := sl.Records.Index(r.File); err == nil {
				if found, ok, err := x.Find(ordinal); err == nil && ok {
					return found.After, len(found.After) > 0
				}
			}
		}
	}
	last, state := known(ordinal)
	return state, last == first-1 && len(state) > 0
}

// StateAfter is the digest's state after a stream's last record in a sealed file, nil if it is not known.
func (sl *Sealer) StateAfter(file uint64, ordinal uint32) []byte {
	for _, f := range sl.Files() {
		if f.ID != file {
			continue
		}
		if x, err := sl.Records.Index(f.File); err == nil {
			if r, ok, err := x.Find(ordinal); err == nil && ok {
				return r.After
			}
		}
	}
	return nil
}

// write puts index and footer after the data.
func (b *sealBuilder) write() (Seal, error) {
	f := b.file
	runs := make([]segment.Run, 0, len(b.runs))
	for _, r := range b.runs {
		if r.digest != nil {
			r.After = r.digest.State()
		}
		runs = append(runs, r.Run)
	}
	slices.SortFunc(runs, func(a, b segment.Run) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
	out := segment.EncodeIndex(nil, runs)
	index := out
	ft := segment.Footer{
		ID: f.ID, Nonce: f.Nonce, DataEnd: f.End(), IndexOff: f.End(), IndexLen: int64(len(out)),
		IndexHash: sha256.Sum256(out), Checksum: b.sum, Frames: b.frames, Records: b.records,
	}
	out = append(out, make([]byte, segment.FooterBytes)...)
	segment.EncodeFooter(out[len(index):], ft)
	if err := b.put(out); err != nil {
		return Seal{}, err
	}
	b.sl.Records.Indexed(f.File, &ft, index)
	f.sealed = true
	s := Seal{File: f, DataEnd: f.End(), Size: ft.Size(), Checksum: b.sum, IndexHash: ft.IndexHash}
	for _, r := range runs {
		if r.Ordinal != 0 {
			s.Runs = append(s.Runs, SealedRun{r.Ordinal, r.First, r.Last, r.Bytes(), r.Newest()})
			b.sl.states[r.Ordinal] = digestState{r.Last, r.After}
		}
	}
	return s, nil
}

// put writes tail after the data, truncates the file there, and syncs.
func (b *sealBuilder) put(tail []byte) (err error) {
	f := b.file
	h, err := f.fs.OpenWrite(f.Name())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, h.Close()) }()
	if _, err := h.WriteAt(tail, f.End()); err != nil {
		return err
	}
	size := f.End() + int64(len(tail))
	if have, err := h.Size(); err != nil {
		return err
	} else if have > size {
		if err := h.Truncate(size); err != nil {
			return err
		}
	}
	if err := h.Sync(); err != nil {
		return err
	}
	f.SetSize(size)
	return nil
}

// SealedAs returns the footer of a sealed file and its run of each stream. If they do not verify, the error is
// segment.ErrDamaged.
func (sl *Sealer) SealedAs(f *File) (footer segment.Footer, runs []segment.Run, err error) {
	if !f.Acquire() {
		return footer, nil, fmt.Errorf("%s was removed meanwhile: %w", f.Name(), read.ErrStale)
	}
	defer f.Release()
	ft, err := f.ReadFooter(f.Size())
	if errors.Is(err, read.ErrNoFooter) {
		return footer, nil, fmt.Errorf("the footer of %s does not verify: %w", f.Name(), segment.ErrDamaged)
	}
	if err != nil {
		return footer, nil, err
	}
	x, err := sl.Records.Index(f.File)
	if err != nil {
		return *ft, nil, err
	}
	for i := range x.Len() {
		run, err := x.Run(i)
		if err != nil {
			return *ft, nil, fmt.Errorf("the run index of %s: %w", f.Name(), err)
		}
		if run.Ordinal != 0 {
			runs = append(runs, run)
		}
	}
	return *ft, runs, nil
}
