package sent

import (
	"context"
	"slices"
	"time"
)

// The time limits of the health checks. Neither a gap nor a retired sender goes away, so their reports expire.
const (
	gapReported  = 24 * time.Hour
	silentAfter  = 26 * time.Hour // a daily `aof send --once` may be late
	retiredAfter = 31 * 24 * time.Hour
)

// Health is what is wrong with the senders of a server.
type Health struct {
	Now     time.Time // by the store's clock
	Gaps    []Sender  // with only their recent gaps
	Silence []Sender  // the longest silence first
}

// Health returns the senders that have reported a gap recently, and those that have gone silent.
func (s *Server) Health(ctx context.Context) (*Health, error) {
	h := &Health{Now: s.now()}
	all, err := s.senders(ctx, h.Now.Add(-gapReported))
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(all, func(a, b Sender) int { return b.Seen.Compare(a.Seen) })
	// A new token or a new disk gives a sender another row, which replaces the earlier one.
	type identity struct{ name, store, caller string }
	newer := map[identity]bool{}
	for _, one := range all {
		if len(one.Gaps) > 0 {
			h.Gaps = append(h.Gaps, one)
		}
		byStore, byToken := identity{name: one.Name, store: one.Store}, identity{name: one.Name, caller: one.Caller}
		replaced := !one.active || newer[byStore] || newer[byToken]
		if age := h.Now.Sub(one.Seen); !replaced && age >= silentAfter && age < retiredAfter {
			h.Silence = append(h.Silence, one)
		}
		newer[byStore], newer[byToken] = true, one.Name != "" // nameless stores that share a token are different senders
	}
	slices.Reverse(h.Silence)
	return h, nil
}
