package kernel

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/test/kit/testsize"
	"golang.org/x/sys/unix"
)

const (
	tierHot    = 3 << 20
	tierWarm   = 5 << 20
	tierBudget = tierHot + tierWarm
	tierKeep   = 5 << 19 // what a stream may hold
)

// TestTiersLiveWithinTheirBudgets appends and trims many times both budgets on an ext4 that has 5 % more room than they.
// Streams hold more than the hot files may take, so that most of it lies in packs: in the end every record is read from
// wherever it is. The disk never runs full, and neither budget is ever exceeded.
func TestTiersLiveWithinTheirBudgets(t *testing.T) {
	if testsize.Race() {
		t.Skip("many times a disk is written, and the race detector makes that long")
	}
	needRoot(t, "mkfs.ext4", "mount")
	d := ext4Disk(t, 32<<20)
	d.mount(t)
	leaveFree(t, d.dir, tierBudget+tierBudget/20)
	c := &tierChurn{t: t}
	o := &aof.Options{HotFileSize: 256 << 10, HotBudget: tierHot, WarmBudget: tierWarm, WhenFull: aof.WaitWhenFull, OnEvent: c.event}
	s, err := aof.Open(t.Context(), d.store(), o)
	if err != nil {
		t.Fatal(err)
	}
	all, packs := mostTaken(d.store()), mostTaken(filepath.Join(d.store(), "warm"))
	for _, name := range []string{"a", "b", "c"} {
		st, err := s.CreateStream(t.Context(), name, nil)
		if err != nil {
			t.Fatal(err)
		}
		c.streams = append(c.streams, &tierStream{Stream: st, keep: tierKeep})
	}
	turns := testsize.Pick(t, 2, 20, 1000) * tierBudget / tierRecord / 3
	for first := range 3 {
		c.appenders.Go(func() { c.append(first, turns) })
	}
	c.appenders.Wait()
	most, mostPacks := all(), packs()
	st := s.Stats()
	if st.Poisoned > 0 || st.Cut == 0 || st.Recycled == 0 || st.Dropped == 0 || most > tierBudget || mostPacks > tierWarm || mostPacks < tierWarm/4 {
		t.Errorf("at most %d bytes were taken of %d, packs %d of %d: %+v", most, tierBudget, mostPacks, tierWarm, st)
	}
	c.compare(s)
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if s, err = aof.Open(t.Context(), d.store(), o); err != nil {
		t.Fatal(err)
	}
	c.compare(s)
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	t.Logf("%d MiB appended within %d MiB, at most %d KiB taken, packs %d KiB, %d cut, %d recycled, %d dropped, %d times without room",
		int64(st.Bytes)>>20, tierBudget>>20, most>>10, mostPacks>>10, st.Cut, st.Recycled, st.Dropped, st.WouldBlock[aof.BlockAdmission])
	d.unmount(t)
}

const tierRecord = 20_000

// tierStream is a stream and how its next record begins: appends to one are in turn.
type tierStream struct {
	*aof.Stream
	keep int64 // bytes that it may hold
	mu   sync.Mutex
}

// tierChurn appends and trims at the limit of both budgets.
type tierChurn struct {
	t         *testing.T
	streams   []*tierStream
	appenders sync.WaitGroup
}

// event fails the test when the disk ran full; that a budget refuses is what it is for.
func (c *tierChurn) event(e aof.Event) {
	if e.Err != nil && (errors.Is(e.Err, unix.ENOSPC) || !strings.Contains(e.Err.Error(), "would exceed the budget")) {
		c.t.Errorf("%s: %v", e.Kind, e.Err)
	}
}

// append fills all streams in turn, and trims each to half when it holds what it may.
func (c *tierChurn) append(first, turns int) {
	for turn := range turns {
		if err := c.streams[(first+turn)%len(c.streams)].turn(); err != nil {
			c.t.Error(err)
			return
		}
	}
}

func (s *tierStream) turn() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx := context.Background()
	b := s.Bounds()
	if int64(b.Next-b.First)*tierRecord > s.keep {
		if err := s.TrimBefore(ctx, b.Next-(b.Next-b.First)/2); err != nil {
			return err
		}
	}
	_, err := s.AppendBatch(ctx, &aof.Batch{Records: []aof.Entry{{Data: tierData(s.Name(), b.Next)}}, Ack: aof.AckAccepted})
	return err
}

// tierData is what a record holds: half of it compresses.
func tierData(stream string, seq aof.Seq) []byte {
	b := make([]byte, tierRecord)
	r := random(uint64(seq)<<8 | uint64(stream[0]))
	for i := range b[:len(b)/2] {
		b[i] = byte(r.next() >> 40)
	}
	return b
}

// compare reads every record of every stream.
func (c *tierChurn) compare(s *aof.Store) {
	for _, old := range c.streams {
		st, err := s.Stream(context.Background(), old.Name())
		if err != nil {
			c.t.Fatal(err)
		}
		b := st.Bounds()
		r, err := st.Reader(aof.ReaderOptions{To: b.Next - 1})
		if err != nil {
			c.t.Fatal(err)
		}
		next := b.First
		for {
			rec, err := r.Next(context.Background())
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil || rec.Seq != next || !bytes.Equal(rec.Data, tierData(old.Name(), next)) {
				c.t.Fatalf("%s: record %d is %d, %v", old.Name(), next, rec.Seq, err)
			}
			next++
		}
		if err := r.Close(); err != nil || next != b.Next || b.Next == b.First {
			c.t.Errorf("%s: read up to %d of %d..%d: %v", old.Name(), next, b.First, b.Next, err)
		}
	}
}
