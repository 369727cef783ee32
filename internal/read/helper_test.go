package read

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/segment"
)

// store plays the journal: it writes hot files, and tells streams 1 and 2 where their records are.
type store struct {
	*Records
	t       *testing.T
	mem     *memfs.Mem
	fs      fsys.FS // that files are read through
	streams map[uint32]*Stream
	written map[uint32][]segment.Record // by seq - 1, with their offsets in the hot files
	lastID  uint64
	damaged []Damage // that Config.Damaged was told of
	aside   []Damage // that Config.Aside was told of
}

func newStore(t *testing.T) *store {
	t.Helper()
	mem := memfs.New(1)
	s := &store{t: t, mem: mem, fs: mem, streams: map[uint32]*Stream{1: {}, 2: {}}}
	s.written = map[uint32][]segment.Record{}
	for ordinal, stream := range s.streams {
		stream.Begin(ordinal, 1)
	}
	s.Records = New(Config{
		Dir:     "journal",
		Closed:  func() bool { return false },
		Stream:  func(ordinal uint32) *Stream { return s.streams[ordinal] },
		Streams: func() []*Stream { return slices.Collect(maps.Values(s.streams)) },
		Aside:   func(_ uint64, d Damage, _ string) { s.aside = append(s.aside, d) },
		Damaged: func(d Damage) { s.damaged = append(s.damaged, d) },
	})
	return s
}

func (s *store) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// batch describes one frame. Each of its records has at least the given bytes.
type batch struct {
	ordinal        uint32
	records, bytes int
	timeMs         int64
}

// times repeats batches.
func times(n int, batches ...batch) []batch { return slices.Repeat(batches, n) }

// unsealed writes an open hot file, and publishes its records.
func (s *store) unsealed(batches ...batch) *File { return s.write(StateOpen, batches) }

// sealed writes a sealed hot file, and publishes its records.
func (s *store) sealed(batches ...batch) *File { return s.write(StateSealed, batches) }

func (s *store) write(state FileState, batches []batch) *File {
	s.t.Helper()
	s.lastID++
	f := NewFile(s.fs, fmt.Sprint("hot-", s.lastID), s.lastID, 100+s.lastID, state)
	b := make([]byte, segment.HeaderBytes)
	segment.EncodeHeader(b, segment.Header{ID: f.ID, Nonce: f.Nonce, Capacity: segment.MaxFileBytes})
	for _, one := range batches {
		b = s.appendFrame(b, f, one)
	}
	f.SetEnd(int64(len(b)))
	if state == StateSealed {
		b = s.appendIndex(b, f)
	}
	f.SetSize(int64(len(b)))
	h, err := s.mem.Create(f.name)
	s.must(err)
	_, err = h.WriteAt(b, 0)
	s.must(errors.Join(err, h.Sync(), h.Close()))
	return f
}

func (s *store) appendFrame(b []byte, f *File, one batch) []byte {
	off, first := int64(len(b)), uint64(len(s.written[one.ordinal]))+1
	payloads := make([][]byte, one.records)
	for i := range payloads {
		payloads[i] = fmt.Appendf(bytes.Repeat([]byte("."), one.bytes), "%d/%04d", one.ordinal, first+uint64(i))
	}
	b = segment.AppendFrame(b, segment.KindData, one.ordinal, first, one.timeMs, payloads)
	segment.FinishFrame(b[off:], f.Nonce, off, 0, 1)
	var w segment.Walker
	w.ResetBytes(b[off:], off, f.Nonce)
	if !w.Next() {
		s.t.Fatal(w.Err())
	}
	for _, payload := range payloads {
		w.NextRecord()
		rec := w.Record()
		rec.Payload = payload
		s.written[one.ordinal] = append(s.written[one.ordinal], rec)
	}
	s.streams[one.ordinal].Publish(f, w.FrameRef().Extent(), first+uint64(one.records))
	return b
}

func (s *store) appendIndex(b []byte, f *File) []byte {
	var runs []segment.Run
	for _, ordinal := range slices.Sorted(maps.Keys(s.streams)) {
		if r, ok := s.streams[ordinal].RunIn(f); ok {
			runs = append(runs, segment.Run{
				Ordinal: ordinal, First: r.First, Last: r.Last, Extents: r.Extents,
				Before: s.digest(ordinal, r.First-1), After: s.digest(ordinal, r.Last),
			})
			s.streams[ordinal].Sealed(f)
		}
	}
	index, footer := segment.EncodeIndex(nil, runs), make([]byte, segment.FooterBytes)
	segment.EncodeFooter(footer, segment.Footer{
		ID: f.ID, Nonce: f.Nonce, DataEnd: f.End(), IndexOff: f.End(), IndexLen: int64(len(index)),
		IndexHash: sha256.Sum256(index), Checksum: segment.Checksum(0, b),
	})
	return slices.Concat(b, index, footer)
}

// digest is the digest of a stream after record last.
func (s *store) digest(ordinal uint32, last uint64) []byte {
	if last == 0 {
		return nil
	}
	d, err := segment.NewDigester(nil)
	s.must(err)
	for _, rec := range s.written[ordinal][:last] {
		d.Add(rec)
	}
	return d.State()
}

// flip damages one byte of a file.
func (s *store) flip(f *File, off int64) {
	s.t.Helper()
	if !s.mem.FlipBit(f.name, 8*off) {
		s.t.Fatalf("%s has no byte %d", f.name, off)
	}
}

// payloadAt is the offset of a record of stream 1 in its hot file.
func (s *store) payloadAt(seq uint64) int64 { return s.written[1][seq-1].Offset }

// step returns the cursor's next record, after as many fills as that takes.
func step(c *Cursor) (*segment.Record, error) {
	for {
		if !c.Holds() {
			if err := c.Fill(); err != nil {
				return nil, err
			}
		}
		if rec, err := c.Next(); !errors.Is(err, ErrRefill) {
			return rec, err
		}
	}
}

// scan reads a stream from record seq to its end, and compares each record with the one that was written. It returns
// the seqs that were reported as damaged.
func (s *store) scan(ordinal uint32, seq uint64) (lost []uint64) {
	s.t.Helper()
	c := s.Cursor(s.streams[ordinal], seq)
	defer c.Release()
	for seq <= s.streams[ordinal].Durable() {
		rec, err := step(c)
		if damage := new(*DamageError); errors.As(err, damage) && (*damage).First == seq {
			for ; seq <= (*damage).Last; seq++ {
				lost = append(lost, seq)
			}
			continue
		}
		s.must(err)
		s.same(ordinal, seq, rec)
		seq++
	}
	return lost
}

func (s *store) same(ordinal uint32, seq uint64, rec *segment.Record) {
	s.t.Helper()
	want := s.written[ordinal][seq-1]
	if rec.Seq != seq || rec.TimeMs != want.TimeMs || !bytes.Equal(rec.Payload, want.Payload) {
		s.t.Fatalf("record %d of stream %d reads as record %d, %.40q", seq, ordinal, rec.Seq, rec.Payload)
	}
}

// oneSegment is a Packed with one segment of stream 1, or with none.
type oneSegment struct {
	Segment
	newest int64
	onFind func()
}

func (p *oneSegment) Find(ordinal uint32, seq uint64, _ Wanted) (Segment, bool) {
	if p.onFind != nil {
		p.onFind()
	}
	return p.Segment, ordinal == 1 && seq <= p.Last
}

func (p *oneSegment) FindNewest(ordinal uint32, seq uint64, timeMs int64) (Segment, bool) {
	return p.Segment, ordinal == 1 && seq <= p.Last && p.newest >= timeMs
}

func (*oneSegment) Lacks(uint32, uint64, uint64) bool { return false }

// body is a Body in memory, which counts its leases.
type body struct {
	*bytes.Reader
	leases   int
	expected int64 // the highest offset that a reader has announced
}

func (b *body) Acquire() bool                           { b.leases++; return true }
func (b *body) Release()                                { b.leases-- }
func (b *body) Expect(off, n int64)                     { b.expected = max(b.expected, off+n) }
func (*body) Until(int64)                               {}
func (*body) Where(off int64) int64                     { return off }
func (*body) Within(off, length int64) (from, to int64) { return off, off + length }

// pack cuts records first..last of stream 1 into a segment. The test fails if a lease on it is not given back.
func (s *store) pack(first, last uint64, remote bool) {
	s.t.Helper()
	s.lastID++
	var raw []byte
	head := segment.Header{ID: s.lastID, Nonce: 7}
	start := segment.Start{Ordinal: 1, First: first, Before: s.digest(1, first-1)}
	b, err := segment.NewBuilder(head, start, func(unit []byte) error { raw = append(raw, unit...); return nil })
	s.must(err)
	for _, rec := range s.written[1][first-1 : last] {
		s.must(b.Add(rec, 1))
	}
	built, err := b.Finish(nil)
	s.must(err)
	held := &body{Reader: bytes.NewReader(raw)}
	f := NewSegmentFile(head.ID, head.Nonce, "pack", built.Size, held, remote)
	s.SetPacked(&oneSegment{Segment: Segment{File: f, First: first, Last: last}, newest: built.Newest})
	s.t.Cleanup(func() {
		if held.leases != 0 {
			s.t.Errorf("%d leases on the segment are left", held.leases)
		}
	})
}
