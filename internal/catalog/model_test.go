package catalog

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/aof2/aof/test/kit/testsize"
)

// model is the catalog done naively: it keeps plain lists, derives everything from them at each
// question, and copies all of itself for a clone.
type model struct {
	given   uint32 // ordinals given so far
	streams map[uint32]*modelStream
	files   []Sealed
	carried map[uint32]State
	cut     uint64            // pack ids given so far
	packs   []Packed          // in the order of their ids
	packed  map[uint64]uint64 // from a file in files to its pack in packs
	modelMerged
	modelBucket
	modelLeftovers
	modelLives
	givenUp map[record]bool
}

type modelStream struct {
	created Created
	first   uint64
	next    uint64
	deleted bool
	own     bool
	limits  Limits
}

func newModel() *model {
	return &model{
		streams: map[uint32]*modelStream{}, carried: map[uint32]State{}, packed: map[uint64]uint64{},
		modelMerged: modelMerged{oldest: map[uint64]uint64{}, former: map[uint64][]modelFormer{}},
		modelBucket: modelBucket{objects: map[uint64]modelObject{}, retired: map[uint64]uint64{}},
		givenUp:     map[record]bool{},
	}
}

func (m *model) clone() *model {
	c := &model{given: m.given, streams: map[uint32]*modelStream{}, files: slices.Clone(m.files), cut: m.cut}
	c.packs, c.packed = slices.Clone(m.packs), maps.Clone(m.packed)
	c.modelMerged = modelMerged{m.skipped, maps.Clone(m.oldest), maps.Clone(m.former)}
	for o, s := range m.streams {
		twin := *s
		c.streams[o] = &twin
	}
	c.carried, c.givenUp = maps.Clone(m.carried), maps.Clone(m.givenUp)
	c.modelLives = modelLives{slices.Clone(m.began)}
	c.modelLeftovers = modelLeftovers{m.died, maps.Clone(m.since)}
	c.modelBucket = modelBucket{slices.Clone(m.terms), m.after, m.owed, m.changed, maps.Clone(m.objects), maps.Clone(m.retired)}
	return c
}

func (m *model) runs(ordinal uint32) (runs []FileRun) {
	for _, f := range m.files {
		for _, r := range f.Runs {
			if r.Ordinal == ordinal {
				runs = append(runs, FileRun{f.File, r.First, r.Last, r.Newest})
			}
		}
	}
	return runs
}

func (m *model) live(ordinal uint32, last uint64) bool {
	s := m.streams[ordinal]
	return s != nil && !s.deleted && last >= s.first
}

func (m *model) liveRuns(f Sealed) (live int) {
	for _, r := range f.Runs {
		if m.live(r.Ordinal, r.Last) {
			live++
		}
	}
	return live
}

func (m *model) index(file uint64) int {
	return slices.IndexFunc(m.files, func(f Sealed) bool { return f.File == file })
}

func (m *model) forget() {
	for o, s := range m.streams {
		if s.deleted && len(m.runs(o)) == 0 && len(m.segments(o)) == 0 {
			delete(m.streams, o)
		}
	}
}

// legal judges by the rules alone. Names and options are always well formed here.
func (m *model) legal(d Decision) bool {
	live := func(o uint32) bool { return m.streams[o] != nil && !m.streams[o].deleted }
	switch d := d.(type) {
	case Created:
		for _, s := range m.streams {
			if s.created.Name == d.Name && !s.deleted {
				return false
			}
		}
		return d.Ordinal == m.given+1 && legalLimits(d.Own, d.Limits)
	case Deleted:
		return live(d.Ordinal)
	case Limited:
		return live(d.Ordinal) && legalLimits(d.Own, d.Limits)
	case Trimmed:
		return live(d.Ordinal) && d.First > m.streams[d.Ordinal].first
	case Sealed:
		for i, r := range d.Runs {
			if r.Ordinal == 0 || r.Ordinal > m.given || i > 0 && r.Ordinal <= d.Runs[i-1].Ordinal {
				return false
			}
			s := m.streams[r.Ordinal]
			if s != nil && (r.First < s.next || r.First > s.next && !s.deleted && !r.Gap) {
				return false
			}
		}
		return m.index(d.File) < 0
	case Recycled:
		return m.legalRecycled(d)
	case Packed:
		return m.legalPacked(d)
	case Dropped:
		return m.legalDropped(d)
	case Merged:
		return m.legalMerged(d)
	case GivenUp:
		return m.legalGivenUp(d)
	case Began:
		return d.Life > 0 && d.End > 0 && d.End >= m.last().First && d.Place >= d.End
	}
	return m.legalInBucket(d)
}

func (m *model) legalRecycled(d Recycled) bool {
	at := m.index(d.File)
	if at < 0 || m.liveRuns(m.files[at]) > 0 && m.packed[d.File] == 0 {
		return false
	}
	for i, st := range d.States {
		if st.Ordinal == 0 || st.Ordinal > m.given || i > 0 && st.Ordinal <= d.States[i-1].Ordinal {
			return false
		}
		s := m.streams[st.Ordinal]
		if s == nil || s.deleted {
			continue
		}
		last := FileRun{}
		for _, r := range m.runs(st.Ordinal) {
			last = r
		}
		if last.File != d.File || last.Last != s.next-1 || st.Last != s.next-1 {
			return false
		}
	}
	return true
}

func (m *model) apply(d Decision) {
	switch d := d.(type) {
	case Created:
		m.given++
		m.streams[d.Ordinal] = &modelStream{created: d, first: 1, next: 1, own: d.Own, limits: d.Limits}
	case Deleted:
		m.streams[d.Ordinal].deleted = true
		delete(m.carried, d.Ordinal)
	case Limited:
		m.streams[d.Ordinal].own, m.streams[d.Ordinal].limits = d.Own, d.Limits
	case Trimmed:
		m.streams[d.Ordinal].first = d.First
	case Sealed:
		m.files = append(m.files, d)
		for _, r := range d.Runs {
			delete(m.carried, r.Ordinal)
			if s := m.streams[r.Ordinal]; s != nil {
				s.next = r.Last + 1
			}
		}
	case Recycled:
		for _, st := range d.States {
			if s := m.streams[st.Ordinal]; s != nil && !s.deleted {
				m.carried[st.Ordinal] = st
			}
		}
		m.files = slices.Delete(slices.Clone(m.files), m.index(d.File), m.index(d.File)+1)
		delete(m.packed, d.File)
	case Packed:
		if m.cut++; d.Pack > m.cut {
			m.skipped, m.cut = m.cut, d.Pack
		}
		m.packs = append(m.packs, d)
		m.packed[d.File] = d.Pack
	case Dropped:
		m.packs = slices.DeleteFunc(slices.Clone(m.packs), func(p Packed) bool { return p.Pack == d.Pack })
		maps.DeleteFunc(m.packed, func(_, pack uint64) bool { return pack == d.Pack })
		m.drop(d.Pack)
	case Merged:
		m.merge(d)
	case GivenUp:
		m.giveUp(d)
	case Began:
		if d.Place > d.End && m.last() != (Life{First: d.End}) {
			m.began = append(m.began, Life{First: d.End})
		}
		m.began = append(m.began, Life{d.Life, d.Place})
	default:
		m.applyToBucket(d)
	}
	m.forget()
	m.remain(d)
}

// dump writes everything that can be asked of the model, in the form in which dump writes a catalog's.
func (m *model) dump(lastSeq uint64) string {
	var b strings.Builder
	fmt.Fprintln(&b, lastSeq, m.given+1)
	byName := map[string]StreamState{}
	for o := uint32(0); o <= m.given+1; o++ {
		s := m.streams[o]
		if s == nil {
			continue
		}
		state := StreamState{
			Ordinal: o, Deleted: s.deleted, Name: s.created.Name, CreatedMs: s.created.TimeMs,
			Options: s.created.Options, First: s.first, SealedNext: s.next, Runs: m.runs(o), Segments: m.segments(o),
			Carried: m.carried[o].State, CarriedLast: m.carried[o].Last,
		}
		fmt.Fprintf(&b, "%+v\n", state)
		if !s.deleted {
			fmt.Fprintln(&b, s.limits, s.own)
			byName[state.Name] = state
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		fmt.Fprintf(&b, "%+v\n", byName[name])
	}
	for _, f := range m.files {
		fmt.Fprintf(&b, "%+v %v\n", FileState{f, m.liveRuns(f), m.packed[f.File]}, m.liveRuns(f) == 0)
	}
	fmt.Fprintln(&b, m.missing())
	m.dumpPacks(&b)
	m.dumpLives(&b)
	return b.String()
}

func dump(c *Catalog) string {
	var b strings.Builder
	fmt.Fprintln(&b, c.LastSeq(), c.NextOrdinal())
	for o := uint32(0); o <= c.NextOrdinal(); o++ {
		if s, ok := c.ByOrdinal(o); ok {
			fmt.Fprintf(&b, "%+v\n", s)
			if limits, own := c.Limits(o); !s.Deleted {
				fmt.Fprintln(&b, limits, own)
			} else if own {
				fmt.Fprintln(&b, "limits of a deleted stream")
			}
		}
	}
	for s := range c.Streams() {
		if twin, ok := c.ByName(s.Name); !ok || !reflect.DeepEqual(twin, s) {
			fmt.Fprintf(&b, "by its name %+v %v\n", twin, ok)
		}
		fmt.Fprintf(&b, "%+v\n", s)
	}
	for f := range c.Files() {
		if twin, ok := c.File(f.File); !ok || !reflect.DeepEqual(twin, f) {
			fmt.Fprintf(&b, "by its id %+v %v\n", twin, ok)
		}
		fmt.Fprintf(&b, "%+v %v\n", f, c.Dead(f.File))
	}
	fmt.Fprintln(&b, missing(c))
	dumpPacks(&b, c)
	dumpLives(&b, c)
	return b.String()
}

// randomDecision mostly looks at the model for what could be legal, and then often spoils it.
func randomDecision(rng *rand.Rand, m *model) Decision {
	off := func(v uint64) uint64 { // v, or one of its neighbours
		if rng.IntN(8) == 0 {
			return v + 1 - uint64(rng.IntN(3))
		}
		return v
	}
	ordinal := uint32(rng.IntN(int(m.given)+1) + rng.IntN(2))
	own, limits := randomLimits(rng)
	switch k := rng.IntN(39); {
	case k == 38:
		return randomGivenUp(rng, m)
	case k < 3:
		name := string(rune('a' + rng.IntN(12)))
		return Created{uint32(off(uint64(m.given + 1))), name, rng.Int64() - rng.Int64(), []byte(strings.Repeat("o", 1+rng.IntN(3))), own, limits}
	case k > 36:
		return randomBegan(rng, m)
	case k > 35:
		return Limited{ordinal, own, limits}
	case k < 4:
		return Deleted{ordinal, rng.Int64()}
	case k < 8:
		first := uint64(rng.IntN(50))
		if s := m.streams[ordinal]; s != nil {
			first = s.first + uint64(rng.IntN(6))
		}
		return Trimmed{Ordinal: ordinal, First: first, TimeMs: rng.Int64()}
	case k < 12:
		return randomSealed(rng, m, off)
	case k < 16:
		return randomRecycled(rng, m, off)
	case k < 20:
		return randomPacked(rng, m, off)
	case k < 22:
		return randomDropped(rng, m, off)
	case k < 26:
		return randomMerged(rng, m, off)
	default:
		return randomInBucket(rng, m, off)
	}
}

// randomLimits are those of a stream, or none, or some that cannot be.
func randomLimits(rng *rand.Rand) (own bool, l Limits) {
	if rng.IntN(2) == 0 {
		return rng.IntN(20) == 0, l
	}
	l = Limits{int64(rng.IntN(3)), rng.Int64N(1 << 40), int64(rng.IntN(1000))}
	if rng.IntN(20) == 0 {
		l.MaxBytes = -1
	}
	return rng.IntN(20) > 0, l
}

func legalLimits(own bool, l Limits) bool {
	return (own || l == Limits{}) && l.MaxAgeMs >= 0 && l.MaxBytes >= 0 && l.MaxRecords >= 0
}

func randomSealed(rng *rand.Rand, m *model, off func(uint64) uint64) Sealed {
	d := Sealed{File: rng.Uint64()%40 + 1, DataEnd: 1 + rng.Int64N(100), Size: 100, Checksum: rng.Uint64()}
	d.IndexHash[rng.IntN(32)] = byte(rng.Uint32())
	for o := uint32(1); o <= m.given; o++ {
		if rng.IntN(3) > 0 {
			continue
		}
		r := Run{Ordinal: o, Gap: rng.IntN(8) == 0, First: 1 + rng.Uint64N(9), Newest: rng.Int64() - rng.Int64()}
		if s := m.streams[o]; s != nil {
			r.First = max(1, off(s.next))
		}
		r.Last = r.First + uint64(rng.IntN(4))
		d.Runs = append(d.Runs, r)
	}
	if len(d.Runs) > 1 && rng.IntN(10) == 0 {
		d.Runs[0], d.Runs[1] = d.Runs[1], d.Runs[0]
	}
	return d
}

func randomRecycled(rng *rand.Rand, m *model, off func(uint64) uint64) Recycled {
	if len(m.files) == 0 {
		return Recycled{File: 1}
	}
	f := m.files[rng.IntN(len(m.files))]
	for _, other := range m.files {
		if (m.liveRuns(other) == 0 || m.packed[other.File] != 0 && rng.IntN(2) == 0) && rng.IntN(3) > 0 {
			f = other
		}
	}
	d := Recycled{File: off(f.File)}
	for _, r := range f.Runs {
		if s := m.streams[r.Ordinal]; s != nil && s.next == r.Last+1 && rng.IntN(4) > 0 || rng.IntN(20) == 0 {
			d.States = append(d.States, State{r.Ordinal, off(r.Last), []byte(fmt.Sprint("at ", r.Last))})
		}
	}
	return d
}

// history folds random decisions into a catalog and a model, and compares the two after each.
// legal counts the decisions that were taken by their types, and the restores.
func history(t *testing.T, seed uint64, steps int, legal map[string]int) (illegal int) {
	rng := rand.New(rand.NewPCG(seed, 7))
	c, m := New(), newModel()
	type kept struct {
		c    *Catalog
		want string
	}
	var clones []kept
	for step := range steps {
		if rng.IntN(30) == 0 {
			original := kept{c, dump(c)}
			if c, m = restoreBoth(t, rng, c, m); c != original.c {
				clones = append(clones, original)
				legal["a restore"]++
			}
		}
		d := randomDecision(rng, m)
		ok := m.legal(d)
		if err := c.Apply(c.LastSeq()+1, d); (err == nil) != ok {
			t.Fatalf("seed %d step %d: %+v: legal %v, got %v", seed, step, d, ok, err)
		}
		if ok {
			legal[fmt.Sprintf("%T", d)]++
			m.owe(c.LastSeq(), d)
			m.apply(d)
			roundTripDecision(t, d)
		} else {
			illegal++
		}
		want := m.dump(c.LastSeq())
		if got := dump(c); got != want {
			t.Fatalf("seed %d step %d: after %+v\ngot  %s\nwant %s", seed, step, d, got, want)
		}
		c = roundTripSnapshot(t, c, want, rng.IntN(10) == 0)
		if rng.IntN(20) == 0 {
			clones = append(clones, kept{c.Clone(), want})
			divergeClone(t, rng, c.Clone(), m.clone())
		}
	}
	for _, k := range clones {
		if dump(k.c) != k.want {
			t.Fatalf("seed %d: a clone saw a later decision", seed)
		}
	}
	return illegal
}

// divergeClone takes a clone another way than its original; the original is compared afterwards.
func divergeClone(t *testing.T, rng *rand.Rand, c *Catalog, m *model) {
	for range 20 {
		d := randomDecision(rng, m)
		if err := c.Apply(c.LastSeq()+1, d); err == nil {
			m.owe(c.LastSeq(), d)
			m.apply(d)
		}
	}
	if got, want := dump(c), m.dump(c.LastSeq()); got != want {
		t.Fatalf("the clone went wrong:\ngot  %s\nwant %s", got, want)
	}
}

func roundTripDecision(t *testing.T, d Decision) {
	b := Encode([]byte("before"), d)[len("before"):]
	got, err := Decode(b)
	if err != nil || !reflect.DeepEqual(got, d) {
		t.Fatalf("%+v came back as %+v, %v", d, got, err)
	}
}

// roundTripSnapshot returns c itself, or at times the decoded one to go on with.
func roundTripSnapshot(t *testing.T, c *Catalog, want string, swap bool) *Catalog {
	p := Position{Seq: c.LastSeq(), File: 3 + c.LastSeq()/5, Epoch: 2}
	b := EncodeSnapshot([]byte("before"), c, p, [16]byte{1, 15: 16})[len("before"):]
	if len(b) > c.SnapshotBound() {
		t.Fatalf("%d bytes of snapshot, the bound is %d", len(b), c.SnapshotBound())
	}
	again, position, store, err := DecodeSnapshot(b)
	if err != nil || position != p || store != [16]byte{1, 15: 16} || dump(again) != want {
		t.Fatalf("snapshot of\n%scame back as %+v %x %v\n%s", want, position, store, err, dump(again))
	}
	if !bytes.Equal(EncodeSnapshot(nil, again, p, store), b) {
		t.Fatal("one catalog has two snapshots")
	}
	if again.SnapshotBound() != c.SnapshotBound() {
		t.Fatalf("the bound is %d after a snapshot, %d before", again.SnapshotBound(), c.SnapshotBound())
	}
	if swap {
		return again
	}
	return c
}

// decisionTypes is how many types of Decision there are; those of a created stream are one.
const decisionTypes = 19

func TestRandomHistoriesAgreeWithTheModelAtEveryPrefix(t *testing.T) {
	seeds, steps := testsize.Pick(t, 5, 20), 300
	legal, illegal := map[string]int{}, 0
	for seed := range uint64(seeds) {
		illegal += history(t, seed, steps, legal)
	}
	t.Logf("%d illegal decisions, and legal ones: %v", illegal, legal)
	rarest := slices.Min(slices.Collect(maps.Values(legal)))
	if len(legal) != decisionTypes+1 || rarest < seeds || illegal < 20*seeds {
		t.Error("the histories are too one-sided to prove anything")
	}
}
