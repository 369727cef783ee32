package aof_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"sync"

	"github.com/aof2/aof"
)

// order is a state change, and message is the notification about it. They are appended in one batch, so a crash
// preserves both or neither.
type order struct {
	Customer string
	Amount   int
}

type message struct {
	To, Text string
}

// outboxRecord holds either an order or a message.
type outboxRecord struct {
	Order   *order   `json:",omitempty"`
	Message *message `json:",omitempty"`
}

// outbox is a stream of changes and messages, with the progress of its consumers.
type outbox struct {
	stream *aof.Stream
	mu     struct {
		sync.Mutex
		saved map[string]aof.Seq // by consumer; 0 if it has not reported yet
	}
}

// newOutbox needs the names of all consumers, because trim does not wait for an unknown consumer.
func newOutbox(st *aof.Stream, consumers ...string) *outbox {
	o := &outbox{stream: st}
	o.mu.saved = map[string]aof.Seq{}
	for _, name := range consumers {
		o.mu.saved[name] = 0
	}
	return o
}

// place appends a change and its message atomically.
func (o *outbox) place(ctx context.Context, what order, m message) (aof.Seq, error) {
	change, err := json.Marshal(outboxRecord{Order: &what})
	if err != nil {
		return 0, err
	}
	tell, err := json.Marshal(outboxRecord{Message: &m})
	if err != nil {
		return 0, err
	}
	return o.stream.Append(ctx, change, tell)
}

// trim removes the records that every consumer has processed.
func (o *outbox) trim(ctx context.Context) error {
	o.mu.Lock()
	slowest := o.stream.Bounds().Durable
	for _, seq := range o.mu.saved {
		slowest = min(slowest, seq)
	}
	o.mu.Unlock()
	return o.stream.TrimBefore(ctx, slowest+1)
}

func (o *outbox) reached(name string, seq aof.Seq) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.mu.saved[name] = seq
}

// keeper stores the state of a consumer. load returns nil if nothing was saved, and save replaces the state atomically.
type keeper interface {
	load() ([]byte, error)
	save(state []byte) error
}

// consumer derives data from the records, and saves its cursor together with that data.
type consumer struct {
	name  string
	keep  keeper
	apply func(derived map[string]int, rec aof.Record) error
}

// consumerState is saved atomically, so that the cursor always matches the derived data.
type consumerState struct {
	Cursor  aof.Cursor // right after the last record in Derived
	Derived map[string]int
}

// run resumes from the saved state and processes records until ctx ends. An error leaves the last saved state
// unchanged. ErrDiverged means that the state was derived from a different history of the stream. ErrTrimmed means that
// unread records were trimmed; start again from a copy of the state of another consumer.
func (c *consumer) run(ctx context.Context, o *outbox) error {
	state := consumerState{Derived: map[string]int{}}
	saved, err := c.keep.load()
	if err != nil {
		return err
	}
	if saved != nil {
		if err := json.Unmarshal(saved, &state); err != nil {
			return err
		}
	}
	begin := aof.ReaderOptions{FromCursor: state.Cursor}
	if state.Cursor == (aof.Cursor{}) { // nothing was saved
		begin = aof.ReaderOptions{From: 1} // unlike the zero Cursor, this reports trimmed records
	}
	r, err := o.stream.Reader(begin)
	if err != nil {
		return err
	}
	defer r.Close()
	for {
		rec, err := r.TryNext()
		var block *aof.WouldBlockError
		switch {
		case err == nil:
			if err := c.apply(state.Derived, rec); err != nil {
				return fmt.Errorf("record %d: %w", rec.Seq, err)
			}
			continue
		case !errors.As(err, &block):
			return err
		case state.Cursor != r.Cursor(): // no record is ready, so this is a good time to save
			state.Cursor = r.Cursor()
			if err := c.saveState(&state, o); err != nil {
				return err
			}
		case block.Kind == aof.BlockTail:
			o.reached(c.name, state.Cursor.Seq) // the cursor from before the restart has now been validated
		}
		select {
		case <-block.Ready():
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (c *consumer) saveState(state *consumerState, o *outbox) error {
	b, err := json.Marshal(state)
	if err == nil {
		err = c.keep.save(b)
	}
	if err == nil {
		o.reached(c.name, state.Cursor.Seq) // now these records may be trimmed
	}
	return err
}

// stateFile keeps the state in a file. With a database, save it in the transaction that changes the derived data.
type stateFile string

func (f stateFile) load() ([]byte, error) {
	b, err := os.ReadFile(string(f))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	return b, err
}

func (f stateFile) save(state []byte) error {
	tmp, err := os.Create(string(f) + ".tmp")
	if err != nil {
		return err
	}
	_, err = tmp.Write(state)
	if err = errors.Join(err, tmp.Sync(), tmp.Close()); err != nil {
		return err
	}
	if err := os.Rename(tmp.Name(), string(f)); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(string(f)))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close()) // makes the new name durable; Windows has no such call
}

// addAmounts totals the orders of each customer.
func addAmounts(sums map[string]int, rec aof.Record) error {
	var r outboxRecord
	if err := json.Unmarshal(rec.Data, &r); err != nil || r.Order == nil {
		return err
	}
	sums[r.Order.Customer] += r.Order.Amount
	return nil
}

// This example is a transactional outbox. A change and its message form one batch, each consumer saves its cursor
// together with its results, and the stream is trimmed up to the slowest consumer. Messages are delivered at least
// once: a consumer that crashes between sending and saving sends them again.
func Example_outbox() {
	dir, err := os.MkdirTemp("", "aof-example-")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	ctx, stop := context.WithCancel(context.Background())
	store, err := aof.Open(ctx, filepath.Join(dir, "store"), nil)
	if err != nil {
		log.Fatal(err)
	}
	orders, err := store.CreateStream(ctx, "orders", nil)
	if err != nil {
		log.Fatal(err)
	}
	box := newOutbox(orders, "mail", "sums")
	for _, amount := range []int{5, 7} {
		if _, err := box.place(ctx, order{"ann", amount}, message{"ann", fmt.Sprintf("%d ordered", amount)}); err != nil {
			log.Fatal(err)
		}
	}
	mailed := make(chan string)
	mail := &consumer{name: "mail", keep: stateFile(filepath.Join(dir, "mail.json")), apply: func(_ map[string]int, rec aof.Record) error {
		var r outboxRecord
		if err := json.Unmarshal(rec.Data, &r); err != nil || r.Message == nil {
			return err
		}
		mailed <- fmt.Sprintf("to %s: %s (message %d)", r.Message.To, r.Message.Text, rec.Seq)
		return nil
	}}
	ended := make(chan error)
	go func() { ended <- mail.run(ctx, box) }()
	fmt.Println(<-mailed)
	fmt.Println(<-mailed)
	stop()
	fmt.Println(<-ended)
	if err := box.trim(context.Background()); err != nil {
		log.Fatal(err)
	}
	fmt.Println("first:", orders.Bounds().First) // the consumer "sums" has not reported yet
	if err := store.Close(); err != nil {
		log.Fatal(err)
	}
	// Output:
	// to ann: 5 ordered (message 2)
	// to ann: 7 ordered (message 4)
	// context canceled
	// first: 1
}
