package aof

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit/testsize"
)

// machine is a disk with a store, for the tests of keepAndClear.
type machine struct {
	*Store
	t      *testing.T
	disk   *memfs.Mem
	bucket *objecttest.Memory
	events []Event // of keep
}

func (m *machine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) start() *machine {
	var err error
	m.Store, err = Open(m.t.Context(), "here", &Options{FS: m.disk, Cold: m.bucket, HotFileSize: 64 << 10})
	m.must(err)
	s := m.Store
	m.t.Cleanup(func() { _ = s.Close() })
	return m
}

func away(objecttest.Request) objecttest.Fault { return objecttest.Fault{Kind: objecttest.Refuse} }

// leader returns a machine whose bucket has a1, b1 and a2.
func leader(t *testing.T) *machine {
	m := (&machine{t: t, disk: memfs.New(1), bucket: objecttest.NewMemory()}).start()
	m.add("a1", "b1", "a2")
	m.must(m.Upload(t.Context()))
	m.bucket.SetScript(away)
	return m
}

// add appends each record to the stream that its first letter names.
func (m *machine) add(records ...string) {
	m.t.Helper()
	for _, r := range records {
		st, err := m.OpenStream(m.t.Context(), r[:1], &StreamOptions{Metadata: []byte("about " + r[:1])})
		m.must(err)
		_, err = st.Append(m.t.Context(), []byte(r))
		m.must(err)
	}
}

func (m *machine) stream(name string) *Stream {
	st, err := m.Stream(m.t.Context(), name)
	m.must(err)
	return st
}

// depose closes the store, and returns another machine that has taken its bucket over.
func (m *machine) depose() *machine {
	m.must(m.Close())
	m.bucket.SetScript(nil)
	taker := &machine{t: m.t, disk: memfs.New(2), bucket: m.bucket}
	_, err := Restore(m.t.Context(), "there", m.bucket, &RestoreOptions{FS: taker.disk})
	m.must(err)
	return taker.start()
}

func (m *machine) history() winner {
	v, err := Inspect(m.t.Context(), "there", &Options{FS: m.disk})
	m.must(err)
	w := winner{store: v.store, name: "taker"}
	m.must(v.Close())
	m.instance().ledger.Read(func(c *catalog.Catalog) { w.catalog = c.Clone() })
	return w
}

func (m *machine) keep(theirs winner) error {
	o, err := (&Options{Cold: m.bucket, OnEvent: func(e Event) { m.events = append(m.events, e) }}).withDefaults()
	m.must(err)
	return keepAndClear(m.t.Context(), m.disk, &o, theirs)
}

func (m *machine) list() []Kept {
	all, err := ListKept(m.t.Context(), "here", &Options{FS: m.disk})
	m.must(err)
	return all
}

// records returns the records of the store in a directory.
func (m *machine) records(dir string) (all []string) {
	m.t.Helper()
	v, err := Inspect(m.t.Context(), dir, &Options{FS: fsys.Sub(m.disk, dir), Cold: m.bucket})
	m.must(err)
	defer v.Close()
	r, err := v.StoreReader(m.t.Context(), StoreReaderOptions{})
	m.must(err)
	defer r.Close()
	for rec, err := range r.All(m.t.Context()) {
		m.must(err)
		if all = append(all, string(rec.Data)); rec.Stream != string(rec.Data[:1]) {
			m.t.Errorf("%s is in stream %s", rec.Data, rec.Stream)
		}
	}
	return all
}

// expect checks that the directory has these kept records, and nothing else that hinders a restore.
func (m *machine) expect(want ...string) {
	m.t.Helper()
	var got []string
	for _, k := range m.list() {
		if k.Records > 0 {
			got = append(got, m.records(k.Dir)...)
		}
	}
	if !slices.Equal(got, want) {
		m.t.Errorf("kept %q, want %q", got, want)
	}
	m.must(mayBegin(m.disk))
}

func inBubble(t *testing.T, name string, test func(*testing.T, *machine)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, leader(t)) }) })
}

func TestRecordsThatOnlyOneMachineHadAreKept(t *testing.T) {
	inBubble(t, "in their order, from packs and hot files, over several lives", func(t *testing.T, m *machine) {
		m.add("b2", "a3")
		m.must(m.Seal(t.Context()))
		synctest.Wait()
		m.must(m.Close())
		m.start().add("c1", "a4")
		taker := m.depose()
		taker.add("d1", "a3 of the taker") // d has the ordinal of c
		m.must(taker.Upload(t.Context()))
		m.must(m.keep(taker.history()))
		m.expect("b2", "a3", "c1", "a4")
		k := m.list()[0]
		want := []KeptStream{
			{Name: "a", Records: 2, First: 3, Last: 4},
			{Name: "b", Records: 1, First: 2, Last: 2},
			{Name: "c", Records: 1, First: 1, Last: 1, Created: true},
		}
		if !reflect.DeepEqual(k.Streams, want) || k.To != "taker" || k.Records != 4 || k.Bytes == 0 || k.Damaged != nil {
			t.Errorf("got %+v", k)
		}
		if len(m.events) != 1 || m.events[0].Kind != EventKept || m.events[0].Err == nil {
			t.Errorf("events: %+v", m.events)
		}
	})
	inBubble(t, "with their times, types, headers and metadata", func(t *testing.T, m *machine) {
		own, now := time.Unix(7, 7), time.Now()
		entries := []Entry{{Data: []byte("a3"), EventTime: own, Type: "paid"}, {Data: []byte("a4")}}
		entries[1].Headers = []Header{{"by", "Ada"}}
		_, err := m.stream("a").AppendBatch(t.Context(), &Batch{Records: entries})
		m.must(err)
		<-time.After(time.Hour)
		m.must(m.keep(m.depose().history()))
		s, err := Open(t.Context(), "kept", &Options{FS: fsys.Sub(m.disk, m.list()[0].Dir)})
		m.must(err)
		defer s.Close()
		var times []time.Time
		for rec, err := range s.Read(t.Context(), StoreReaderOptions{ToNewest: true}) {
			m.must(err)
			if e := entries[len(times)]; rec.Type != e.Type || !slices.Equal(rec.Headers, e.Headers) {
				t.Errorf("%+v was kept as %+v", e, rec)
			}
			times = append(times, rec.EventTime)
		}
		m.Store = s
		if about := m.stream("a").Info().Metadata; !slices.EqualFunc(times, []time.Time{own, now}, time.Time.Equal) ||
			string(about) != "about a" {
			t.Errorf("times %v, metadata %q", times, about)
		}
	})
	inBubble(t, "but not those of a stream that the taker has forgotten", func(t *testing.T, m *machine) {
		m.add("a3", "b2", "c1")
		taker := m.depose()
		taker.add("d1")
		m.must(taker.AdoptBucket(t.Context()))
		m.must(taker.Forget(t.Context(), "a", ForgetOptions{}))
		m.must(taker.Forget(t.Context(), "d", ForgetOptions{})) // it had the ordinal of c
		m.must(m.keep(taker.history()))
		m.expect("b2", "c1")
	})
	inBubble(t, "also if the taker has trimmed their seqs", func(t *testing.T, m *machine) {
		m.add("a3")
		taker := m.depose()
		taker.add("a3 of the taker", "a4 of the taker")
		m.must(taker.stream("a").TrimBefore(t.Context(), 5))
		m.must(m.keep(taker.history()))
		m.expect("a3")
	})
	inBubble(t, "of an older copy, only those that it has appended itself", func(t *testing.T, m *machine) {
		m.add("a3")
		twin := &machine{t: t, disk: m.disk.Clone(), bucket: objecttest.NewMemory()}
		m.bucket.SetScript(nil)
		m.add("a4")
		m.must(m.Upload(t.Context()))
		twin.start().add("a4 of the twin")
		m.must(twin.Close())
		m.must(twin.keep(m.depose().history()))
		twin.expect("a4 of the twin")
	})
}

func TestWithNothingToKeepTheDirectoryIsOnlyCleared(t *testing.T) {
	inBubble(t, "after a handover", func(t *testing.T, m *machine) {
		taker := m.depose()
		taker.add("a3", "c1")
		m.must(taker.stream("a").SetRetention(t.Context(), &Retention{MaxRecords: 100}))
		m.must(taker.DeleteStream(t.Context(), "b"))
		for range 2 {
			m.must(m.keep(taker.history()))
		}
		if entries, _ := m.disk.List("."); len(entries) != 1 || entries[0].Name != lockName || m.events != nil {
			t.Errorf("the directory holds %+v; events %+v", entries, m.events)
		}
	})
	inBubble(t, "unless it holds another store", func(t *testing.T, m *machine) {
		theirs := m.depose().history()
		theirs.store[0]++
		if err := m.keep(theirs); !errors.Is(err, ErrInvalid) || len(m.records(".")) != 3 {
			t.Errorf("got %v", err)
		}
	})
}

func TestDecisionsThatWereTakenBackAreTold(t *testing.T) {
	inBubble(t, "deletion, trim and limits", func(t *testing.T, m *machine) {
		m.must(m.DeleteStream(t.Context(), "b"))
		m.add("b1 again")
		m.must(m.stream("a").TrimBefore(t.Context(), 2))
		m.must(m.stream("a").SetRetention(t.Context(), &Retention{MaxRecords: 100}))
		m.must(m.keep(m.depose().history()))
		m.expect("b1 again")
		want := []KeptStream{
			{Name: "a", TrimmedBefore: 2, Limited: true, Retention: &Retention{MaxRecords: 100}},
			{Name: "b", Deleted: true},
			{Name: "b", Records: 1, First: 1, Last: 1, Created: true},
		}
		if got := m.list()[0].Streams; !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v", got)
		}
		if said := fmt.Sprint(m.events[len(m.events)-1].Err); !strings.Contains(said, `deletion of stream "b"`) {
			t.Errorf("the last event says %s", said)
		}
	})
}

func TestKeepingSurvivesALossOfPowerAtEachStep(t *testing.T) {
	for _, lost := range [][]string{{"a3", "c1", "a4"}, nil} {
		inBubble(t, fmt.Sprint(len(lost), " records"), func(t *testing.T, m *machine) {
			m.add(lost...)
			theirs := m.depose().history()
			var mu sync.Mutex
			var crashed []*memfs.Mem
			rng := rand.New(rand.NewPCG(1, 2))
			m.disk.SetHook(func(op *memfs.Op) error {
				mu.Lock()
				defer mu.Unlock()
				for i := 0; op.Kind.Changes() && i < testsize.Pick(t, 1, 8); i++ {
					if rng.IntN(4) == 0 {
						crashed = append(crashed, m.disk.Kill(rng))
					} else {
						crashed = append(crashed, m.disk.Crash(rng, memfs.RandomLoss(rng)))
					}
				}
				return nil
			})
			m.must(m.keep(theirs))
			m.disk.SetHook(nil)
			t.Log(len(crashed), "disks")
			for _, disk := range append(crashed, m.disk.Crash(rng, memfs.Loss{})) {
				next := &machine{t: t, disk: disk, bucket: m.bucket}
				if len(next.list()) == 0 && lost != nil && len(next.records(".")) != 6 {
					t.Error("nothing is kept, and the old store is not whole")
				}
				m.must(next.keep(theirs))
				next.disk = disk.Crash(rng, memfs.Loss{})
				next.expect(lost...)
				if all := next.list(); len(all) != min(1, len(lost)) || lost != nil && all[0].Damaged != nil {
					t.Fatalf("got %+v", all)
				}
			}
		})
	}
}
