package retention_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// What is forgotten is nowhere any more when Forget returns, whether the stream is deleted or trimmed by it or before,
// wherever its packs lie, and whether they were merged.
func TestForgetLeavesNothing(t *testing.T) {
	for name, c := range map[string]struct{ trims, before, away, merged, bucket bool }{
		"a stream":                             {},
		"its first records":                    {trims: true},
		"a deleted stream":                     {before: true},
		"from merged packs":                    {merged: true},
		"with a bucket":                        {bucket: true},
		"from evicted packs":                   {bucket: true, away: true},
		"a deleted stream, from evicted packs": {bucket: true, before: true, away: true},
		"first records, merged and uploaded":   {bucket: true, trims: true, merged: true},
	} {
		kit.Run(t, name, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			if !c.bucket {
				o.Cold = nil
			}
			d, s, kept := secretive(t, o)
			if c.merged {
				for n := s.Stats().Merged; s.Stats().Merged == n; { // what was cut first becomes part of another pack
					kit.Fill(t, kept, 20, 1000)
					synctest.Wait()
				}
			}
			last := kept.Bounds().Durable
			if c.away {
				kit.Evict(t, s)
			}
			var f aof.ForgetOptions
			if c.trims {
				f.Before = whispered + 1
			}
			if c.before {
				kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "secret"), nil)
			}
			if files, _ := whoSays(t, "hush", d, bucket); len(files) == 0 {
				t.Fatal("nothing holds it before")
			}
			kit.Expect(t, "forget", s.Forget(kit.Ctx, "secret", f), nil)
			nobodySays(t, "then", d, bucket, s, last)
			if c.trims {
				kit.ExpectRecords(t, kit.Stream(t, s, "secret"), whispered+1, kit.Stream(t, s, "secret").Bounds().Durable)
				return
			}
			kit.Expect(t, "forget what is gone", s.Forget(kit.Ctx, "secret", f), aof.ErrNotFound)
		})
	}
}

// A stream that was created again under the name stays whole: which one is meant has to be said.
func TestForgetLeavesTheNextStreamOfThatName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		d, s, kept := secretive(t, o)
		old := kit.Stream(t, s, "secret").Info().ID
		kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "secret"), nil)
		again := kit.Create(t, s, "secret")
		kit.Fill(t, again, 10, 100)
		kit.Expect(t, "by its name", s.Forget(kit.Ctx, "secret", aof.ForgetOptions{}), aof.ErrInvalid)
		kit.Expect(t, "a number that no stream had", s.Forget(kit.Ctx, "", aof.ForgetOptions{ID: 1000}), aof.ErrNotFound)
		kit.Expect(t, "another one's number", s.Forget(kit.Ctx, "s", aof.ForgetOptions{ID: old}), aof.ErrInvalid)
		kit.Expect(t, "by its number", s.Forget(kit.Ctx, "secret", aof.ForgetOptions{ID: old}), nil)
		nobodySays(t, "then", d, bucket, s, kept.Bounds().Durable)
		kit.ExpectRecords(t, again, 1, 10)
	})
}

// A store that was opened without its bucket cannot know what is there: it forgets nothing, and says what to do.
func TestForgetWantsTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		d, s, _ := secretive(t, o)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		kit.Expect(t, "close", s.Close(), nil)
		for _, o := range []*aof.Options{aoftest.Small(), {Cold: bucket, HotOnly: true}} {
			s = d.Open(o)
			kit.Expect(t, "forget", s.Forget(kit.Ctx, "secret", aof.ForgetOptions{}), aof.ErrUnavailable)
			if _, err := s.Stream(kit.Ctx, "secret"); err != nil {
				t.Errorf("the stream is gone: %v", err)
			}
			kit.Expect(t, "close", s.Close(), nil)
		}
	})
}

// A reader that stands in a pack or a hot file keeps nothing from being forgotten, and gets no wrong byte.
func TestForgetWhileARecordIsRead(t *testing.T) {
	for name, hydrates := range map[string]bool{"on the disk": false, "during a hydration": true} {
		kit.Run(t, name, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			d, s, kept := secretive(t, o)
			secret := kit.Stream(t, s, "secret")
			r, err := secret.Reader(aof.ReaderOptions{})
			kit.Expect(t, "reader", err, nil)
			_, err = r.Next(kit.Ctx)
			kit.Expect(t, "read", err, nil)
			var wg sync.WaitGroup
			if hydrates {
				kit.Evict(t, s)
				wg.Go(func() { _ = secret.Hydrate(kit.Ctx, aof.HydrateOptions{}) }) // it may end before or behind
			}
			kit.Expect(t, "forget", s.Forget(kit.Ctx, "secret", aof.ForgetOptions{}), nil)
			wg.Wait()
			synctest.Wait()
			nobodySays(t, "then", d, bucket, s, kept.Bounds().Durable)
			kit.Expect(t, "close", r.Close(), nil)
		})
	}
}

// When Forget returns, nothing has the name and the metadata of the stream either: no journal file in which it was
// created, no snapshot, no room that is kept for one, and nothing that the bucket was told. It makes no difference
// whether it had records, and in which files.
func TestForgetLeavesNoName(t *testing.T) {
	for _, bucketed := range []bool{false, true} {
		for name, c := range map[string]struct{ empty, apart, before, reopened bool }{
			"with records":                      {},
			"without records":                   {empty: true},
			"with records in later files":       {apart: true},
			"deleted, records in later files":   {apart: true, before: true},
			"deleted in an earlier life":        {before: true, reopened: true},
			"empty, deleted in an earlier life": {empty: true, before: true, reopened: true},
		} {
			kit.Run(t, fmt.Sprintf("%s, bucket %t", name, bucketed), func(t *testing.T) {
				bucket, o := objecttest.NewMemory(), aoftest.Small()
				if bucketed {
					o.Cold = bucket
				}
				d, s, kept := kit.Active(t, o)
				secret, err := s.CreateStream(kit.Ctx, "hush/ann", &aof.StreamOptions{Metadata: []byte("hush, says Ann")})
				kit.Expect(t, "create", err, nil)
				for n := s.Stats().Cut; c.apart && s.Stats().Cut < n+2; { // its first record comes in a later file
					kit.Fill(t, kept, 2, 1000)
					synctest.Wait()
				}
				for n := s.Stats().Cut; s.Stats().Cut < n+3; {
					kit.Fill(t, kept, 2, 1000)
					if !c.empty {
						kit.Append(t, secret, kit.Padded(secret.Bounds().Next, 200), []byte("hush"))
					}
					synctest.Wait()
				}
				if bucketed {
					kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
				}
				f := aof.ForgetOptions{ID: secret.Info().ID}
				if c.before {
					kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "hush/ann"), nil)
				}
				if c.reopened {
					s, _ = kit.Reopen(t, d, s, o)
				}
				kit.Expect(t, "forget", s.Forget(kit.Ctx, "", f), nil)
				unspoken(t, "then", d, bucket)
				kit.Expect(t, "forget again", s.Forget(kit.Ctx, "", f), nil)
				kit.ExpectRecords(t, kit.Stream(t, s, "s"), 1, kept.Bounds().Durable)
				kit.Expect(t, "close", s.Close(), nil)
				unspoken(t, "in the end", d, bucket)
			})
		}
	}
}

// A backup of a store with a bucket has its own files cleared, unless nothing else here has the records next to them.
// The objects are the original's, and stay as they are.
func TestForgetInABackup(t *testing.T) {
	for name, c := range map[string]struct{ all, gone bool }{
		"all packs": {all: true}, "neither packs nor journal files": {gone: true}, "journal files without packs": {},
	} {
		kit.Run(t, name, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			o.HotBudget, o.WhenFull = 16*aoftest.SmallFile, aof.WaitWhenFull
			_, s, kept := secretive(t, o)
			id, last := kit.Stream(t, s, "secret").Info().ID, kept.Bounds().Durable
			if c.gone { // the oldest files go for others
				kit.Fill(t, kept, 600, 1000)
				kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
			}
			if !c.all {
				kit.Evict(t, s)
			}
			to, opts := kit.BackupInto(t, nil)
			opts.All = c.all
			_, err := s.Backup(kit.Ctx, to.Path(), opts)
			kit.Expect(t, "backup", err, nil)
			kit.Expect(t, "close", s.Close(), nil)
			_, before := whoSays(t, "hush", to, bucket)

			b := to.Open(o)
			if !b.Recovery().Backup {
				t.Error("it does not say that it is a backup")
			}
			kit.Expect(t, "with the bucket of the original", b.Forget(kit.Ctx, "secret", aof.ForgetOptions{}), aof.ErrFenced)
			kit.Stream(t, b, "secret") // which is still there
			kit.Expect(t, "close", b.Close(), nil)

			o.Cold = nil
			plan, err := to.Inspect(o).PlanForget("secret", aof.ForgetOptions{})
			if err != nil || len(plan.Objects) > 0 || c.all && len(plan.Files) == 0 {
				t.Errorf("planned: %+v, %v", plan, err)
			}
			b = to.Open(o)
			err = b.Forget(kit.Ctx, "secret", aof.ForgetOptions{})
			if !c.all && !c.gone { // these files have the records of others, and no pack here does
				kit.Expect(t, "forget", err, aof.ErrUnavailable)
				return
			}
			kit.Expect(t, "forget", err, nil)
			kit.Expect(t, "forget again", b.Forget(kit.Ctx, "", aof.ForgetOptions{ID: id}), nil)
			files, after := whoSays(t, "hush", to, bucket)
			if len(files) > 0 || len(before) == 0 || strings.Join(before, " ") != strings.Join(after, " ") {
				t.Errorf("files %v have it, and of objects %v these: %v", files, before, after)
			}
			if c.all {
				kit.ExpectRecords(t, kit.Stream(t, b, "s"), 1, last)
			}
		})
	}
}

// A recycled file is not left behind because a byte of it is damaged. If nothing tells what it is, Forget names it.
func TestForgetClearsRecycledFilesThatAreDamaged(t *testing.T) {
	for name, c := range map[string]struct{ header, footer bool }{
		"the header": {header: true}, "the footer": {footer: true}, "both": {true, true},
	} {
		kit.Run(t, name, func(t *testing.T) {
			d, s, _ := kit.Active(t, kit.HotOnly())
			secret := kit.Create(t, s, "hush/ann")
			kit.Fill(t, secret, 3, 100)
			kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
			f, o := s.Files()[0], aof.ForgetOptions{ID: secret.Info().ID}
			free := d.Read(f.Path)
			kit.Expect(t, "forget", s.Forget(kit.Ctx, "", o), nil)
			kit.Expect(t, "close", s.Close(), nil)
			d.ExpectDamage()
			d.Write(f.Path, free, 0) // as it lies there between Delete and Forget
			if c.header {
				d.FlipBit(f.Path, 8*50)
				d.FlipBit(f.Path, 8*51) // one changed byte would be corrected
			}
			if c.footer {
				d.FlipBit(f.Path, 8*(f.Bytes-20))
			}
			s = d.Open(kit.HotOnly())
			err := s.Forget(kit.Ctx, "", o)
			if c.header && c.footer {
				if left, ok := errors.AsType[*aof.RemainsError](err); !ok || !slices.Equal(left.Files, []string{f.Path}) {
					t.Errorf("%+v: %v", c, err)
				}
				d.Remove(f.Path)
				err = s.Forget(kit.Ctx, "", o)
			}
			kit.Expect(t, "forget again", err, nil)
			unspoken(t, fmt.Sprintf("%+v", c), d, objecttest.NewMemory())
		})
	}
}

// What a plan says of the room is enough, although no other pack could be written beside it.
func TestForgetDoesWithTheRoomThatItsPlanSays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := memfs.New(1)
		disk.SetCapacity(32 << 20)
		o := aof.Options{HotFileSize: 4 << 20}
		s := kit.OpenOn(t, disk, o)
		kept, secret := kit.Create(t, s, "s"), kit.Create(t, s, "secret")
		noise := make([]byte, 50_000) // which does not compress
		source := rand.NewChaCha8([32]byte{1})
		var err error
		for n := 1; err == nil; n++ { // until no file of the journal is left that only waits to be used again
			_, _ = source.Read(noise)
			_, err = kept.Append(kit.Ctx, noise)
			if err == nil && n%10 == 0 {
				_, err = secret.Append(kit.Ctx, noise)
			}
			synctest.Wait()
		}
		kit.Expect(t, "append", err, aof.ErrFull)
		o.FS = disk
		plan := func() aof.ForgetPlan {
			t.Helper()
			v, err := aof.Inspect(kit.Ctx, "", &o)
			kit.Expect(t, "inspect", err, nil)
			p, err := v.PlanForget("secret", aof.ForgetOptions{})
			kit.Expect(t, "plan", errors.Join(err, v.Close()), nil)
			return p
		}
		for range 2 { // a smaller disk has a smaller reserve
			disk.SetFree(plan().Needs)
		}
		kit.Expect(t, "forget", s.Forget(kit.Ctx, "secret", aof.ForgetOptions{}), nil)
		kit.Expect(t, "close", s.Close(), nil)
	})
}

// An error of Forget can be read: it counts what there is, and names no part of this package.
func TestWhatRemainsIsSaidInOneSentence(t *testing.T) {
	for want, left := range map[string]aof.RemainsError{
		"may still be in 1 file: full: no room": {Files: []string{"a"}, Err: errors.New("aof: full: no room")},
		"may still be in 2 files and 1 object: closed": {
			Files: []string{"a", "b"}, Objects: []string{"x"},
			Err: errors.New("closed"),
		},
		"may still be in 2 objects: closed": {Objects: []string{"x", "y"}, Err: errors.New("closed")},
	} {
		if got := left.Error(); got != "aof: records that are to be erased "+want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// A file that was removed comes back after a loss of power, unless its directory was synced.
func TestNoLossOfPowerBringsBackAForgottenStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, aoftest.Small())
		kit.Fill(t, st, 1, 100)
		kit.Append(t, kit.Create(t, s, "a secret name"), []byte("record"))
		kit.Expect(t, "forget", s.Forget(kit.Ctx, "a secret name", aof.ForgetOptions{}), nil)
		for seed := range uint64(30) {
			for name, content := range d.Crash(seed).Contents() {
				if strings.Contains(content, "a secret name") {
					t.Fatalf("after loss of power %d, %s has the name", seed, name)
				}
			}
		}
	})
}
