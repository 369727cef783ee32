package aofhttp

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/checkup"
)

// ward is a store with a history, in virtual time.
type ward struct {
	t *testing.T
	*Handler
}

func wardOf(t *testing.T, s *aof.Store) ward {
	history := NewHistory(s)
	t.Cleanup(history.Close)
	h, err := New(s, Options{Allow: Everybody, History: history})
	if err != nil {
		t.Fatal(err)
	}
	<-time.After(time.Second) // records do not come at the moment of a look
	return ward{t, h}
}

// minutes appends a record of that size to each of the streams in each minute.
func (w ward) minutes(n, size int, streams ...string) {
	w.t.Helper()
	for range n {
		for _, name := range streams {
			st, err := w.store.OpenStream(w.t.Context(), name, nil)
			if err == nil {
				_, err = st.Append(w.t.Context(), make([]byte, size))
			}
			if err != nil {
				w.t.Fatal(err)
			}
		}
		<-time.After(time.Minute)
	}
	synctest.Wait()
}

// says wants one finding that begins so, or none, and these marks in the list of streams.
func (w ward) says(what, marks string) {
	w.t.Helper()
	if found := w.now(false).Findings; len(found) != min(1, len(what)) || what != "" && !strings.HasPrefix(found[0].What, what) {
		w.t.Errorf("found %+v, want %q", found, what)
	}
	if got := fmt.Sprint((&call{h: w.Handler}).troubled()); got != "map["+marks+"]" {
		w.t.Errorf("the streams are marked %s, want %s", got, marks)
	}
}

// Streams that had records in each minute of an hour, and have none for ten minutes, are silent. Others are forgotten after an hour.
func TestStreamsThatAreSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := wardOf(t, aoftest.Memory(t, nil))
		for range 20 {
			w.minutes(1, 1, "a", "b", "rare")
			w.minutes(2, 1, "a", "b")
		}
		w.minutes(9, 0)
		w.says("", "")
		w.minutes(1, 0)
		w.says(`2 streams that had records every minute are now silent: "a", "b".`, "a:[silent] b:[silent]")
		w.minutes(1, 1, "a")
		w.says(`"b" had records every minute, but has been silent`, "b:[silent]")

		next := pulses{before: w.o.History.pulses.steady()}
		var told checkup.State
		next.look(w.store)
		if next.tell(&told); len(told.Silent) != 1 || told.Silent[0].For != 12*time.Minute {
			t.Errorf("after a restart: %+v", told.Silent)
		}
		if w.minutes(62, 0); len(w.o.History.pulses.by) != 1 {
			t.Errorf("%d streams are remembered", len(w.o.History.pulses.by))
		}
		if err := w.store.DeleteStream(t.Context(), "b"); err != nil {
			t.Fatal(err)
		}
		w.minutes(1, 0)
		w.says("", "")
	})
}

// A stream that brings much more than usual is named for as long as it does, also if it is the size of its records that has grown.
func TestAStreamThatSurgesIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := wardOf(t, aoftest.Memory(t, &aof.Options{MaxRecord: 2 << 20}))
		w.minutes(8, 4<<10, "docker", "web")
		w.says("", "")
		for range 8 {
			w.minutes(1, 1220<<10, "docker")
			w.says(`"docker" is receiving 30`, "docker:[surge]")
		}
		w.minutes(1, 4<<10, "docker", "web")
		w.says("", "")
	})
}

// When the clock is set, the last hour stays the last hour, and the start is as long ago as it was.
func TestTheHistoryGoesWithTheClock(t *testing.T) {
	const month = 30 * 24 * time.Hour
	for _, by := range []time.Duration{time.Hour, -time.Hour, month, -month} {
		synctest.Test(t, func(t *testing.T) {
			w := wardOf(t, aoftest.Memory(t, nil))
			w.minutes(3, 1, "a")
			h, before := w.o.History, w.now(false)
			c := &h.clock
			c.mu.Lock()
			c.ahead -= by // as if the clock had shown that much less up to here
			c.mu.Unlock()
			w.minutes(1, 0)
			w.says("The clock of this machine was set", "")
			now, shown := w.now(false), time.Now().Add(by)
			since, _ := h.gaps(shown)
			samples := h.after(0, shown)
			if len(samples) < 3 || samples[2].ID > shown.UnixMicro() || shown.Sub(since) != 4*time.Minute+time.Second {
				t.Errorf("set by %s: %d samples since %s", by, len(samples), since)
			}
			if now.Started == before.Started || now.Started != now.Watched {
				t.Errorf("set by %s: started at %s, watched since %s", by, now.Started, now.Watched)
			}
		})
	}
}

// A backup says that it is one, also without a bucket, until somebody confirms that it is to be the store.
func TestABackupThatIsServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, dir := wardOf(t, aoftest.Memory(t, aoftest.Small())), aoftest.NewDir(t)
		w.minutes(1, 1, "a")
		if _, err := w.store.Backup(t.Context(), dir.Path(), nil); err != nil {
			t.Fatal(err)
		}
		w.says("", "")
		for i, want := range []bool{true, true, false} {
			w = wardOf(t, dir.Open(aoftest.Small()))
			found := fmt.Sprint(w.now(false).Findings)
			if strings.Contains(found, "This is a backup with records up to 2000-01-01 00:00 UTC") != want || w.Findings()["backup"] != want {
				t.Errorf("start %d: %s", i, found)
			}
			if _, err := w.store.RunRetention(t.Context(), aof.RetentionRun{Confirmed: i == 1}); err != nil || w.Findings()["backup"] != (i == 0) {
				t.Errorf("start %d, behind a run of retention: %v, %v", i, w.Findings(), err)
			}
			if err := w.store.Close(); err != nil {
				t.Fatal(err)
			}
		}
	})
}
