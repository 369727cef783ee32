package aof

import (
	"slices"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/locator"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// Tier is where records are read from.
type Tier string

// The tiers, the fastest first.
const (
	TierHot  Tier = "hot"  // a journal file
	TierWarm Tier = "warm" // a pack on the disk
	TierCold Tier = "cold" // the object of a pack, in the bucket
)

// PlaceInfo describes where a range of a stream's records is stored. Records can be in several tiers at once: a journal
// file stays for a while after it was compressed into a pack, and so does a pack after it was uploaded.
type PlaceInfo struct {
	First, Last Seq
	Newest      time.Time // no record of the range has a later time
	// Bytes is the size of the range's frames before compression. If the file or pack has further records of the stream,
	// Bytes is the range's share, by number of records.
	Bytes int64

	Tier   Tier   // from which they are read; "" if they cannot be
	Damage string // why they cannot be read; "" unless Tier is ""
	File   uint64 // the journal file that holds them; 0 if there is none
	Pack   uint64 // the pack that holds them; 0 if there is none
	Path   string // the file they are read from, relative to the store's directory; "" if none on the disk
	Key    string // of the pack's object; "" if the bucket does not have these records
}

// Places lists the files, packs and objects that hold the stream's records, from the oldest to the newest that can be
// read, without a gap. For a deleted stream it returns nil. The cost grows with the number of files and packs that have
// records of this stream, and does not depend on other files and packs.
//
// Places reads no records, so it shows damage only if the damage has already been found, or if a file is missing.
func (st *Stream) Places() []PlaceInfo {
	st = st.current()
	return st.store.places(st.lane, st.store.events.harmed.of(st.lane.Ordinal))
}

// Places is like [Stream.Places] for a stream of the view. It returns ErrNotFound if there is no such stream.
func (v *View) Places(name string) ([]PlaceInfo, error) {
	_, lane, err := v.state(name)
	if err != nil {
		return nil, err
	}
	harm := slices.DeleteFunc(slices.Clone(v.report.Damage), func(d Damage) bool { return d.Stream != name || d.First == 0 })
	return v.places(lane, harm), nil
}

func (l *readState) places(lane *journal.Lane, harm []Damage) []PlaceInfo {
	for {
		m := residence{journal: l.journal, lane: lane, harm: harm}
		_, durable, _ := l.journal.Bounds(lane)
		m.runs = lane.Runs()
		// Look at the packs after the hot files: records that have left the hot files since are in a pack.
		if !m.look(l.ledger, l.locator) {
			continue
		}
		if m.gone {
			return nil
		}
		return m.from(lane.First(), durable) // First is read last: records trimmed meanwhile may be nowhere
	}
}

// residence is where the records of a stream are at one moment.
type residence struct {
	journal *journal.Journal
	lane    *journal.Lane
	runs    []read.Run // in the order of their seqs, as are packs
	packs   []packPlace
	harm    []Damage        // to records of the stream
	missing []catalog.Range // records that no copy has
	gone    bool            // the stream was deleted
}

// packPlace is where a segment of the stream is.
type packPlace struct {
	catalog.PackRun
	at   catalog.Location
	from locator.Copy
}

// look finds the packs of the stream. It returns false if a pack was moved or dropped during the search.
func (m *residence) look(l *ledger.Ledger, loc *locator.Locator) bool {
	l.Read(func(c *catalog.Catalog) {
		state, known := c.ByOrdinal(m.lane.Ordinal)
		m.gone = !known || state.Deleted
		m.packs = make([]packPlace, len(state.Segments))
		for i, run := range state.Segments {
			m.packs[i] = packPlace{PackRun: run, at: c.Location(run.Pack)}
		}
		open, givenUp := c.MissingOf(m.lane.Ordinal)
		m.missing = catalog.Joined(append(open, givenUp...))
	})
	for i := range m.packs {
		p := &m.packs[i]
		if p.from = loc.Nearest(p.Pack, p.at); p.from != locator.Nowhere {
			continue
		}
		same := false
		l.Read(func(c *catalog.Catalog) {
			_, known := c.PackFile(p.Pack)
			same = known && c.Location(p.Pack) == p.at
		})
		if !same {
			return false
		}
	}
	return true
}

// from describes the records first..last.
func (m *residence) from(first, last uint64) (all []PlaceInfo) {
	for runs, packs := m.runs, m.packs; first <= last; {
		for len(runs) > 0 && runs[0].Last < first {
			runs = runs[1:]
		}
		for len(packs) > 0 && packs[0].Last < first {
			packs = packs[1:]
		}
		end := last
		var run *read.Run
		var pack *packPlace
		if len(runs) > 0 && within(runs[0].First, runs[0].Last, first, &end) {
			run = &runs[0]
		}
		if len(packs) > 0 && within(packs[0].First, packs[0].Last, first, &end) {
			pack = &packs[0]
		}
		all = append(all, m.place(first, end, run, pack))
		first = all[len(all)-1].next()
	}
	return all
}

func (p *PlaceInfo) next() uint64 { return uint64(p.Last) + 1 }

// within reports whether the range first..last contains seq, and lowers end to the last seq for which the answer is the
// same. The range must not end before seq.
func within(first, last, seq uint64, end *uint64) bool {
	if first > seq {
		*end = min(*end, first-1)
		return false
	}
	*end = min(*end, last)
	return true
}

// place describes the records from first up to end, or up to where damage to them begins or ends. run and pack hold the
// records; either or both may be nil.
func (m *residence) place(first, end uint64, run *read.Run, pack *packPlace) PlaceInfo {
	harmed := map[string]string{} // the problem of each damaged copy, by its name
	for _, d := range m.harm {
		if uint64(d.Last) >= first && within(uint64(d.First), uint64(d.Last), first, &end) {
			harmed[d.File] = d.Problem
		}
	}
	isMissing := false
	for _, r := range m.missing {
		isMissing = isMissing || r.Last >= first && within(r.First, r.Last, first, &end)
	}
	p := PlaceInfo{First: Seq(first), Last: Seq(end), Damage: "no file holds these records"}
	if pack != nil {
		p.Newest, p.Bytes = time.UnixMilli(pack.Newest), share(pack.Len, first, end, pack.First, pack.Last)
		p.Pack = pack.Pack
		if pack.at.Uploaded {
			p.Key = cold.Key(pack.at.Claim, pack.Pack)
		}
		name := warm.Name(pack.Pack)
		local, far := harmed[name], harmed[p.Key]
		switch {
		case pack.from == locator.Nowhere:
			p.Damage = name + ": the pack is missing or is not what it should be"
		case pack.from == locator.Here && local == "":
			p.Tier, p.Path, p.Damage = TierWarm, name, ""
		case p.Key == "":
			p.Damage = name + ": " + local
		case far != "":
			p.Damage = p.Key + ": " + far
		default:
			p.Tier, p.Damage = TierCold, ""
		}
	}
	if run != nil {
		p.Newest, p.Bytes = time.UnixMilli(run.Newest), share(m.journal.Records.RunBytes(&m.lane.Stream, *run), first, end, run.First, run.Last)
		name := run.File.Name()
		problem := harmed[name]
		if run.File.State() == read.StateMissing {
			problem = "the file is missing or is not what it should be"
		} else {
			p.File = run.File.ID
		}
		if problem == "" {
			p.Tier, p.Path, p.Damage = TierHot, name, ""
		} else if p.Tier == "" {
			p.Damage = name + ": " + problem
		}
	}
	if isMissing {
		p.Tier, p.Path, p.Damage = "", "", noCopy
	}
	return p
}

// share returns the part of bytes that falls to records first..last, if bytes is the size of records from..to.
func share(bytes int64, first, last, from, to uint64) int64 {
	if first == from && last == to {
		return bytes
	}
	return int64(float64(bytes) * float64(last+1-first) / float64(to+1-from))
}
