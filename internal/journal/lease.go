package journal

import (
	"cmp"
	"context"

	"github.com/aof2/aof/internal/mark"
)

// Lease says whether this machine may acknowledge frames. Package lease implements it, above this package.
type Lease interface {
	// Holds reports whether the lease runs. An error says that it never will again.
	Holds() (bool, error)
	// Changed counts up when Holds may give another answer.
	Changed() *mark.Mark
}

// Under makes the journal accept and acknowledge frames only while the lease holds. It is called before Start.
func (j *Journal) Under(l Lease) { j.lease = l }

// Depose makes the journal refuse all frames with err, because another machine has taken over. It reports no event.
func (j *Journal) Depose(err error) { j.makeReadOnly(err) }

// Disk returns the number of the write and sync that is under way, 0 for none, and why the journal is read-only.
func (j *Journal) Disk() (write uint64, err error) {
	if n := j.onDisk.Load(); n%2 == 1 {
		write = n
	}
	return write, j.Err()
}

// RefuseCallers refuses the records and decisions of callers with ErrClosed from now on. The store's own decisions
// are still accepted, so that it can upload what it has.
func (j *Journal) RefuseCallers() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.leaving = true
}

// WaitAccepted returns when all frames are durable that were accepted before the call.
func (j *Journal) WaitAccepted(ctx context.Context) error {
	j.mu.Lock()
	r := j.mu.gather
	if r.buf == nil {
		r = j.mu.writing
	}
	j.mu.Unlock()
	return cmp.Or(j.Wait(ctx, Ticket{round: r}), j.Err())
}

// leaseRefuses returns the answer to a caller while the lease does not hold, and nil otherwise.
func (c *core) leaseRefuses() error {
	if c.lease == nil {
		return nil
	}
	changed := c.lease.Changed()
	at := changed.At()
	holds, err := c.lease.Holds()
	if holds {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.mu.leaving:
		return ErrClosed
	case c.mu.fatal != nil:
		return c.mu.fatal
	case err != nil:
		return err
	}
	return c.gate.WaitFor(Lapsed, changed, at+1)
}

// commitLeased commits a round while the lease holds. It waits for the lease before it writes, so that a machine that
// may have lost its turn adds nothing to its disk. It waits again after the sync, which may have taken any time.
func (ld *leader) commitLeased(r *round) error {
	if ld.lease == nil {
		return ld.commitHere(r)
	}
	if err := ld.awaitLease(); err != nil {
		return err
	}
	if err := ld.commitHere(r); err != nil {
		return err
	}
	return ld.awaitLease()
}

func (ld *leader) awaitLease() error {
	for changed := ld.lease.Changed(); ; {
		at := changed.At()
		if holds, err := ld.lease.Holds(); holds || err != nil {
			return err
		}
		select {
		case <-changed.Reached(at + 1):
		case <-ld.failed:
			return ld.Err()
		}
	}
}
