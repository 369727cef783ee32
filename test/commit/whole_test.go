package commit_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

// transfer is commit number n. Its parts for the streams "a", "b" and "c" have size bytes each.
func transfer(n, size int) *aof.Commit {
	text := fmt.Sprintf("%-*d", size, n)
	return of(part("a", text), part("b", text), part("c", text))
}

// transfers returns how many transfers the store has. Each has to be whole, and in its turn.
func transfers(t *testing.T, s *aof.Store) int {
	t.Helper()
	all := texts(t, s)
	for i, text := range all {
		if want := fmt.Sprintf("%c:%d", "abc"[i%3], i/3+1); strings.TrimSpace(text) != want || len(all)%3 != 0 {
			t.Fatalf("record %d of %d is %.20q, want %q", i+1, len(all), text, want)
		}
	}
	if names := kit.StreamNames(s); len(all) == 0 && len(names) > 0 {
		t.Fatalf("the streams %q are left of a commit without its records", names)
	}
	return len(all) / 3
}

// afterCrashes returns the numbers of transfers that losses of power leave.
func afterCrashes(t *testing.T, d *aoftest.Disk, o *aof.Options) (counts []int) {
	t.Helper()
	for seed := range uint64(40) {
		s := d.Crash(seed).Open(o)
		counts = append(counts, transfers(t, s))
		kit.Expect(t, "close", s.Close(), nil)
	}
	slices.Sort(counts)
	return slices.Compact(counts)
}

// The first commit creates its streams, the second finds them.
func TestPowerIsLostWithinACommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, o := aoftest.NewDisk(t), &aof.Options{HotFileSize: 256 << 10}
		s := d.Open(o)
		kit.Expect(t, "delete", kit.Create(t, s, "other").Delete(kit.Ctx), nil)
		for n := 1; n <= 2; n++ {
			hold := d.HoldSyncs()
			c := transfer(n, 4096)
			c.Ack = aof.AckAccepted
			done, err := s.Commit(kit.Ctx, c)
			kit.Expect(t, "commit", err, nil)
			<-hold.Reached()
			if got := afterCrashes(t, d, o); !slices.Equal(got, []int{n - 1, n}) {
				t.Errorf("crashes in commit %d leave %d commits", n, got)
			}
			hold.Release()
			kit.Expect(t, "wait", kit.Stream(t, s, "a").WaitDurable(kit.Ctx, done.Parts[0].Last), nil)
			if got := afterCrashes(t, d, o); !slices.Equal(got, []int{n}) {
				t.Errorf("once a part of commit %d is durable, crashes leave %d commits", n, got)
			}
		}
	})
}

func TestNoPartIsShownBeforeTheSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := aoftest.NewDisk(t)
		s := d.Open(aoftest.Small())
		commit(t, s, transfer(1, 10).Append...)
		synctest.Wait()
		hold := d.HoldSyncs()
		ctx, cancel := context.WithCancel(kit.Ctx)
		go func() { <-hold.Reached(); cancel() }()
		done, err := s.Commit(ctx, transfer(2, 10))
		if !errors.Is(err, aof.ErrUnsettled) || len(done.Parts) != 3 || aof.Retryable(err) {
			t.Fatalf("a commit whose wait has ended: %+v, %v", done, err)
		}
		for _, name := range []string{"a", "b", "c"} {
			st := kit.Stream(t, s, name)
			for undurable, want := range map[bool]aof.Seq{false: 1, true: 2} {
				var last aof.Seq
				for rec := range st.Read(kit.Ctx, aof.ReaderOptions{ToNewest: true, Undurable: undurable}) {
					last = rec.Seq
				}
				if last != want {
					t.Errorf("stream %q, Undurable %t: the last record is %d", name, undurable, last)
				}
			}
		}
		if n := transfers(t, s); n != 1 {
			t.Errorf("a reader of all streams sees %d commits", n)
		}
		hold.Release()
	})
}

func TestFilesFailWithinACommit(t *testing.T) {
	for syncs, want := range map[int]error{1: nil, 2: nil, -1: aof.ErrUnsettled} {
		synctest.Test(t, func(t *testing.T) {
			d, o := aoftest.NewDisk(t), &aof.Options{HotFileSize: 256 << 10}
			s := d.Open(o)
			commit(t, s, transfer(1, 4096).Append...)
			synctest.Wait()
			d.FailSyncs(syncs)
			_, err := s.Commit(kit.Ctx, transfer(2, 4096))
			kit.Expect(t, "commit", err, want)
			synctest.Wait()
			if got := afterCrashes(t, d, o); got[0] < 1 || err == nil && got[0] != 2 || s.Stats().Poisoned == 0 {
				t.Errorf("with %d failed syncs, crashes leave %d commits", syncs, got)
			}
			_ = s.Close() // it reports a read-only store
		})
	}
}

// A commit takes more than half a file, so the first part of the next one would still fit.
func TestACommitLiesInOneFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := aoftest.Memory(t, kit.HotOnly())
		for n := 1; n <= 5; n++ {
			commit(t, s, transfer(n, int(s.Options().MaxBatch/3)-400).Append...)
		}
		kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
		for _, f := range s.Files() {
			for _, run := range f.Runs {
				if len(f.Runs) != 3 || run.First != f.Runs[0].First || run.Last != f.Runs[0].Last {
					t.Errorf("%s has %+v", f.Path, f.Runs)
				}
			}
		}
		if n := transfers(t, s); n != 5 {
			t.Errorf("%d commits", n)
		}
	})
}

// The commit waits for room, and the deletion is accepted first.
func TestAStreamIsDeletedWhileACommitWaits(t *testing.T) {
	for _, pinned := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			d := aoftest.NewDisk(t)
			s := d.Open(&aof.Options{HotFileSize: 256 << 10, MaxUnflushed: 8 << 10})
			first := commit(t, s, transfer(1, 10).Append...)
			synctest.Wait()
			hold := d.HoldSyncs()
			_, err := s.TryCommit(transfer(2, 2000))
			kit.Expect(t, "try", err, nil)
			c := transfer(3, 2000)
			if end := first.Parts[1].Cursor; pinned {
				c.If = []aof.Condition{{Stream: "b", After: aof.Cursor{Stream: end.Stream, Seq: 2}}}
			}
			_, err = s.TryCommit(c)
			_ = kit.Blocked(t, err, aof.BlockFlush)
			var done aof.Receipt
			go func() { done, err = s.Commit(kit.Ctx, c) }()
			synctest.Wait()
			go func() { kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "b"), nil) }()
			synctest.Wait()
			hold.Release()
			synctest.Wait()
			next := kit.Stream(t, s, "a").Bounds().Next
			if pinned && (!errors.Is(err, aof.ErrDiverged) || next != 3) {
				t.Errorf("with a condition on the deleted stream: %v, and %d is next in another", err, next)
			}
			if !pinned && (err != nil || next != 4 || done.Parts[1].First != 1) {
				t.Errorf("without a condition, the stream has to be made anew: %+v, %v", done, err)
			}
		})
	}
}

func TestARestoreJustBehindACommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		o.UploadEvery = 0
		d := aoftest.NewDisk(t)
		s := d.Open(o)
		for n := 1; n <= 12; n++ { // the first upload is one of packs, and the others go by the tail
			c := transfer(n, 1000)
			c.Ack = aof.Ack(n%2) * aof.AckBucket
			_, err := s.Commit(kit.Ctx, c)
			kit.Expect(t, "commit", err, nil)
			synctest.Wait()
			_, copied := kit.BothNow(d, bucket, 1)
			there, _ := kit.Restored(t, copied)
			restored := there.Open(&aof.Options{Cold: copied, HotFileSize: o.HotFileSize})
			if got := transfers(t, restored); got > n || got < n-1+n%2 {
				t.Errorf("after commit %d with the ack %s, a restore has %d", n, c.Ack, got)
			}
			kit.Expect(t, "close", restored.Close(), nil)
		}
	})
}

// The parts that are left still say which commit they are of.
func TestPartsAreTrimmedAndForgottenOneByOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		s := aoftest.Memory(t, o)
		const commits = 150
		for n := 1; n <= commits; n++ {
			commit(t, s, transfer(n, 300).Append...)
			kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
			synctest.Wait()
		}
		if s.Stats().Merged == 0 {
			t.Fatal("no packs were merged")
		}
		kit.Expect(t, "trim", kit.Stream(t, s, "b").TrimBefore(kit.Ctx, 101), nil)
		kit.Expect(t, "forget", s.Forget(kit.Ctx, "a", aof.ForgetOptions{}), nil)
		kit.Expect(t, "close", s.Close(), nil)
		there, _ := kit.Restored(t, bucket)
		counts := map[string]int{}
		for rec, err := range there.Open(o).Read(kit.Ctx, aof.StoreReaderOptions{ToNewest: true}) {
			want := aof.CommitRef{Place: 3*uint64(rec.Seq) - 2, Index: strings.Index("abc", rec.Stream), Records: 3}
			if counts[rec.Stream]++; err != nil || rec.Commit != want {
				t.Fatalf("record %d of %q is of %+v, %v", rec.Seq, rec.Stream, rec.Commit, err)
			}
		}
		if len(counts) != 2 || counts["b"] != commits-100 || counts["c"] != commits {
			t.Errorf("the restored store has %v", counts)
		}
	})
}

// Byte 12 of each slot of journal/current has the required features, and 8 stands for commits.
func TestTheFeatureIsRequiredFromTheFirstCommitOfSeveralPartsOn(t *testing.T) {
	required := func(d *aoftest.Disk) bool { b := d.Read("journal/current"); return (b[12]|b[4096+12])&8 != 0 }
	synctest.Test(t, func(t *testing.T) {
		d, o := aoftest.NewDisk(t), aoftest.Small()
		upgrades := kit.Events(o, aof.EventUpgraded)
		s := d.Open(o)
		kit.Create(t, s, "out")
		if failed := under(t, s, aof.Condition{Stream: "a", Absent: true}); failed != nil || required(d) {
			t.Errorf("conditions alone: %v, required: %t", failed, required(d))
		}
		synctest.Wait()
		hold := d.HoldSyncs()
		_, err := s.TryCommit(transfer(1, 10))
		kit.Expect(t, "commit", err, nil)
		if <-hold.Reached(); !required(d.Crash(1)) {
			t.Error("the frames of a commit are written before the feature is durable")
		}
		hold.Release()
		kit.Expect(t, "close", s.Close(), nil)
		s = d.Open(o)
		commit(t, s, transfer(2, 10).Append...)
		backup, into := kit.BackupInto(t, nil)
		_, err = s.Backup(kit.Ctx, backup.Path(), into)
		if synctest.Wait(); err != nil || !required(d) || !required(backup) || len(upgrades()) != 1 {
			t.Errorf("in the next life: %t, in a backup: %t, events: %v, %v", required(d), required(backup), upgrades(), err)
		}
	})
}

func TestTheStreamsOfACommitCountAgainstTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, o := aoftest.NewDisk(t), kit.Within(kit.LeastBudget)
		s := d.Open(o)
		kit.Watch(t, d, o.HotBudget)
		for n := 0; ; n++ {
			var parts []aof.Part
			for i := range 20 {
				p := part(kit.StreamName(20*n+i), "x")
				p.Options = &aof.StreamOptions{Metadata: make([]byte, 200)}
				parts = append(parts, p)
			}
			if _, err := s.Commit(kit.Ctx, of(parts...)); err != nil {
				kit.Expect(t, "commit", err, aof.ErrFull)
				if got := len(kit.StreamNames(s)); got != 20*n || n == 0 {
					t.Errorf("%d streams after %d commits", got, n)
				}
				break
			}
		}
		kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, kit.StreamName(0)), nil)
	})
}
