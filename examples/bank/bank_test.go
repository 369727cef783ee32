package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit/testsize"
)

const accounts, payers, perRound = 8, 4, 16

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.DiscardHandler)) // the mailer logs each outage
	send = func(ctx context.Context, _ []byte) error { pause(ctx, time.Millisecond); return nil }
	m.Run()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// service runs payers and a mailer. Embedded, they die with the leader's process, and begin again in the next one.
type service struct {
	*machines
	client   aof.Log // nil if the service is embedded
	orders   chan Transfer
	outcomes chan outcome
	ordered  int
	paid     map[string]bool // false if every call for the transfer was refused
}

type outcome struct {
	id   string
	paid bool
}

// withService runs a test in virtual time, embedded and over HTTP, and audits the store afterwards.
func withService(t *testing.T, paired bool, test func(t *testing.T, s *service)) {
	for _, mode := range []string{"embedded", "HTTP"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newService(t, paired, mode == "HTTP")
				defer s.close()
				ctx, cancel := context.WithCancel(t.Context())
				var running sync.WaitGroup
				defer func() { cancel(); running.Wait() }()
				for range payers {
					running.Go(func() { s.payer(ctx) })
				}
				running.Go(func() { _ = s.retry(ctx, mail) }) // it ends with ctx
				test(t, s)
				pause(ctx, time.Minute) // for the mailer
				s.audit()
			})
		})
	}
}

func newService(t *testing.T, paired, overHTTP bool) *service {
	s := &service{
		machines: &machines{t: t, faults: map[string]int{}}, paid: map[string]bool{},
		orders: make(chan Transfer, perRound), outcomes: make(chan outcome, perRound),
	}
	address := "http://a"
	if paired {
		s.bucket, s.random, address = objecttest.NewMemory(), rand.New(rand.NewPCG(60, 1)), "http://a,http://b"
	}
	s.leader.Store(s.start("a", aoftest.NewDisk(t)))
	for i := range accounts {
		id := fmt.Sprint("deposit-", i)
		must(t, run(t.Context(), s.leader.Load().store, "deposit", id, fmt.Sprint(i), "100"))
	}
	if paired {
		s.start("b", aoftest.NewDisk(t))
	}
	if overHTTP {
		s.client = s.connect(address)
	}
	return s
}

// retry calls the service, and again if its process dies. A client has to ride out every fault by itself.
func (s *service) retry(ctx context.Context, call func(context.Context, aof.Log) error) (err error) {
	if s.client != nil {
		err = call(ctx, s.client)
	}
	for ; s.client == nil && ctx.Err() == nil; pause(ctx, 100*time.Millisecond) {
		if p := s.leader.Load(); !p.dead.Load() {
			inProcess, cancel := context.WithCancel(ctx)
			stop := context.AfterFunc(p.ctx, cancel)
			err = call(inProcess, p.store)
			stop()
			if cancel(); !p.dead.Load() {
				break
			}
		}
	}
	if err != nil && !errors.Is(err, ErrFunds) && ctx.Err() == nil {
		s.t.Errorf("the service has failed: %v", err)
	}
	return err
}

func (s *service) payer(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case t := <-s.orders:
			err := s.retry(ctx, func(ctx context.Context, log aof.Log) error { return pay(ctx, log, t) })
			s.outcomes <- outcome{t.ID, err == nil}
		}
	}
}

// round orders transfers, and calls fail while the payers are busy with them. Every fourth order repeats an earlier
// one, which may still be in progress.
func (s *service) round(fail func()) {
	for i := range perRound {
		n := s.ordered - i%8/7*min(s.ordered, perRound) - 1
		if i%4 != 3 {
			n, s.ordered = s.ordered, s.ordered+1
		}
		n = max(n, 0)
		r := rand.New(rand.NewPCG(uint64(n), 0))
		from := r.IntN(accounts)
		to := (from + 1 + r.IntN(accounts-1)) % accounts
		s.orders <- Transfer{fmt.Sprint(n), fmt.Sprint("account-", from), fmt.Sprint("account-", to), 1 + r.IntN(70)}
	}
	for i := range perRound {
		if i == perRound/4 {
			fail()
		}
		select {
		case o := <-s.outcomes:
			s.paid[o.id] = s.paid[o.id] || o.paid
		case <-time.After(10 * time.Minute):
			s.t.Fatal("the payers make no progress")
		}
	}
}

func records(t *testing.T, p *process) (all []aof.StreamRecord) {
	t.Helper()
	for rec, err := range p.store.Read(t.Context(), aof.StoreReaderOptions{ToNewest: true}) {
		must(t, err)
		all = append(all, rec)
	}
	return all
}

// audit checks that each acknowledged transfer is in both accounts once and each refused one in neither, that no
// account was ever overdrawn, and that the stream "mailed" has one copy of each record of the accounts, in order.
func (s *service) audit() {
	funds, types := map[string]int{}, map[string]string{}
	var booked, mailed []string
	for _, rec := range records(s.t, s.leader.Load()) {
		var t Transfer
		must(s.t, json.Unmarshal(rec.Data, &t))
		if rec.Stream == "mailed" {
			mailed = append(mailed, t.ID)
			continue
		}
		if booked, types[t.ID] = append(booked, t.ID), types[t.ID]+rec.Type+" "; rec.Type == "sent" {
			t.Amount = -t.Amount
		}
		if funds[rec.Stream] += t.Amount; funds[rec.Stream] < 0 || rec.Stream == "dead" {
			s.t.Errorf("record %d of %s leaves a balance of %d", rec.Seq, rec.Stream, funds[rec.Stream])
		}
	}
	paid := 0
	for id, ok := range s.paid {
		want := ""
		if ok {
			want, paid = "sent received ", paid+1
		}
		if types[id] != want {
			s.t.Errorf("transfer %s has the records %q, want %q", id, types[id], want)
		}
	}
	if !slices.Equal(mailed, booked) {
		s.t.Errorf("the accounts have\n%v\nbut the mailer has recorded\n%v", booked, mailed)
	}
	if s.t.Logf("%d of %d transfers were paid", paid, s.ordered); paid < s.ordered/3 {
		s.t.Error("too few transfers were paid")
	}
}

func TestEveryTransferIsPaidAndMailedOnceThroughKills(t *testing.T) {
	t.Parallel()
	kills := testsize.Pick(t, 10, 100)
	withService(t, false, func(t *testing.T, s *service) {
		for i := range kills {
			s.round(func() { s.leader.Store(s.start("a", s.kill(s.leader.Load(), i))) })
			pause(t.Context(), time.Duration(i%3)*5*time.Second) // the next kill meets the mailer in another state
		}
	})
}

// Each leader is cut off from the bucket, accepts commits for another five seconds, and dies. Over HTTP, the proxy
// mishandles a quarter of all requests.
func TestEveryTransferIsPaidAndMailedOnceThroughFailovers(t *testing.T) {
	t.Parallel()
	failovers := testsize.Pick(t, 2, 10)
	withService(t, true, func(t *testing.T, s *service) {
		for i := range failovers {
			pause(t.Context(), lease) // the follower catches up
			s.round(func() { s.failOver(i) })
		}
		for _, fault := range proxyFaults {
			s.mu.Lock()
			if s.client != nil && s.faults[fault] == 0 {
				t.Errorf("the proxy never chose to %s", fault)
			}
			s.mu.Unlock()
		}
	})
}

func (s *service) failOver(seed int) {
	old := s.leader.Load()
	old.line.cut.Store(true)
	pause(s.t.Context(), 5*time.Second)
	had := records(s.t, old)
	disk := s.kill(old, seed)
	other, _ := s.byName.Load(map[string]string{"a": "b", "b": "a"}[old.name])
	next := other.(*process)
	ctx, cancel := context.WithTimeout(s.t.Context(), 4*lease)
	defer cancel()
	_, err := next.store.StreamEnd(ctx, "account-0") // which waits for the promotion
	must(s.t, err)
	s.leader.Store(next)
	has := records(s.t, next)
	rolledBack := slices.DeleteFunc(had, func(a aof.StreamRecord) bool {
		return slices.ContainsFunc(has, func(b aof.StreamRecord) bool { return a.Place == b.Place && a.Time.Equal(b.Time) })
	})
	if s.t.Logf("failover %d has rolled back %d records", seed, len(rolledBack)); len(rolledBack) == 0 {
		s.t.Error("the failover has tested nothing")
	}
	s.start(old.name, disk)
}

func TestRefusedTransfersMoveNoMoney(t *testing.T) {
	t.Parallel()
	ctx, store := t.Context(), aoftest.Memory(t, nil)
	must(t, run(ctx, store, "deposit", "wages", "ann", "100"))
	must(t, run(ctx, store, "pay", "rent", "ann", "bob", "70"))
	must(t, run(ctx, store, "pay", "rent", "ann", "bob", "70"))
	if err := run(ctx, store, "pay", "rent", "ann", "bob", "5"); !errors.Is(err, aof.ErrKeyReused) {
		t.Errorf("another transfer with the same ID: %v", err)
	}
	if err := run(ctx, store, "pay", "car", "ann", "bob", "31"); !errors.Is(err, ErrFunds) {
		t.Errorf("an overdraft: %v", err)
	}
	if run(ctx, store, "pay", "theft", "ann", "bob", "-5") == nil {
		t.Error("a negative amount was accepted")
	}
	if funds, err := balance(store.ReadStream(ctx, "account-ann", aof.ReaderOptions{ToNewest: true})); funds != 30 {
		t.Errorf("the balance is %d, want 30: %v", funds, err)
	}
}

func TestTheServiceHasAtMostSixtyLines(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("bank.go")
	must(t, err)
	if n := bytes.Count(source, []byte("\n")); n > 60 {
		t.Errorf("bank.go has %d lines", n)
	}
}
