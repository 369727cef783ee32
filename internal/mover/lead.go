package mover

import "github.com/aof2/aof/internal/catalog"

// Lead makes the mover take the bucket and ship at once, even if the store is empty.
func (m *Mover) Lead() {
	m.Ledger.Read(func(c *catalog.Catalog) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.mu.wanted = c.LastSeq() + 1 // the claim is a decision
	})
	m.Wake()
}

// Leads reports whether this life has taken the bucket, and another machine could restore the store from it.
func (m *Mover) Leads() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.claimed && m.mu.shipped > 0
}
