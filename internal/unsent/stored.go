package unsent

import (
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/notes"
)

// Stored is an order as a pair keeps it in its log, where it survives a failover. Its names are concealed.
type Stored struct {
	Order
	Ended bool `json:"ended,omitempty"` // it was stopped, so a machine that still has its file must remove that
}

// Reconcile brings the leader's files up to date with the stored orders, and returns the orders to be stored anew.
// salt is for catalog.Conceal. A stored order without a file was either stopped here, which its note records, or was
// given on the other machine.
func (f Files) Reconcile(stored map[string]Stored, salt uint64) (changed []Stored, err error) {
	concealed := func(o Order) *Order {
		o.Names = catalog.Conceal(o.Names, salt)
		return &o
	}
	for server, s := range stored {
		own, found := notes.Read[Order](f.FS, fsys.SendPrefix+keyOf(server))
		note, _ := notes.Read[Note](f.FS, fsys.SentPrefix+keyOf(server))
		switch {
		case s.Ended && found && own.SinceMs == s.SinceMs:
			err = f.Stop(server)
		case s.Ended, found && concealed(*s.with(own)).Same(concealed(own)):
		case !found && note.EndedSince == s.SinceMs:
			changed = append(changed, Stored{Order{Server: server, SinceMs: s.SinceMs}, true})
		default:
			err = f.Keep(s.Order)
		}
		if err != nil {
			return nil, err
		}
	}
	servers, err := Read(f.FS)
	for _, own := range slices.DeleteFunc(servers, func(s Server) bool { return s.Unreadable }) {
		if s, o := stored[own.Server], concealed(own.Order); s.Ended || s.SinceMs != o.SinceMs || !s.Same(o) {
			changed = append(changed, Stored{Order: *o})
		}
	}
	return changed, err
}
