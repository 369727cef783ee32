package mover

import (
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/sched"
)

// Lead makes the mover take the bucket and ship at once, even if the store is empty.
func (m *Mover) Lead() {
	m.Sched.Update(func(c *catalog.Catalog, st *sched.State) {
		st.Wanted = c.LastSeq() + 1 // the claim is a decision
	})
	m.Wake()
}

// Leads reports whether this life has taken the bucket, and another machine could restore the store from it.
func (m *Mover) Leads() bool {
	status := m.Sched.Status()
	return status.Claimed && status.Shipped > 0
}
