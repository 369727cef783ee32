package open_test

import (
	"testing"
	"testing/synctest"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

// killedWhenFull returns the disk of a store that was killed after it had used up its budget.
func killedWhenFull(t *testing.T) *aoftest.Disk {
	d, _, st := kit.Active(t, kit.Within(kit.LeastBudget))
	kit.Expect(t, "fill", kit.FillUntilRefused(t, st, 2000), aof.ErrFull)
	synctest.Wait()
	return d.Kill(1)
}

func TestAFullStoreThatWasKilledIsNotWritable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, st := kit.Open(t, killedWhenFull(t), kit.Within(kit.LeastBudget))
		for range 100 {
			kit.Expect(t, "before the first append", s.Writable(), aof.ErrFull)
		}
		synctest.Wait()
		kit.Expect(t, "after the attempt to make a file", s.Writable(), aof.ErrFull)
		_, err := st.Append(kit.Ctx, make([]byte, 2000))
		kit.Expect(t, "append", err, aof.ErrFull)
	})
}

// A load balancer sends no append to a store that is not writable, so the answer has to correct itself.
func TestAKilledStoreThatCanFreeSpaceBecomesWritableWithoutAnAppend(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, st := kit.Open(t, killedWhenFull(t), kit.Tiered(kit.LeastBudget)) // its files may go into packs now
		kit.Expect(t, "at first", s.Writable(), aof.ErrFull)
		synctest.Wait()
		kit.Expect(t, "after it has freed space", s.Writable(), nil)
		kit.Fill(t, st, 1, 2000)
	})
}
