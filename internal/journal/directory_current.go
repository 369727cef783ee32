package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/segment"
)

// The file "current" says which hot files exist beyond doubt, and how the last life ended. It has two slots, which are
// written alternately and synced; the newer valid one counts. If a file that it names is missing, that is damage.
//
//	 0  magic "AOF2CUR\0"
//	 8  u16 version (1), u16 zero
//	12  u32 required features, u32 optional features. The required bits say that there may be:
//	    1 placed frames, 2 decisions of version 2, 4 lives that say where they begin, 8 joined frames
//	20  16 bytes store id
//	36  u64 generation: counts up with every write, never 0
//	44  u64 epoch
//	52  u64 the next file id
//	60  u64 id of the file that was closed cleanly, 0 when none
//	68  i64 its exact end
//	76  u32 number of files, at most maxNamed
//	80  per file: u64 id, u64 nonce; in the order in which they are taken
//	    zeros
//	4092  u32 CRC32C of the 4092 bytes before
const (
	currentName  = Dir + "/current"
	currentMagic = "AOF2CUR\x00"
	slotBytes    = 4096
	currentBytes = 2 * slotBytes
	maxNamed     = 16

	needsPlaces = 1 // required features
	needsSlices = 2
	needsLives  = 4
	needsAll    = needsPlaces | needsSlices | needsLives // every slot that is written has these
	needsJoined = 8                                      // only from the first commit on
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// named is a hot file as current names it.
type named struct{ ID, Nonce uint64 }

// current is the content of one slot.
type current struct {
	Store      [16]byte
	Generation uint64
	Epoch      uint64
	NextID     uint64
	CleanFile  uint64
	CleanEnd   int64
	Files      []named
	Lacks      uint32 // features of this version that the slot does not require
	Joined     bool   // there may be joined frames

	corrected [2]bool // the slots in which one changed byte was undone when the file was read
	broken    bool    // a write failed: the slot's content is unknown, and the next write replaces the file
}

// names reports whether c names the file.
func (c *current) names(id uint64) bool {
	for _, f := range c.Files {
		if f.ID == id {
			return true
		}
	}
	return false
}

// file returns a whole file with this slot, and zeros for the other one: see the top of supply_blank.go.
func (c *current) file() []byte {
	both := make([]byte, currentBytes)
	copy(both[c.Generation%2*slotBytes:], c.encode())
	return both
}

func (c *current) encode() []byte {
	b := make([]byte, slotBytes)
	le := binary.LittleEndian
	copy(b, currentMagic)
	le.PutUint16(b[8:], 1)
	le.PutUint32(b[12:], needsAll&^c.Lacks)
	if c.Joined {
		b[12] |= needsJoined
	}
	copy(b[20:], c.Store[:])
	le.PutUint64(b[36:], c.Generation)
	le.PutUint64(b[44:], c.Epoch)
	le.PutUint64(b[52:], c.NextID)
	le.PutUint64(b[60:], c.CleanFile)
	le.PutUint64(b[68:], uint64(c.CleanEnd))
	le.PutUint32(b[76:], uint32(len(c.Files)))
	for i, f := range c.Files {
		le.PutUint64(b[80+16*i:], f.ID)
		le.PutUint64(b[88+16*i:], f.Nonce)
	}
	le.PutUint32(b[slotBytes-4:], crc32.Checksum(b[:slotBytes-4], castagnoli))
	return b
}

var errSlot = errors.New("checksum does not match")

func decodeCurrent(b []byte) (*current, error) {
	le := binary.LittleEndian
	if len(b) < slotBytes || le.Uint32(b[slotBytes-4:]) != crc32.Checksum(b[:slotBytes-4], castagnoli) {
		return nil, errSlot
	}
	if string(b[:8]) != currentMagic {
		return nil, errors.New("not a current file")
	}
	if le.Uint16(b[8:]) != 1 || le.Uint32(b[12:])&^(needsAll|needsJoined) != 0 {
		return nil, fmt.Errorf("%s: %w", currentName, segment.ErrVersion)
	}
	c := &current{
		Generation: le.Uint64(b[36:]), Epoch: le.Uint64(b[44:]), NextID: le.Uint64(b[52:]),
		CleanFile: le.Uint64(b[60:]), CleanEnd: int64(le.Uint64(b[68:])), Lacks: needsAll &^ le.Uint32(b[12:]),
		Joined: b[12]&needsJoined != 0,
	}
	copy(c.Store[:], b[20:])
	n := le.Uint32(b[76:])
	if n > maxNamed || c.Generation == 0 {
		return nil, errors.New("impossible values")
	}
	for i := range int(n) {
		c.Files = append(c.Files, named{le.Uint64(b[80+16*i:]), le.Uint64(b[88+16*i:])})
	}
	return c, nil
}

// readCurrent returns the newer valid slot. whole says that both slots were valid, or that the other one was never
// written. Only then is a clean end believed, because an invalid slot may have been the newest.
func readCurrent(fsy fsys.FS) (c *current, whole bool, err error) {
	f, err := fsy.Open(currentName)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, true, nil
	}
	if err != nil {
		return nil, false, fmt.Errorf("open %s: %w", currentName, err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	b := make([]byte, currentBytes)
	if n, err := f.ReadAt(b, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, false, fmt.Errorf("read %s: %w", currentName, err)
	} else {
		clear(b[n:])
	}
	corrected := [2]bool{correctSlot(b[:slotBytes]), correctSlot(b[slotBytes:])}
	first, err1 := decodeCurrent(b[:slotBytes])
	second, err2 := decodeCurrent(b[slotBytes:])
	for _, e := range []error{err1, err2} {
		if errors.Is(e, segment.ErrVersion) {
			return nil, false, e
		}
	}
	switch {
	case first == nil && second == nil:
		return nil, false, fmt.Errorf("%s: no slot verifies (%w): %w", currentName, err1, segment.ErrDamaged)
	case second == nil:
		c, whole = first, allZero(b[slotBytes:])
	case first == nil:
		c, whole = second, allZero(b[:slotBytes])
	case first.Generation > second.Generation:
		c, whole = first, true
	default:
		c, whole = second, true
	}
	c.corrected = corrected
	return c, whole, nil
}

func allZero(b []byte) bool {
	for _, x := range b {
		if x != 0 {
			return false
		}
	}
	return true
}

// writeCurrent makes c the newest slot, durably and in the format of this version. The caller holds the directory's
// token.
func writeCurrent(fsy fsys.FS, c *current) error {
	c.Lacks = 0
	return rewriteCurrent(fsy, c)
}

// rewriteCurrent is writeCurrent in the format in which c was read. The first write makes the file, and so does the
// write after a failure: a slot whose sync failed is never overwritten while only the other slot is known to be good.
func rewriteCurrent(fsy fsys.FS, c *current) error {
	c.Generation++
	err := fs.ErrNotExist
	if !c.broken {
		err = writeSlot(fsy, c)
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = replaceCurrent(fsy, c)
	}
	c.broken = err != nil
	if err != nil {
		return fmt.Errorf("write %s: %w", currentName, err)
	}
	return nil
}

func writeSlot(fsy fsys.FS, c *current) error {
	f, err := fsy.OpenWrite(currentName)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(c.encode(), int64(c.Generation%2)*slotBytes)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

func replaceCurrent(fsy fsys.FS, c *current) error {
	tmp := currentName + ".tmp"
	if err := fsy.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := fsy.Create(tmp)
	if err != nil {
		return err
	}
	err = f.Allocate(currentBytes)
	if err == nil {
		_, err = f.WriteAt(c.file(), 0)
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = fsy.Rename(tmp, currentName)
	}
	if err == nil {
		err = fsy.SyncDir(Dir)
	}
	return err
}

// upgraded emits Upgraded if earlier versions could open the store before this life's first change and now refuse it.
// They read current first, and current is written before any frame of this life.
func (d *Directory) upgraded(older bool) {
	if older && d.current.Lacks == 0 {
		d.event(Event{Kind: Upgraded, Detail: "the store now uses format 3; " +
			"earlier versions can no longer open it or its bucket"})
	}
}

// needCommits makes current say that there may be joined frames, before the first is written. A failure does not stop
// the round. The next write of current replaces the file, and until then earlier versions refuse the frames themselves.
func (d *Directory) needCommits() {
	d.hold()
	first := !d.current.Joined
	if d.current.Joined = true; first {
		_ = writeCurrent(d.cfg.FS, &d.current)
	}
	d.release()
	if first {
		d.event(Event{Kind: Upgraded, Detail: "the store has its first commit; " +
			"versions without commits can no longer open it"})
	}
}

// Joined reports whether the hot files may have joined frames.
func (d *Directory) Joined() bool {
	d.hold()
	defer d.release()
	return d.current.Joined
}

// NextFile is the lowest id that no hot file has had.
func (d *Directory) NextFile() uint64 {
	d.hold()
	defer d.release()
	return d.current.NextID
}
