package journal

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// Start is where the decisions that a snapshot holds end: the file in which the
// next one may lie, and the number of the last one. The zero Start is the
// beginning of the store.
type Start struct {
	Seq   uint64
	File  uint64
	Epoch uint64
	Store [16]byte
	Place uint64 // the last place that a record in a pack has
	There bool   // the journal had decision Seq when the snapshot was written; its file is kept until a later snapshot
}

// Sink is told the decisions of the journal in their order.
type Sink interface {
	// Decision folds one decision. Those whose numbers are skipped are lost. An
	// error ends the recovery.
	Decision(seq uint64, payload []byte) error
	// Next is the seq after the last sealed record of a stream, and whether there is such a stream.
	Next(ordinal uint32) (next uint64, known bool)
	// Gone reports whether the stream existed and has been deleted. Next may then not know the stream, or may not count
	// its unsealed records.
	Gone(ordinal uint32) bool
	// Sealed reports whether the decisions so far say that a file is sealed, and so where all records in it lie.
	Sealed(file uint64) bool
}

// Found is what recovery found.
type Found struct {
	Fresh    bool
	Clean    bool
	Store    [16]byte
	TailFile string
	TailEnd  int64
	Torn     int64
	Scanned  int64
	Replayed int
	Damage   []read.Damage
	Notes    []string
	Steps    []string
	ReadOnly error
}

// Recovery is a recovery at work: the inspection is done, the lanes do not know
// yet what the catalog knows.
type Recovery struct {
	j     *Journal
	sink  Sink
	start Start
	found Found
	list  *listing

	chain   []*candidate
	known   map[uint64]bool // files of the chain
	nextSeq uint64          // the decision expected next

	lastMissing uint64 // the newest file that is missing
	torn        bool   // the newest slot of current does not verify
	unnamed     uint64 // with torn: the lost slot may have named files from this id on
	strangers   bool   // there are records of streams that no decision created
	sealed      bool   // the catalog already knows where the records of the file being taken lie

	last     uint64        // the last decision that was met, also if the snapshot has it
	outlined bool          // the data of some file was not read
	decided  uint64        // the last decision that an outline says existed
	gaps     []read.Damage // missing records; they are damage unless they were trimmed
}

// Recover reads the journal's directory and folds the decisions after start into sink. With view, it writes and syncs
// nothing. Otherwise it syncs the data that an earlier process may have left unsynced. Attach or Close must follow. ctx
// is checked between files.
func Recover(ctx context.Context, cfg Config, start Start, view bool, sink Sink) (*Recovery, error) {
	j := newJournal(cfg, view)
	r := &Recovery{j: j, sink: sink, start: start, known: map[uint64]bool{}, nextSeq: start.Seq + 1}
	if err := r.run(ctx); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// Found is what was found so far.
func (r *Recovery) Found() *Found { return &r.found }

func (r *Recovery) run(ctx context.Context) error {
	if err := r.read(); err != nil {
		return err
	}
	r.j.mu.lanes[0] = newLane(0, r.start.Seq+1)
	if err := r.follow(); err != nil {
		return err
	}
	searches, wait := r.searchAhead()
	defer wait()
	for i, c := range r.chain {
		if ctx.Err() != nil {
			return ctxerr.Error(ctx)
		}
		if err := r.take(i, c); err != nil {
			return fmt.Errorf("%s: %w", c.file.Name(), err)
		}
	}
	wait()
	if err := r.finish(searches); err != nil {
		return err
	}
	r.badSectors()
	r.nameTail()
	return nil
}

// badSectors reports the files that are not sealed and in which a view has met a bad sector. The view has read zeros
// there. Zeros look like the end of the journal.
func (r *Recovery) badSectors() {
	for _, c := range r.list.sorted() {
		if f := c.file; f.HasBadSector() && f.ID >= r.start.File && !r.sink.Sealed(f.ID) {
			r.add(read.Damage{File: f.Name(), Problem: "its last records may be missing" + fsys.BadSector})
			r.readOnly(f.Name() + " is not sealed" + fsys.BadSector)
		}
	}
}

// nameTail makes current name the journal's last file, before any reader sees its records. The life that wrote the file
// may have given it up after a failed sync, and named other files.
func (r *Recovery) nameTail() {
	tail, c := r.j.Directory.tail, r.j.Directory.current
	if r.j.view || r.found.Clean || r.found.ReadOnly != nil || tail == nil || c.names(tail.ID) {
		return
	}
	c.Files, c.CleanFile, c.CleanEnd = []named{{tail.ID, tail.Nonce}}, 0, 0
	err := rewriteCurrent(r.j.cfg.FS, &c)
	if r.j.Directory.current = c; err != nil {
		r.readOnly("the loss of the newest journal file would go unnoticed: " + err.Error())
	}
}

// read reads current and the directory, and settles what a process that did not
// close may have left.
func (r *Recovery) read() error {
	j := r.j
	var settle error
	if !j.view {
		settle = j.Directory.settleCurrent()
	}
	cur, whole, err := readCurrent(j.cfg.FS)
	if err != nil {
		return err
	}
	if cur != nil {
		j.Directory.current = *cur
		r.found.Clean = whole && cur.CleanFile != 0
		if !whole {
			// the lost slot may have named the same file, after a slot that took another file out
			r.torn, r.unnamed = true, cur.NextID-1
		}
		for slot, corrected := range cur.corrected {
			if at := slot * slotBytes; corrected && !j.cfg.DurableOnly {
				r.Note("%s, bytes %d to %d: one changed byte was corrected; nothing is lost", currentName, at, at+slotBytes-1)
			}
		}
		if !whole && !j.cfg.DurableOnly {
			at := (1 - cur.Generation%2) * slotBytes
			r.found.Notes = append(r.found.Notes, fmt.Sprintf("%s, bytes %d to %d: this slot does not verify, after a crash in the middle of writing it or by damage; the other one holds", currentName, at, at+slotBytes-1))
		}
	}
	if r.list, err = j.Directory.discover(r.sink.Sealed); err != nil {
		return err
	}
	if cur == nil && (len(r.list.files) > 0 || r.start.Seq > 0) {
		return fmt.Errorf("%s is missing, though there are journal files or snapshots: %w", currentName, segment.ErrDamaged)
	}
	if !j.view && !r.found.Clean && settle == nil {
		if settle, err = r.settleDisk(); err != nil {
			return err
		}
	}
	if settle != nil {
		r.readOnly("cannot fsync the data that an earlier process wrote: " + settle.Error())
	}
	r.identify(cur)
	return nil
}

// identify makes the store's id and epoch.
func (r *Recovery) identify(cur *current) {
	j := r.j
	if cur == nil {
		r.found.Fresh = true
		c := &j.Directory.current
		binary.LittleEndian.PutUint64(c.Store[:8], j.cfg.Random())
		binary.LittleEndian.PutUint64(c.Store[8:], j.cfg.Random())
		c.NextID, j.epoch = 1, 1
	} else {
		j.epoch = max(cur.Epoch, r.start.Epoch)
		for _, c := range r.list.files {
			j.epoch = max(j.epoch, c.header.Epoch)
			j.Directory.current.NextID = max(j.Directory.current.NextID, c.file.ID+1)
		}
		for id := range r.list.broken {
			j.Directory.current.NextID = max(j.Directory.current.NextID, id+1)
		}
		if !r.found.Clean {
			j.epoch++
		}
	}
	j.Directory.clean = r.found.Clean
	j.store = j.Directory.current.Store
	r.found.Store = j.store
	r.found.Notes = append(r.found.Notes, r.list.notes...)
}

// follow makes the chain of files from the start on, each named by the roll frame
// of the next.
func (r *Recovery) follow() error {
	if cur := &r.j.Directory.current; !r.found.Fresh && (cur.NextID <= r.start.File || r.found.Clean && cur.CleanFile < r.start.File) {
		r.readOnly(fmt.Sprintf("the journal ends before %s, in which the newest snapshot begins: it is from an older copy than the snapshots", fileName(r.start.File)))
	}
	c := r.list.files[r.start.File]
	if r.start.File == 0 {
		c = r.list.successor(0)
	} else if c == nil {
		r.missing(r.start.File)
	}
	for {
		for c != nil && !r.known[c.file.ID] {
			r.chain = append(r.chain, c)
			r.known[c.file.ID] = true
			if n := r.list.claimants(c.predecessor); c.rolls && n > 1 {
				r.step("%d files claim to follow file %d; %s does, "+
					"and the others were abandoned before anything in them was acknowledged", n, c.predecessor, c.file.Name())
			}
			c = r.list.successor(c.file.ID)
		}
		if c = r.beyondGap(); c == nil {
			break
		}
		r.missing(c.predecessor)
	}
	r.unnamedMissing()
	if id := r.j.Directory.current.CleanFile; r.found.Clean && !r.inChain(id) {
		r.missing(id)
	}
	if len(r.chain) == 0 && r.start.Seq == 0 && r.j.Directory.current.Generation > 0 {
		return r.checkUnused()
	}
	for _, f := range r.j.Directory.current.Files {
		if c := r.list.files[f.ID]; c == nil || c.file.Nonce != f.Nonce {
			r.missing(f.ID)
		}
	}
	return nil
}

// unnamedMissing reports the files that current may have named in the slot that
// does not verify: a hot file has its name only once its header is durable.
func (r *Recovery) unnamedMissing() {
	for id, why := range r.list.broken {
		if r.torn && id >= r.unnamed && (why == badHeader || strings.HasSuffix(why, shortHeader)) {
			r.missing(id)
		}
	}
}

// checkUnused checks the named files of a store in which no file was ever taken.
func (r *Recovery) checkUnused() error {
	for _, f := range r.j.Directory.current.Files {
		if r.list.files[f.ID] == nil {
			r.missing(f.ID)
		}
	}
	return nil
}

// beyondGap finds the file after a missing one: the lowest file whose predecessor comes after the whole chain. If
// several files follow that predecessor, its successor is taken. The predecessor held acknowledged frames, so it is
// missing even if a file of its name exists.
func (r *Recovery) beyondGap() *candidate {
	var newest uint64
	if n := len(r.chain); n > 0 {
		newest = r.chain[n-1].file.ID
	}
	for _, c := range r.list.sorted() {
		if c.rolls && !r.known[c.file.ID] && c.file.ID > max(newest, r.start.File) &&
			!r.inChain(c.predecessor) && c.predecessor > newest {
			return r.list.successor(c.predecessor)
		}
	}
	return nil
}

// inChain reports whether a file has been found to be part of the journal. One
// that is known to be missing is not.
func (r *Recovery) inChain(id uint64) bool {
	return slices.ContainsFunc(r.chain, func(c *candidate) bool { return c.file.ID == id })
}

// missing reports a file that must exist and cannot be read. Its content is not known.
func (r *Recovery) missing(id uint64) {
	if r.known[id] && r.list.files[id] == nil {
		return
	}
	r.known[id] = true
	r.lastMissing = max(r.lastMissing, id)
	why, c := r.list.broken[id], r.list.files[id]
	switch {
	case why == "" && c != nil && !c.rolls:
		why = "its beginning does not verify"
	case why == "" && c != nil:
		why = "it is another file of that name"
	case why == "":
		why = "it is missing"
	}
	r.add(read.Damage{File: fileName(id), Problem: "a journal file that was in use cannot be read: " + why})
	r.readOnly(fmt.Sprintf("%s was in use and cannot be read (%s)", fileName(id), why))
}

// finish says where the journal ends and what becomes of files outside the chain.
func (r *Recovery) finish(searches map[uint64]search) error {
	if r.decided >= r.nextSeq {
		r.lost(r.decided)
	}
	r.older()
	if r.strangers {
		r.readOnly("metadata changes are missing, so the names of the streams that they created are unknown")
	}
	if n := len(r.chain); n > 0 {
		tail := r.chain[n-1].file
		r.j.Directory.tail = tail
		r.j.leader.file, r.j.leader.end = tail, tail.End()
		r.found.TailFile, r.found.TailEnd = tail.Name(), tail.End()
		r.j.mu.place = max(r.j.mu.place, r.chain[n-1].place)
	}
	if r.found.Clean && (r.j.Directory.tail == nil || r.j.Directory.tail.ID != r.j.Directory.current.CleanFile) {
		r.unclean()
	}
	for _, c := range r.leftovers() {
		if err := r.leftover(c, searches[c.file.ID]); err != nil {
			return err
		}
	}
	r.j.unusedPlace = max(r.j.mu.place, r.start.Place+1)
	r.j.mu.place = max(r.j.unusedPlace, segment.FirstPlace(r.j.epoch))
	r.j.Order.placed, r.j.Order.began = r.j.mu.place-1, r.j.mu.place-1
	r.j.Order.tail.Advance(r.j.Order.placed)
	if r.j.epoch > segment.MaxEpoch {
		r.readOnly("the store has been restored or killed too often: its epoch has reached the maximum")
	}
	return nil
}

// older finds out whether the journal was restored from a copy that is older than the snapshots. New records would then
// get seqs that other records have had. A store keeps its first file until there are two snapshots. If two snapshots
// end with the same decision, the file with that decision may be gone. But if an earlier decision was met, the
// snapshot's last one has to follow.
//
// The first snapshot of a backup also has decisions of its own, which are in no journal. So nothing is reported as long
// as the journal goes back to the store that was copied.
func (r *Recovery) older() {
	if len(r.chain) > 0 && r.start.Epoch >= r.chain[0].header.Epoch+segment.GenerationEpochs {
		return
	}
	young := r.list.files[1] != nil && r.start.Seq > 0
	if (r.start.There || young || r.last > 0) && r.last < r.start.Seq {
		r.readOnly(fmt.Sprintf("the snapshots hold metadata changes up to %d, and the journal ends with %d: "+
			"it is from an older copy than they are, or its end is damaged", r.start.Seq, r.last))
	}
	if n := len(r.chain); n > 0 && r.sink.Sealed(r.chain[n-1].file.ID) { // a seal is decided in a later file
		r.readOnly(fmt.Sprintf("the journal ends in %s, which was complete: it is from an older copy than the snapshots, or the next file is missing", r.chain[n-1].file.Name()))
	}
}

// step notes a choice that recovery made.
func (r *Recovery) step(format string, args ...any) {
	r.found.Steps = append(r.found.Steps, fmt.Sprintf(format, args...))
}

func (r *Recovery) add(d read.Damage) { r.found.Damage = append(r.found.Damage, d) }

// readOnly notes the first reason for taking no appends.
func (r *Recovery) readOnly(why string) {
	if r.found.ReadOnly == nil {
		r.found.ReadOnly = fmt.Errorf("%w: %s", ErrReadOnly, why)
	}
}

// Next is the seq after the last known record of a stream, 0 if there is none.
func (r *Recovery) Next(ordinal uint32) uint64 {
	next, _ := r.sink.Next(ordinal)
	if l := r.j.mu.lanes[ordinal]; l != nil {
		next = max(next, l.next)
	}
	return next
}

// Refuse makes the journal take no appends, for a reason outside the journal.
func (r *Recovery) Refuse(why string) { r.readOnly(why) }

// Note adds something that is worth knowing and harms nothing.
func (r *Recovery) Note(format string, args ...any) {
	r.found.Notes = append(r.found.Notes, fmt.Sprintf(format, args...))
}

// Close gives up the recovery.
func (r *Recovery) Close() error { return r.closeAll() }

// closeAll closes what discover opened.
func (r *Recovery) closeAll() error {
	if r.list == nil {
		return nil
	}
	var errs []error
	for _, c := range r.list.files {
		errs = append(errs, c.file.CloseHandle())
	}
	return errors.Join(errs...)
}
