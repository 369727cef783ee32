package released

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit/testsize"
)

// What a release has stored opens whole with this version: every record is there with its times, saved cursors go on where
// they did, and so does who appends. A restore from the bucket gives what it gave.
func TestThisVersionOpensWhatReleasesWrote(t *testing.T) {
	all, err := filepath.Glob("testdata/*/*.json")
	if err != nil || len(all) == 0 {
		t.Fatalf("%d fixtures: %v", len(all), err)
	}
	every := testsize.Pick(t, 4, 1)
	if testsize.Race() {
		every = 8 // the race detector learns nothing from more of them
	}
	for i, path := range all {
		if i%every != 6%every {
			continue
		}
		path = strings.TrimSuffix(path, ".json")
		t.Run(strings.TrimPrefix(filepath.ToSlash(path), "testdata/"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { goesOn(t, path) })
		})
	}
}

// The program that writes fixtures works before there is a release that needs it.
func TestFixturesCanBeWritten(t *testing.T) {
	testsize.NeedWhole(t, "there is a release too rarely to try this each time")
	writeFixtures(t, t.TempDir())
}

func goesOn(t *testing.T, path string) {
	f, disk, bucket := load(t, path)
	<-time.After(time.Until(f.Written) + time.Hour) // the clock begins in 2000 for each test
	if !f.Restoring {
		before := disk.Contents()
		v := disk.Inspect(f.Options.with(bucket))
		same(t, "a view", readAll(t, fromView{v}, f.Store.Cursors), f.Store)
		if err := v.Close(); err != nil || !maps.Equal(before, disk.Contents()) {
			t.Errorf("looking at the store has changed it: %v", err)
		}
	}
	if f.Options.Bucket {
		same(t, "a restore", restored(t, f.Options, bucket.Clone(), f.Store.Cursors), f.Restored)
		readsBucket(t, &f, bucket.Clone())
	}
	s := f.open(t, disk, bucket)
	if s.Recovery().Clean != f.Clean {
		t.Errorf("the store was closed: %v; recovery says %+v", f.Clean, s.Recovery())
	}
	same(t, "the store", readAll(t, fromStore{s}, f.Store.Cursors), f.Store)

	f.appendTo(t, s)
	f.checkGrown(t, "after appends", s)
	if f.Options.Bucket {
		if err := s.Upload(ctx); err != nil {
			t.Errorf("upload: %v", err)
		}
	}
	s = reopen(t, &f, s, disk, bucket)
	f.checkGrown(t, "in the next life", s)
	f.appendTo(t, s)
	<-time.After(2 * aof.DefaultDeletedAge) // packs are written again without their dead records
	synctest.Wait()
	f.Store.Damage = nil // a damaged file goes because of what was deleted in it, and what is missing there is given up
	f.checkGrown(t, "two months later", s)
	s = reopen(t, &f, s, disk, bucket)
	f.checkGrown(t, "in the last life", s)
	if f.Options.Bucket {
		if err := s.Upload(ctx); err != nil {
			t.Errorf("upload: %v", err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		disk := aoftest.NewDisk(t)
		if _, err := aof.Restore(ctx, disk.Path(), bucket, &aof.RestoreOptions{FS: disk.Options(nil).FS}); err != nil {
			t.Fatalf("restore: %v", err)
		}
		f.checkGrown(t, "restored at last", disk.Open(f.Options.with(bucket)))
	}
}

// readsBucket fails unless a view of the bucket has the streams that a restore gave, and cursors go on where they did.
func readsBucket(t *testing.T, f *fixture, bucket *objecttest.Memory) {
	t.Helper()
	v, err := aof.InspectBucket(ctx, bucket, nil)
	if f.Restored == nil && errors.Is(err, aof.ErrNotFound) {
		return
	}
	if err != nil {
		t.Fatalf("view of the bucket: %v", err)
	}
	defer v.Close()
	want := *f.Restored
	// A restore ends the last life, and a view does not. So a later cursor is only ahead of the view.
	want.Cursors = slices.DeleteFunc(slices.Clone(want.Cursors), func(k savedCursor) bool {
		p, _ := aof.ParsePosition(k.Cursor)
		return strings.HasPrefix(k.Gives, "ErrDiverged") || p.Place > v.End().Place
	})
	same(t, "a view of the bucket", readAll(t, fromView{v}, want.Cursors), want)
}

func reopen(t *testing.T, f *fixture, s *aof.Store, disk *aoftest.Disk, bucket *objecttest.Memory) *aof.Store {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	return disk.Open(f.Options.with(bucket))
}

// same compares two values by their JSON, and shows the lines that differ.
func same(t *testing.T, what string, got, want any) {
	t.Helper()
	lines := func(v any) []string {
		b, err := json.MarshalIndent(v, "", " ")
		if err != nil {
			t.Fatal(err)
		}
		return strings.Split(string(b), "\n")
	}
	g, w := lines(got), lines(want)
	for i := range max(len(g), len(w)) {
		if i >= len(g) || i >= len(w) {
			t.Errorf("%s: %d lines, want %d", what, len(g), len(w))
			return
		}
		if g[i] != w[i] {
			t.Errorf("%s: got  %s\nwant %s", what, g[i], w[i])
		}
	}
}

// grownBy is how many records appendTo appends to each stream.
const grownBy = 12

// appendTo appends to every stream. That fills several hot files.
func (f *fixture) appendTo(t *testing.T, s *aof.Store) {
	t.Helper()
	for _, want := range f.Store.Streams {
		st, err := s.Stream(ctx, want.Name)
		if err != nil {
			t.Fatal(err)
		}
		for range grownBy {
			next := st.Bounds().Next
			if seq, err := st.Append(ctx, later(next)); err != nil || seq != next {
				t.Fatalf("append to %q: record %d, %v; want %d", want.Name, seq, err, next)
			}
		}
	}
}

// later is the data of a record that was appended by this version.
func later(seq aof.Seq) []byte {
	return []byte(strings.Repeat(fmt.Sprintf("appended later as %d; ", seq), 20))
}

// checkGrown looks for everything that was there, and everything that was appended since.
func (f *fixture) checkGrown(t *testing.T, when string, s *aof.Store) {
	t.Helper()
	for _, want := range f.Store.Streams {
		records, sum := digest(t, fromStore{s}, want.Name, want.Next)
		if records != want.Records || sum != want.Digest {
			t.Errorf("%s: %q has %d records with digest %s, want %d with %s", when, want.Name, records, sum, want.Records, want.Digest)
		}
		r, err := fromStore{s}.reader(want.Name, aof.ReaderOptions{From: want.Next, ToNewest: true})
		if err != nil {
			t.Fatal(err)
		}
		next := want.Next
		for ; ; next++ {
			rec, err := r.Next(ctx)
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil || rec.Seq != next || string(rec.Data) != string(later(next)) {
				t.Fatalf("%s: %q gives record %d, %q, %v; want %d", when, want.Name, rec.Seq, rec.Data, err, next)
			}
		}
		if n := next - want.Next; n == 0 || n%grownBy != 0 {
			t.Errorf("%s: %d records were appended to %q", when, n, want.Name)
		}
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}
	checkOrder(t, when, s)
	for _, k := range f.Store.Cursors {
		if next, ok := strings.CutPrefix(k.Gives, "the end, before "); ok {
			k.Gives = next
		}
		if got := gives(t, fromStore{s}, k); got != k.Gives {
			t.Errorf("%s: cursor %s of %q gives %s, want %s", when, k.Cursor, k.Stream, got, k.Gives)
		}
	}
	if got := damage(t, fromStore{s}); !slices.Equal(got, f.Store.Damage) {
		t.Errorf("%s: damaged are %q, want %q", when, got, f.Store.Damage)
	}
}
