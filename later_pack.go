package aof

import (
	"context"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/inspect"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/tier/warm"
)

// laterPack checks the packs that no decision names. A crash can leave such packs, but all their records also exist
// elsewhere: the sources of a pack are durable before it is written, and are removed only after a decision.
//
// If such a pack has records that the journal does not know, the journal is older than the pack, as when only the
// journal was put back from a copy. The store would assign those seqs again, and overwrite the pack. In that case why
// is the reason to refuse appends. If such a pack has records of a missing pack, it is set aside and kept.
func (l *readState) laterPack(ctx context.Context, fsy fsys.FS, cat *catalog.Catalog, rec *journal.Recovery, found warm.Found) (why string, err error) {
	if len(found.Undecided) == 0 {
		return "", nil
	}
	var last []uint64 // the undecided packs with records that are nowhere else
	lacked := lacks(cat, found.Problems)
	for _, s := range found.Undecided {
		runs, err := runsOf(ctx, fsy, warm.Name(s.ID), s.Size, rec.Note)
		if err != nil {
			return "", err
		}
		for _, r := range runs {
			st, known := cat.ByOrdinal(r.Ordinal)
			live := known && !st.Deleted
			if r.Ordinal >= cat.NextOrdinal() || live && r.Last >= rec.Next(r.Ordinal) {
				return warm.Name(s.ID) + " holds records that the journal does not know: the journal is from an older copy than the packs", nil
			}
			if live && lacked(r, st.First) && !slices.Contains(last, s.ID) {
				last = append(last, s.ID)
			}
		}
	}
	for _, id := range last {
		name, err := l.tier.SetAside(id)
		if err != nil {
			return "", err
		}
		rec.Note("%s holds records of a pack that is missing: it is kept as %s", warm.Name(id), name)
	}
	return "", nil
}

// lacks returns a function that reports whether any records of a run, from first on, were only in an unreadable pack.
func lacks(cat *catalog.Catalog, problems []warm.Problem) func(r inspect.Run, first uint64) bool {
	lost := map[uint32][]catalog.Segment{}
	for _, p := range problems {
		state, ok := cat.Pack(p.ID)
		if f, hot := cat.File(state.File); !ok || state.Uploaded || hot && f.Pack == p.ID {
			continue
		}
		for _, s := range state.Segments {
			lost[s.Ordinal] = append(lost[s.Ordinal], s)
		}
	}
	return func(r inspect.Run, first uint64) bool {
		return slices.ContainsFunc(lost[r.Ordinal], func(s catalog.Segment) bool { return max(s.First, r.First, first) <= min(s.Last, r.Last) })
	}
}

// runsOf returns the runs that a pack says it holds. If the pack cannot be parsed, it is of no use and has no runs.
func runsOf(ctx context.Context, fsy fsys.FS, name string, size int64, note func(string, ...any)) ([]inspect.Run, error) {
	f, err := fsy.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read from
	p, err := inspect.Open(ctx, f, size)
	if ctx.Err() != nil {
		return nil, ctxerr.Error(ctx)
	}
	if err != nil {
		note("%s is not in the catalog, and cannot be read: %v", name, err)
		return nil, nil
	}
	return p.Runs(), nil
}
