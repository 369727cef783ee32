package retention

import (
	"math"
	"slices"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/unsent"
)

// Another process may send the records, and it tells only its files how far it has come. So while records beyond their
// limits wait for a server, the retainer looks again and again: after sentLook, and longer with each stream, because
// each makes a look cost more.
const (
	sentLook       = 2 * time.Second
	sentLookStream = time.Millisecond
)

// KeepUnsent makes the guard keep the records that the servers of a directory still have to get. If the directory
// cannot be listed, the guard keeps all records. The result reports whether the guard still keeps all that the orders
// in the directory ask for.
func (g *Guard) KeepUnsent(fsy fsys.FS, log unsent.Log) (current func() bool) {
	servers, err := unsent.Read(fsy)
	if err != nil {
		g.Safe = nothingSafe
		return func() bool { return true }
	}
	g.Safe = func(s *catalog.StreamState) (uint64, string) { return log.Safe(servers, s) }
	return func() bool {
		later, err := unsent.Read(fsy)
		same := func(a, b unsent.Server) bool { return a.Same(&b.Order) }
		return err == nil && slices.EqualFunc(servers, later, same)
	}
}

func nothingSafe(*catalog.StreamState) (uint64, string) { return 0, "" }

func (g *Guard) safe(s *catalog.StreamState) (seq uint64, server string) {
	if g.Safe == nil {
		return math.MaxUint64, ""
	}
	return g.Safe(s)
}

// keep marks the pieces that have records after the seq safe.
func (h *Holding) keep(safe uint64, server string) {
	h.Server = server
	for i := len(h.Pieces) - 1; i >= 0 && h.Pieces[i].Last > safe; i-- {
		h.Unsent++
	}
}

// sent returns how many pieces of a stream may go at most. due is how many are beyond its limits.
func (p *Planner) sent(h *Holding, due int) int {
	sent := len(h.Pieces) - h.Unsent
	p.streams++
	if due > sent {
		p.waits = true
		if h.Server != "" && !slices.Contains(p.plan.Servers, h.Server) {
			p.plan.Servers = append(p.plan.Servers, h.Server)
		}
	}
	if free := p.consumed(h, min(due, sent)); free < min(due, sent) {
		return free
	}
	return sent
}

// nextSent is when the retainer has to look whether more has been sent.
func (p *Planner) nextSent() int64 {
	if !p.waits {
		return Never
	}
	return DueAt(p.now, (sentLook + time.Duration(p.streams)*sentLookStream).Milliseconds())
}

// WaitsFor names the servers for which the last look has kept records that are beyond their limits.
func (r *Retainer) WaitsFor() []string {
	r.known.Lock()
	defer r.known.Unlock()
	return r.known.servers
}
