package catalog

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"unicode/utf8"
)

// streams is what a Log knows of streams.
type streams struct {
	owner       *owner
	nextOrdinal uint32
	unnamed     []ordinals               // see Unnamed
	byOrdinal   pages[uint32, stream]    // live streams, and deleted ones while a pack holds some of them
	names       table[string, uint32]    // ordinals of the live streams
	sorted      *atomic.Pointer[[]Named] // names, sorted on demand; replaced whenever names changes
	limits      table[uint32, Limits]    // of the live streams that have their own
	marks       table[uint32, trimMark]  // of the live streams
	lastMarked  uint64                   // no mark has a later place
	words       int                      // bytes of the names and options of all in byOrdinal
}

// stream is one stream's entry. Only its owner may change it, and no element of segments is ever overwritten. So clones
// and readers can share the entry.
type stream struct {
	ordinal   uint32
	deleted   bool
	name      string
	createdMs int64
	options   []byte
	first     uint64    // the trim point: records below it are gone; at least 1
	segments  []PackRun // in packs that are not dropped, in the order of their seqs
	owner     *owner
}

func newStreams() streams {
	return streams{
		owner:       new(owner),
		nextOrdinal: 1,
		byOrdinal:   newPages[uint32, stream](),
		names:       table[string, uint32]{place: placeName},
		sorted:      new(atomic.Pointer[[]Named]),
		limits:      table[uint32, Limits]{place: placeOrdinal},
		marks:       table[uint32, trimMark]{place: placeOrdinal},
	}
}

func (s *streams) clone() streams {
	s.unnamed = slices.Clip(s.unnamed)
	twin := *s
	s.owner, twin.owner = new(owner), new(owner) // both now copy an entry before they first change it
	return twin
}

// NextOrdinal returns the only ordinal the next stream may get. The first is 1; none is given twice.
func (s *streams) NextOrdinal() uint32 { return s.nextOrdinal }

// Len returns the number of live streams.
func (s *streams) Len() int { return s.names.size }

// Named is the name of a live stream.
type Named struct {
	Name    string
	Ordinal uint32
}

// Names returns the names of the live streams, sorted. The list belongs to the catalog.
func (s *streams) Names() []Named { return s.NamesAfter("") }

// NamesAfter returns the names of the live streams that sort after last. The list belongs to the catalog. It is sorted
// at the first call after a stream was created or deleted, so a page of names stays cheap among many streams.
func (s *streams) NamesAfter(last string) []Named {
	all := s.sorted.Load()
	if all == nil { // concurrent callers build the same list
		names := make([]Named, 0, s.names.size)
		for name, ordinal := range s.names.all() {
			names = append(names, Named{name, ordinal})
		}
		slices.SortFunc(names, func(a, b Named) int { return strings.Compare(a.Name, b.Name) })
		all = &names
		s.sorted.Store(all)
	}
	at, found := slices.BinarySearchFunc(*all, last, func(n Named, name string) int { return strings.Compare(n.Name, name) })
	if found {
		at++
	}
	return slices.Clip((*all)[at:])
}

// Limits returns a stream's own limits. If own is false, the stream has the store's.
func (s *streams) Limits(ordinal uint32) (l Limits, own bool) { return s.limits.get(ordinal) }

// LimitedCount is the number of live streams that have limits of their own.
func (s *streams) LimitedCount() int { return s.limits.size }

// Live reports whether the run holds a record that can still be read.
func (s *streams) Live(r Run) bool {
	st, ok := s.byOrdinal.get(r.Ordinal)
	return ok && st.live(r.Last)
}

// ordinals is the interval [first, next).
type ordinals struct{ first, next uint32 }

// Unnamed reports whether the stream existed but its Created decision is lost, so that nothing else is known of it.
func (s *streams) Unnamed(ordinal uint32) bool {
	return slices.ContainsFunc(s.unnamed, func(o ordinals) bool { return o.first <= ordinal && ordinal < o.next })
}

// Gone reports whether a stream was made and deleted, also when nothing of it is kept any more.
func (s *streams) Gone(ordinal uint32) bool {
	if st, ok := s.byOrdinal.get(ordinal); ok {
		return st.deleted
	}
	return ordinal < s.nextOrdinal && !s.Unnamed(ordinal)
}

// knows reports whether a stream is live, or deleted and held by a pack.
func (s *streams) knows(ordinal uint32) bool {
	_, ok := s.byOrdinal.get(ordinal)
	return ok
}

// begins returns the trim point of a live stream.
func (s *streams) begins(ordinal uint32) (first uint64, live bool) {
	st, ok := s.byOrdinal.get(ordinal)
	if !ok || st.deleted {
		return 0, false
	}
	return st.first, true
}

// live reports whether a run of s that ends with last still holds a record that can be read.
func (s *stream) live(last uint64) bool { return !s.deleted && last >= s.first }

// liveNames appends the name of a run's stream, if the run has a readable record and names has fewer than most.
func (s *streams) liveNames(names []string, most int, ordinal uint32, last uint64) []string {
	if len(names) == most { // there may be very many more runs
		return names
	}
	if st, ok := s.byOrdinal.get(ordinal); ok && st.live(last) && !IsState(st.name) {
		return append(names, st.name)
	}
	return names
}

// edit returns the entry of a known stream for changing; s owns it from then on.
func (s *streams) edit(ordinal uint32) *stream {
	st, _ := s.byOrdinal.get(ordinal)
	if st.owner == s.owner {
		return st
	}
	own := *st
	own.owner = s.owner
	own.segments = slices.Clip(own.segments) // spare capacity may belong to the other owner
	s.byOrdinal.set(s.owner, ordinal, &own)
	return &own
}

// CheckName says why name cannot be a stream's name, or nothing when it can.
func CheckName(name string) (why string) {
	switch {
	case name == "":
		return "the name is empty"
	case len(name) > MaxName:
		return fmt.Sprintf("the name has %d bytes, more than %d", len(name), MaxName)
	case !utf8.ValidString(name):
		return "the name is not valid UTF-8"
	case strings.IndexByte(name, 0) >= 0:
		return "the name contains a NUL"
	}
	return ""
}

func (s *streams) checkCreated(d Created) (why string) {
	if why := CheckName(d.Name); why != "" && (!IsState(d.Name) || d.Own) {
		return why
	}
	if other, ok := s.names.get(d.Name); ok {
		return fmt.Sprintf("stream %d has this name", other)
	}
	switch {
	case s.nextOrdinal == math.MaxUint32:
		return "all ordinals have been given"
	case d.Ordinal != s.nextOrdinal:
		return fmt.Sprintf("the next ordinal is %d", s.nextOrdinal)
	case len(d.Options) > MaxOptions:
		return fmt.Sprintf("the options have %d bytes, more than %d", len(d.Options), MaxOptions)
	}
	if !d.Own && d.Limits != (Limits{}) {
		return "limits that are not the stream's own"
	}
	return d.Limits.malformed()
}

// checkKnown says why the ordinal is not that of a live stream.
func (s *streams) checkKnown(ordinal uint32) (why string) {
	st, ok := s.byOrdinal.get(ordinal)
	switch {
	case ordinal == 0 || ordinal >= s.nextOrdinal:
		return fmt.Sprintf("there never was a stream %d", ordinal)
	case !ok || st.deleted:
		return fmt.Sprintf("stream %d is deleted", ordinal)
	}
	return ""
}

func (s *streams) checkTrimmed(d Trimmed) (why string) {
	if why := s.checkKnown(d.Ordinal); why != "" {
		return why
	}
	if st, _ := s.byOrdinal.get(d.Ordinal); d.First <= st.first {
		return fmt.Sprintf("the stream already begins at %d", st.first)
	}
	return ""
}

func (s *streams) checkLimited(d Limited) (why string) {
	if why := s.checkKnown(d.Ordinal); why != "" {
		return why
	}
	if !d.Own && d.Limits != (Limits{}) {
		return "limits that are not the stream's own"
	}
	return d.Limits.malformed()
}

func (s *streams) applyCreated(d Created) {
	s.nextOrdinal++
	s.names.set(s.owner, d.Name, d.Ordinal)
	s.sorted = new(atomic.Pointer[[]Named]) // clones keep the old list
	s.put(&stream{
		ordinal: d.Ordinal, name: strings.Clone(d.Name), createdMs: d.TimeMs, options: cloneBytes(d.Options), first: 1, owner: s.owner,
	})
	if d.Own {
		s.limits.set(s.owner, d.Ordinal, d.Limits)
	}
}

func (s *streams) applyLimited(d Limited) {
	if d.Own {
		s.limits.set(s.owner, d.Ordinal, d.Limits)
	} else if _, own := s.limits.get(d.Ordinal); own {
		s.limits.remove(s.owner, d.Ordinal)
	}
}

// put adds the entry of a stream that has none.
func (s *streams) put(st *stream) {
	s.words += st.words()
	s.byOrdinal.set(s.owner, st.ordinal, st)
}

// words is how many bytes its name and options have.
func (s *stream) words() int { return len(s.name) + len(s.options) }

// end sets the name of a live stream free.
func (s *streams) end(st *stream) {
	s.names.remove(s.owner, st.name)
	s.sorted = new(atomic.Pointer[[]Named])
	if _, own := s.limits.get(st.ordinal); own {
		s.limits.remove(s.owner, st.ordinal)
	}
	if _, marked := s.marks.get(st.ordinal); marked {
		s.marks.remove(s.owner, st.ordinal)
	}
	st.deleted = true
}

// forgetIfGone removes the entry of a deleted stream that has no segment left, and appends it to forgotten. This has
// nothing to do with Store.Forget: hot files may still hold records of the stream, and its name.
func (s *streams) forgetIfGone(st *stream, forgotten []*stream) []*stream {
	if !st.deleted || len(st.segments) > 0 {
		return forgotten
	}
	s.words -= st.words()
	s.byOrdinal.remove(s.owner, st.ordinal)
	return append(forgotten, st)
}
