package damage_test

import (
	"errors"
	"io"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// damageSeen collects the events that tell of damage.
type damageSeen struct {
	mu     sync.Mutex
	events []aof.Event
}

func (d *damageSeen) on(e aof.Event) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e.Kind == aof.EventDamage {
		d.events = append(d.events, e)
	}
}

func (d *damageSeen) all() []aof.Event {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.events
}

// A hot file that is damaged, has lost its index, or cannot be read, costs nothing while its pack is
// whole: readers read that instead, and one event for each file tells of it.
func TestADamagedHotFileIsReadFromItsPack(t *testing.T) {
	for what, harm := range map[string]func(d *aoftest.Disk, f aof.FileInfo){
		"a record":    func(d *aoftest.Disk, f aof.FileInfo) { d.FlipBit(f.Path, 8*(f.DataBytes/2)+3) },
		"many places": func(d *aoftest.Disk, f aof.FileInfo) { kit.Scribble(d, f) },
		"the disk": func(d *aoftest.Disk, f aof.FileInfo) {
			d.Fail(func(kind, name string) bool {
				return kind == "read" && name <= f.Path && strings.HasPrefix(name, "journal/")
			})
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := aoftest.Small()
			var seen damageSeen
			o.OnEvent = seen.on
			d, s, st := kit.Active(t, o)
			for s.Stats().Packs < 4 {
				kit.Fill(t, st, 20, 700)
				synctest.Wait()
			}
			d.ExpectDamage()
			files := s.Files()
			for _, f := range files[:2] {
				harm(d, f)
			}
			last := st.Bounds().Durable
			for range 2 {
				kit.ExpectSeqs(t, kit.Read(t, st, aof.ReaderOptions{}), 1, last)
			}
			r, err := st.Reader(aof.ReaderOptions{})
			kit.Expect(t, "reader", err, nil)
			defer r.Close()
			var cursors []aof.Cursor
			for seq := last; seq > 0; seq-- {
				kit.Expect(t, "seek", r.Seek(seq), nil)
				if rec, err := kit.TryNext(r); err != nil || rec.Seq != seq || strings.TrimRight(string(rec.Data), ".") != kit.Text(seq) {
					t.Fatalf("%s: record %d: %d, %v", what, seq, rec.Seq, err)
				}
				cursors = append(cursors, r.Cursor())
			}
			for _, c := range cursors {
				if seqs := kit.Read(t, st, aof.ReaderOptions{FromCursor: c}); len(seqs) != int(last-c.Seq) {
					t.Fatalf("%s: %d records behind the cursor at %d of %d", what, len(seqs), c.Seq, last)
				}
			}
			events := seen.all()
			if len(events) != 2 || events[0].File != files[0].ID || events[1].File != files[1].ID || !strings.Contains(events[0].Detail, s.Packs()[0].Path) {
				t.Errorf("%s: events %+v", what, events)
			}
			d.Fail(nil)
		})
	}
}

// lost reads all of a stream and returns which records are refused.
func lost(t *testing.T, st *aof.Stream) (refused []aof.Seq, seen int) {
	t.Helper()
	r, err := st.Reader(aof.ReaderOptions{To: st.Bounds().Durable})
	kit.Expect(t, "reader", err, nil)
	defer r.Close()
	for {
		_, err := r.Next(kit.Ctx)
		var corrupt *aof.CorruptError
		switch {
		case errors.As(err, &corrupt):
			for seq := corrupt.First; seq <= corrupt.Last; seq++ {
				refused = append(refused, seq)
			}
		case errors.Is(err, io.EOF):
			return refused, seen
		case err != nil:
			t.Fatal(err)
		default:
			seen++
		}
	}
}

// Where the pack is damaged too, only what no copy has is refused: the record that the hot file lost, and not all that
// stood in the same frame of the pack.
func TestDamageToBothCopiesCostsWhatNeitherHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, aoftest.Small())
		for s.Stats().Packs < 2 {
			kit.Fill(t, st, 20, 700)
			synctest.Wait()
		}
		d.ExpectDamage()
		f, p := s.Files()[0], s.Packs()[0]
		d.FlipBit(f.Path, 8*(f.DataBytes/2)+3)
		kit.HarmPack(d, p.Path)
		refused, seen := lost(t, st)
		if all := int(st.Bounds().Durable); len(refused) != 1 || seen != all-1 {
			t.Errorf("records %v are refused, and %d of %d read", refused, seen, all)
		}
	})
}

// A pack that is whole nowhere any more is cut again while its hot file is there, byte for byte: so that file may go then.
func TestAPackThatIsWholeNowhereIsCutAgain(t *testing.T) {
	for name, o := range map[string]*aof.Options{"without a bucket": aoftest.Small(), "gone from the bucket": aoftest.Small()} {
		synctest.Test(t, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			if name == "gone from the bucket" {
				o.Cold = bucket
			}
			d, s, st := kit.Several(t, o)
			packs := s.Packs()
			was := d.Contents()
			if o.Cold == nil {
				kit.HarmPack(d, packs[0].Path)
				d.Remove(packs[1].Path)
			} else {
				kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
				_, err := s.Evict(kit.Ctx)
				kit.Expect(t, "evict", err, nil)
				for _, p := range s.Packs()[:2] {
					kit.Expect(t, "delete", bucket.Delete(kit.Ctx, p.Key), nil)
				}
			}
			rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{Cold: o.Cold != nil})
			if err != nil || len(rep.Damage) == 0 {
				t.Errorf("%s: verify: %+v, %v", name, rep, err)
			}
			synctest.Wait()
			for _, p := range packs[:2] {
				if string(d.Read(p.Path)) != was[p.Path] {
					t.Errorf("%s: pack %d is another one", name, p.ID)
				}
			}
			for _, d := range rep.Damage {
				if !s.Mended(d) {
					t.Errorf("%s: it is said to be still there: %+v", name, d)
				}
			}
			if rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{Cold: o.Cold != nil}); err != nil || len(rep.Damage) > 0 {
				t.Errorf("%s: verify again: %+v, %v", name, rep, err)
			}
			for s.Stats().Recycled < 4 {
				kit.Fill(t, st, 20, 700)
				kit.PassTime(time.Second / 10) // the cutter may take the appends for a burst, and wait for its end
			}
			for _, p := range st.Places() {
				if p.Damage != "" {
					t.Errorf("%s: records %d to %d are said to be damaged: %s", name, p.First, p.Last, p.Damage)
				}
			}
			kit.ExpectSeqs(t, kit.Read(t, st, aof.ReaderOptions{}), 1, st.Bounds().Durable)
		})
	}
}

// A damaged pack can be whole again before the verification that found it has looked at its records: then they are read in the new file.
func TestAPackThatIsCutAgainWhileItIsVerifiedIsRead(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // it is read in its turn
	synctest.Test(t, func(t *testing.T) {
		d, s, _ := kit.Several(t, aoftest.Small())
		p := s.Packs()[0]
		kit.HarmPack(d, p.Path)
		rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{})
		if err != nil || rep.NotRead != 0 || rep.Packs != len(s.Packs()) {
			t.Errorf("of %d packs: %+v, %v", len(s.Packs()), rep, err)
		}
	})
}

// One damaged frame of a pack costs the records in it, also the one with a segment's
// index, and all others are read.
func TestADamagedFrameOfAPackCostsItsRecordsOnly(t *testing.T) {
	for place := range 12 {
		synctest.Test(t, func(t *testing.T) {
			o := &aof.Options{HotFileSize: 1 << 20, HotBudget: 6 << 20}
			d, s, st := kit.Active(t, o)
			for s.Stats().Recycled < 2 {
				for range 20 {
					if _, err := st.Append(kit.Ctx, kit.Noise(uint64(st.Bounds().Next), 4000)); err != nil {
						t.Fatal(err)
					}
				}
				synctest.Wait()
			}
			p := s.Packs()[0]
			if p.Bytes < 900_000 {
				t.Fatalf("the pack has %d bytes", p.Bytes)
			}
			d.ExpectDamage()
			d.FlipBit(p.Path, 8*(p.Bytes-1000-int64(place)*p.Bytes/13)) // the first place is the index, or beside it
			kit.Expect(t, "close", s.Close(), nil)
			s = d.Open(o)
			st = kit.Stream(t, s, "s")
			refused, seen := lost(t, st)
			if seen+len(refused) != int(st.Bounds().Durable) || len(refused) > 2*(128<<10)/4000 || place > 0 && len(refused) == 0 {
				t.Errorf("place %d: %d records are refused, %d were read of %d", place, len(refused), seen, st.Bounds().Durable)
			}
		})
	}
}

// A view that meets a pack that was dropped since says that it is stale, not that
// anything is damaged.
func TestAViewOfADroppedPackIsStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Evicted(t, aoftest.Small())
		v := d.Inspect(nil)
		r, err := v.Reader("s", aof.ReaderOptions{})
		kit.Expect(t, "reader of a view", err, nil)
		defer r.Close()
		kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, st.Bounds().Next), nil)
		kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "other"), nil)
		synctest.Wait()
		if n := s.Stats().Packs; n != 0 {
			t.Fatalf("%d packs are left", n)
		}
		_, err = r.Next(kit.Ctx)
		kit.Expect(t, "next", err, aof.ErrStale)
	})
}
