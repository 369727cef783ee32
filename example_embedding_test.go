package aof_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

// crashed lets clients work until enough of their calls have been answered, holds the disk in the middle of a sync, and
// returns what a loss of power then leaves. work is called for client and step until the store has crashed; before
// returns when what was answered up to then may be looked at.
func crashed(t *testing.T, d *aoftest.Disk, clients int, work func(client, step int), before func()) *aoftest.Disk {
	t.Helper()
	answered, stop := make(chan struct{}), make(chan struct{})
	var wait sync.WaitGroup
	for c := range clients {
		wait.Go(func() {
			for step := 0; ; step++ {
				work(c, step)
				select {
				case answered <- struct{}{}:
				case <-stop:
					return
				}
			}
		})
	}
	for range 20 * clients {
		<-answered
	}
	hold := d.HoldSyncs()
	held := false
	for n := 0; !held && n < 1000; n++ { // who waits to tell of an answer cannot append
		select {
		case <-answered:
		case <-hold.Reached():
			held = true
		}
	}
	if !held {
		t.Error("the clients append nothing any more")
	}
	before()
	after := d.Crash(uint64(clients))
	close(stop)
	hold.Release()
	wait.Wait()
	return after
}

// Behind a crash the chain is whole, every receipt that was given out before fits, and the log goes on.
func TestTheAuditLogSurvivesACrash(t *testing.T) {
	var mu sync.Mutex
	var given, sure []receipt
	d := aoftest.NewDisk(t)
	audit := openedAudit(t, d)
	after := crashed(t, d, 4, func(client, step int) {
		rc, err := audit.add(kit.Ctx, fmt.Sprint("client ", client), fmt.Sprint("step ", step))
		kit.Expect(t, "add", err, nil)
		mu.Lock()
		defer mu.Unlock()
		given = append(given, rc)
	}, func() {
		mu.Lock()
		defer mu.Unlock()
		sure = append(sure, given...)
	})
	audit = openedAudit(t, after)
	kit.Expect(t, "the chain after the crash", chainOf(t, audit, sure...), nil)
	rc, err := audit.add(kit.Ctx, "somebody", "goes on")
	kit.Expect(t, "add", err, nil)
	kit.Expect(t, "the chain that goes on", chainOf(t, audit, append(sure, rc)...), nil)
}

// What was done to an audit log is noticed: by the chain, by the receipts, by the checksums.
func TestAnAuditLogThatWasChanged(t *testing.T) {
	d := aoftest.NewDisk(t)
	audit := openedAudit(t, d)
	var receipts []receipt
	for _, who := range []string{"ann", "mallory", "bob"} {
		rc, err := audit.add(kit.Ctx, who, "did something")
		kit.Expect(t, "add", err, nil)
		receipts = append(receipts, rc)
	}
	kit.Expect(t, "as it was written", chainOf(t, audit, receipts...), nil)
	second := &auditLog{entries: audit.entries} // a writer that does not know the end
	_, err := second.add(kit.Ctx, "eve", "did something")
	kit.Expect(t, "a second writer", err, aof.ErrMismatch)

	raw := kit.Create(t, aoftest.Memory(t, nil), "audit")
	_, err = raw.Append(kit.Ctx, []byte(`{"Who":"ann","What":"did nothing"}`), []byte(`{"Who":"bob","What":"did nothing"}`))
	kit.Expect(t, "append", err, nil)
	kit.Expect(t, "entries that are not chained", chainOf(t, &auditLog{entries: raw}), errTampered)

	forged := openedAudit(t, aoftest.NewDisk(t))
	for range 3 {
		_, err := forged.add(kit.Ctx, "ann", "did something else")
		kit.Expect(t, "add", err, nil)
	}
	kit.Expect(t, "another whole chain", chainOf(t, forged), nil)
	kit.Expect(t, "another whole chain, with receipts", chainOf(t, forged, receipts[2]), errTampered)

	short := d.Kill(1)
	for name, b := range short.Contents() {
		if at := strings.Index(b, "mallory"); at >= 0 {
			short.ExpectDamage()
			short.FlipBit(name, int64(at)*8)
		}
	}
	kit.Expect(t, "a flipped bit", chainOf(t, openedAudit(t, short)), aof.ErrCorrupt)
	kit.Expect(t, "trimmed", audit.entries.TrimBefore(kit.Ctx, 3), nil)
	kit.Expect(t, "what is left of a trimmed chain", chainOf(t, audit, receipts[2]), nil)
	kit.Expect(t, "a receipt of a trimmed entry", chainOf(t, audit, receipts[0]), errTampered)
}

func openedAudit(t *testing.T, d *aoftest.Disk) *auditLog {
	t.Helper()
	l, err := openAudit(kit.Ctx, d.Open(aoftest.Small()))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func chainOf(t *testing.T, l *auditLog, receipts ...receipt) error {
	t.Helper()
	r, err := l.entries.Reader(aof.ReaderOptions{ToNewest: true})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	return checkChain(kit.Ctx, r, receipts...)
}
