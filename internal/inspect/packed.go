package inspect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/seekable"
)

// packed is what a pack holds, as if it were a file. Frames that do not decode are zeros in it, which nothing that is
// read of it takes for data.
type packed struct {
	ctx   context.Context // of the call that reads: of Open, then of Walk
	copy  *packs.Copy
	table *seekable.Table
	bad   []*packs.DamageError // in the order in which they were met
}

const frameMemory, tableMemory = 4 << 20, 64 << 20

func newPacked(ctx context.Context, r io.ReaderAt, size int64, table *seekable.Table) (*packed, error) {
	cache, err := packs.NewCache(frameMemory, tableMemory)
	if err != nil {
		return nil, err
	}
	known := packs.Known{ID: 1, Size: size, Raw: table.Size()}
	return &packed{ctx: ctx, copy: cache.Copy("the pack", known, source{r, size}, seekable.TailBytes), table: table}, nil
}

// ReadAt implements io.ReaderAt.
func (p *packed) ReadAt(b []byte, off int64) (n int, err error) {
	for n < len(b) {
		var m int
		m, err = p.copy.ReadAt(p.ctx, b[n:], off+int64(n))
		n += m
		var bad *packs.DamageError
		if !errors.As(err, &bad) {
			return n, err
		}
		lost := min(bad.Off+bad.Len-(off+int64(n)), int64(len(b)-n))
		if lost <= 0 {
			return n, err
		}
		if !slices.ContainsFunc(p.bad, func(k *packs.DamageError) bool { return k.Off == bad.Off }) {
			p.bad = append(p.bad, bad)
		}
		clear(b[n : n+int(lost)])
		n += int(lost)
	}
	return n, nil
}

// locate turns damage in what the pack holds into damage of the frames that it lies in.
func (p *packed) locate(d Damage) Damage {
	first, ok := p.table.Find(d.Off)
	if !ok {
		first = p.table.Frame(p.table.Len() - 1)
	}
	last := first
	if f, ok := p.table.Find(d.Off + max(d.Len, 1) - 1); ok {
		last = f
	}
	for _, bad := range p.bad {
		if bad.Off < d.Off+max(d.Len, 1) && d.Off < bad.Off+bad.Len {
			d.Problem = fmt.Sprintf("compressed bytes do not verify (%s)", plainCause(bad.Err))
			break
		}
	}
	d.Off, d.Len = first.StoredOff, last.StoredOff+last.StoredLen-first.StoredOff
	return d
}

// plainCause is a cause without the names of the packages that it came through.
func plainCause(err error) string {
	if errors.Is(err, seekable.ErrDamaged) {
		return "they do not match the seek table"
	}
	return err.Error()
}

// source is the stored bytes of a pack for package packs.
type source struct {
	r    io.ReaderAt
	size int64
}

// Size implements packs.Source.
func (s source) Size(context.Context) (int64, error) { return s.size, nil }

// ReadStored implements packs.Source.
func (s source) ReadStored(_ context.Context, b []byte, off int64) error {
	n, err := s.r.ReadAt(b, off)
	switch {
	case n == len(b):
		return nil
	case err == nil, errors.Is(err, io.EOF):
		return fmt.Errorf("the file ends at %d: %w", off+int64(n), packs.ErrDamaged)
	}
	return err
}

// ReadFrame implements packs.Source.
func (s source) ReadFrame(ctx context.Context, b []byte, _ *seekable.Table, f seekable.Frame, _ int) error {
	return s.ReadStored(ctx, b, f.StoredOff)
}

// Suspect implements packs.Source: a file that has given wrong bytes has them.
func (s source) Suspect(int64, int64) bool { return false }
