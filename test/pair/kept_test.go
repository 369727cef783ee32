package pair_test

import (
	"testing"
	"time"

	"github.com/aof2/aof"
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
