package object

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	// racers put at once. To a server that looks whether a condition is met before all of a body has come, two are enough.
	racers = 4
	// raceBytes is what each of them puts. It is more than a client collects before it sends anything (net/http: 4 KiB), so
	// that the server gets the request while the end of the body is held back.
	raceBytes = 8 << 10
	// raceHolds is for how long the last bytes are held back at most: a store may read one body after another.
	raceHolds = time.Second
)

// asksAgain is a store that makes a request again if the first got no answer.
type asksAgain interface {
	// Once returns the same store, which leaves it at one request.
	Once() Store
}

// race has several put at once under one condition, and returns how many were told that they did. At most one may be. What
// was put is what a winner put.
func (p *prober) race(opts PutOptions) (won int) {
	for range 2 {
		results := p.raceOnce(opts)
		var often error
		for _, r := range results {
			if r.err == nil {
				won, p.body, p.version = won+1, r.body, r.version
			} else if errors.Is(r.err, ErrTooOften) {
				often = r.err
			}
		}
		if won > 0 || often == nil || p.pause(often) != nil {
			break
		}
	}
	return won
}

type raced struct {
	body    []byte
	version string
	err     error
}

func (p *prober) raceOnce(opts PutOptions) []raced {
	s := p.store
	if again, ok := s.(asksAgain); ok {
		s = again.Once()
	}
	late, end := context.WithTimeout(p.ctx, raceHolds)
	defer end()
	g := newGate(racers, late.Done())
	results := make([]raced, racers)
	var all sync.WaitGroup
	for i := range results {
		all.Go(func() {
			defer g.leave()
			r := &results[i]
			r.body = append(text(), bytes.Repeat([]byte{'.'}, raceBytes)...)
			body := Bytes(r.body)
			body.Data = heldBack{r.body, g}
			var info Info
			info, r.err = s.Put(p.ctx, p.key, body, opts)
			r.version = info.Version
		})
	}
	all.Wait()
	return results
}

// twoWon says what is wrong with a store in which several succeeded under one condition.
func twoWon(n int, condition string) string {
	return fmt.Sprintf("%d of %d concurrent PUTs succeeded although all specified %s: use a server, or a version of "+
		"this one, that checks the condition and writes in one step; aof uploads nothing to this one, "+
		"because two stores could both claim it", n, racers, condition)
}

// heldBack is a body whose end is read only when the others have been read as far.
type heldBack struct {
	data []byte
	gate *gate
}

// ReadAt implements io.ReaderAt.
func (h heldBack) ReadAt(b []byte, off int64) (int, error) {
	if off+int64(len(b)) >= int64(len(h.data)) {
		h.gate.wait()
	}
	return bytes.NewReader(h.data).ReadAt(b, off)
}

// gate lets pass together who waits at it: when all are there who have not left, or when it is late. What they sent before
// arrives one after another, so it opens only after as long again as they took to come.
type gate struct {
	late <-chan struct{}
	mu   struct {
		sync.Mutex
		racing, waiting int
		next            *opening
	}
}

// opening is one time that a gate opens.
type opening struct {
	since time.Time // when the one before was, or when the race began
	all   chan struct{}
	lag   time.Duration // from when all are there; known once that is closed
}

func newOpening() *opening { return &opening{since: time.Now(), all: make(chan struct{})} }

func newGate(racing int, late <-chan struct{}) *gate {
	g := &gate{late: late}
	g.mu.racing, g.mu.next = racing, newOpening()
	return g
}

func (g *gate) wait() {
	g.mu.Lock()
	o := g.mu.next
	g.mu.waiting++
	g.passLocked()
	g.mu.Unlock()
	select {
	case <-o.all:
	case <-g.late:
		return
	}
	lag := time.NewTimer(o.lag)
	defer lag.Stop()
	select {
	case <-lag.C:
	case <-g.late:
	}
}

func (g *gate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.racing--
	g.passLocked()
}

func (g *gate) passLocked() {
	if g.mu.waiting < g.mu.racing {
		return
	}
	o := g.mu.next
	o.lag = time.Since(o.since)
	close(o.all)
	g.mu.waiting, g.mu.next = 0, newOpening()
}
