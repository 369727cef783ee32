package state

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"
)

const (
	// RetryWindow is how long after its first attempt a client may repeat a numbered request. The table remembers a
	// client for twice as long, which leaves a margin for requests in transit.
	RetryWindow = 5 * time.Minute
	// MaxReceipts limits the receipts of all clients together.
	MaxReceipts = 100_000
)

// ErrFinished means that a request arrived after its client had finished with it, and its receipt is gone.
var ErrFinished = errors.New("the client has already finished with this request")

// ErrUnnumbered means that a request was refused because its number cannot be stored. It may succeed without one.
var ErrUnnumbered = errors.New("the request's number cannot be stored")

// Clients is the table of numbered requests. It holds the receipts that each client may still ask for, so it grows with
// the clients and not with their requests.
//
// No wall clock is involved. A client that is read from the stream is remembered for the whole time again.
type Clients struct {
	quota
	byID  map[id]*client
	swept time.Time
}

type client struct {
	seen     time.Time
	lowest   uint64
	requests []request // sorted by number
}

type request struct {
	number, seq uint64
	record      []byte
}

// NewClients returns an empty table.
func NewClients() *Clients {
	return &Clients{quota: quota{limit: MaxReceipts, byCaller: map[uint64]int{}}, byID: map[id]*client{}}
}

func (c *client) search(number uint64) (int, bool) {
	return slices.BinarySearchFunc(c.requests, number, func(r request, n uint64) int { return cmp.Compare(r.number, n) })
}

// Find returns the first commit with a client's number, or nil.
func (t *Clients) Find(n *Name, number uint64) (*Found, error) {
	c := t.byID[n.id]
	if c == nil {
		return nil, nil
	}
	if c.seen = time.Now(); number < c.lowest {
		return nil, ErrFinished
	}
	if i, ok := c.search(number); ok {
		return n.found(c.requests[i].record, c.requests[i].seq), nil
	}
	return nil, nil
}

// Admit returns the record for a new request, or ErrLimit.
func (t *Clients) Admit(n *Name, number, lowest uint64, parts int) ([]byte, error) {
	record := n.record(number, lowest, parts)
	if c := t.byID[n.id]; c != nil && c.requests[0].number < lowest {
		return record, nil // it replaces an earlier receipt
	}
	t.Expire()
	return record, t.admit(record)
}

// Apply adds the request of a record, and drops the receipts with which its client has finished. The table keeps the
// record.
func (t *Clients) Apply(record []byte, seq uint64) {
	c, number := t.byID[id(record)], le.Uint64(record[numberAt:])
	if c == nil {
		c = &client{seen: time.Now()}
		t.byID[id(record)] = c
	}
	if i, known := c.search(number); !known && number >= c.lowest { // a snapshot repeats records
		c.requests = slices.Insert(c.requests, i, request{number, seq, record})
		t.count(record, 1)
	}
	c.lowest = max(c.lowest, min(number, le.Uint64(record[lowestAt:])))
	finished, _ := c.search(c.lowest)
	t.drop(c, finished)
}

// drop removes the first n requests of a client.
func (t *Clients) drop(c *client, n int) {
	for _, r := range c.requests[:n] {
		t.count(r.record, -1)
	}
	c.requests = slices.Delete(c.requests, 0, n)
}

// Expire removes the clients that can no longer repeat a request. It scans the table at most every few seconds.
func (t *Clients) Expire() {
	if time.Since(t.swept) < 10*time.Second {
		return
	}
	t.swept = time.Now()
	maps.DeleteFunc(t.byID, func(_ id, c *client) bool {
		idle := t.swept.Sub(c.seen) >= 2*RetryWindow
		if idle {
			t.drop(c, len(c.requests))
		}
		return idle
	})
}

// Parts divides a snapshot into groups of clients. Each function returns the present records of its group.
func (t *Clients) Parts() (parts []func() [][]byte) {
	for ids := range slices.Chunk(slices.Collect(maps.Keys(t.byID)), 1024) {
		parts = append(parts, func() (records [][]byte) {
			for _, id := range ids {
				if c := t.byID[id]; c != nil {
					for _, r := range c.requests {
						records = append(records, r.record)
					}
				}
			}
			return records
		})
	}
	return parts
}
