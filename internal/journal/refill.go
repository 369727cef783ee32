package journal

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/segment"
)

// Refill writes frames of records from another journal into the hot files of a store that is being restored. The
// records keep their seqs, places, times and epochs. The first life finds the files as after a crash, and seals them.
type Refill struct {
	FS        fsys.FS
	Beginning *Beginning // its Next counts the files
	Random    func() uint64
	First     uint64 // the first file, 0 while there is none

	from     uint64 // the file of the other journal whose frames are being added
	header   segment.Header
	file     fsys.File // nil between two files
	out      *bufio.Writer
	end      int64
	frames   int
	lanes    map[uint32]bool
	roll     segment.Frame // has the least place and time so far
	previous Reach
	finisher segment.Finisher
	frame    []byte
}

// Add writes a verified frame. from is the file that it was in: each such file becomes one hot file.
func (r *Refill) Add(from uint64, fr *segment.Frame, frame []byte) error {
	if r.file == nil || from != r.from {
		if err := r.next(); err != nil {
			return err
		}
		r.from, r.roll = from, *fr
	}
	r.roll.Place = min(r.roll.Place, fr.Place)
	r.lanes[fr.Ordinal] = true
	r.frame = append(r.frame[:0], frame...)
	segment.SetJoined(r.frame, false) // parts that were deleted are left out, and the file counts only as a whole
	return r.write(r.frame, fr.Epoch)
}

// write adds a frame. Its watermark covers all bytes before it, because the file counts only once it is synced.
func (r *Refill) write(frame []byte, epoch uint64) error {
	r.finisher.Reset(r.header.Nonce, epoch)
	r.finisher.Finish(frame, r.end, r.end)
	r.end, r.frames = r.end+int64(len(frame)), r.frames+1
	_, err := r.out.Write(frame)
	return err
}

// next completes the present file and begins another.
func (r *Refill) next() (err error) {
	if err := errors.Join(r.complete(), r.FS.Mkdir(Dir)); err != nil {
		return err
	}
	b := r.Beginning
	r.header = segment.Header{Store: b.Store, ID: b.Next, Nonce: r.Random() | 1, Epoch: b.Epoch}
	r.First, b.Next = cmp.Or(r.First, b.Next), b.Next+1
	if r.file, err = r.FS.Create(fileName(r.header.ID)); err != nil {
		return err
	}
	r.end, r.frames, r.lanes = segment.HeaderBytes+rollBytes, 1, map[uint32]bool{0: true}
	r.out = bufio.NewWriterSize(io.NewOffsetWriter(r.file, r.end), writeBytes)
	return nil
}

// complete writes the ends of the present file, leaves room for its index, and syncs it.
func (r *Refill) complete() error {
	if r.file == nil {
		return nil
	}
	mark := segment.AppendMark(nil)
	segment.SetPlace(mark, 0)
	err := cmp.Or(r.write(mark, r.header.Epoch), r.out.Flush())

	r.header.Capacity = r.end + segment.IndexBound(r.frames, len(r.lanes)) + segment.FooterBytes
	front := make([]byte, segment.HeaderBytes)
	segment.EncodeHeader(front, r.header)
	front = segment.AppendRoll(front, r.previous.File, r.previous.End, r.roll.TimeMs)
	segment.SetPlace(front[segment.HeaderBytes:], r.roll.Place)
	r.finisher.Finish(front[segment.HeaderBytes:], segment.HeaderBytes, 0)
	if err == nil {
		_, err = r.file.WriteAt(front, 0)
	}
	for _, step := range []func() error{
		func() error { return r.file.Allocate(r.header.Capacity) }, r.file.Sync, r.file.Confirm,
	} {
		if err == nil {
			err = step()
		}
	}
	err = errors.Join(err, r.file.Close())
	r.file, r.previous = nil, Reach{r.header.ID, r.end}
	if err != nil {
		return fmt.Errorf("write %s: %w", fileName(r.header.ID), err)
	}
	return nil
}

// Close makes the files durable. It is called after a failure too.
func (r *Refill) Close() error {
	if err := r.complete(); err != nil || r.First == 0 {
		return err
	}
	return r.FS.SyncDir(Dir)
}
