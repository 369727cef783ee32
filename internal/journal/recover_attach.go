package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// SealedFile is a file that the catalog knows as sealed.
type SealedFile struct {
	ID            uint64
	DataEnd, Size int64
	IndexHash     [32]byte
	Streams       int  // how many have records in it
	Packed        bool // all its records that are still needed are in a pack too
}

// StreamState is what the catalog knows of a stream.
type StreamState struct {
	Ordinal uint32
	First   uint64
	Next    uint64 // the seq after the last sealed record
	Runs    []StreamRun
}

// StreamRun is a run in a sealed file.
type StreamRun struct {
	File        uint64
	First, Last uint64
	Bytes       int64
	Newest      int64 // no record of it has a later time, in milliseconds
}

// Attach gives the lanes what the catalog knows: which files are sealed, in the
// order of their sealing, which streams there are, and where their sealed records
// lie. Files that are gone, or are not what was decided, are damage. The journal
// it returns is not started.
func (r *Recovery) Attach(files []SealedFile, streams []StreamState) *Journal {
	j := r.j
	byID := make(map[uint64]*File, len(files))
	for _, s := range files {
		f := r.sealedFile(s)
		byID[s.ID] = f
		j.mu.files = append(j.mu.files, f)
	}
	for _, c := range r.chain {
		if byID[c.file.ID] == nil {
			j.mu.files = append(j.mu.files, c.file)
			if c.footer != nil {
				r.step("%s has its footer but is not recorded as sealed: it is sealed again", c.file.Name())
			}
		}
	}
	lanes := make(map[uint32]*Lane, len(streams)+1)
	lanes[0] = j.mu.lanes[0]
	for i := range streams {
		lanes[streams[i].Ordinal] = r.attachLane(&streams[i], byID)
		r.missed(&streams[i])
	}
	for _, l := range j.mu.lanes { // so far only those with unsealed records
		if d := j.Directory; d.tail != nil && l.EndsIn(d.tail.File) {
			d.inTail = append(d.inTail, l)
		}
	}
	j.mu.lanes = lanes
	for _, l := range lanes {
		if l.Durable() != l.next-1 {
			l.SetDurable(l.next - 1)
		}
	}
	r.collectRecycled(byID)
	j.killed, j.Sealer.metDamage = !r.found.Clean, len(r.found.Damage) > 0
	r.growFiles()
	r.repairFiles()
	r.closeRest()
	if r.found.ReadOnly != nil {
		j.mu.fatal = r.found.ReadOnly
		close(j.failed)
	}
	return j
}

// growFiles makes this life's files large enough for the decisions about the existing files. Those may date from a
// larger FileSize, and hold more streams than a file of this life could. Without these decisions they could never be
// given up.
func (r *Recovery) growFiles() {
	j, most := r.j, 0
	for _, f := range j.mu.files {
		j.mu.lanesAtMost = max(j.mu.lanesAtMost, f.lanes)
		if f.Size() > j.cfg.FileSize {
			most = max(most, f.lanes)
		}
	}
	room := BatchRoom(j.cfg.FileSize)
	need := decidedBytes*int64(most) + decisionRoom
	if most == 0 || need <= room || j.view {
		return
	}
	r.step("new files have %d bytes instead of %d, so that the metadata of an existing file with %d streams fits",
		j.cfg.FileSize+need-room, j.cfg.FileSize, most)
	j.cfg.FileSize += need - room
	j.Directory.free = append(j.Directory.free, j.mu.prepared...)
	j.mu.prepared = nil
}

// closeRest closes the files that were examined and are not part of the journal. The journal closes its own.
func (r *Recovery) closeRest() {
	own := map[*File]bool{}
	for _, f := range r.j.Files() {
		own[f] = true
	}
	for _, c := range r.list.files {
		if !own[c.file] {
			_ = c.file.CloseHandle() // it was opened for reading only
		}
	}
}

// sealedFile finds a file that the catalog knows and checks it against the decision that sealed it.
func (r *Recovery) sealedFile(s SealedFile) *File {
	c := r.list.files[s.ID]
	if by := r.list.sealed[s.ID]; by != nil && by.footer.IndexHash == s.IndexHash {
		c = by
		r.add(read.Damage{File: fileName(s.ID), Length: segment.HeaderBytes, Problem: "the header does not verify"})
	}
	if r.j.view && c != nil && c.footer == nil {
		c.sealedSince(s.Size)
	}
	if s.Packed && (c == nil || c.file.Size() != s.Size || c.footer == nil) {
		f := newFile(r.j.cfg.FS, s.ID, 0, read.StateMissing)
		f.SetEnd(s.DataEnd)
		f.SetSize(s.Size)
		f.InPacks = true
		r.found.Notes = append(r.found.Notes, f.Name()+" is missing or damaged; its records are read from their pack")
		if c != nil && c.file.Size() == s.Size { // the disk has changed bytes, even if no record is lost
			r.add(read.Damage{
				File: f.Name(), Offset: s.DataEnd, Length: s.Size - s.DataEnd, Problem: "the footer does not verify",
			})
		}
		return f
	}
	if c == nil {
		why := r.list.broken[s.ID]
		if why == "" {
			why = "it is missing"
		}
		r.add(read.Damage{File: fileName(s.ID), Length: s.Size, Problem: "a sealed journal file cannot be read: " + why})
		f := newFile(r.j.cfg.FS, s.ID, 0, read.StateMissing)
		f.SetEnd(s.DataEnd)
		f.SetSize(s.Size)
		return f
	}
	f := c.file
	f.lanes = s.Streams
	switch {
	case f.Size() != s.Size:
		r.add(read.Damage{
			File: f.Name(), Offset: min(f.Size(), s.Size), Length: max(0, s.Size-f.Size()),
			Problem: fmt.Sprintf("the sealed file has %d bytes and should have %d", f.Size(), s.Size),
		})
	case c.footer == nil:
		r.add(read.Damage{File: f.Name(), Offset: s.DataEnd, Length: s.Size - s.DataEnd, Problem: "the footer does not verify; the data is read instead"})
	case c.footer.DataEnd != s.DataEnd || c.footer.IndexHash != s.IndexHash:
		r.add(read.Damage{
			File: f.Name(), Offset: s.DataEnd, Length: s.Size - s.DataEnd,
			Problem: "the footer is not the one that the catalog records",
		})
	}
	f.SetEnd(s.DataEnd)
	f.SetState(read.StateSealed)
	return f
}

// attachLane puts the sealed runs of a stream before those that the scan found. It leaves out the runs of files whose
// records can only be read from a pack.
func (r *Recovery) attachLane(s *StreamState, byID map[uint64]*File) *Lane {
	l := r.j.mu.lanes[s.Ordinal]
	if l == nil {
		l = newLane(s.Ordinal, s.Next)
	}
	l.next = max(l.next, s.Next, s.First)
	var sealed []*read.Run
	for _, r := range s.Runs {
		if f := byID[r.File]; f != nil && !f.InPacks && r.Last >= s.First {
			sealed = append(sealed, &read.Run{File: f.File, First: r.First, Last: r.Last, Bytes: r.Bytes, Newest: r.Newest})
		}
	}
	l.Attach(s.First, sealed, func(f *read.File) bool { return byID[f.ID] != nil })
	return l
}

// sealedSince reads the footer of a file if a running program has sealed the file since it was listed. A sealed file
// ends with its footer: if bytes follow, the file is damaged.
func (c *candidate) sealedSince(size int64) {
	h, err := c.file.Use()
	if err != nil {
		return
	}
	now, err := h.Size()
	_ = h.Done() // it was only read from
	if err != nil || now != size {
		return
	}
	if ft, err := c.file.ReadFooter(size); err == nil { // otherwise the file is reported as it was found
		c.file.SetSize(size)
		c.footer = ft
	}
}

// collectRecycled frees the files whose recycling was decided before the crash: they are older than the start, and the
// catalog does not know them.
func (r *Recovery) collectRecycled(byID map[uint64]*File) {
	files := r.list.sorted()
	for _, id := range slices.Sorted(maps.Keys(r.list.broken)) {
		if c := r.list.sealed[id]; c != nil && id < r.start.File {
			files = append(files, c)
		} else if r.list.broken[id] == badHeader && byID[id] == nil {
			r.j.Directory.strays = append(r.j.Directory.strays, fileName(id))
		}
	}
	for _, c := range files {
		f := c.file
		if byID[f.ID] != nil || r.known[f.ID] || f.ID >= r.start.File {
			continue
		}
		held := int64(0)
		var err error
		if c.footer == nil && f.Size() >= c.header.Capacity { // a shorter file was sealed, even if its footer is lost
			held, err = r.acknowledged(f)
		}
		_ = f.CloseHandle() // it was opened for reading only
		switch {
		case err != nil || held > 0:
			r.found.Notes = append(r.found.Notes, f.Name()+" may hold needed data and is left alone")
			r.j.Directory.strays = append(r.j.Directory.strays, f.Name())
		case r.found.ReadOnly == nil:
			r.step("%s was recycled or abandoned: it is free", f.Name())
			r.j.Directory.free = append(r.j.Directory.free, f)
		}
	}
}

// RemoveLeftovers removes the temporary files of attempts to prepare a file. Nothing else is ever removed at open.
func (r *Recovery) RemoveLeftovers() error {
	for _, name := range r.list.tmp {
		if err := r.j.cfg.FS.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove %s: %w", name, err)
		}
	}
	return nil
}
