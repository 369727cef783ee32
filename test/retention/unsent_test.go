package retention_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

const centre = "https://centre.example"

// pieces appends n batches of ten records to a stream, and seals the file after each.
func pieces(t *testing.T, s *aof.Store, st *aof.Stream, n int) {
	t.Helper()
	for range n {
		kit.Fill(t, st, 10, 300)
		kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
		synctest.Wait()
	}
}

// sending returns a store that keeps one record of each stream, and has five pieces of ten records that wait for the
// centre.
func sending(t *testing.T) (*aoftest.Disk, *aof.Options, *aof.Store, *aof.Stream) {
	t.Helper()
	o := aoftest.Small()
	o.Retention.MaxRecords = 1
	d, s, st := kit.Active(t, o)
	kit.Expect(t, "keep", s.Sending().Keep(centre, nil), nil)
	pieces(t, s, st, 5)
	expectFirst(t, st, 1)
	return d, o, s, st
}

// noteSafe notes that a server has all records of a stream, and those up to safe in its bucket.
func noteSafe(t *testing.T, g *aof.Sending, server string, st *aof.Stream, safe aof.Seq) {
	t.Helper()
	news := aof.SentStream{Stream: st.Name()}
	var err error
	news.Sent, err = st.CursorAfter(kit.Ctx, st.Bounds().Durable)
	kit.Expect(t, "cursor", err, nil)
	news.Safe, err = st.CursorAfter(kit.Ctx, safe)
	kit.Expect(t, "cursor", err, nil)
	kit.Expect(t, "note", g.Note(server, aof.SendNote{Streams: []aof.SentStream{news}}), nil)
}

func expectSoon(t *testing.T, st *aof.Stream, first aof.Seq) {
	t.Helper()
	kit.PassTime(5 * time.Second)
	expectFirst(t, st, first)
}

func TestRecordsStayUntilTheyAreSafeAtEachServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, o, s, st := sending(t)
		kit.Expect(t, "keep", s.Sending().Keep("other", []string{"s*"}), nil)
		noteSafe(t, s.Sending(), centre, st, 39)
		expectSoon(t, st, 1)
		s, st = kit.Reopen(t, d, s, o)
		expectSoon(t, st, 1)
		noteSafe(t, s.Sending(), "other", st, 20)
		expectSoon(t, st, 21)
		kit.Expect(t, "stop", s.Sending().Stop("other"), nil)
		expectSoon(t, st, 31)
		states, err := s.Sending().Servers()
		if err != nil || len(states) != 1 || states[0].Unsent != 0 || states[0].Kept != 11 {
			t.Errorf("the servers are %+v, %v", states, err)
		}
		kit.Expect(t, "stop", s.Sending().Stop(centre), nil)
		expectSoon(t, st, 41)
		kit.Expect(t, "stop again", s.Sending().Stop(centre), aof.ErrNotFound)
		kit.Expect(t, "a late note", s.Sending().Note(centre, aof.SendNote{}), aof.ErrNotFound)
	})
}

func TestASenderThatIsAwayForAYearKeepsItsRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := keeping(day)
		d, s, st := kit.Active(t, o)
		kit.Expect(t, "keep", s.Sending().Keep(centre, []string{"s"}), nil)
		pieces(t, s, st, 3)
		kit.Expect(t, "close", s.Close(), nil)
		kit.PassTime(365 * day)
		s, st = kit.Open(t, d, o)
		plan, err := s.RunRetention(kit.Ctx, aof.RetentionRun{Confirmed: true})
		if err != nil || len(plan.Expiries) > 0 {
			t.Fatalf("a confirmed run has trimmed %+v, %v", plan, err)
		}
		noteSafe(t, s.Sending(), centre, st, 20)
		expectSoon(t, st, 21)
	})
}

func TestOnlyTheStreamsThatAreSentAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, _, s, st := sending(t)
		kit.Expect(t, "stop", s.Sending().Stop(centre), nil)
		kit.Expect(t, "keep", s.Sending().Keep(centre, []string{"s"}), nil)
		kit.Expect(t, "keep more", s.Sending().Keep(centre, []string{"sales/*"}), nil)
		debug := kit.Create(t, s, "debug")
		pieces(t, s, debug, 3)
		expectFirst(t, debug, 21)
		expectFirst(t, st, 1)
	})
}

func TestFilesThatAreLostOrDamagedOnlyKeepMore(t *testing.T) {
	for _, harm := range []string{"lose sent-", "damage sent-", "damage send-"} {
		kit.Run(t, harm, func(t *testing.T) {
			d, o, s, st := sending(t)
			noteSafe(t, s.Sending(), centre, st, 50)
			kit.Expect(t, "close", s.Close(), nil)
			how, prefix, _ := strings.Cut(harm, " ")
			for name, content := range d.Contents() {
				if strings.HasPrefix(name, prefix) && how == "lose" {
					d.Remove(name)
				} else if strings.HasPrefix(name, prefix) {
					d.Write(name, kit.Flipped([]byte(content)), 0)
				}
			}
			s, st = kit.Open(t, d, o)
			expectSoon(t, st, 1)
			states, err := s.Sending().Servers()
			kit.Expect(t, "servers", err, nil)
			kit.Expect(t, "stop", s.Sending().Stop(states[0].Server), nil)
			expectSoon(t, st, 41)
		})
	}
}

// A copy of the directory that is older than its note has other records under the same seqs.
func TestANoteOfAnotherHistoryReleasesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, o, s, st := sending(t)
		older, into := kit.BackupInto(t, func() {})
		_, err := s.Backup(kit.Ctx, "", into)
		kit.Expect(t, "back up", err, nil)
		pieces(t, s, st, 3)
		noteSafe(t, s.Sending(), centre, st, 80)
		files := d.Contents()

		s, st = kit.Open(t, older, o)
		pieces(t, s, st, 4)
		expectFirst(t, st, 1) // the backup has the order
		for name, content := range files {
			if strings.HasPrefix(name, "sent-") {
				older.Write(name, []byte(content), 0)
			}
		}
		expectSoon(t, st, 1)
	})
}

func TestAViewTellsARunningStoreHowFarItIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, o, _, st := sending(t)
		v := d.Inspect(o)
		if plan := v.PlanRetention(); plan.Records != 0 {
			t.Errorf("the view would trim %+v", plan)
		}
		noteSafe(t, v.Sending(), centre, st, 20)
		expectSoon(t, st, 21)
	})
}

func TestTrimmingAndForgettingWaitForNoServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, _, s, st := sending(t)
		kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, 15), nil)
		expectFirst(t, st, 15)
		kit.Fill(t, kit.Create(t, s, "hush/ann"), 1, 100)
		parted := aof.SentStream{Stream: "hush/ann", Into: "hush/ann.7"}
		kit.Expect(t, "note", s.Sending().Note(centre, aof.SendNote{Streams: []aof.SentStream{parted}}), nil)
		if states, _ := s.Sending().Servers(); states[0].Streams[0].Into != parted.Into || states[0].Unsent != 37 {
			t.Errorf("the servers are %+v", states)
		}
		err := s.Forget(kit.Ctx, "hush/ann", aof.ForgetOptions{})
		kit.Expect(t, "forget", err, nil)
		bucket, _ := kit.WithBucket()
		unspoken(t, "after Forget", d, bucket)
	})
}

func TestAFullSenderRefusesAndNamesTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := kit.Within(2 << 20)
		o.Retention.MaxRecords = 1
		_, s, st := kit.Active(t, o)
		kit.Expect(t, "keep", s.Sending().Keep(centre, nil), nil)
		err := kit.FillUntilRefused(t, st, 4000)
		kit.ExpectSays(t, "append", err, aof.ErrFull, "until they are sent to "+centre)
		expectFirst(t, st, 1)
		noteSafe(t, s.Sending(), centre, st, st.Bounds().Durable)
		kit.PassTime(5 * time.Second)
		kit.Fill(t, st, 100, 4000)
	})
}
