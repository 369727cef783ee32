package aof

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
	"github.com/aof2/aof/object/objecttest"
)

// lost is a store that has uploaded some of what it had.
type lost struct {
	fs      fsys.FS
	bucket  *objecttest.Memory
	catalog *catalog.Catalog // as the bucket knows it
	owner   *cold.Bucket
	store   [16]byte
	epoch   uint64
	cursors map[string]Cursor // behind the last record of each stream
	last    map[string]Seq    // the last record that was uploaded
}

// lose makes a store, uploads packs of it by hand, and closes it.
func lose(t *testing.T, packs int, inline bool) *lost {
	t.Helper()
	l := &lost{fs: memfs.New(1), bucket: objecttest.NewMemory(), cursors: map[string]Cursor{}, last: map[string]Seq{}}
	o := &Options{FS: l.fs, HotFileSize: MinHotFileSize}
	ctx := context.Background()
	s, err := Open(ctx, "memory", o)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b", "gone", "empty"} {
		if _, err := s.CreateStream(ctx, name, &StreamOptions{Metadata: []byte("about " + name)}); err != nil {
			t.Fatal(err)
		}
	}
	for n := 0; s.Stats().Packs < packs+2; n++ {
		for _, name := range []string{"a", "b", "gone"} {
			st, err := s.Stream(ctx, name)
			if err == nil {
				_, err = st.Append(ctx, fmt.Appendf(nil, "%s %d %s", name, n, strings.Repeat(".", 500)))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
	}
	st, _ := s.Stream(ctx, "a")
	if err := st.TrimBefore(ctx, 4); err != nil {
		t.Fatal(err)
	}
	if err := s.DeleteStream(ctx, "gone"); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b"} {
		st, _ := s.Stream(ctx, name)
		if l.cursors[name], err = st.Cursor(st.Bounds().Durable); err != nil {
			t.Fatal(err)
		}
	}
	l.epoch = s.instance().journal.Epoch()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	v, err := Inspect(ctx, "memory", o)
	if err != nil {
		t.Fatal(err)
	}
	v.ledger.Read(func(c *catalog.Catalog) { l.catalog = c.Clone() })
	l.store = v.store
	if err := v.Close(); err != nil {
		t.Fatal(err)
	}
	l.upload(t, packs, inline)
	return l
}

// upload does what a store does to upload packs.
func (l *lost) upload(t *testing.T, packs int, inline bool) {
	t.Helper()
	ctx := context.Background()
	l.owner = cold.NewBucket(l.bucket, rand.New(rand.NewPCG(1, 2)).Uint64)
	claim, _, err := l.owner.Claim(ctx, cold.Standing{Store: l.store})
	if err != nil {
		t.Fatal(err)
	}
	before := l.catalog.Clone()
	var decisions [][]byte
	decide := func(d catalog.Decision) {
		t.Helper()
		if err := l.catalog.Apply(l.catalog.LastSeq()+1, d); err != nil {
			t.Fatal(err)
		}
		decisions = append(decisions, catalog.Encode(nil, d))
	}
	decide(catalog.Claimed{Claim: claim})
	if err := l.owner.Take(ctx, claim, l.epoch); err != nil {
		t.Fatal(err)
	}
	for id := range uint64(packs) {
		id++
		decide(catalog.Uploading{Pack: id})
		l.bucket.Place(cold.Key(claim, id), contents(t, l.fs, warm.Name(id)))
		decide(catalog.Uploaded{Pack: id})
		p, _ := l.catalog.Pack(id)
		for _, g := range p.Segments {
			if st, ok := l.catalog.ByOrdinal(g.Ordinal); ok {
				l.last[st.Name] = Seq(g.Last)
			}
		}
	}
	decide(catalog.Uploading{Pack: uint64(packs) + 1}) // and the process ends
	l.bucket.Place(cold.Key(claim, uint64(packs)+1), []byte("half a pack"))
	at := catalog.Position{File: 1, Epoch: l.epoch}
	if inline {
		err = l.owner.ShipSnapshot(ctx, before.LastSeq(), catalog.EncodeSnapshot(nil, before, at, l.store))
		if err == nil {
			err = l.owner.ShipDecisions(ctx, before.LastSeq()+1, decisions)
		}
	} else {
		err = l.owner.ShipSnapshot(ctx, l.catalog.LastSeq(), catalog.EncodeSnapshot(nil, l.catalog, at, l.store))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func contents(t *testing.T, fsy fsys.FS, name string) []byte {
	t.Helper()
	f, err := fsy.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, size)
	if _, err := f.ReadAt(b, 0); err != nil && !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	return b
}

// expectRestored opens what was restored and looks at all of it that does not need the bucket.
func (l *lost) expectRestored(t *testing.T, fsy fsys.FS, rep *Restored) {
	t.Helper()
	ctx := context.Background()
	s, err := Open(ctx, "restored", &Options{FS: fsy, HotFileSize: MinHotFileSize})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}()
	if r := s.Recovery(); r.ReadOnly != nil || len(r.Damage) > 0 || r.Fresh {
		t.Errorf("%+v", r)
	}
	var names []string
	for name := range s.Streams() {
		names = append(names, name)
	}
	if !slices.Equal(names, []string{"a", "b", "empty"}) || len(rep.Streams) != 3 {
		t.Errorf("these streams were restored: %q, %+v", names, rep.Streams)
	}
	for i, name := range names {
		st, err := s.Stream(ctx, name)
		if err != nil {
			t.Fatal(err)
		}
		first, last := Seq(1), l.last[name]
		if name == "a" {
			first = 4
		}
		if b := st.Bounds(); b != (Bounds{First: first, Durable: last, Next: last + 1}) {
			t.Errorf("%s: %+v, uploaded up to %d", name, b, last)
		}
		if string(st.metadata) != "about "+name {
			t.Errorf("%s: metadata %q", name, st.metadata)
		}
		got := rep.Streams[i]
		for _, m := range rep.Lacks {
			if m.ID == got.ID {
				got.Records += uint64(m.Last + 1 - m.First)
			}
		}
		if got.Name != name || got.First != first || got.Last != last || last > 0 && (got.Records != uint64(last-first)+1 || got.Bytes == 0 || got.Newest.IsZero()) {
			t.Errorf("%+v", got)
		}
		if old, ok := l.cursors[name]; ok {
			if _, err := st.Reader(ReaderOptions{FromCursor: old}); !errors.Is(err, ErrDiverged) {
				t.Errorf("%s: a cursor of the former store behind %d: %v", name, old.Seq, err)
			}
		}
		for n := last + 1; n <= l.cursors[name].Seq+1; n++ {
			if seq, err := st.Append(ctx, fmt.Appendf(nil, "again %d", n)); err != nil || seq != n {
				t.Fatalf("%s: %d, %v, not %d", name, seq, err, n)
			}
		}
		if old, ok := l.cursors[name]; ok {
			if err := follow(ctx, st, old); !errors.Is(err, ErrDiverged) {
				t.Errorf("%s: a cursor of the former store at %d, which was given again: %v", name, old.Seq, err)
			}
		}
		at, err := st.Cursor(last + 1)
		if err != nil || at.Epoch <= l.epoch+cold.EpochStep-1 {
			t.Errorf("%s: %+v, %v", name, at, err)
		}
		r, err := st.Reader(ReaderOptions{From: last + 1, To: last + 1})
		if err != nil {
			t.Fatal(err)
		}
		if rec, err := r.Next(ctx); err != nil || string(rec.Data) != fmt.Sprintf("again %d", last+1) {
			t.Errorf("%s: %q, %v", name, rec.Data, err)
		}
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}
	for _, f := range s.Files() {
		if f.ID <= cold.EpochStep {
			t.Errorf("the id of hot file %d may have been given before", f.ID)
		}
	}
}

// follow reads on behind a cursor.
func follow(ctx context.Context, st *Stream, at Cursor) error {
	r, err := st.Reader(ReaderOptions{FromCursor: at})
	if err != nil {
		return err
	}
	_, err = r.Next(ctx)
	return errors.Join(err, r.Close())
}

func TestABucketAloneRestoresTheStore(t *testing.T) {
	for name, inline := range map[string]bool{"from a snapshot": false, "from a snapshot and decisions": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := lose(t, 3, inline)
				l.bucket.Place(cold.Key(77, 9), []byte("a stranger"))
				fsy := memfs.New(2)
				rep, err := Restore(t.Context(), "restored", l.bucket, &RestoreOptions{FS: fsy})
				if err != nil {
					t.Fatal(err)
				}
				if rep.Packs != 3 || rep.Bytes == 0 || rep.Unknown != 1 || rep.UnknownBytes != 10 || len(rep.Missing) != 0 || rep.Decisions != l.catalog.LastSeq() {
					t.Errorf("%+v", rep)
				}
				if b, err := json.Marshal(rep); err != nil || !strings.Contains(string(b), `"Name":"a"`) {
					t.Errorf("%s, %v", b, err)
				}
				if err := l.owner.ShipDecisions(t.Context(), rep.Decisions+1, [][]byte{{1}}); !errors.Is(err, cold.ErrFenced) {
					t.Errorf("the former store still ships: %v", err)
				}
				l.expectRestored(t, fsy, rep)
				// What was restored is restored again, from what the bucket knows now.
				again := memfs.New(3)
				if rep, err = Restore(t.Context(), "again", l.bucket, &RestoreOptions{FS: again}); err != nil {
					t.Fatal(err)
				}
				l.expectRestored(t, again, rep)
			})
		})
	}
}

// A dry run says what the restore behind it says, and whoever has the bucket keeps it.
func TestADryRunTakesTheBucketFromNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lose(t, 3, true)
		before, _ := l.bucket.Data("owner")
		foreseen, err := Restore(t.Context(), "anywhere", l.bucket, &RestoreOptions{FS: memfs.New(2), DryRun: true})
		if err != nil {
			t.Fatal(err)
		}
		if after, _ := l.bucket.Data("owner"); string(after) != string(before) {
			t.Error("the head of the bucket is another")
		}
		rep, err := Restore(t.Context(), "restored", l.bucket, &RestoreOptions{FS: memfs.New(2)})
		if err != nil || !reflect.DeepEqual(foreseen, rep) {
			t.Errorf("foreseen %+v, restored %+v, %v", foreseen, rep, err)
		}
		if err := l.bucket.Delete(t.Context(), cold.Key(l.catalog.Claim(), 2)); err != nil {
			t.Fatal(err)
		}
		if _, err := Restore(t.Context(), "anywhere", l.bucket, &RestoreOptions{DryRun: true}); !errors.Is(err, ErrCorrupt) {
			t.Errorf("with an object missing: %v", err)
		}
	})
}

// The next life takes the bucket as any other does, and what it ships follows from what was restored.
func TestARestoredStoreGoesOnInItsBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lose(t, 3, true)
		fsy := memfs.New(2)
		rep, err := Restore(t.Context(), "restored", l.bucket, &RestoreOptions{FS: fsy})
		if err != nil {
			t.Fatal(err)
		}
		v, err := Inspect(t.Context(), "restored", &Options{FS: fsy})
		if err != nil {
			t.Fatal(err)
		}
		defer v.Close()
		var cat *catalog.Catalog
		v.ledger.Read(func(c *catalog.Catalog) { cat = c.Clone() })
		b := cold.NewBucket(l.bucket, rand.New(rand.NewPCG(3, 4)).Uint64)
		claim, after, err := b.Claim(t.Context(), cold.Standing{Store: v.store, Terms: []cold.Term{cold.Term(cat.Terms()[0])}, Uploaded: 3})
		if err == nil {
			err = b.Take(t.Context(), claim, rep.Epoch+1)
		}
		if err == nil {
			err = b.ShipDecisions(t.Context(), cat.LastSeq()+1, [][]byte{
				catalog.Encode(nil, catalog.Claimed{Claim: claim, After: after}),
				// Of the store that is gone it would not be the next: that had sealed more.
				catalog.Encode(nil, catalog.Sealed{File: 1 << 30, DataEnd: 10, Size: 20, Runs: []catalog.Run{{Ordinal: 2, First: uint64(l.last["b"]) + 1, Last: uint64(l.last["b"]) + 9}}}),
			})
		}
		if err != nil {
			t.Fatal(err)
		}
		if again, err := Restore(t.Context(), "again", l.bucket, &RestoreOptions{FS: memfs.New(3)}); err != nil || again.Decisions != rep.Decisions+2 {
			t.Errorf("%+v, %v", again, err)
		}
	})
}

func TestARestoreIsRefusedWithoutHarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lose(t, 2, false)
		key := cold.Key(l.catalog.Claim(), 2)
		fsy := memfs.New(2)
		refused := func(want error, says string) {
			t.Helper()
			before, _ := l.bucket.Data("owner")
			_, err := Restore(t.Context(), "restored", l.bucket, &RestoreOptions{FS: fsy})
			if !errors.Is(err, want) || !strings.Contains(fmt.Sprint(err), says) {
				t.Errorf("%v, not %v with %q", err, want, says)
			}
			if after, _ := l.bucket.Data("owner"); string(after) != string(before) {
				t.Errorf("%s: the bucket was taken from its owner", says)
			}
			if coordinatorHas(t, fsy, "journal") {
				t.Errorf("%s: something was written", says)
			}
		}
		var pack, head []byte
		l.bucket.Tamper(key, func(b []byte) []byte { pack = b; return nil })
		refused(ErrCorrupt, "1 objects")
		refused(ErrCorrupt, key)
		l.bucket.Place(key, pack[1:])
		refused(ErrCorrupt, key)
		l.bucket.Place(key, pack)
		h, err := l.owner.Look(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		snapshot, _ := l.bucket.Data(h.Snapshot.String())
		l.bucket.Tamper(h.Snapshot.String(), func(b []byte) []byte { b[100] ^= 1; return b })
		refused(ErrCorrupt, h.Snapshot.String())
		l.bucket.Place(h.Snapshot.String(), snapshot)
		l.bucket.Tamper("owner", func(b []byte) []byte { head = b; return nil })
		refused(ErrNotFound, "prefix")
		l.bucket.Place("owner", head[:len(head)-1])
		refused(ErrCorrupt, "former versions")
		l.bucket.Place("owner", head)
		if f, err := fsy.Create("notes.txt"); err != nil || f.Close() != nil {
			t.Fatal(err)
		}
		refused(ErrInvalid, "notes.txt")
		if err := fsy.Remove("notes.txt"); err != nil {
			t.Fatal(err)
		}
		if _, err := Restore(t.Context(), "restored", nil, nil); !errors.Is(err, ErrInvalid) {
			t.Error(err)
		}
		// With what is missing given up it goes on.
		l.bucket.Tamper(key, func([]byte) []byte { return nil })
		rep, err := Restore(t.Context(), "restored", l.bucket, &RestoreOptions{FS: fsy, Incomplete: true})
		if err != nil || len(rep.Missing) != 1 || rep.Missing[0].Key != key || rep.Missing[0].Has != -1 || rep.Packs != 1 {
			t.Fatalf("%+v, %v", rep, err)
		}
		if _, err := Restore(t.Context(), "restored", l.bucket, &RestoreOptions{FS: fsy, Incomplete: true}); !errors.Is(err, ErrInvalid) {
			t.Errorf("a restore over a store: %v", err)
		}
		l.expectRestored(t, fsy, rep)
	})
}

func coordinatorHas(t *testing.T, fsy fsys.FS, name string) bool {
	t.Helper()
	entries, err := fsy.List(".")
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(entries, func(e fsys.Entry) bool { return e.Name == name })
}
