package aofhttp

import (
	"errors"
	"slices"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/checkup"
)

// What is wrong with a stream, in the words for the kinds of findings, the worst first.
var troubles = []string{"damage", "full", "surge", "silent", "held"}

// troubled are the streams that the findings are about, with what is wrong with each, the worst first: records cannot be read, trimming it frees most
// room in a store that is full, it brings a flood, it has gone silent, or records are due that stay until somebody confirms it.
func (c *call) troubled() map[string][]string {
	s, found := c.h.store, map[string][]string{}
	add := func(stream, kind string) {
		if stream != "" && !slices.Contains(found[stream], kind) {
			found[stream] = append(found[stream], kind)
		}
	}
	for _, d := range s.Damaged() {
		if !d.Spared {
			add(d.Stream, "damage")
		}
	}
	if errors.Is(s.Full(), aof.ErrFull) || errors.Is(s.Writable(), aof.ErrFull) {
		for _, f := range frees(s) {
			add(f.Stream, "full")
		}
	}
	if h := c.h.o.History; h != nil {
		var told checkup.State
		if h.pulses.tell(&told); told.Surge.Floods() {
			add(told.Surge.Stream, "surge")
		}
		for _, one := range told.Silent {
			add(one.Stream, "silent")
		}
	}
	if s.Stats().RetentionHeld != nil {
		plan, _ := s.PlanRetention(c.ctx()) // a store that was closed has no plan, and nothing to show
		for i := range plan.Expiries {
			if x := &plan.Expiries[i]; x.Held {
				add(x.Stream, "held")
			}
		}
	}
	return found
}

// badness orders streams by the worst that is wrong with them.
func badness(trouble []string) int {
	if len(trouble) == 0 {
		return 0
	}
	return len(troubles) - slices.Index(troubles, trouble[0])
}
