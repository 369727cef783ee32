package drill

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
)

// rest is the pause of a client between two appends.
const rest = 25 * time.Millisecond

// attempt is what a client knows of one append.
type attempt struct {
	seq aof.Seq
	err error
	at  time.Time // of the answer
}

// writer is a client that appends numbered records to a stream of its own, each once.
type writer struct {
	stream string
	ack    aof.Ack
	sole   bool // with aofclient.Options.SoleWriter
	read   bool // a reader with InBucket follows the stream

	client   *aofclient.Client
	acked    atomic.Int64
	attempts []attempt // by the number of the record
	seen     []record  // by the reader
	readErr  error     // that ended the reader
}

// record is one of a stream, as it was read.
type record struct {
	seq  aof.Seq
	data string
}

// text is record n of the writer.
func (w *writer) text(n int) string { return fmt.Sprintf("record %d of %s", n, w.stream) }

// Load is the clients of a pair. Each has the addresses of both machines.
type Load struct {
	// Quiet makes the writers with AckBucket rest. Their appends ask for uploads, so that UploadEvery hardly matters.
	Quiet atomic.Bool

	writers []*writer
	last    atomic.Bool // the writers begin no further append
	cancel  context.CancelFunc
	writing sync.WaitGroup
	reading sync.WaitGroup
}

func startLoad(ctx context.Context, servers, token string) (_ *Load, err error) {
	l := &Load{writers: []*writer{
		{stream: "payments", ack: aof.AckBucket, sole: true},
		{stream: "orders", ack: aof.AckBucket},
		{stream: "clicks", ack: aof.AckDurable, sole: true, read: true},
		{stream: "views", ack: aof.AckDurable},
	}}
	var running context.Context
	running, l.cancel = context.WithCancel(context.WithoutCancel(ctx))
	defer func() {
		if err != nil {
			l.close()
		}
	}()
	for _, w := range l.writers {
		if w.client, err = aofclient.New(servers, &aofclient.Options{Token: token, SoleWriter: w.sole}); err != nil {
			return nil, err
		}
		if _, err := w.client.OpenStream(ctx, w.stream, nil); err != nil {
			return nil, err
		}
	}
	if err := l.flush(ctx); err != nil {
		return nil, err
	}
	for _, w := range l.writers {
		l.writing.Go(func() {
			for !l.last.Load() && Pause(running, rest) == nil {
				if w.ack != aof.AckBucket || !l.Quiet.Load() {
					_ = w.append(running, w.ack) // it is noted
				}
			}
		})
		if w.read {
			l.reading.Go(func() { w.follow(running) })
		}
	}
	return l, nil
}

// append appends the writer's next record, and notes the answer.
func (w *writer) append(ctx context.Context, ack aof.Ack) error {
	batch := &aof.Batch{Records: []aof.Entry{{Data: []byte(w.text(len(w.attempts)))}}, Ack: ack}
	seq, err := w.client.Stream(w.stream).AppendBatch(ctx, batch)
	w.attempts = append(w.attempts, attempt{seq, err, time.Now()})
	if err == nil {
		w.acked.Add(1)
	}
	return err
}

// follow reads the writer's stream as far as no takeover may take it back.
func (w *writer) follow(ctx context.Context) {
	for rec, err := range w.client.Stream(w.stream).Read(ctx, aof.ReaderOptions{InBucket: true}) {
		if err == nil {
			w.seen = append(w.seen, record{rec.Seq, string(rec.Data)})
		} else if ctx.Err() == nil {
			w.readErr = err
		}
	}
}

// flush returns when the bucket has all that was done so far. No writer may run meanwhile.
func (l *Load) flush(ctx context.Context) error {
	w := l.writers[0]
	err := w.append(ctx, aof.AckBucket)
	if errors.Is(err, aof.ErrDiverged) {
		err = w.append(ctx, aof.AckBucket)
	}
	return err
}

// Client is a client of the pair for further streams, with SoleWriter.
func (l *Load) Client() *aofclient.Client { return l.writers[0].client }

// Resumed returns when each client has had an append acknowledged that began after the call.
func (l *Load) Resumed(ctx context.Context) error {
	before := make([]int64, len(l.writers))
	for i, w := range l.writers {
		before[i] = w.acked.Load()
	}
	for i, w := range l.writers {
		if err := until(ctx, func() bool { return w.acked.Load() > before[i]+1 }); err != nil {
			return fmt.Errorf("no append to %s is acknowledged: %w", w.stream, err)
		}
	}
	return nil
}

// finish lets the appends come to their end, and waits for the bucket.
func (l *Load) finish(ctx context.Context) error {
	defer l.close()
	defer context.AfterFunc(ctx, l.cancel)()
	l.last.Store(true)
	l.writing.Wait()
	return l.flush(ctx)
}

func (l *Load) close() {
	l.cancel()
	l.writing.Wait()
	l.reading.Wait()
	for _, w := range l.writers {
		if w.client != nil {
			_ = w.client.Close() // no call is under way
		}
	}
}
