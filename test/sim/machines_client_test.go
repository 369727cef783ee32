package sim_test

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys/memfs"
)

// caller is the client of one life.
type caller struct {
	*stint
	store *aof.Store
	waits *sync.WaitGroup
}

// run makes calls until one fails. Once the fleet is calm, it makes a last one, and keeps the store open.
func (c *caller) run() error {
	f := c.fleet
	for {
		f.mu.Lock()
		done := len(c.history)-c.base >= c.calls
		pause, calm := time.Duration(f.among(0, 0, 50, 2000))*f.upTo(time.Millisecond), f.calm
		if f.eager {
			pause /= 4
		}
		if f.oneIn(f.cuts) {
			c.cut = []string{"", "put", "put " + headKey, "put tail/", "put packs/", "put snapshots/", "delete"}[f.rng.IntN(7)]
			c.cutUntil = time.Now().Add(f.upTo(20 * time.Second))
		}
		f.mu.Unlock()
		if done {
			return nil
		} else if calm {
			return c.last()
		}
		f.pass(pause)
		if err := c.call(false); err != nil {
			return err
		}
	}
}

func (c *caller) last() error {
	if err := c.call(true); err != nil {
		return err
	}
	for t := c.store.Turn(); t.Lost == nil; t = c.store.Turn() {
		select {
		case <-t.Changed:
		case <-c.ctx.Done():
			return nil
		}
	}
	return aof.ErrFenced
}

// next adds a call to the history. The caller holds the mutex.
func (c *caller) next(last bool) *deed {
	f := c.fleet
	d := &deed{id: len(f.deeds), kind: creates, by: c.stint, name: string(rune('p' + f.rng.IntN(3)))}
	d.stream = d
	for stream := range c.history.streams() {
		if stream.name == d.name {
			d.kind, d.stream = appends, stream
		}
	}
	if d.kind == appends {
		st, _ := c.store.Stream(context.Background(), d.name)
		b := st.Bounds()
		switch {
		case !last && f.oneIn(25):
			d.kind, d.forgets = deletes, f.oneIn(2)
		case !last && b.Durable >= b.First && f.oneIn(12):
			d.kind, d.seq = trims, b.First+1+aof.Seq(f.rng.IntN(int(b.Durable+1-b.First)))
		default:
			d.seq, d.count = b.Next, 1+f.rng.IntN(3)
		}
	}
	f.deeds, c.history = append(f.deeds, d), append(c.history, d)
	f.note("%v", d)
	return d
}

// call makes one call. The last one of a fleet is an append with AckBucket.
func (c *caller) call(last bool) error {
	f := c.fleet
	f.mu.Lock()
	if !c.alive() {
		f.mu.Unlock()
		return memfs.ErrDead
	}
	d, way := c.next(last), f.rng.IntN(12)
	f.mu.Unlock()
	if d.kind == creates {
		_, err := c.store.CreateStream(c.ctx, d.name, &aof.StreamOptions{Metadata: fmt.Appendf(nil, "<call %d>", d.id)})
		if err == nil && last {
			return c.call(true)
		}
		return err
	}
	st, err := c.store.Stream(c.ctx, d.name)
	switch {
	case err != nil:
		return err
	case d.kind == trims:
		return st.TrimBefore(c.ctx, d.seq)
	case d.kind == deletes:
		return c.delete(st, d)
	case last:
		if err = c.append(st, d, 0); err == nil {
			f.finish(c.stint)
		}
		return err
	case way == 10 || d == c.history[c.base]: // the first call of a life meets the chain of the life before
		c.waits.Go(func() { c.askInBucket(st, d.stream) })
	case way == 11:
		c.waits.Go(func() { _ = c.store.Upload(c.ctx) }) // for packs; the bucket is judged whatever comes of it
	}
	return c.append(st, d, way)
}

func (c *caller) delete(st *aof.Stream, d *deed) error {
	id, f := st.Info().ID, c.fleet
	err := st.Delete(c.ctx)
	if err == nil && d.forgets {
		c.waits.Go(func() {
			if c.store.Forget(c.ctx, d.name, aof.ForgetOptions{ID: id}) == nil {
				f.mu.Lock()
				defer f.mu.Unlock()
				f.met["streams forgotten"]++
				f.forgot(d)
			}
		})
	}
	return err
}

// append waits for the bucket if way is 0. Otherwise another goroutine waits, for the disk or for the bucket.
func (c *caller) append(st *aof.Stream, d *deed, way int) error {
	b := &aof.Batch{ExpectNext: d.seq, Ack: aof.AckAccepted}
	for nth := range d.count {
		b.Records = append(b.Records, aof.Entry{Data: d.record(nth)})
	}
	if way == 0 {
		b.Ack = aof.AckBucket
	}
	if _, err := st.AppendBatch(c.ctx, b); err != nil {
		return err
	}
	if way == 0 {
		c.inBucket(d)
		return nil
	}
	seq := d.seq + aof.Seq(d.count) - 1
	c.waits.Go(func() {
		asks := way < 5 || c.fleet.eager
		if st.WaitDurable(c.ctx, seq) == nil && c.durable(d) && asks && st.WaitInBucket(c.ctx, seq) == nil {
			c.inBucket(d)
		}
	})
	return nil
}

// durable notes an acknowledgement, and reports whether it came before the end of the life.
func (c *caller) durable(d *deed) bool {
	f := c.fleet
	f.mu.Lock()
	defer f.mu.Unlock()
	d.durable = c.alive()
	if age := time.Since(c.renewed); d.durable && f.lease > 0 && age > f.lease {
		f.violate("lease", "%v is acknowledged %v after the last put of the head began", d, age)
	}
	return d.durable
}

// askInBucket takes the answer of Stream.InBucket as a promise.
func (c *caller) askInBucket(st *aof.Stream, stream *deed) {
	seq, err := st.InBucket(c.ctx)
	f := c.fleet
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, d := range c.history {
		if err == nil && d.stream == stream && d.seq <= seq && seq < d.seq+aof.Seq(d.count) {
			f.promise(d)
		}
	}
}

func (c *caller) inBucket(d *deed) {
	f := c.fleet
	f.mu.Lock()
	defer f.mu.Unlock()
	f.met["appends acknowledged by the bucket"]++
	f.promise(d)
}
