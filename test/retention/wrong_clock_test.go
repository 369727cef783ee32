package retention_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

// A clock that is years ahead when the store is opened, until it is put right ten minutes later, deletes nothing, also
// if that happens again: the records that it stamped the first time look young the second time, and everything else
// looks old.
func TestAClockThatIsAheadAtSeveralStartsDeletesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := keeping(30 * day)
		ahead := kit.SkewedClock(o, 0)
		d := aoftest.NewDisk(t)
		for today := range 28 {
			if today%4 == 2 {
				ahead.Store(int64(10 * kit.Year))
			}
			s := d.Open(o)
			st, err := s.OpenStream(kit.Ctx, "s", nil)
			kit.Expect(t, "open the stream", err, nil)
			kit.Fill(t, st, 1, 300)
			kit.PassTime(10 * time.Minute)
			ahead.Store(0)
			kit.Fill(t, st, 9, 300)
			kit.PassTime(day)
			kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
			synctest.Wait()
			expectFirst(t, st, 1)
			kit.Expect(t, "close", s.Close(), nil)
		}
	})
}

// However often a clock is wrong, for minutes or days, while the store is open or when it is opened: no record goes
// that is younger than its limit, but for the eighth by which a clock may be wrong unnoticed. When the clock is right
// again, what is too old goes, and nobody has to help.
func TestRecordsGoAtTheirAgeWhateverTheClockSays(t *testing.T) {
	for seed := range uint64(testsize.Pick(t, 3, 80, 500)) {
		synctest.Test(t, func(t *testing.T) { newClockHistory(t, seed).run() })
		if t.Failed() {
			return
		}
	}
}

// clockHistory is a store that lives for months by a clock that is wrong now and then, and what an observer knows whose
// clock never is.
type clockHistory struct {
	t     *testing.T
	rng   *rand.Rand
	ahead *atomic.Int64
	disk  *aoftest.Disk
	store *aof.Store // nil while it is closed
	limit time.Duration
	wrong time.Duration // by how much the clock is, when it is
	often float64       // the share of days on which that begins
	lasts time.Duration // how long it does
	open  bool          // the store stays open; otherwise it is opened anew each day
	off   bool          // the clock is wrong now
	truth map[string][]time.Time
	opts  *aof.Options
	seed  uint64
}

func newClockHistory(t *testing.T, seed uint64) *clockHistory {
	rng := rand.New(rand.NewPCG(seed, 9))
	pick := func(of ...time.Duration) time.Duration { return of[rng.IntN(len(of))] }
	h := &clockHistory{
		t: t, rng: rng, disk: aoftest.NewDisk(t), limit: 20 * day, opts: keeping(20 * day), seed: seed,
		truth: map[string][]time.Time{},
		wrong: pick(3650*day, 45*day, 5*time.Hour, -5*time.Hour, -12*day, -10000*day),
		often: []float64{0.03, 0.15, 0.5}[rng.IntN(3)],
		lasts: pick(10*time.Minute, 5*time.Hour, 30*time.Hour), open: rng.IntN(2) == 0,
	}
	h.ahead = kit.SkewedClock(h.opts, 0)
	return h
}

// String says what is wrong with the clock.
func (h *clockHistory) String() string {
	return fmt.Sprintf("a clock that is off by %v for %v on a share of %v of the days, store open %v", h.wrong, h.lasts,
		h.often, h.open)
}

func (h *clockHistory) run() {
	const days, right = 110, 45 // at the end the clock is right
	for today := range days {
		if !h.off && today < days-right && h.rng.Float64() < h.often {
			h.off = true
			h.ahead.Add(int64(h.wrong))
		}
		if h.store == nil {
			h.store = h.disk.Open(h.opts)
		}
		h.day(today, today >= days-right)
	}
	for name, all := range h.truth {
		if first := kit.Stream(h.t, h.store, name).Bounds().First; time.Since(all[first-1]) > h.limit*5/4 {
			h.t.Errorf("seed %d: %s still has a record that is %v old, with %v", h.seed, name, time.Since(all[first-1]), h)
		}
	}
}

// day appends to a busy stream and to a slow one, and looks at what is left of them at its end.
func (h *clockHistory) day(today int, right bool) {
	h.fill("busy", 2)
	if today%5 == 0 {
		h.fill("slow", 1)
	}
	within := min(h.lasts, day/2)
	kit.PassTime(within)
	if h.off && (h.lasts < day || right || h.rng.IntN(2) == 0) {
		h.off = false
		h.ahead.Add(int64(-h.wrong))
	}
	h.fill("busy", 5)
	kit.PassTime(day - within - time.Minute)
	kit.Expect(h.t, "seal", h.store.Seal(kit.Ctx), nil)
	synctest.Wait()
	for name, all := range h.truth {
		if first := kit.Stream(h.t, h.store, name).Bounds().First; first > 1 && time.Since(all[first-2]) < h.limit*7/8 {
			h.t.Errorf("seed %d, day %d: %s has lost a record that is %v old, with %v", h.seed, today, name,
				time.Since(all[first-2]), h)
		}
	}
	if !h.open && today != 109 {
		kit.Expect(h.t, "close", h.store.Close(), nil)
		h.store = nil
	}
	kit.PassTime(time.Minute)
}

func (h *clockHistory) fill(name string, records int) {
	st, err := h.store.OpenStream(kit.Ctx, name, nil)
	kit.Expect(h.t, "open the stream", err, nil)
	kit.Fill(h.t, st, records, 300)
	for range records {
		h.truth[name] = append(h.truth[name], time.Now())
	}
}

// Where the clock was caught, earlier records count as new, and a confirmed run trims them by their dates.
func TestDatesCountAgainWhenTheClockIsConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := keeping(40 * time.Hour)
		ahead := kit.SkewedClock(o, 0)
		_, s, st := kit.Active(t, o)
		hours(t, s, st, 30)
		ahead.Add(int64(10 * time.Hour))
		hours(t, s, st, 1)
		ahead.Add(int64(-10 * time.Hour))
		hours(t, s, st, 19)
		expectFirst(t, st, 1)
		if _, err := s.RunRetention(kit.Ctx, aof.RetentionRun{Confirmed: true}); err != nil || st.Bounds().First < 80 {
			t.Errorf("confirmed, it begins at %d: %v", st.Bounds().First, err)
		}
	})
}

// Records that are an hour old stay when the clock jumps by a month, in either direction, whatever share of the store
// they are.
func TestYoungRecordsOutliveAJumpOfTheClock(t *testing.T) {
	const day, off = day, 30 * day
	for _, c := range []struct {
		name string
		// The clock is wrong from the opening on, or for an hour, and then put right; or from the beginning.
		opened, wrong, behind bool
	}{
		{name: "ahead for an hour", wrong: true},
		{name: "ahead when the store is opened", opened: true, wrong: true},
		{name: "behind when they are appended", behind: true},
	} {
		kit.Run(t, c.name, func(t *testing.T) {
			o := keeping(week)
			ahead := kit.SkewedClock(o, 0)
			d, s, large := kit.Active(t, o)
			kit.Expect(t, "limit", large.SetRetention(kit.Ctx, &aof.Retention{MaxAge: kit.Year}), nil)
			kit.FillRounds(t, s, large, 8)
			if c.behind {
				kit.Expect(t, "close", s.Close(), nil)
				ahead.Store(-int64(off))
				s, large = kit.Open(t, d, o)
			}
			small := kit.Create(t, s, "small")
			kit.Fill(t, small, 20, 500)
			kit.FillRounds(t, s, large, 2)
			<-time.After(time.Hour)
			if c.opened {
				kit.Expect(t, "close", s.Close(), nil)
				ahead.Store(int64(off))
				s, large = kit.Open(t, d, o)
			}
			if c.wrong {
				ahead.Store(int64(off))
				kit.Fill(t, large, 1, 100)
				<-time.After(2 * time.Hour)
			}
			ahead.Store(0)
			kit.Fill(t, large, 1, 100)
			<-time.After(2 * time.Hour)
			kit.Expect(t, "close", s.Close(), nil) // and the next life knows it too
			s = d.Open(o)
			small = kit.Stream(t, s, "small")
			kit.Fill(t, small, 1, 100)
			<-time.After(2 * time.Hour)
			expectFirst(t, small, 1)
			<-time.After(15 * day)
			if first := small.Bounds().First; first <= 20 {
				t.Errorf("15 days later, it still begins at %d", first)
			}
		})
	}
}

// A clock that is put forward by years between two lives makes nothing old, however many lives follow: the records of
// that time go when they are as old as their limit.
func TestAClockThatIsPutForwardBetweenShortLivesDeletesNothingYoung(t *testing.T) {
	const limit = 10
	for name, back := range map[string]bool{"for ever": false, "and is put right": true} {
		kit.Run(t, name, func(t *testing.T) {
			o := keeping(limit * day)
			ahead := kit.SkewedClock(o, 0)
			d := aoftest.NewDisk(t)
			for today := range 40 {
				switch {
				case today == 15:
					ahead.Add(int64(3 * kit.Year))
				case today == 18 && back:
					ahead.Add(int64(-3 * kit.Year))
				}
				b := moment(t, d, o, 30)
				if youngest := 30*max(0, today-limit+1) + 1; int(b.First) > youngest {
					t.Fatalf("on day %d the stream begins at %d, and %d is younger than its limit", today, b.First, youngest)
				}
				if today > 35 && int(b.Next-b.First) > 30*3*limit {
					t.Errorf("on day %d there are %d records", today, b.Next-b.First)
				}
				kit.PassTime(day)
			}
		})
	}
}

// As long as a clock is ahead, what was there before stays until it is old enough, also when it is a small share
// because much has been appended since.
func TestWhatIsInDoubtStaysWhenItIsNotMuch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := keeping(day)
		ahead := kit.SkewedClock(o, 0)
		d, s, st := kit.Active(t, o)
		hours(t, s, st, 3)
		kit.Expect(t, "close", s.Close(), nil)
		ahead.Add(int64(kit.Year))
		s, st = kit.Open(t, d, o)
		for range 20 {
			hours(t, s, st, 1)
			expectHeld(t, s, st)
		}
		kit.PassTime(7 * time.Hour)
		expectExpired(t, s, st, 31)
	})
}

// What was deleted or trimmed while the clock was a year ahead leaves the packs and the bucket at its age, counted from
// when the clock was put right, in a store that is opened anew each week, and also if something else has died in the
// meantime.
func TestWhatDiedWhileTheClockWasAheadLeavesAtItsAge(t *testing.T) {
	for _, trims := range []bool{false, true} {
		kit.Run(t, fmt.Sprintf("trimmed %v", trims), func(t *testing.T) {
			bucket, o := kit.WithBucket()
			ahead := kit.SkewedClock(o, 0)
			d, s, kept := secretive(t, o)
			ahead.Store(int64(kit.Year))
			giveUp(t, s, trims)
			kit.Fill(t, kept, 1, 100)
			<-time.After(time.Minute)
			ahead.Store(0)
			for weeks := range aof.DefaultDeletedAge/week + 1 {
				if trims && weeks == 3 {
					// The other packs have something dead for less than the age.
					kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "secret"), nil)
				}
				<-time.After(week)
				s, _ = kit.Reopen(t, d, s, o)
			}
			kit.PassTime(time.Hour)
			unspoken(t, "in the end", d, bucket)
		})
	}
}

// A copy that was first opened while the clock was a year ahead can forget what the original had in the bucket as soon
// as any copy can: packs are written again a week after it was opened, and their objects go a week after that.
func TestACopyThatWasOpenedWhileTheClockWasAheadForgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		ahead := kit.SkewedClock(o, 0)
		d, s, _ := secretive(t, o)
		kit.Expect(t, "close", s.Close(), nil)
		d = d.Copy()
		ahead.Store(int64(kit.Year))
		s = d.Open(o)
		kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "secret"), nil)
		kit.Fill(t, kit.Stream(t, s, "s"), 1, 100)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		kit.Expect(t, "close", s.Close(), nil)
		ahead.Store(0)
		s = d.Open(o)
		for range 2 {
			var left *aof.RemainsError
			if err := s.Forget(kit.Ctx, "secret", aof.ForgetOptions{}); !errors.As(err, &left) ||
				left.Until.After(time.Now().Add(week)) {
				t.Fatalf("it has to wait because of %v", err)
			}
			<-time.After(time.Until(left.Until) + time.Hour)
		}
		if err := s.Forget(kit.Ctx, "secret", aof.ForgetOptions{}); err != nil && !errors.Is(err, aof.ErrNotFound) {
			t.Errorf("forget: %v", err)
		}
		unspoken(t, "in the end", d, bucket)
	})
}

// What was written while the clock was a year ahead leaves the disk at its age, counted from when the clock was put
// right, and holds back nothing that was written later.
func TestWhatWasWrittenWhileTheClockWasAheadLeavesTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := kit.Aging(objecttest.NewMemory())
		ahead := kit.SkewedClock(o, kit.Year)
		_, s, st, _ := kit.Uploaded(t, o)
		ahead.Store(0)
		kit.FillRounds(t, s, st, 6)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		kit.PassTime(kit.LocalAge - time.Minute)
		if p, f := kit.Here(s); p == 0 || f == 0 {
			t.Errorf("%d packs and %d hot files are here before their age", p, f)
		}
		kit.PassTime(2 * time.Hour)
		if p, f := kit.Here(s); p != 0 || f != 0 {
			t.Errorf("%d packs and %d hot files are here behind their age", p, f)
		}
		kit.ExpectRecords(t, st, 1, st.Bounds().Durable)
	})
}

// A hot file that still has a record of a deleted stream, which its pack never had, goes at its age although its newest
// record is from a clock that was a year ahead.
func TestAHotFileFromAClockThatWasAheadIsCleared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := aoftest.Small()
		ahead := kit.SkewedClock(o, kit.Year)
		d, s, kept := kit.Active(t, o)
		secret := kit.Create(t, s, "secret")
		kit.Append(t, secret, []byte("hush"))
		kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "secret"), nil)
		kit.FillRounds(t, s, kept, 3)
		ahead.Store(0)
		kit.PassTime(aof.DefaultDeletedAge - time.Hour)
		if files, _ := whoSays(t, "hush", d, objecttest.NewMemory()); len(files) != 1 {
			t.Errorf("before its age %v have it", files)
		}
		kit.PassTime(3 * time.Hour)
		unspoken(t, "behind its age", d, objecttest.NewMemory())
	})
}

// How old the oldest record is that the bucket lacks is told also if the clock was a year ahead when it was written.
func TestWhatOnlyTheDiskHasAgesAlthoughTheClockWasAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		bucket.SetScript(kit.Away)
		o := aoftest.Small()
		o.Cold = bucket
		ahead := kit.SkewedClock(o, kit.Year)
		_, s, st := kit.Active(t, o)
		kit.FillRounds(t, s, st, 3)
		ahead.Store(0)
		if oldest := s.Stats().OnlyHere.Oldest; oldest != 0 {
			t.Errorf("its age is %v when the clock is put right", oldest)
		}
		<-time.After(48 * time.Hour)
		if oldest := s.Stats().OnlyHere.Oldest; oldest != 48*time.Hour {
			t.Errorf("its age is %v two days later", oldest)
		}
	})
}

// A clock that is put forward while the store is open deletes nothing, and when it is
// put right nothing has happened.
func TestAClockThatIsPutForwardDeletesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := keeping(day)
		events := kit.Events(o, aof.EventHeld, aof.EventExpired)
		ahead := kit.SkewedClock(o, 0)
		_, s, st := kit.Active(t, o)
		hours(t, s, st, 10)
		ahead.Add(int64(kit.Year))
		hours(t, s, st, 1)
		if p, err := s.RunRetention(kit.Ctx, aof.RetentionRun{Confirmed: true}); err != nil || p.Records != 0 {
			t.Errorf("confirmed: %+v, %v", p, err) // the records are young, whatever is said of the clock
		}
		if got := st.Bounds().First; got != 1 || s.Stats().RetentionHeld != nil || len(events()) != 0 {
			t.Fatalf("the stream begins at %d, held %v, %v", got, s.Stats().RetentionHeld, events())
		}
		ahead.Add(int64(-kit.Year))
		hours(t, s, st, 1)
		if got := st.Bounds().First; got != 1 || s.Stats().RetentionHeld != nil || len(events()) != 0 {
			t.Errorf("put right: the stream begins at %d, held %v, %v", got, s.Stats().RetentionHeld, events())
		}
		kit.PassTime(25 * time.Hour)
		expectExpired(t, s, st, 101)
	})
}

// A record that was accepted while the clock was ahead is older than the next ones, and goes with them.
func TestARecordFromTheFutureKeepsNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := keeping(day)
		ahead := kit.SkewedClock(o, 0)
		_, s, st := kit.Active(t, o)
		kit.Fill(t, st, 1, 300)
		ahead.Add(int64(kit.Year))
		kit.Fill(t, st, 1, 300)
		ahead.Add(int64(-kit.Year))
		for range 100 { // after twice the limit at the latest, and a file has a day of them
			kit.PassTime(time.Hour)
			kit.Fill(t, st, 1, 300)
		}
		if b := st.Bounds(); b.First < 20 || b.Next-b.First < 24 || s.Stats().RetentionHeld != nil {
			t.Errorf("after four days %+v, held %+v", b, s.Stats().RetentionHeld)
		}
	})
}
