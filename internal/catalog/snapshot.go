package catalog

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
)

// Position says where in the journal a snapshot stands.
type Position struct {
	Seq   uint64 // the last decision in the snapshot
	File  uint64 // the hot file that holds the journal after that decision
	Epoch uint64
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// EncodeSnapshot appends the whole file that holds c. The position's Seq is c's LastSeq, whatever p
// says. Equal catalogs give equal bytes.
func EncodeSnapshot(dst []byte, c *Catalog, p Position, store [16]byte) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, bodyAt)...)
	dst = c.appendBody(dst)
	head := dst[start : start+bodyAt]
	copy(head, snapshotMagic)
	le := binary.LittleEndian
	le.PutUint16(head[versionAt:], snapshotVersion)
	if c.hasState() {
		le.PutUint32(head[requiredAt:], featureState)
	}
	le.PutUint32(head[offsetAt:], bodyAt)
	copy(head[storeAt:], store[:])
	le.PutUint64(head[seqAt:], c.lastSeq)
	le.PutUint64(head[fileAt:], p.File)
	le.PutUint64(head[epochAt:], p.Epoch)
	le.PutUint64(head[lengthAt:], uint64(len(dst)-start-bodyAt))
	return le.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

func (c *Catalog) appendBody(dst []byte) []byte {
	dst = c.appendStreams(binary.AppendUvarint(dst, uint64(c.nextOrdinal)))
	dst = binary.AppendUvarint(dst, uint64(len(c.order)))
	for _, id := range c.order {
		dst = appendSealed(dst, c.files[id].Sealed)
		dst = binary.AppendUvarint(dst, c.files[id].Pack)
	}
	dst = appendUvarints(dst, c.nextPack, c.skipped)
	dst = appendTerms(dst, c.terms)
	dst = appendUvarints(dst, c.owed, c.changed, uint64(c.died))
	dst = binary.AppendUvarint(dst, uint64(len(c.packOrder)))
	for _, id := range c.packOrder {
		p, _ := c.byID.get(id)
		dst = append(dst, p.body...)
		dst = c.appendStage(dst, id, p)
	}
	extras := withMissing(nil, c.givenUp)
	if len(c.began) > 0 {
		extras = append(extras, Extra{extraLives, appendLives(nil, c.began)})
	}
	return appendExtras(appendRetired(dst, c.retired), extras)
}

// appendStreams writes the streams that either side knows.
func (c *Catalog) appendStreams(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(c.byOrdinal.size+c.forgotten.size))
	before := uint32(0)
	write := func(s *stream) {
		dst = binary.AppendUvarint(dst, uint64(s.ordinal-before))
		dst = c.appendStream(dst, s)
		before = s.ordinal
	}
	forgotten := slices.Collect(c.forgotten.all())
	for s := range c.byOrdinal.all() {
		for len(forgotten) > 0 && forgotten[0].ordinal < s.ordinal {
			write(forgotten[0])
			forgotten = forgotten[1:]
		}
		write(s)
	}
	for _, s := range forgotten {
		write(s)
	}
	return dst
}

func (c *Catalog) appendStream(dst []byte, s *stream) []byte {
	h, ok := c.held.get(s.ordinal)
	if !ok {
		h = &held{next: 1}
	}
	flags := byte(0)
	if s.deleted {
		flags |= flagDeleted
	}
	if h.carried != nil {
		flags |= flagCarried
	}
	limits, own := c.Limits(s.ordinal)
	if own {
		flags |= flagLimited
	}
	m, marked := c.marks.get(s.ordinal)
	if marked {
		flags |= flagMarked
	}
	dst = append(dst, flags)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(s.createdMs))
	dst = appendBytes(dst, s.name)
	dst = appendBytes(dst, s.options)
	dst = binary.AppendUvarint(dst, s.first)
	dst = binary.AppendUvarint(dst, h.next)
	if h.carried != nil {
		dst = appendBytes(dst, h.carried)
	}
	if own {
		dst = appendLimits(dst, limits)
	}
	if marked {
		dst = appendUvarints(dst, m.place, m.seq)
	}
	return dst
}

// appendStage writes the state of a pack in the bucket and on the disk.
func (c *Catalog) appendStage(dst []byte, id uint64, p *pack) []byte {
	st := byte(p.stage)
	switch at, hydrated := c.locationOf(id, p); {
	case at.Evicted:
		st = stageEvicted
	case hydrated:
		st = stageHydrated
	}
	if p.merged != nil {
		st |= stageMerged
	}
	if p.since != 0 {
		st |= stageLeftovers
	}
	if dst = append(dst, st); p.stage != noObject {
		dst = binary.AppendUvarint(dst, p.claim)
	}
	if p.since != 0 {
		dst = binary.AppendUvarint(dst, uint64(p.since))
	}
	if p.merged != nil {
		dst = p.merged.append(dst, p.decision().File)
	}
	return dst
}

// append writes the additional state of a merged pack, whose newest hot file is file.
func (m *merged) append(dst []byte, file uint64) []byte {
	dst = appendUvarints(dst, file-m.oldest, uint64(len(m.former)))
	for _, f := range m.former {
		dst = append(dst, f.body...)
		dst = appendUvarints(dst, f.claim)
	}
	return dst
}

func appendTerms(dst []byte, terms []Term) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(terms)))
	last := uint64(0)
	for _, t := range terms {
		dst = appendUvarints(dst, t.Claim-last, t.End)
		last = t.Claim
	}
	return dst
}

func appendRetired(dst []byte, retired []Object) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(retired)))
	last := uint64(0)
	for _, o := range retired {
		dst = binary.AppendUvarint(dst, o.Pack-last)
		dst = binary.AppendUvarint(dst, o.Claim)
		last = o.Pack
	}
	return dst
}

// SnapshotBound returns how many bytes EncodeSnapshot takes at most, however many of the sealed files are recycled
// before. The cost does not depend on the size of the catalog.
func (c *Catalog) SnapshotBound() int {
	streams := c.Log.words + c.Disk.words + (c.byOrdinal.size+c.forgotten.size)*maxStream + c.limits.size*maxLimits
	streams += c.marks.size * 2 * binary.MaxVarintLen64
	files := len(c.order)*maxFile + c.runs*maxRun
	packs := c.packBytes + len(c.packOrder)*maxStage + c.mergedBytes + len(c.leftovers.list)*binary.MaxVarintLen64
	lists := len(c.retired)*maxRetired + len(c.terms)*maxTerm + len(c.givenUp)*maxRange + len(c.began)*maxLife
	return bodyAt + crcBytes + 14*binary.MaxVarintLen64 + streams + files + packs + lists
}

// SnapshotBound is the most bytes that the stream adds to a snapshot.
func (d Created) SnapshotBound() int { return maxStream + maxLimits + len(d.Name) + len(d.Options) }

// DecodeSnapshot is the inverse of EncodeSnapshot. The catalog keeps nothing of b. The error is
// ErrMalformed or ErrVersion.
func DecodeSnapshot(b []byte) (*Catalog, Position, [16]byte, error) {
	p, store, err := SnapshotPosition(b)
	if err != nil {
		return nil, p, store, err
	}
	c := New()
	c.lastSeq, c.grown = p.Seq, p.Seq
	r := &loader{c: c, reader: reader{rest: b[bodyAt : len(b)-crcBytes], old: binary.LittleEndian.Uint16(b[versionAt:]) < snapshotVersion}}
	r.body()
	if len(r.rest) > 0 {
		r.fail("bytes behind the end")
	} else if c.hasState() != (binary.LittleEndian.Uint32(b[requiredAt:]) == featureState) {
		r.fail("features that do not match the contents")
	}
	if r.err != nil {
		return nil, Position{}, [16]byte{}, fmt.Errorf("catalog snapshot: %w", r.err)
	}
	return c, p, store, nil
}

// SnapshotPosition checks a snapshot's header and checksum, and returns the results of DecodeSnapshot except the
// catalog.
func SnapshotPosition(b []byte) (p Position, store [16]byte, err error) {
	if err := checkEnvelope(b); err != nil {
		return p, store, fmt.Errorf("catalog snapshot: %w", err)
	}
	le := binary.LittleEndian
	copy(store[:], b[storeAt:])
	return Position{Seq: le.Uint64(b[seqAt:]), File: le.Uint64(b[fileAt:]), Epoch: le.Uint64(b[epochAt:])}, store, nil
}

// checkEnvelope checks the header and the CRC. The CRC comes before the version: a flipped bit must not pass for a
// newer version.
func checkEnvelope(b []byte) error {
	if len(b) < bodyAt+crcBytes || string(b[:len(snapshotMagic)]) != snapshotMagic {
		return fmt.Errorf("%w: not a snapshot", ErrMalformed)
	}
	le := binary.LittleEndian
	end := len(b) - crcBytes
	if crc32.Checksum(b[:end], castagnoli) != le.Uint32(b[end:]) {
		return fmt.Errorf("%w: wrong checksum", ErrMalformed)
	}
	if v := le.Uint16(b[versionAt:]); v == 0 || v > snapshotVersion {
		return fmt.Errorf("version %d: %w", v, ErrVersion)
	}
	if bits := le.Uint32(b[requiredAt:]) &^ featureState; bits != 0 {
		return fmt.Errorf("features %#x: %w", bits, ErrVersion)
	}
	if le.Uint16(b[reservedAt:]) != 0 || le.Uint32(b[offsetAt:]) != bodyAt ||
		le.Uint64(b[lengthAt:]) != uint64(end-bodyAt) {
		return fmt.Errorf("%w: wrong header", ErrMalformed)
	}
	return nil
}
