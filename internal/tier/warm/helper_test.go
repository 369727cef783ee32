package warm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	"go.uber.org/goleak"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}

// line is a line of a log as services write them.
func line(rng *rand.Rand, i int) []byte {
	methods, paths := []string{"GET", "POST", "PUT"}, []string{"/v1/orders", "/v1/orders/%d/items", "/v1/users/%d", "/health"}
	path := paths[rng.IntN(len(paths))]
	if path[len(path)-1] != 's' && path != "/health" || len(path) > 11 {
		path = fmt.Sprintf("/v1/users/%d", rng.IntN(100_000))
	}
	return fmt.Appendf(nil, `{"time":"2026-11-27T11:%02d:%02d.%06dZ","level":"info","msg":"request served","method":%q,"path":%q,`+
		`"status":%d,"bytes":%d,"ms":%.3f,"trace":"%016x%016x","host":"app-%d"}`, i/60_000%60, i/1000%60, rng.IntN(1_000_000),
		methods[rng.IntN(3)], path, 200+rng.IntN(3)*100, rng.IntN(100_000), rng.Float64()*300, rng.Uint64(), rng.Uint64(), rng.IntN(8))
}

// pack is what is written into a pack.
type pack struct {
	units [][]byte
	raw   []byte
	parts []segment.Built
}

// makePack builds segments of so many records each.
func makePack(t testing.TB, seed uint64, records ...int) (p pack) {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 1))
	for i, n := range records {
		ordinal := uint32(i + 1)
		h := segment.Header{Store: [16]byte{1}, ID: seed<<16 + uint64(ordinal), Nonce: segment.SegmentNonce([16]byte{1}, seed, ordinal)}
		b, err := segment.NewBuilder(h, segment.Start{Ordinal: ordinal, First: 1}, func(unit []byte) error {
			p.units = append(p.units, bytes.Clone(unit))
			p.raw = append(p.raw, unit...)
			return nil
		})
		for r := 0; r < n && err == nil; r++ {
			err = b.Add(segment.Record{Seq: uint64(r + 1), TimeMs: int64(r), Payload: line(rng, r)}, 1)
		}
		if err != nil {
			t.Fatal(err)
		}
		built, err := b.Finish(nil)
		if err != nil {
			t.Fatal(err)
		}
		p.parts = append(p.parts, built)
	}
	return p
}

func (p pack) build(add func(unit []byte) error) error {
	for _, u := range p.units {
		if err := add(u); err != nil {
			return err
		}
	}
	return nil
}

func open(t testing.TB, cfg Config) (*Tier, Found) {
	t.Helper()
	tier, found, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := tier.Close(); err != nil {
			t.Error(err)
		}
	})
	return tier, found
}

func write(t testing.TB, tier *Tier, id uint64, p pack) packs.Known {
	t.Helper()
	w, err := tier.Write(id, nil, nil, p.build)
	if err != nil {
		t.Fatal(err)
	}
	return packs.Known{ID: id, Size: w.Size, Raw: w.Raw, Checksum: w.Checksum}
}

func get(t testing.TB, tier *Tier, id uint64) *Pack {
	t.Helper()
	p, err := tier.Pack(id)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// same reads a pack in windows and compares it.
func same(t testing.TB, p *Pack, want []byte, window int) {
	t.Helper()
	if p.Size() != int64(len(want)) {
		t.Fatalf("%s holds %d bytes, not %d", p.Name(), p.Size(), len(want))
	}
	b := make([]byte, window)
	for off := 0; off < len(want); off += window {
		n, err := p.ReadAt(b, int64(off))
		if short := len(want)-off < window; err != nil && !(short && err == io.EOF) || n != min(window, len(want)-off) {
			t.Fatalf("%s: %d bytes at %d, %v", p.Name(), n, off, err)
		}
		if !bytes.Equal(b[:n], want[off:off+n]) {
			t.Fatalf("%s: other bytes at %d", p.Name(), off)
		}
	}
}

// verify is how each test of a pack ends.
func verify(t testing.TB, tier *Tier, id uint64) {
	t.Helper()
	if damage, err := tier.Verify(context.Background(), id, func() {}); err != nil || len(damage) > 0 {
		t.Errorf("pack %d: %v, %v", id, damage, err)
	}
}

func names(t testing.TB, f fsys.FS) (list []string) {
	t.Helper()
	entries, err := f.List(Dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		list = append(list, e.Name)
	}
	return list
}

// change overwrites a byte of a file on the disk.
func change(t testing.TB, f fsys.FS, name string, off int64, to func(byte) byte) {
	t.Helper()
	h, err := f.OpenWrite(name)
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	b := make([]byte, 1)
	if _, err := h.ReadAt(b, off); err != nil && !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	b[0] = to(b[0])
	if _, err := h.WriteAt(b, off); err != nil {
		t.Fatal(err)
	}
}

func flip(b byte) byte { return b ^ 4 }

// moment is a disk as it may be found behind a crash, or behind the death of the process.
type moment struct {
	op   string // before which that was
	disk *memfs.Mem
}

const theEnd = "the end"

// moments are those at each operation of do by which a disk is changed, and behind the last one: several of each.
func moments(m *memfs.Mem, seed uint64, do func()) (all []moment) {
	take := func(op string) {
		for range 4 {
			rng := rand.New(rand.NewPCG(uint64(len(all)), seed))
			all = append(all, moment{op, m.Crash(rng, memfs.RandomLoss(rng))}, moment{op, m.Kill(rng)})
		}
	}
	m.SetHook(func(op *memfs.Op) error {
		if op.Kind.Changes() {
			take(op.String())
		}
		return nil
	})
	do()
	m.SetHook(nil)
	take(theEnd)
	return all
}
