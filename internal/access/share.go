// Package access limits the requests, the memory and the journal backlog of each caller. It knows no protocol, and
// knows callers only by name, so that all listeners of a server can share one Budget.
package access

import "fmt"

// share is one caller's part of the Budget. A caller with all requests or all memory would keep out everybody else.
type share struct {
	name string
	turn [uses]chan struct{} // full while a request looks for memory
	gate chan struct{}       // see Ticket.Gate

	backlog Backlog

	// Under the mutex of the Budget:
	requests int
	held     [uses]int64
}

// Ticket is a request that has entered a Budget.
type Ticket struct {
	Bodies, Answers Holding
	weight          int
}

// Refuse returns a listener's error for a refusal. If busy is set, the request may succeed later; otherwise it is too
// large. limit is 0 unless a fixed limit was exceeded. Refuse is called under the mutex of the Budget.
type Refuse func(busy bool, limit int64, why string) error

// Enter admits a request that counts as weight requests, and sets its ticket. Unless it is limited, the caller may have
// any number. Leave has to follow, unless Enter fails.
func (a *Budget) Enter(t *Ticket, caller string, weight int, limited bool, refuse Refuse) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.shares[caller]
	if s == nil {
		s = &share{name: caller, turn: [uses]chan struct{}{make(chan struct{}, 1), make(chan struct{}, 1)}}
		s.gate, s.backlog.turn = make(chan struct{}, 1), make(chan struct{}, 1)
		a.shares[caller] = s
	} else if limited && s.requests+weight > a.Requests {
		why := fmt.Sprintf("%q has reached its limit of %d concurrent requests", caller, s.requests)
		return refuse(true, int64(a.Requests), why)
	}
	s.requests += weight
	t.weight, t.Bodies = weight, Holding{of: a, share: s, use: forBodies, refuse: refuse}
	t.Answers = Holding{of: a, share: s, use: forAnswers, refuse: refuse}
	return nil
}

// Release gives back all memory of a request, which then gets no more.
func (t *Ticket) Release() {
	t.Bodies.of.mu.Lock()
	defer t.Bodies.of.mu.Unlock()
	t.Bodies.endLocked()
	t.Answers.endLocked()
}

// Leave ends a request.
func (t *Ticket) Leave() {
	t.Release()
	a, s := t.Bodies.of, t.Bodies.share
	a.mu.Lock()
	defer a.mu.Unlock()
	if s.requests -= t.weight; s.requests == 0 {
		delete(a.shares, s.name)
	}
}

// FewRequests is how many requests a caller may have without counting as busy.
const FewRequests = 8

// Gate returns the caller's gate, which is full while one of its requests lets other goroutines run. Only the requests
// of a busy caller have to pass it.
func (t *Ticket) Gate() (gate chan struct{}, busy bool) {
	t.Bodies.of.mu.Lock()
	defer t.Bodies.of.mu.Unlock()
	return t.Bodies.share.gate, t.Bodies.share.requests > FewRequests
}
