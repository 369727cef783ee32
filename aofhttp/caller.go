package aofhttp

import (
	"net/http"
	"strconv"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/state"
	"github.com/aof2/aof/internal/wire"
)

// describeCaller answers with who asks, what that caller may do with a stream and with the store, and what the store takes. A caller that is not
// let in is told why: whoever asks for a token finds out here whether one is needed.
func (c *call) describeCaller() error {
	var err error
	c.caller, err = c.identify()
	if c.h.paired { // clients ask a follower nothing else, and it should know before a takeover that it refuses them
		c.noteRefusal("", err)
	}
	o, recovery := c.h.store.Options(), c.h.store.Recovery()
	who := wire.CallerAnswer{May: []string{}, Role: c.h.role(), KeyAgeSeconds: o.KeyAge.Seconds()}
	if !c.h.o.NoRequestNumbers {
		who.RetrySeconds = state.RetryWindow.Seconds()
	}
	if err != nil {
		who.Refused = err.Error()
		return c.answer(http.StatusOK, &who)
	}
	t := c.h.turn()
	if end := c.h.store.End(); t.Leads || end.Place > 0 { // otherwise a follower may not know its store yet
		c.w.Header().Set(wire.StoreHeader, strconv.FormatUint(end.Store, 16))
	}
	who.Name, who.MaxRecord, who.MaxBatch = c.caller.Name, o.MaxRecord, min(o.MaxBatch, c.h.o.MaxBody)
	who.Waits, who.Stale = o.WhenFull == aof.WaitWhenFull, t.Stale != nil
	who.Incomplete = recovery.ReadOnly != nil && len(recovery.Damage) > 0
	stream := c.query.Get("stream")
	for i := range rightNames[1:] {
		right := Right(i + 1)
		of := stream
		if right.ofStore() {
			of = ""
		}
		if right != Consume && (stream != "" || right.ofStore()) && c.may(right, of) == nil {
			who.May = append(who.May, right.String())
		}
	}
	if recovery.ReadOnly != nil && stream != "" && c.may(Append, stream) == nil {
		who.ReadOnly = ProblemOf(recovery.ReadOnly).Detail
	}
	return c.answer(http.StatusOK, &who)
}
