package backup

import (
	"errors"
	"fmt"
	"io"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// pack copies a pack that is here, and holds it against what was decided of it.
func (r *round) pack(p pack) error {
	file, err := r.Locator.Warm.Pack(p.id)
	if errors.Is(err, warm.ErrUnknown) || errors.Is(err, warm.ErrClosed) {
		return gone(err)
	}
	if err != nil { // it was missing, or had another size, when the store was opened
		damage, err := r.damageOf(p, warm.Name(p.id))
		r.report.Damage = append(r.report.Damage, damage...)
		return err
	}
	r.report.Packs++
	return r.put(warm.Name(p.id), part{size: p.Size, sealed: true}, func(w io.Writer) ([]read.Damage, error) {
		sum := uint64(0)
		whole, err := r.copy(w, leased{file}, p.Size, func(_ int64, b []byte) { sum = segment.Checksum(sum, b) })
		if err != nil || whole && sum == p.Checksum {
			return nil, err
		}
		if r.bad[p.id] = true; r.stands[p.id] {
			return nil, errGone // the next state has the hot file too
		}
		return r.damageOf(p, warm.Name(p.id))
	})
}

// damageOf finds out which records are lost with a pack that does not verify.
func (r *round) damageOf(p pack, name string) ([]read.Damage, error) {
	v := r.Journal.Records.NewVerifier(nil)
	state, _ := r.catalog.Pack(p.id)
	for _, s := range state.Segments {
		if l := r.Journal.Lane(s.Ordinal); l != nil {
			v.Passed(&l.Stream, s.First-1) // what came before it is not missed
		}
	}
	_, err := r.Locator.Verify(r.ctx, v, r.Journal, p.id, nil, p.Evicted, func(int64) {})
	return orAll(v.Damage, name, p.Size), gone(err)
}

// leased is the file of a pack, read under a lease for each read.
type leased struct{ *warm.Pack }

// ReadAt implements io.ReaderAt.
func (l leased) ReadAt(b []byte, off int64) (int, error) {
	if !l.Acquire() {
		return 0, fmt.Errorf("%s: %w", l.Name(), warm.ErrUnknown)
	}
	defer l.Release()
	return l.Stored().ReadAt(b, off)
}

// fetch copies a pack from the bucket, also with wrong bytes. One that is not there, or has another size, stays one that is only in the bucket.
func (r *round) fetch(p pack) error {
	from, err := r.Locator.Cold.Pack(p.id)
	if err != nil {
		return gone(err)
	}
	defer from.Quietly()() // a backup is no reason to bring it here
	name := warm.Name(p.id)
	err = r.put(name, part{size: p.Size, sealed: true}, func(w io.Writer) ([]read.Damage, error) { return r.bring(w, p, from.Name()) })
	if errors.Is(err, packs.ErrDamaged) || errors.Is(err, cold.ErrMissing) {
		delete(r.keep, name)
		r.report.RemotePacks++
		r.report.RemoteBytes += p.Size
		r.report.Damage = append(r.report.Damage, read.Damage{File: from.Name(), Length: p.Size, Problem: err.Error()})
		return nil
	}
	if err != nil {
		return gone(err)
	}
	r.report.Packs++
	return r.decide(catalog.Hydrated{Pack: p.id})
}

// bring writes an object.
func (r *round) bring(w io.Writer, p pack, key string) ([]read.Damage, error) {
	sum := uint64(0)
	err := r.Locator.Cold.Fetch(r.ctx, p.id, func(b []byte) error {
		sum = segment.Checksum(sum, b)
		r.pass(len(b))
		_, err := w.Write(b)
		return err
	})
	if err != nil || sum == p.Checksum {
		return nil, err
	}
	return r.damageOf(p, key)
}

// unknownPacks copies the packs that the catalog lacks. If decisions are lost, they may be the only copy of records.
func (r *round) unknownPacks() error {
	for _, id := range r.Locator.Warm.Left() {
		if err := r.aside(warm.Name(id), "damage may hide that the store needs this pack"); err != nil {
			return err
		}
	}
	return nil
}
