package shipped

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/tail"
	"github.com/aof2/aof/internal/tier/cold"
)

// ErrDiverged says that the newest head does not continue the history that a mirror shows.
var ErrDiverged = errors.New("the bucket's history has been replaced")

// State is the part of a store that can be read from its bucket under one head, without the tail.
type State struct {
	Head    cold.Head
	Catalog *catalog.Catalog
	Hidden  int // see catalog.Shown
}

// State makes the state that a head tells of. If the owner has removed that head's snapshot, it is the state of a
// later head.
func (s *Source) State(ctx context.Context, h cold.Head) (st State, err error) {
	k, err := s.Fold(ctx, &h)
	for unusable(err) {
		tried, why := h.Snapshot, err
		if h, err = s.Look(ctx); err != nil {
			return st, err
		}
		if h.Snapshot == tried {
			return st, why
		}
		k, err = s.Fold(ctx, &h)
	}
	if err != nil {
		return st, err
	}
	st.Head = h
	st.Catalog, st.Hidden, err = catalog.Shown(k.Catalog)
	return st, err
}

// Mirror makes a ledger, a journal without files and a cold tier show a bucket: its packs, and behind them its tail,
// which the mirror holds in memory. It moves them on together. To readers that looks like a store which appends, trims
// and merges.
type Mirror struct {
	// Changed is called after readers got another catalog, with the streams that may have been created or deleted. It
	// may be nil. It must be short.
	Changed func(was, now *catalog.Catalog, ordinals []uint32)

	source  *Source
	ledger  *ledger.Ledger
	journal *journal.Journal
	tier    *cold.Tier
	held    atomic.Pointer[held]

	turn  chan struct{} // holds a token while source and the fields below are used
	state State         // its catalog is never changed
	chain chain
	shown *picture
}

// NewMirror shows a first state, without its tail. The journal is from journal.WithoutFiles.
func NewMirror(s *Source, first State, l *ledger.Ledger, j *journal.Journal, t *cold.Tier) *Mirror {
	m := &Mirror{source: s, ledger: l, journal: j, tier: t, turn: make(chan struct{}, 1), state: first}
	m.chain.Chain = first.Head.Chain
	m.held.Store(&held{lacks: m.lacks(m.chain, true)})
	m.show(draw(first, &m.chain))
	return m
}

// held is the chain that a mirror shows, for other goroutines.
type held struct {
	chain
	taker [16]byte // of the head that has confirmed the pieces
	lacks error    // see Mirror.lacks
}

// Stuck says why the mirror ends before the tail does, or returns nil.
func (m *Mirror) Stuck() *PieceError { return m.held.Load().stuck }

// Held returns the pieces in memory if the life that wrote h has confirmed them.
func (m *Mirror) Held(h *cold.Head) []*tail.Piece {
	if held := m.held.Load(); held.taker == h.Taker {
		return held.pieces
	}
	return nil
}

// mostRounds is how often one Refresh reads the tail if the head names other pieces each time.
const mostRounds = 3

// Refresh reads the new pieces of the tail and then the head, and reports whether the mirror has moved on. After an
// error the mirror shows a state that the bucket has had. list says that many pieces may be new.
func (m *Mirror) Refresh(ctx context.Context, list bool) (moved bool, err error) {
	select {
	case m.turn <- struct{}{}:
		defer func() { <-m.turn }()
	case <-ctx.Done():
		return false, ctxerr.Error(ctx)
	}
	for range mostRounds {
		read, err := m.source.readChain(ctx, m.chain, list)
		if err != nil {
			return moved, err
		}
		changed, err := m.confirm(ctx, read)
		if moved = moved || changed; err != nil {
			return moved, err
		}
		settled := m.chain.Claim == read.Claim && m.chain.next() <= read.next() && m.chain.stuck == read.stuck &&
			(m.chain.End == read.End || m.chain.next() == m.chain.End)
		m.held.Store(&held{m.chain, m.state.Head.Taker, m.lacks(read, settled)})
		if settled {
			break
		}
	}
	return moved, nil
}

// confirm looks at the head, and shows it with those pieces of read that count.
func (m *Mirror) confirm(ctx context.Context, read chain) (moved bool, err error) {
	h, err := m.source.Look(ctx)
	was, state := &m.state.Head, m.state
	if err != nil || h.Store == was.Store && h.Claim == was.Claim && h.Serial < was.Serial {
		return false, err // an old answer confirms nothing
	}
	same := h.Store == was.Store && h.Claim == was.Claim && h.LastSeq() == was.LastSeq()
	if state.Head = h; !same {
		if state, err = m.source.State(ctx, h); err != nil {
			return false, err
		}
	}
	next := read.under(&state.Head, m.chain.next())
	if !same {
		next.stuck = nil // the new packs may have made room, or filled a gap
	}
	if same && next.Claim == m.chain.Claim && next.First == m.chain.First && next.next() >= m.chain.next() {
		added := next.pieces[len(m.chain.pieces):]
		if len(added) == 0 && h.Reach <= m.shown.placed {
			m.state, m.chain = state, next
			return false, nil
		}
		if p, ok := m.shown.with(added, h.Reach); ok {
			m.state, m.chain = state, next
			m.show(p)
			return len(added) > 0, nil
		}
	}
	p := draw(state, &next)
	why := "it belongs to another store now"
	if state.Head.Store == was.Store {
		why = p.differsFrom(m.shown, m.journal)
	}
	if why != "" {
		return false, fmt.Errorf("%w: %s", ErrDiverged, why)
	}
	m.state, m.chain = state, next
	m.show(p)
	return true, nil
}

// show makes a picture the one that readers see.
func (m *Mirror) show(p *picture) {
	was, c := m.shown, p.sequel.Catalog
	var objects []cold.Known
	if p.anew {
		for pack, raw := range c.Stored() {
			k := packs.Known{ID: pack.Pack, Size: pack.Size, Checksum: pack.Checksum, Raw: raw}
			objects = append(objects, cold.Known{Known: k, Claim: c.Location(pack.Pack).Claim})
		}
	}
	if p.anew && was != nil {
		for s := range was.sequel.Catalog.Unsorted() {
			p.stream(s.Ordinal)
		}
	}
	streams, ordinals := p.changes()
	m.shown = p
	m.ledger.Replace(c.Clone(), func() {
		if p.anew {
			m.tier.Replace(objects)
		}
		m.journal.Show(streams, p.anew, p.placed)
	})
	if was == nil {
		return
	}
	if p.anew {
		was.drop()
	}
	if m.Changed != nil {
		m.Changed(was.sequel.Catalog, c, ordinals)
	}
}

// Close frees the tail. It is called after the journal was closed, and waits for a Refresh that is under way.
func (m *Mirror) Close() {
	m.turn <- struct{}{}
	defer func() { <-m.turn }()
	m.shown.drop()
	m.chain = chain{}
	m.held.Store(&held{})
}
