package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
)

const accounts, money, clients, steps = 3, 100, 6, 20

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// trade lets all clients make their transfers. done is called for each transfer that is acknowledged.
func trade(t *testing.T, b bank, done func(id string)) {
	var all sync.WaitGroup
	for client := range clients {
		all.Go(func() {
			for step := range steps {
				id, from, to := fmt.Sprint(client, "-", step), client+step, client+step+1+step%2
				err := b.transfer(t.Context(), id, fmt.Sprint(from%accounts), fmt.Sprint(to%accounts), 20+7*client)
				if err == nil {
					done(id)
				} else if !errors.Is(err, errNotEnough) {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
}

// audit wants each transfer in two accounts or in none, the acknowledged ones among them, and no account overdrawn.
func audit(t *testing.T, b bank, acknowledged []string) {
	t.Helper()
	balance, halves := map[string]int{}, map[string]int{}
	for rec, err := range b.store.Read(t.Context(), aof.StoreReaderOptions{ToNewest: true}) {
		var e event
		must(t, errors.Join(err, json.Unmarshal(rec.Data, &e)))
		if balance[rec.Stream] += e.Amount; balance[rec.Stream] < 0 {
			t.Errorf("%s is overdrawn at event %d", rec.Stream, rec.Seq)
		}
		halves[e.Transfer]++
	}
	for id, n := range halves {
		if id != "" && n != 2 {
			t.Errorf("transfer %s has %d events", id, n)
		}
	}
	for _, id := range acknowledged {
		if halves[id] == 0 {
			t.Errorf("transfer %s was acknowledged, and is not there", id)
		}
	}
	all, err := b.balances(t.Context())
	must(t, err)
	if sum := all["0"] + all["1"] + all["2"]; sum != accounts*money {
		t.Errorf("the bank has %d instead of %d", sum, accounts*money)
	}
}

// The power fails again and again while clients transfer money. On each disk that is left, they repeat everything.
func TestTheBankSurvivesACrash(t *testing.T) {
	disk := aoftest.NewDisk(t)
	b := bank{disk.Open(aoftest.Small())}
	for i := range accounts {
		must(t, b.open(t.Context(), fmt.Sprint(i), money))
	}
	var mu sync.Mutex
	var done []string
	crashes := map[*aoftest.Disk][]string{}
	trade(t, b, func(id string) {
		mu.Lock()
		defer mu.Unlock()
		if done = append(done, id); len(done)%5 == 0 && len(crashes) < 8 {
			crashes[disk.Crash(uint64(len(done)))] = done
		}
	})
	if len(crashes) == 0 {
		t.Fatalf("only %d transfers were made", len(done))
	}
	for after, acknowledged := range crashes {
		again := bank{after.Open(aoftest.Small())}
		audit(t, again, acknowledged)
		trade(t, again, func(string) {})
		audit(t, again, acknowledged)
	}
}

func TestNoMoneyGoesToAnAccountThatIsNotThere(t *testing.T) {
	b := bank{aoftest.Memory(t, nil)}
	must(t, b.open(t.Context(), "ann", money))
	if b.open(t.Context(), "ann", money) == nil {
		t.Error("ann has opened her account twice")
	}
	if err := b.transfer(t.Context(), "1", "ann", "bbo", 10); !errors.Is(err, aof.ErrNotFound) {
		t.Errorf("a transfer to nobody: %v", err)
	}
	if all, err := b.balances(t.Context()); err != nil || len(all) != 1 || all["ann"] != money {
		t.Errorf("the balances are %v, %v", all, err)
	}
}
