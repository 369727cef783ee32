package aofhttp_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// cut fills a store until packs lie beside their files.
func (l *lives) cut() {
	l.t.Helper()
	for l.store.Stats().Packs < 3 {
		l.fill("s", 20, 700)
		synctest.Wait()
	}
	l.disk.ExpectDamage()
}

// verify has everything read, and returns what is said of damage then.
func (l *lives) verify() []wire.Finding {
	l.t.Helper()
	l.ask(l.t.Context(), 200, "POST", "/v1/store/verify", "")
	synctest.Wait()
	return l.damage()
}

func (l *lives) damage() (found []wire.Finding) {
	for _, f := range l.now().Findings {
		if f.Kind == "damage" {
			found = append(found, f)
		}
	}
	return found
}

// A pack that is cut again while the rest is verified is whole when the damage is told.
func TestDamageThatWasMendedAtOnceIsNotTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t)
		l.cut()
		pack := l.store.Packs()[0]
		l.disk.Remove(pack.Path)
		mended := make(chan struct{})
		defer l.store.OnEvent(func(e aof.Event) {
			if e.Kind == aof.EventCut && e.Pack == pack.ID {
				close(mended)
			}
		})()
		report, err := l.store.Verify(t.Context(), aof.VerifyOptions{Progress: func(done, _ int64) {
			if done > pack.DataBytes { // it comes first
				<-mended
			}
		}})
		if err != nil || len(report.Damage) == 0 {
			t.Fatalf("%+v, %v", report, err)
		}
		if found := l.damage(); len(found) != 0 {
			t.Errorf("its pack was cut again: %+v", found)
		}
		l.end()
		l.again()
		if found := l.damage(); len(found) != 0 {
			t.Errorf("after a restart: %+v", found)
		}
	})
}

// Damage to records is told until they are trimmed, and it is said whose they are.
func TestDamageIsOverWhenNobodyCanReadTheRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t)
		l.fill("s", 9, 1000)
		if err := l.store.Seal(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		l.disk.ExpectDamage()
		file, pack := l.store.Files()[0], l.store.Packs()[0] // both, so that neither can be mended
		l.disk.FlipBit(file.Path, 8*(file.DataBytes/2)+3)
		l.disk.Write(pack.Path, []byte("harm"), pack.Bytes/2)
		found := l.verify()
		if len(found) != 1 || !found[0].Urgent || !strings.Contains(found[0].What, `of "s" cannot be read`) {
			t.Fatalf("nobody can read some records: %+v", found)
		}
		l.fill("busy", 20, 1)
		l.first("s", "damage")
		l.fill("s", 1, 1)
		l.ask(t.Context(), 200, "POST", "/v1/streams/s/trim", `{"before":10}`)
		if found := l.damage(); len(found) != 0 {
			t.Errorf("the records were trimmed: %+v", found)
		}
	})
}

// first looks whether a stream comes first in the list for its trouble, and no other has any.
func (l *lives) first(stream, trouble string) {
	l.t.Helper()
	got := decode[sorted](l.t, l.get("/v1/streams?sort=trouble"))
	if got.Troubled != 1 || got.Streams[0].Name != stream || !slices.Equal(got.Streams[0].Trouble, []string{trouble}) {
		l.t.Errorf("%s has trouble, %s: %+v", stream, trouble, got)
	}
}

// Among many streams, one whose records wait for a confirmation is found.
func TestAStreamWithHeldRecordsComesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t)
		l.fill("old", 9, 1000)
		if err := l.store.Seal(t.Context()); err != nil {
			t.Fatal(err)
		}
		pass(3 * time.Hour)
		l.fill("busy", 20, 1)
		l.ask(t.Context(), 200, "PUT", "/v1/streams/old/retention", `{"max_age":"2h"}`)
		synctest.Wait()
		l.first("old", "held")
	})
}

// Where a file of the journal is damaged whose records are in a pack too, nothing is lost, and nobody is woken.
func TestDamageToAFileThatHasAPackIsNotUrgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t)
		l.cut()
		file := l.store.Files()[0]
		flip := func() { l.disk.FlipBit(file.Path, 8*(file.DataBytes/2)+3) }
		flip()
		if found := l.verify(); len(found) != 1 || found[0].Urgent || !strings.Contains(found[0].What, "No record is lost") {
			t.Errorf("its pack is whole: %+v", found)
		}
		flip()
		pass(time.Minute)
		other := l.store.Files()[1]
		l.disk.FlipBit(other.Path, 8*(other.DataBytes/2)+3)
		if found := l.verify(); len(found) != 1 || !strings.HasPrefix(found[0].Why, other.Path) || strings.Contains(found[0].Why, "more") {
			t.Errorf("%s is whole again, and %s is damaged: %+v", file.Path, other.Path, found)
		}
	})
}

// Whoever asks for a damaged record over HTTP has it among the findings at once, and it stays there after a restart.
func TestDamageThatAClientMeetsIsFoundAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t)
		l.fill("s", 8, 100)
		l.ask(t.Context(), 201, "POST", "/v1/streams/s/records", "spoil me")
		synctest.Wait() // until the journal is written to no more
		l.disk.ExpectDamage()
		for _, f := range l.store.Files() {
			if at := strings.Index(string(l.disk.Read(f.Path)), "spoil me"); at > 0 {
				l.disk.FlipBit(f.Path, 8*int64(at))
			}
		}
		if found := l.damage(); len(found) != 0 {
			t.Fatalf("nobody has read it: %+v", found)
		}
		for _, path := range []string{"/v1/streams/s/records?from=9", "/v1/records?last=1"} {
			l.ask(t.Context(), 500, "GET", path, "")
			l.isDamaged(`record 9 of "s" cannot be read`)
		}
		synctest.Wait()
		for _, e := range decode[wire.Events](t, l.get("/v1/events")).Events {
			if strings.Contains(e.Error, "does not match") && e.Event != string(aof.EventDamage) {
				t.Errorf("the advice for it has nothing to do with damage: %+v", e)
			}
		}
		l.end()
		l.again()
		l.isDamaged(`record 9 of "s" cannot be read`)
	})
}

// isDamaged looks whether damage is the one finding, and says that.
func (l *lives) isDamaged(what string) {
	l.t.Helper()
	now := l.now()
	if f := now.Findings; len(f) != 1 || f[0].Kind != "damage" || !f[0].Urgent || !strings.Contains(f[0].What, what) || now.Damage == 0 {
		l.t.Errorf("it is not said that %s: %d, %+v", what, now.Damage, f)
	}
}
