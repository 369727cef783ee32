package aof

import (
	"errors"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/snapshot"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// mostHarmed limits the entries of damage that are remembered. Verify reports all damage.
const mostHarmed = 1000

// writeCounts is how long a failed write is remembered.
const writeCounts = 24 * time.Hour

// KnownDamage is damage that has been found and may still exist.
type KnownDamage struct {
	Damage
	Met    time.Time // when it was first found
	Again  time.Time // when it was last found
	Spared bool      // nothing is lost: all damaged data has another copy with no known damage
	Write  bool      // a write failed; no acknowledged record is lost. It is listed for a day

	// Unverified is set instead of Spared if the only other copy is an object that the store has not read
	// successfully within the last hour. The records may be safe, or the object may be gone or damaged too.
	Unverified bool
}

// isSame reports whether k and d are the same damage: to overlapping records of one stream in one file or, if the
// records are not known, to the same bytes.
func (k *KnownDamage) isSame(d *KnownDamage) bool {
	switch {
	case k.File != d.File || k.Stream != d.Stream || k.Write != d.Write:
		return false
	case k.First != 0 && d.First != 0:
		return k.First <= d.Last && d.First <= k.Last
	}
	return k.First == d.First && k.Offset == d.Offset && k.Problem == d.Problem
}

// isInBucket reports whether the damage is to an object.
func (k *KnownDamage) isInBucket() bool { return strings.HasPrefix(k.File, "packs/") }

// harmed remembers which copies of which records were found damaged.
type harmed struct {
	mu    sync.Mutex
	known []harm
	times uint64 // how often damage was found
}

type harm struct {
	ordinal uint32
	last    uint64 // the value of harmed.times when this damage was last found
	KnownDamage
}

// add remembers damage, and reports whether it is new.
func (h *harmed) add(l *ledger.Ledger, d KnownDamage) bool {
	var s catalog.StreamState
	if d.Stream != "" {
		l.Read(func(c *catalog.Catalog) { s, _ = c.ByName(d.Stream) })
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.times++
	for i := range h.known {
		if k := &h.known[i]; k.ordinal == s.Ordinal && k.isSame(&d) {
			// A reader finds only the part of the damage from its first record on.
			k.First, k.Last = min(k.First, d.First), max(k.Last, d.Last)
			k.Again, k.last = d.Again, h.times
			return false
		}
	}
	if len(h.known) >= mostHarmed {
		return false
	}
	h.known = append(h.known, harm{s.Ordinal, h.times, d})
	return true
}

// forget removes the entries for which over returns true.
func (h *harmed) forget(over func(*harm) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.known = slices.DeleteFunc(h.known, func(k harm) bool { return over(&k) })
}

// began returns the value to pass to read. The caller takes it before it reads everything.
func (h *harmed) began() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.times
}

// read is called after everything was read. It forgets the damage that was not found again since began. Damage to
// objects is forgotten only if bucket is true.
func (h *harmed) read(began uint64, bucket bool) {
	h.forget(func(k *harm) bool { return k.last <= began && (bucket || !k.isInBucket()) })
}

// all returns the remembered damage, in the order in which it was found.
func (h *harmed) all() []harm {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.known)
}

// mended forgets damage to a pack when an event says that its file or its object has been replaced.
func (h *harmed) mended(e EventKind, pack uint64) {
	switch e {
	case EventCut, EventHydrated:
		h.forget(func(k *harm) bool { return k.File == warm.Name(pack) })
	case EventUploaded:
		h.forget(func(k *harm) bool { return k.isInBucket() && idIn(k.File) == pack })
	}
}

// of returns the damage to records of a stream.
func (h *harmed) of(ordinal uint32) (all []Damage) {
	for _, d := range h.all() {
		if d.ordinal == ordinal && d.First != 0 {
			all = append(all, d.Damage)
		}
	}
	return all
}

// Damaged lists the known damage that still exists, in the order in which it was found. Readers, Verify, backups and
// the store's background work all add to the list. Damaged does not read the damaged files, and there may be more
// damage: Verify finds all of it.
//
// Damage is dropped from the list when the file or object is removed or replaced, when its records are trimmed or
// deleted, or when Verify has read everything without finding it again.
func (s *Store) Damaged() (left []KnownDamage) {
	in := s.instance()
	places := map[uint32][]PlaceInfo{}
	for _, k := range in.damaged() {
		if _, looked := places[k.ordinal]; !looked && k.First != 0 {
			if st := in.handleOf(k.ordinal); st != nil {
				places[k.ordinal] = st.Places()
			}
		}
		k.Spared = in.spared(&k.KnownDamage, places[k.ordinal], (*cold.Tier).Verified)
		k.Unverified = !k.Spared && in.spared(&k.KnownDamage, places[k.ordinal], (*cold.Tier).Sound)
		left = append(left, k.KnownDamage)
	}
	return left
}

// damaged is Damaged without the search for other copies.
func (s *instance) damaged() (left []harm) {
	h, now := &s.events.harmed, s.opts.Now()
	s.doubted(now)
	missing := missingIn(s.ledger)
	h.lack(s.ledger, missing, now)
	isGivenUp := func(d *Damage) bool {
		return slices.ContainsFunc(missing, func(m MissingRecords) bool { return m.settles(d) })
	}
	isBack := func(d *Damage) bool {
		return d.Problem == noCopy && !slices.ContainsFunc(missing, func(m MissingRecords) bool {
			some, _ := m.holds(d)
			return some
		})
	}
	for _, k := range h.all() {
		if s.isOver(&k, now) || isGivenUp(&k.Damage) || isBack(&k.Damage) {
			h.forget(func(other *harm) bool { return *other == k })
			continue
		}
		left = append(left, k)
	}
	return left
}

// lack adds the missing records that are not yet known as damage and were not given up.
func (h *harmed) lack(l *ledger.Ledger, missing []MissingRecords, now time.Time) {
	known := h.all()
	for _, m := range missing {
		if !m.GivenUp && !slices.ContainsFunc(known, func(k harm) bool { some, _ := m.holds(&k.Damage); return some }) {
			h.add(l, KnownDamage{Damage: m.damage(), Met: now, Again: now})
		}
	}
}

func (s *instance) isOver(k *harm, now time.Time) bool {
	if k.Write {
		return now.Sub(k.Met) >= writeCounts
	}
	return k.ordinal != 0 && s.handleOf(k.ordinal) == nil || s.mended(k.Damage) // there may be a new stream of that name
}

// doubted adds the packs and objects that were found to differ from what was written, unless more exact damage to them
// is known.
func (s *instance) doubted(now time.Time) {
	files := []string{}
	for _, pack := range s.tier.Doubted() {
		files = append(files, warm.Name(pack))
	}
	if s.cold != nil {
		s.ledger.Read(func(c *catalog.Catalog) {
			for _, pack := range s.cold.Doubted() {
				if at := c.Location(pack); at.Uploaded {
					files = append(files, cold.Key(at.Claim, pack))
				}
			}
		})
	}
	if len(files) == 0 {
		return
	}
	for _, k := range s.events.harmed.all() {
		files = slices.DeleteFunc(files, func(file string) bool { return file == k.File })
	}
	for _, file := range files {
		s.events.harmed.add(s.ledger, KnownDamage{Damage: Damage{File: file, Problem: "it is missing, or not what was written"}, Met: now, Again: now})
	}
}

// spared reports whether all data damaged by d has another copy with no known damage. places says where the records of
// d's stream are. counts says whether the object of a pack is accepted as a copy.
func (s *instance) spared(d *KnownDamage, places []PlaceInfo, counts func(*cold.Tier, uint64) bool) bool {
	inBucket := func(pack uint64) bool { return s.cold != nil && counts(s.cold, pack) }
	if d.First != 0 {
		met := slices.DeleteFunc(slices.Clone(places), func(p PlaceInfo) bool { return p.Last < d.First || p.First > d.Last })
		return len(met) > 0 && !slices.ContainsFunc(met, func(p PlaceInfo) bool {
			return p.Tier == "" || p.Tier == TierCold && !inBucket(p.Pack)
		})
	}
	if path.Dir(d.File) == snapshot.Dir || cold.IsSnapshot(d.File) {
		return false // the number in its name is not the id of a pack
	}
	id, spared, file := idIn(d.File), false, uint64(0)
	s.ledger.Read(func(c *catalog.Catalog) {
		if path.Dir(d.File) == journal.Dir {
			f, _ := c.File(id)
			id = f.Pack
		}
		p, known := c.PackFile(id)
		if hot, _ := c.File(p.File); known && path.Dir(d.File) != journal.Dir && hot.Pack == id {
			file = p.File
		}
		spared = known && (d.File != warm.Name(id) && !p.Evicted && s.tier.Sound(id) ||
			!d.isInBucket() && p.Uploaded && inBucket(id))
	})
	f := s.journal.Hot(file)
	return spared || file != 0 && f != nil && f.State() != read.StateMissing &&
		!slices.ContainsFunc(s.events.harmed.all(), func(k harm) bool { return k.File == f.Name() })
}

// acted passes on an action of the coordinator. If the action found damage in a hot file, acted has the file scanned to
// learn which records are damaged.
func (s *writer) acted(e coordinator.Event) {
	if len(e.GivenUp) > 0 {
		var lost []MissingRecords
		s.ledger.Read(func(c *catalog.Catalog) { lost = missingAt(c, e.GivenUp, journal.FileName(e.Action.File)) })
		s.events.emit(Event{
			Kind: EventDamage, File: e.Action.File, Err: missingError(lost),
			Detail: "missing records are marked as lost, because their damaged file also holds deleted records and must be " +
				"removed; they can still be repaired from a backup",
		})
		return
	}
	if f := s.journal.Hot(e.Action.File); f != nil && errors.Is(e.Err, segment.ErrDamaged) {
		_ = s.journal.Sealer.TellDamage(f) // e already reports a file that cannot be read at all
	}
	s.events.coordinator(e)
}

// NoteDamage adds damage to the list of Damaged. It is for damage that another program found in the same directory, or
// that was known when the store was last open.
func (s *Store) NoteDamage(found []KnownDamage) {
	in := s.instance()
	for _, d := range found {
		switch id := idIn(d.File); {
		case in.renews(d.File):
			continue
		case d.File == warm.Name(id):
			in.tier.Doubt(id) // the bucket may have it
		case d.isInBucket():
			in.doubtObject(id, d.File)
		}
		in.events.damage(d, in.events.emit)
	}
}

// doubtObject has the mover check an object, and upload it again if the pack is on the disk. Until then the object does
// not count as a copy.
func (s *instance) doubtObject(pack uint64, key string) {
	m := s.mover
	if m == nil {
		return
	}
	is := false
	s.ledger.Read(func(c *catalog.Catalog) {
		at := c.Location(pack)
		is = at.Uploaded && cold.Key(at.Claim, pack) == key
	})
	if is {
		m.Bucket.Packs.Judge(pack, false)
		m.Copies.Distrust()
		m.Wake()
	}
}

// NoteIntact records that everything on the disk has been verified since the given time, and everything in the bucket
// too if cold is true. Damage there that was not found again is removed from the list of Damaged. After Store.Verify
// this call is not needed.
func (s *Store) NoteIntact(since time.Time, cold bool) {
	s.instance().events.harmed.forget(func(k *harm) bool { return k.Again.Before(since) && (cold || !k.isInBucket()) })
}

// Mended reports whether damage has been repaired or no longer matters: the file or object was removed, was replaced by
// an intact one, or was read again and is intact; or the records were trimmed or deleted. Damage that Verify reports
// can be repaired by the time Verify returns, because the store repairs what it can at once.
//
// False means that the damage may still exist. Mended does not read the file itself; Verify does.
func (s *Store) Mended(d Damage) bool { return s.instance().mended(d) }

func (s *instance) mended(d Damage) bool {
	dir, _ := path.Split(d.File)
	id := idIn(d.File)
	switch {
	case trimmed(s.journal, s.ledger, d):
		return true
	case dir == snapshot.Dir+"/":
		entries, err := s.fs.List(snapshot.Dir)
		return err == nil && !slices.ContainsFunc(entries, func(e fsys.Entry) bool { return dir+e.Name == d.File })
	case cold.IsSnapshot(d.File):
		m := s.mover
		return m != nil && m.Bucket.Head.State().Replaced(d.File)
	case id == 0:
		return false
	case dir == "journal/":
		return !slices.ContainsFunc(s.journal.Files(), func(f *journal.File) bool { return f.ID == id })
	}
	var p PackInfo
	s.ledger.Read(func(c *catalog.Catalog) { p, _ = packWithoutRuns(c, id) })
	switch {
	case p.ID != id, p.LiveBytes == 0:
		return true
	case d.File == p.Path:
		return !p.Local || s.locator.Warm.Settled(id)
	case d.File == p.Key:
		return s.locator.Cold != nil && s.locator.Cold.Settled(id)
	}
	return true // it is another object
}

// idIn is the id in the name of a hot file, a pack or an object, 0 if there is none.
func idIn(file string) uint64 {
	name, _, _ := strings.Cut(path.Base(file), ".")
	// In the name of an object, the id follows the claim.
	id, err := strconv.ParseUint(name[strings.LastIndexByte(name, '-')+1:], 16, 64)
	if err != nil {
		return 0
	}
	return id
}
