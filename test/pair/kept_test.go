package pair_test

import (
	"slices"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/test/kit"
)

// keeps expects so many records in the machine's kept stores.
func (m *machine) keeps(want uint64) {
	m.w.Helper()
	all, err := aof.ListKept(m.w.Context(), m.opts.Name, m.opts)
	var got uint64
	for _, k := range all {
		got += k.Records
	}
	if err != nil || got != want {
		m.w.Fatalf("%s keeps %+v, want %d records: %v", m.opts.Name, all, want, err)
	}
}

// deposed returns a machine that waits for its turn and has kept two records, and the machine that leads.
func (w *world) deposed() (a, b *machine) {
	a, b = w.pair()
	a.line.cut.Store(true)
	a = a.append(aof.AckDurable, "only on a", "only on a too").dies()
	b.leads(waits+looks).append(aof.AckBucket, "two")
	a.start().follows(term).keeps(2)
	return a, b
}

func TestAStreamThatTheLeaderDeletesLeavesWhatIsKept(t *testing.T) {
	for name, then := range map[string]func(a, b *machine){
		"while the machine waits": func(a, _ *machine) { a.follows(11 * time.Second) },
		"just before it takes over": func(a, b *machine) {
			b.end()
			a.leads(2 * looks)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				a, b := w.deposed()
				if err := b.store.DeleteStream(w.Context(), "orders"); err != nil {
					w.Fatal(err)
				}
				if err := b.store.Upload(w.Context()); err != nil {
					w.Fatal(err)
				}
				then(a, b)
				a.keeps(0)
			})
		})
	}
}

func TestKeptRecordsStayWhenTheMachineLeadsAgain(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.deposed()
		b.end()
		a.leads(2*looks).has("one", "two").keeps(2)
		if err := a.store.Forget(w.Context(), "orders", aof.ForgetOptions{}); err != nil {
			w.Fatal(err)
		}
		a.keeps(0)
	})
}

// Both machines give the next id to a new stream. The catalog of the former leader has forgotten its own.
func TestOnlyAStreamThatWasDeletedIsSaidToBeBack(t *testing.T) {
	for name, back := range map[string]time.Duration{"clocks agree": 0, "the clock was put back": -time.Hour} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				a, b := w.pair()
				kit.Create(w, a.store, "empty")
				kit.Fill(w, kit.Create(w, a.store, "shared"), 1, 20)
				kit.Expect(w, "upload", a.store.Upload(kit.Ctx), nil)
				pass(looks)
				want := []string{"empty", "shared"}
				if back == 0 {
					kit.Create(w, a.store, "last")
					a.append(aof.AckBucket, "two")
					want = append(want, "last")
				}
				a.line.cut.Store(true)
				a.skew.Store(int64(back))
				kit.Create(w, a.store, "brief")
				for _, name := range append(want, "brief") {
					kit.Expect(w, "delete", a.store.DeleteStream(kit.Ctx, name), nil)
				}
				a = a.dies()
				kit.Create(w, b.leads(waits+looks).store, "innocent")
				kit.Expect(w, "upload", b.store.Upload(kit.Ctx), nil)
				all, err := aof.ListKept(kit.Ctx, "a", a.start().follows(term).opts)
				if err != nil || len(all) != 1 {
					w.Fatalf("a keeps %+v: %v", all, err)
				}
				var got []string
				for _, s := range all[0].Streams {
					if s.Deleted {
						got = append(got, s.Name)
					}
				}
				if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
					w.Errorf("the deletions of %q are said to be taken back, want %q", got, want)
				}
			})
		})
	}
}
