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

// mostHarmed is how much damage is remembered. Verify reports all there is.
const mostHarmed = 1000

// writeCounts is for how long a write is remembered that failed.
const writeCounts = 24 * time.Hour

// KnownDamage is damage that somebody has met and that may still be there.
type KnownDamage struct {
	Damage
	Met    time.Time // when it was met first
	Again  time.Time // and last
	Spared bool      // nothing is lost: all that is damaged has another copy, and no damage to that is known
	Write  bool      // a write failed. Every acknowledged record is there. It counts for a day
}

// isSame reports whether d is damage that is known already: to records of the same stream in the same file, or if these are not known, to the same bytes.
func (k *KnownDamage) isSame(d *KnownDamage) bool {
	switch {
	case k.File != d.File || k.Stream != d.Stream || k.Write != d.Write:
		return false
	case k.First != 0 && d.First != 0:
		return k.First <= d.Last && d.First <= k.Last
	}
	return k.First == d.First && k.Offset == d.Offset && k.Problem == d.Problem
}

// isInBucket reports whether an object is damaged.
func (k *KnownDamage) isInBucket() bool { return strings.HasPrefix(k.File, "packs/") }

// harmed remembers which copies of which records are damaged, as far as somebody has met that.
type harmed struct {
	mu    sync.Mutex
	known []harm
	times uint64 // how often some was met
}

type harm struct {
	ordinal uint32
	last    uint64 // of these times, when it was met last
	KnownDamage
}

// add remembers damage, and reports whether it is news.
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
			k.First, k.Last = min(k.First, d.First), max(k.Last, d.Last) // a reader meets what lies behind the record where it began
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

// forget forgets damage that is over.
func (h *harmed) forget(over func(*harm) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.known = slices.DeleteFunc(h.known, func(k harm) bool { return over(&k) })
}

// began returns what read wants to know of when somebody began to read everything.
func (h *harmed) began() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.times
}

// read forgets what was not met again since then by somebody who has read everything, in the bucket too if that is true.
func (h *harmed) read(began uint64, bucket bool) {
	h.forget(func(k *harm) bool { return k.last <= began && (bucket || !k.isInBucket()) })
}

// all returns what is remembered, in the order in which it was met.
func (h *harmed) all() []harm {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.known)
}

// mended forgets damage to a pack when an event says that its file or its object is a new one.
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

// Damaged lists the damage that was met and is still there, in the order in which it was met: by whoever reads, by Verify, by a backup, or by
// what the store does in the background. It reads nothing that it lists, so there may be more: Verify finds all.
//
// It is over when the file or the object has gone or was replaced, when nobody can ask for the records any more, and when Verify has read
// everything and not met it again.
func (s *Store) Damaged() (left []KnownDamage) {
	places := map[uint32][]PlaceInfo{}
	for _, k := range s.damaged() {
		if _, looked := places[k.ordinal]; !looked && k.First != 0 {
			if st := s.handleOf(k.ordinal); st != nil {
				places[k.ordinal] = st.Places()
			}
		}
		k.Spared = s.spared(&k.KnownDamage, places[k.ordinal])
		left = append(left, k.KnownDamage)
	}
	return left
}

// damaged is Damaged without a look for other copies.
func (s *Store) damaged() (left []harm) {
	h, now := &s.events.harmed, s.opts.Now()
	s.doubted(now)
	missing := s.Missing()
	h.lack(s.ledger, missing, now)
	isGivenUp := func(d *Damage) bool {
		return slices.ContainsFunc(missing, func(m MissingRecords) bool { return m.settles(d) })
	}
	for _, k := range h.all() {
		if s.isOver(&k, now) || isGivenUp(&k.Damage) {
			h.forget(func(other *harm) bool { return *other == k })
			continue
		}
		left = append(left, k)
	}
	return left
}

// lack adds the records that are missing, as far as nobody has met that and they were not given up.
func (h *harmed) lack(l *ledger.Ledger, missing []MissingRecords, now time.Time) {
	known := h.all()
	for _, m := range missing {
		if !m.GivenUp && !slices.ContainsFunc(known, func(k harm) bool { some, _ := m.holds(&k.Damage); return some }) {
			h.add(l, KnownDamage{Damage: m.damage(), Met: now, Again: now})
		}
	}
}

func (s *Store) isOver(k *harm, now time.Time) bool {
	if k.Write {
		return now.Sub(k.Met) >= writeCounts
	}
	return k.ordinal != 0 && s.handleOf(k.ordinal) == nil || s.Mended(k.Damage) // there may be a new stream of that name
}

// doubted adds the packs and objects that somebody has found not to be what was written, unless something more exact is known.
func (s *Store) doubted(now time.Time) {
	files := []string{}
	for _, pack := range s.tier.Doubted() {
		files = append(files, warm.Name(pack))
	}
	if s.cold != nil {
		s.ledger.Read(func(c *catalog.Catalog) {
			for _, pack := range s.cold.Doubted() {
				if at := c.Place(pack); at.Uploaded {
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

// spared reports whether all that is damaged has another copy with no damage that is known. places are those of the stream.
func (s *Store) spared(d *KnownDamage, places []PlaceInfo) bool {
	if d.First != 0 {
		met := slices.DeleteFunc(slices.Clone(places), func(p PlaceInfo) bool { return p.Last < d.First || p.First > d.Last })
		return len(met) > 0 && !slices.ContainsFunc(met, func(p PlaceInfo) bool { return p.Tier == "" })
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
			!d.isInBucket() && p.Uploaded && s.cold != nil && s.cold.Sound(id))
	})
	f := s.journal.Hot(file)
	return spared || file != 0 && f != nil && f.State() != read.StateMissing &&
		!slices.ContainsFunc(s.events.harmed.all(), func(k harm) bool { return k.File == f.Name() })
}

// acted passes on what the coordinator did. If a hot file could not be read for it, that is gone over to know which records are damaged.
func (s *Store) acted(e coordinator.Event) {
	if len(e.GivenUp) > 0 {
		var lost []MissingRecords
		s.ledger.Read(func(c *catalog.Catalog) { lost = missingAt(c, e.GivenUp, journal.FileName(e.Action.File)) })
		s.events.emit(Event{
			Kind: EventDamage, File: e.Action.File, Err: missingError(lost),
			Detail: "missing records are given up, because their damaged file also holds deleted records and has to go; a backup can still mend them",
		})
		return
	}
	if f := s.journal.Hot(e.Action.File); f != nil && errors.Is(e.Err, segment.ErrDamaged) {
		_ = s.journal.TellDamage(f) // what cannot be read at all is in e
	}
	s.events.coordinator(e)
}

// NoteDamage adds to Damaged what another program has met that reads the same directory, or what was known when the store was last open.
func (s *Store) NoteDamage(found []KnownDamage) {
	for _, d := range found {
		switch id := idIn(d.File); {
		case s.renews(d.File):
			continue
		case d.File == warm.Name(id):
			s.tier.Doubt(id) // the bucket may have it
		case d.isInBucket():
			s.doubtObject(id, d.File)
		}
		s.events.damage(d, s.events.emit)
	}
}

// doubtObject has an object looked into, and put again if the pack is here. Until then it counts for no copy.
func (s *Store) doubtObject(pack uint64, key string) {
	m := s.coordinator.Mover()
	if m == nil {
		return
	}
	is := false
	s.ledger.Read(func(c *catalog.Catalog) {
		at := c.Place(pack)
		is = at.Uploaded && cold.Key(at.Claim, pack) == key
	})
	if is {
		m.Bucket.Packs.Judge(pack, false)
		m.Copies.Distrust()
		m.Wake()
	}
}

// NoteIntact says that everything on the disk was read since then, and in the bucket too if cold is true: damage that was not met again is over.
// Verify does so itself.
func (s *Store) NoteIntact(since time.Time, cold bool) {
	s.events.harmed.forget(func(k *harm) bool { return k.Again.Before(since) && (cold || !k.isInBucket()) })
}

// Mended reports whether damage that was found is over: the file or the object has gone, or a whole one took its place; or it was read again
// and is whole; or nobody can ask for the records any more. What Verify reports can be over by the time it returns, because the store repairs
// what it can at once. False says that the damage may still be there: Verify reads everything again. It reads nothing of the file itself.
func (s *Store) Mended(d Damage) bool {
	dir, _ := path.Split(d.File)
	id := idIn(d.File)
	switch {
	case trimmed(s.journal, s.ledger, d):
		return true
	case dir == snapshot.Dir+"/":
		entries, err := s.fs.List(snapshot.Dir)
		return err == nil && !slices.ContainsFunc(entries, func(e fsys.Entry) bool { return dir+e.Name == d.File })
	case cold.IsSnapshot(d.File):
		m := s.coordinator.Mover()
		return m != nil && m.Bucket.Head.State().Replaced(d.File)
	case id == 0:
		return false
	case dir == "journal/":
		for f := range s.FilesAfter(id - 1) {
			return f.ID != id
		}
		return true
	}
	for p := range s.PacksAfter(id - 1) {
		switch {
		case p.ID != id, p.LiveBytes == 0:
			return true
		case d.File == p.Path:
			return !p.Local || s.below.Warm.Settled(id)
		case d.File == p.Key:
			return s.below.Cold != nil && s.below.Cold.Settled(id)
		}
		return true // it is another object
	}
	return true
}

// idIn is the id in the name of a hot file, a pack or an object, 0 if there is none.
func idIn(file string) uint64 {
	name, _, _ := strings.Cut(path.Base(file), ".")
	id, err := strconv.ParseUint(name[strings.LastIndexByte(name, '-')+1:], 16, 64) // behind the claim of an object
	if err != nil {
		return 0
	}
	return id
}
