package damage_test

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

const footerBytes = 256

// startOffsets has a byte of each field of a journal file's header and roll frame.
var startOffsets = []int64{
	0, 8, 12, 16, 20, 30, 40, 50, 56, 65, 2000, 4093,
	4096, 4100, 4105, 4108, 4109, 4116, 4130, 4136, 4145, 4152, 4157, 4168, 4177,
}

// metadataOffsets returns a byte of each region of a file that is derivable or redundant.
func metadataOffsets(name string, content []byte) []int64 {
	size := int64(len(content))
	switch {
	case size == 0, path.Dir(name) == "warm":
		return nil
	case name == "journal/current":
		return []int64{0, 8, 12, 36, 60, 80, 3000, 4095, 4096, 4104, 4108, 4132, 4156, 4176, 7000, 8191}
	case path.Dir(name) != "journal":
		return []int64{0, min(8, size-1), size / 2, size - 1}
	case bytes.HasPrefix(content[size-footerBytes:], []byte("AOF2FTR")):
		return append([]int64{size - footerBytes - 10, size - footerBytes + 8, size - 1}, startOffsets...)
	}
	return startOffsets
}

// smallStore has sealed, free and prepared journal files, an open one, and two snapshots.
func smallStore(t *testing.T, o *aof.Options) (*aoftest.Disk, *aof.Store, *aof.Stream) {
	d, s, st := kit.Active(t, o)
	gone := kit.Create(t, s, "gone")
	kit.Fill(t, gone, 3, 100)
	for _, next := range []*aof.Stream{gone, gone, st, st} {
		kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
		synctest.Wait()
		kit.Fill(t, next, 3, 100)
	}
	kit.Expect(t, "trim", gone.TrimBefore(kit.Ctx, gone.Bounds().Next), nil)
	synctest.Wait()
	return d, s, st
}

// metadataStores make disks whose stream "s" has six records.
var metadataStores = map[string]func(t *testing.T) *aoftest.Disk{
	"closed": func(t *testing.T) *aoftest.Disk {
		d, s, _ := smallStore(t, kit.HotOnly())
		kit.Expect(t, "close", s.Close(), nil)
		return d
	},
	"killed": func(t *testing.T) *aoftest.Disk {
		d, _, _ := smallStore(t, kit.HotOnly())
		return d.Kill(1)
	},
	"with packs and notes": func(t *testing.T) *aoftest.Disk {
		o := aoftest.Small()
		o.Cold = objecttest.NewMemory()
		d, s, _ := smallStore(t, o)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		kit.Expect(t, "close", s.Close(), nil)
		return d
	},
	"with a rolled file": func(t *testing.T) *aoftest.Disk {
		d, s, st := kit.Active(t, kit.HotOnly())
		kit.Fill(t, st, 3, 100)
		first := s.Files()[0].Path
		d.Fail(func(kind, name string) bool { return name == first && kind == "truncate" })
		if s.Seal(kit.Ctx) == nil {
			t.Fatal("the file was sealed")
		}
		kit.Fill(t, st, 3, 100)
		synctest.Wait()
		killed := d.Kill(1)
		d.Fail(nil)
		return killed
	},
	"a backup": func(t *testing.T) *aoftest.Disk {
		_, s, _ := smallStore(t, kit.HotOnly())
		d, o := kit.BackupInto(t, nil)
		_, err := s.Backup(kit.Ctx, d.Path(), o)
		kit.Expect(t, "backup", err, nil)
		return d
	},
}

func TestOneChangedByteInMetadataHidesNoRecord(t *testing.T) {
	t.Parallel()
	for kind, build := range metadataStores {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				intact, tried := build(t), 0
				for _, name := range slices.Sorted(maps.Keys(intact.Contents())) {
					content := intact.Read(name)
					for _, off := range metadataOffsets(name, content) {
						if tried++; tried%testsize.Pick(t, 6, 1) != 0 {
							continue
						}
						d := intact.Kill(1)
						d.ExpectDamage()
						d.Write(name, []byte{content[off] ^ byte(1+off%255)}, off)
						if expectUnharmed(t, d); t.Failed() {
							t.Fatalf("after a change of byte %d of %s", off, name)
						}
					}
				}
			})
		})
	}
}

// expectUnharmed fails unless a backup of the disk, and the store on it, have all records and accept appends.
func expectUnharmed(t *testing.T, d *aoftest.Disk) {
	t.Helper()
	v := d.Inspect(nil)
	saved, o := kit.BackupInto(t, nil)
	saved.ExpectDamage()
	_, _ = v.Backup(kit.Ctx, saved.Path(), o) // it reports a damaged run index or footer
	kit.Expect(t, "close", v.Close(), nil)
	for _, d := range []*aoftest.Disk{saved, d} {
		s, err := d.TryOpen(kit.HotOnly())
		if err != nil || s.Writable() != nil {
			t.Errorf("open: %v; writable: %v", err, s != nil && s.Writable() == nil)
			return
		}
		st := kit.Stream(t, s, "s")
		kit.Fill(t, st, 1, 100)
		kit.ExpectRecords(t, st, 1, 7)
		kit.Expect(t, "close", s.Close(), nil)
	}
}

// sixRecords returns a closed store with one journal file in use, and that file's name.
func sixRecords(t *testing.T) (*aoftest.Disk, string) {
	d, s, st := kit.Active(t, kit.HotOnly())
	kit.Fill(t, st, 6, 100)
	name := s.Files()[0].Path
	kit.Expect(t, "close", s.Close(), nil)
	return d, name
}

func TestOpenRepairsWhatVerifyReports(t *testing.T) {
	t.Parallel()
	for _, off := range []int64{2000, 4170} {
		kit.Run(t, fmt.Sprint(off), func(t *testing.T) {
			d, name := sixRecords(t)
			intact := d.Contents()
			d.FlipBit(name, 8*off)
			v := d.Inspect(nil)
			rep, err := v.Verify(kit.Ctx, aof.VerifyOptions{})
			if err != nil || len(rep.Damage) != 1 || rep.Damage[0].File != name || rep.Damage[0].Offset != off/4096*4096 {
				t.Errorf("verify: %+v, %v", rep, err)
			}
			saved, o := kit.BackupInto(t, nil)
			_, err = v.Backup(kit.Ctx, saved.Path(), o)
			kit.Expect(t, "backup", err, nil)
			saved.Check()

			s := d.Open(kit.HotOnly())
			if notes := fmt.Sprint(s.Recovery().Notes); !strings.Contains(notes, "was repaired") {
				t.Errorf("notes: %s", notes)
			}
			for seed := range uint64(8) {
				if d.Crash(seed).Contents()[name] != intact[name] {
					t.Fatal("the repair is not durable")
				}
			}
		})
	}
}

func TestAFailedRepairHidesNothing(t *testing.T) {
	t.Parallel()
	for _, failing := range []string{"write", "sync"} {
		kit.Run(t, failing, func(t *testing.T) {
			d, name := sixRecords(t)
			d.ExpectDamage()
			d.FlipBit(name, 8*50)
			d.Fail(func(kind, file string) bool { return kind == failing && file == name })
			s, st := kit.Open(t, d, kit.HotOnly())
			d.Fail(nil)
			kit.ExpectRecords(t, st, 1, 6)
			if rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{}); err != nil || len(rep.Damage) != 1 {
				t.Errorf("verify: %+v, %v", rep, err)
			}
			crashed := d.Crash(1)
			crashed.ExpectDamage()
			expectUnharmed(t, crashed)
		})
	}
}

func TestAReadOnlyStoreIsNotRepaired(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, name := sixRecords(t)
		d.ExpectDamage()
		d.FlipBit(name, 8*50)
		d.Remove("journal/0000000000000002.aof")
		found := d.Read(name)
		kit.Expect(t, "writable", d.Open(kit.HotOnly()).Writable(), aof.ErrReadOnly)
		if !bytes.Equal(d.Read(name), found) {
			t.Error("the file was changed")
		}
	})
}

// The disk is verified when the test ends. A seal over the changed byte would leave a wrong checksum behind.
func TestSealingRepairsTheStartOfAFile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := kit.HotOnly()
		events := kit.Events(o, aof.EventDamage)
		d, s, st := kit.Active(t, o)
		kit.Fill(t, st, 6, 100)
		d.FlipBit(s.Files()[0].Path, 8*2000)
		kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
		if rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{}); err != nil || len(rep.Damage) > 0 || len(events()) != 1 {
			t.Errorf("verify: %+v, %v; events: %+v", rep, err, events())
		}
	})
}

func TestAFileOnItsOwnIsReadDespiteOneChangedByte(t *testing.T) {
	t.Parallel()
	var intact []byte
	synctest.Test(t, func(t *testing.T) {
		d, name := sixRecords(t)
		intact = d.Read(name)
	})
	name := filepath.Join(t.TempDir(), "file")
	for _, off := range startOffsets {
		b := bytes.Clone(intact)
		b[off] ^= 0x11
		kit.Expect(t, "write", os.WriteFile(name, b, 0o600), nil)
		v, err := aof.InspectFile(kit.Ctx, name)
		if err != nil {
			t.Fatalf("byte %d: %v", off, err)
		}
		records := 0
		damage, err := v.Walk(kit.Ctx, nil, func(_ uint32, r aof.Record) error {
			if kit.IsWhole(r) {
				records++
			}
			return nil
		})
		if err != nil || records != 6 || len(damage) != 1 || damage[0].Offset != off/4096*4096 {
			t.Errorf("byte %d: %d records, damage %+v, %v", off, records, damage, err)
		}
		kit.Expect(t, "close", v.Close(), nil)
	}
}

func TestMendFailsWhileTheStoreIsReadOnly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, name := sixRecords(t)
		backup := d.Copy().Inspect(nil)
		d.ExpectDamage()
		d.Write(name, make([]byte, 512), 0)
		s := d.Open(kit.HotOnly())
		for _, from := range []*aof.View{backup, nil} {
			_, err := s.Mend(kit.Ctx, from, aof.VerifyOptions{})
			kit.Expect(t, "mend", err, aof.ErrReadOnly)
		}
	})
}

// The disk is verified when the test ends.
func TestMendReplacesADamagedSnapshot(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		kit.Run(t, fmt.Sprint("restart ", restart), func(t *testing.T) {
			d, s, st := kit.Active(t, kit.HotOnly())
			for range 2 {
				kit.Fill(t, st, 3, 100)
				kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
				kit.PassTime(time.Minute)
			}
			kit.Create(t, s, "later") // so that the next snapshot has another name
			s, _ = kit.Reopen(t, d, s, kit.HotOnly())
			d.FlipBit(s.Recovery().Snapshot, 800)
			if restart {
				s, _ = kit.Reopen(t, d, s, kit.HotOnly())
			}
			if rep, err := s.Mend(kit.Ctx, nil, aof.VerifyOptions{}); err != nil || len(rep.Damaged) > 0 {
				t.Errorf("mend: %+v, %v", rep, err)
			}
		})
	}
}
