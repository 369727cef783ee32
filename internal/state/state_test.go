package state_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/internal/state"
)

func nameOf(caller, key string) *state.Name { return new(state.NameOf([16]byte{1}, caller, key)) }

func receipt(rng *rand.Rand) state.Receipt {
	r := state.Receipt{Place: rng.Uint64(), Parts: make([]state.Part, 1+rng.IntN(8))}
	for i := range r.Parts {
		r.Parts[i] = state.Part{Ordinal: rng.Uint32(), Records: rng.Uint32(), First: rng.Uint64(), Digest: rng.Uint64()}
	}
	return r
}

func TestKeysAgreeWithAMap(t *testing.T) {
	type entry struct {
		state.Found
		at time.Time
	}
	synctest.Test(t, func(t *testing.T) {
		const keep = time.Hour
		rng, keys, model := rand.New(rand.NewPCG(1, 2)), state.NewKeys(1<<20, keep), map[string]entry{}
		for seq := uint64(1); seq < 10_000; seq++ { // enough to fill and drop several chunks
			<-time.After(time.Duration(rng.IntN(3)) * time.Second)
			caller, key := fmt.Sprint(rng.IntN(2)), fmt.Sprint(rng.IntN(3000))
			name := nameOf(caller, key)
			got, err := keys.Find(name, 7)
			if e, ok := model[caller+"/"+key]; ok && time.Since(e.at) < keep {
				if _, other := keys.Find(name, 8); err != nil || !reflect.DeepEqual(got, &e.Found) ||
					!errors.Is(other, state.ErrReused) {
					t.Fatalf("got %v and %v, want %v; with other contents: %v", got, err, e, other)
				}
				continue
			}
			r := receipt(rng)
			record, refused := keys.Admit(name, 7, len(r.Parts))
			if got != nil || err != nil || refused != nil {
				t.Fatalf("a new or expired key gives %v, %v and %v", got, err, refused)
			}
			name.Fill(record, r)
			keys.Apply(record, seq, 0)
			model[caller+"/"+key] = entry{state.Found{Receipt: r, Seq: seq}, time.Now()}
		}
		<-time.After(keep)
		if keys.Expire(); keys.Used() != 0 {
			t.Errorf("%d keys have not expired", keys.Used())
		}
	})
}

func TestAFloodLeavesKeysForOtherCallers(t *testing.T) {
	keys := state.NewKeys(1000, time.Hour)
	flood := func(caller string) (n int) {
		for ; ; n++ {
			record, err := keys.Admit(nameOf(caller, fmt.Sprint(n)), 0, 1)
			if errors.Is(err, state.ErrLimit) {
				return n
			}
			keys.Apply(record, 1, 0)
		}
	}
	if got := [3]int{flood("a"), flood("b"), flood("")}; got != [3]int{900, 90, 10} {
		t.Errorf("two callers and the owner got %v keys", got)
	}
}

func TestTheReceiptsOfAClientDoNotGrowWithItsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clients, name := state.NewClients(), nameOf("", "client")
		for number := uint64(3); number <= 1000; number++ {
			record, err := clients.Admit(name, number, number-2, 1)
			if err != nil {
				t.Fatal(err)
			}
			clients.Apply(record, number)
		}
		for _, record := range clients.Parts()[0]() { // a snapshot changes nothing
			clients.Apply(record, 2000)
		}
		<-time.After(2*state.RetryWindow - time.Minute)
		first, err := clients.Find(name, 998)
		if _, old := clients.Find(name, 997); clients.Used() != 3 || err != nil || first.Seq != 998 ||
			!errors.Is(old, state.ErrFinished) {
			t.Errorf("%d receipts; the oldest is %v, %v, and the one before it %v", clients.Used(), first, err, old)
		}
		for _, want := range []int{3, 0} { // the lookup has renewed the client
			<-time.After(state.RetryWindow)
			if clients.Expire(); clients.Used() != want {
				t.Errorf("%d receipts, want %d", clients.Used(), want)
			}
		}
	})
}

// A record that passes Check must be usable in both tables, whatever it holds.
func FuzzRecord(f *testing.F) {
	f.Add(make([]byte, 72))
	f.Add(make([]byte, 48))
	f.Fuzz(func(t *testing.T, record []byte) {
		if state.Check(record) != nil {
			return
		}
		keys, clients := state.NewKeys(10, time.Hour), state.NewClients()
		keys.Apply(record, 1, 0)
		clients.Apply(record, 1)
		if parts := clients.Parts(); keys.Used() != clients.Used() || !reflect.DeepEqual(parts[0](), [][]byte{record}) {
			t.Errorf("%d keys, %d receipts and the snapshot %x", keys.Used(), clients.Used(), parts[0]())
		}
	})
}
