package sim_test

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/object/objecttest"
)

// This file judges a fleet after its run.

var errInvented = errors.New("no call has brought this")

// phase is the bucket between two changes. One restore stands for all crash points of that time: it must have all
// that was promised until the end, and nothing that was not synced at the beginning.
type phase struct {
	bucket      *objecttest.Memory
	after       string // the key that changed
	from, until moment
}

// changed begins a phase, unless no restore reads the key.
func (f *fleet) changed(key string) {
	if strings.HasPrefix(key, "followers/") || strings.HasPrefix(key, "probe") {
		return
	}
	now := f.tick()
	f.phases[len(f.phases)-1].until = now
	f.phases = append(f.phases, phase{f.bucket.Clone(), key, now, 1 << 30})
}

func (f *fleet) promise(d *deed) {
	if d.promised == 0 {
		d.promised = f.tick()
		f.note("%v is promised", d)
	}
}

// forgot notes that Forget has returned for a deletion.
func (f *fleet) forgot(d *deed) { f.forgotten[d.stream] = f.tick() }

// find returns the call that a record or the metadata of a stream names, or nil.
func (f *fleet) find(b []byte) *deed {
	f.mu.Lock()
	defer f.mu.Unlock()
	if ids := deedsIn(b[:min(len(b), 20)]); len(ids) == 1 && ids[0] < len(f.deeds) {
		return f.deeds[ids[0]]
	}
	return nil
}

// explain returns the calls that c has, if the history of some life explains c. Several may: it prefers the one that
// lacks the fewest promised calls.
func (f *fleet) explain(c *contents) (best history, ok bool) {
	best, ok = history(nil).explains(c)
	most := 0
	for _, s := range f.stints {
		if h, fits := s.history.explains(c); fits {
			promised := 0
			for _, d := range h {
				promised += min(int(d.promised), 1)
			}
			if promised >= most {
				best, most, ok = h, promised, true
			}
		}
	}
	return best, ok
}

// judge restores from each phase of the bucket, and compares.
func (f *fleet) judge() {
	var last history
	for _, p := range f.phases {
		if f.violation != "" {
			return
		}
		if p.until < f.judgeFrom {
			continue
		}
		f.met["restores"]++
		c, err := f.restore(p.bucket)
		if err != nil {
			f.violate("restore", "at moment %d, after %s: %v", p.from, p.after, err)
			return
		}
		last = f.judgePhase(p, c)
	}
	for _, s := range f.stints {
		for _, d := range f.deeds {
			if s.taker && d.promised != 0 && d.by.served < s.took && !slices.Contains(s.history[:s.base], d) {
				f.violate("lost", "%v serves without %v", s, d)
			}
		}
	}
	if f.lease > 0 {
		f.judgeKept(last)
	}
}

// restore returns the contents of a store that is restored from a bucket.
func (f *fleet) restore(bucket *objecttest.Memory) (*contents, error) {
	ctx, disk := context.Background(), memfs.New(1)
	if slices.ContainsFunc(bucket.Keys(), func(key string) bool { return strings.HasPrefix(key, "tail/") }) {
		f.met["restores with a tail"]++
	}
	_, err := aof.Restore(ctx, "restored", bucket, &aof.RestoreOptions{FS: disk})
	if errors.Is(err, aof.ErrNotFound) {
		return &contents{}, nil
	} else if err != nil {
		return nil, err
	}
	s, err := aof.Open(ctx, "restored", &aof.Options{
		FS: disk, Cold: bucket, UploadEvery: aof.Forever, HotFileSize: f.fileSize,
	})
	if err != nil {
		return nil, err
	}
	c, err := contentsOf(ctx, s, f.find)
	return c, errors.Join(err, s.Close())
}

// judgePhase returns the calls that the restore from a phase has.
func (f *fleet) judgePhase(p phase, c *contents) history {
	fail := func(class, what string, about any) {
		f.violate(class, "the restore at moment %d, after %s, %s %v; it has %v", p.from, p.after, what, about, c)
	}
	has, ok := f.explain(c)
	if !ok {
		fail("no prefix", "is no prefix of", "any journal")
	}
	for _, d := range f.deeds {
		if d.promised.by(p.until) && !slices.Contains(has, d) {
			fail("lost", "lacks", d)
		}
	}
	for stream := range c.first {
		if !stream.synced.by(p.from) {
			fail("not synced", "has", stream)
		}
		if f.forgotten[stream].by(p.until) {
			fail("not forgotten", "has", stream)
		}
	}
	for _, r := range c.records {
		if !r.of.synced.by(p.from) {
			fail("not synced", "has", r.of)
		}
		for _, s := range f.stints {
			if s.taker && s.served < p.until && r.of.by.served < s.took && !slices.Contains(s.history[:s.base], r.of) {
				fail("came back", "has what "+s.String()+" has gone on without:", r.of)
			}
		}
	}
	return has
}

// judgeKept demands each durable record in the last history, or in kept/ on a machine that has lost the bucket.
// A stream is not kept if the last history has deleted it, or if its name was to be forgotten on that machine.
func (f *fleet) judgeKept(last history) {
	kept := map[*host][]*deed{}
	for _, h := range f.hosts {
		var err error
		if kept[h], err = f.keptOn(h.disk); err != nil {
			f.violate("kept", "%s: %v", h.name, err)
		}
		f.met["records kept"] += len(kept[h])
	}
	for _, d := range f.deeds {
		deleted := slices.ContainsFunc(last, func(e *deed) bool { return e.kind == deletes && e.stream == d.stream })
		forgotten := slices.ContainsFunc(f.deeds[d.id:], func(e *deed) bool {
			return e.forgets && e.name == d.name && e.by.host == d.by.host
		})
		if !d.durable || deleted || forgotten || slices.Contains(last, d) {
			continue
		}
		want := d.count // unless its machine has trimmed or deleted them
		for _, s := range f.stints {
			if slices.Contains(s.history, d) {
				want = min(want, len(d.left(s.history.streams())))
			}
		}
		if got := len(slices.DeleteFunc(slices.Clone(kept[d.by.host]), func(k *deed) bool { return k != d })); got < want {
			f.violate("thrown away", "%v was durable, and %d of its %d records are kept", d, got, want)
		}
	}
}

// keptOn returns the call of each record in kept/.
func (f *fleet) keptOn(disk *memfs.Mem) (all []*deed, err error) {
	ctx := context.Background()
	stores, err := aof.ListKept(ctx, "machine", &aof.Options{FS: disk})
	for _, k := range stores {
		if k.Problem != "" || len(k.Damaged) > 0 {
			return nil, errors.New(k.Dir + ": " + k.Problem + strings.Join(k.Damaged, ", "))
		}
		if k.Records == 0 {
			continue
		}
		s, err := aof.Open(ctx, k.Dir, &aof.Options{FS: fsys.Sub(disk, k.Dir)})
		if err != nil {
			return nil, err
		}
		for rec, failed := range s.Read(ctx, aof.StoreReaderOptions{ToNewest: true}) {
			all, err = append(all, f.find(rec.Data)), errors.Join(err, failed)
		}
		if err = errors.Join(err, s.Close()); err != nil {
			return nil, err
		}
	}
	return all, err
}
