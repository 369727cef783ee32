package coordinator

import (
	"fmt"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/pace"
	"github.com/aof2/aof/internal/sched"
)

// sealer seals complete files.
type sealer struct {
	*core
	sealing pace.Pacer
}

// seal seals the oldest complete file and decides that it is sealed. The decision
// comes after the file's sync: from then on its size and hash are its identity.
func (sl *sealer) seal() error {
	f := sl.cfg.Journal.Sealer.Rolled()
	if f == nil {
		return nil
	}
	sl.setSealing(true)
	defer sl.setSealing(false)
	s, err := sl.cfg.Journal.Sealer.Seal(f, sl.carried, func() { sl.pace(&sl.sealing, bySealer) })
	if err != nil {
		return err
	}
	err = sl.decide(bySealer, func(cat *catalog.Catalog) (catalog.Decision, error) {
		d := catalog.Sealed{File: f.ID, DataEnd: s.DataEnd, Size: s.Size, Checksum: s.Checksum, IndexHash: s.IndexHash}
		for _, r := range s.Runs {
			st, ok := cat.ByOrdinal(r.Ordinal)
			if !ok || st.Deleted {
				continue // the run can no longer be read
			}
			d.Runs = append(d.Runs, catalog.Run{
				Ordinal: r.Ordinal, First: r.First, Last: r.Last, Newest: r.Newest, Gap: r.First > st.SealedNext,
			})
		}
		return d, nil
	})
	if err != nil {
		return fmt.Errorf("record that file %d is sealed: %w", f.ID, err)
	}
	sl.cfg.Journal.Sealer.SealDecided(s)
	return nil
}

func (sl *sealer) setSealing(is bool) {
	sl.sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Sealing = is })
}

// carried returns the digest state of a stream that was saved when its file was recycled.
func (sl *sealer) carried(ordinal uint32) (last uint64, state []byte) {
	sl.cfg.Ledger.Read(func(cat *catalog.Catalog) {
		s, _ := cat.ByOrdinal(ordinal)
		last, state = s.CarriedLast, s.Carried
	})
	return last, state
}
