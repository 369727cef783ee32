package aofhttp_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/wire"
)

// lives is a store that several programs open, one after the other.
type lives struct {
	*desk
	disk    *aoftest.Disk
	file    string
	history *aofhttp.History
}

func begin(t *testing.T) *lives {
	l := &lives{desk: &desk{t: t}, disk: aoftest.NewDisk(t), file: filepath.Join(t.TempDir(), aofhttp.HistoryName)}
	l.again()
	t.Cleanup(func() { l.history.Close() })
	return l
}

// again opens the store in another program.
func (l *lives) again() {
	l.t.Helper()
	l.store = l.disk.Open(aoftest.Small())
	l.history = aofhttp.OpenHistory(l.store, l.file)
	var err error
	if l.h, err = aofhttp.New(l.store, aofhttp.Options{Allow: aofhttp.Everybody, History: l.history}); err != nil {
		l.t.Fatal(err)
	}
	l.api = describedBy(l.t, l.h)
}

// end closes the history and the store.
func (l *lives) end() {
	l.t.Helper()
	l.history.Close()
	if err := l.store.Close(); err != nil {
		l.t.Fatal(err)
	}
}

func (l *lives) now() wire.Now         { return decode[wire.Now](l.t, l.get("/v1/store")) }
func (l *lives) samples() wire.History { return decode[wire.History](l.t, l.get("/v1/history")) }
func parsed(t *testing.T, s string) time.Time {
	at, err := time.Parse(time.RFC3339Nano, s)
	if err != nil {
		t.Fatal(err)
	}
	return at
}

// Whoever comes after a restart sees the hour before it, and that nobody knows what was in between.
func TestTheHistoryGoesOnAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t)
		began := time.Now()
		pass(5 * time.Second)
		l.fill("s", 3, 10)
		pass(10 * time.Minute)
		l.end()
		ended := time.Now()
		pass(20 * time.Minute)
		l.again()
		again := time.Now()
		pass(5 * time.Second)
		l.fill("s", 4, 10)
		pass(time.Minute)

		got := l.samples()
		if len(got.Samples) != 2 || got.Samples[0].Records != 3 || got.Samples[1].Records != 4 || !parsed(t, got.Since).Equal(began) {
			t.Fatalf("%+v", got)
		}
		if len(got.Gaps) != 1 || ended.Sub(parsed(t, got.Gaps[0].From)) > 10*time.Second || !parsed(t, got.Gaps[0].To).Equal(again) {
			t.Errorf("it ended at %s and began again at %s: %+v", ended, again, got.Gaps)
		}
		pass(time.Hour)
		if got := l.samples(); len(got.Samples) != 0 || len(got.Gaps) != 0 {
			t.Errorf("an hour later: %+v", got)
		}
	})
}

// Who is woken because a program was killed sees what it did until then, what it met, and that it was.
func TestAProgramThatIsKilledLeavesAllButItsLastSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t)
		for _, records := range []int{3, 4} {
			l.fill("s", records, 10)
			pass(41 * time.Second)
		}
		synctest.Wait()
		written, err := os.ReadFile(l.file)
		if err != nil {
			t.Fatal(err)
		}
		met := decode[wire.Events](t, l.get("/v1/events")).Events
		killed := l.disk.Kill(1)
		l.end()
		l.disk = killed
		if err := os.WriteFile(l.file, written, 0o600); err != nil {
			t.Fatal(err)
		}
		l.again()
		if got := l.samples(); len(got.Samples) != 2 || got.Samples[1].Records != 4 || len(got.Gaps) != 1 {
			t.Errorf("%+v", got)
		}
		if got := decode[wire.Events](t, l.get("/v1/events")).Events; len(got) <= len(met) || got[0] != met[0] || !l.now().Killed {
			t.Errorf("%d events were met, and now there are %+v", len(met), got)
		}
		l.end()
		l.again()
		if l.now().Killed {
			t.Error("it was closed, and that is not told")
		}
	})
}

// An idle program writes nothing, and a file that is damaged is one that is not there.
func TestTheHistoryIsWrittenOnlyWhenThereIsSomethingNew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t)
		l.fill("s", 3, 10)
		pass(time.Minute)
		synctest.Wait()
		written, err := os.ReadFile(l.file)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Remove(l.file); err != nil {
			t.Fatal(err)
		}
		pass(3 * time.Hour)
		if _, err := os.Stat(l.file); err == nil {
			t.Error("an idle store was written to")
		}
		l.end()
		for what, file := range map[string][]byte{"cut short": written[:len(written)/2], "empty": nil, "something else": []byte("{}")} {
			if err := os.WriteFile(l.file, file, 0o600); err != nil {
				t.Fatal(err)
			}
			l.again()
			if got := l.samples(); len(got.Samples) != 0 || len(got.Gaps) != 0 {
				t.Errorf("%s: %+v", what, got)
			}
			l.end()
		}
		l.again()
	})
}

// Damage that is still there is told after a restart too, and damage that went with its file is not told any more.
func TestDamageIsRememberedAsLongAsItIsThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t)
		l.disk.ExpectDamage()
		l.fill("s", 9, 1000)
		if err := l.store.Seal(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if got := l.now(); got.Verified != "" || len(got.Findings) != 0 {
			t.Errorf("before anything was verified: %q, %+v", got.Verified, got.Findings)
		}
		l.ask(t.Context(), 200, "POST", "/v1/store/verify", "")
		verified := l.now().Verified
		if verified == "" {
			t.Error("it was found intact, and that is not told")
		}
		file := l.store.Files()[0]
		l.disk.FlipBit(file.Path, 8*(file.DataBytes/2)+3)
		pass(time.Minute)
		l.ask(t.Context(), 200, "POST", "/v1/store/verify", "")
		watched := l.now().Watched
		for range 2 {
			l.end()
			pass(24 * time.Hour)
			l.again()
			if got := l.now(); len(got.Findings) != 1 || got.Findings[0].Kind != "damage" || got.Watched != watched || got.Verified != verified {
				t.Errorf("a day later, watched since %s and verified at %s: %+v", watched, verified, got)
			}
		}
		if err := l.store.DeleteStream(t.Context(), "s"); err != nil {
			t.Fatal(err)
		}
		if err := l.store.Reclaim(t.Context()); err != nil {
			t.Fatal(err)
		}
		if found := l.now().Findings; len(found) != 0 {
			t.Errorf("the damaged file is gone: %+v", found)
		}
	})
}

// Whoever looks for the first time is told how fast records come, also when the program has just begun.
func TestTheFirstLookTellsHowMuchIsWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t)
		if got := l.now().Second; got != nil {
			t.Errorf("at once: %+v", got)
		}
		l.fill("s", 30, 10)
		pass(5 * time.Second)
		if got := l.now().Second; got == nil || got.Records != 6 {
			t.Errorf("30 records in the first 5 seconds: %+v", got)
		}
		pass(time.Minute)
		if got := l.now().Second; got == nil || *got != (wire.Rates{}) {
			t.Errorf("when nothing comes any more: %+v", got)
		}
	})
}

// Forget does not reach the file of the history.
func TestTheHistoryNamesNoDamagedStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t)
		l.disk.ExpectDamage()
		l.fill("private", 9, 1000)
		synctest.Wait()
		file := l.store.Files()[0]
		l.disk.FlipBit(file.Path, 8*(file.DataBytes-500))
		l.ask(t.Context(), 200, "POST", "/v1/store/verify", "")
		synctest.Wait()
		l.end()
		written, _ := os.ReadFile(l.file)
		z, err := gzip.NewReader(bytes.NewReader(written))
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(z)
		if err != nil || bytes.Contains(text, []byte("private")) || !bytes.Contains(text, []byte("records 9..9")) {
			t.Errorf("%s, %v", text, err)
		}
	})
}
