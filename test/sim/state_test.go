package sim_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/state"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

// Keys, request numbers and a consumer's position must describe exactly the records that a store has, after power
// losses that tear a write and after restores from a bucket that is behind.
func TestStateSurvives(t *testing.T) {
	for seed := range uint64(testsize.Pick(t, 6, 200)) {
		kit.Run(t, fmt.Sprint("seed ", seed), func(t *testing.T) {
			w := &stateWorld{t: t, rng: rand.New(rand.NewPCG(seed, 0x57a7e)), opts: kit.HotOnly()}
			if seed%2 == 1 { // the others write a snapshot whenever a file is sealed
				w.bucket, w.opts = kit.WithBucket()
			}
			w.opts.KeyAge = stateMemory
			w.open(aoftest.NewDisk(t))
			kit.Expect(t, "create", w.store.SetConsumer(t.Context(), "copy", copying), nil)
			for range 150 {
				w.step()
			}
			w.consume(t.Context())
			if in, out := w.check(); len(in) != len(out) {
				t.Errorf("the consumer has copied %d of %d records", len(out), len(in))
			}
		})
	}
}

// stateMemory is how long the test expects a key or a request number to be remembered.
const stateMemory = state.RetryWindow

var copying = aof.ConsumerOptions{Names: []string{"in"}, OnError: func(error) {}}

// stateWorld is a store, and the requests that may still be repeated.
type stateWorld struct {
	t      *testing.T
	rng    *rand.Rand
	opts   *aof.Options
	bucket *objecttest.Memory
	disk   *aoftest.Disk
	store  *aof.Store

	made     uint64
	requests []*stateRequest
}

// stateRequest appends one record. It has a key unless it has a client.
type stateRequest struct {
	data    []byte
	from    state.Origin
	sent    time.Time
	durable bool
}

func (w *stateWorld) open(d *aoftest.Disk) { w.disk, w.store = d, d.Open(w.opts) }

func (w *stateWorld) step() {
	switch k := w.rng.IntN(20); {
	case k < 11:
		r := w.newRequest()
		w.send(r, aof.AckDurable)
		r.durable = true
	case k < 13:
		w.consume(w.t.Context())
	case k < 16:
		kit.PassTime(time.Duration(w.rng.IntN(90)) * time.Second)
	case k < 17 && w.bucket != nil:
		kit.Expect(w.t, "upload", w.store.Upload(w.t.Context()), nil)
	case k < 18 && w.bucket != nil:
		w.restore()
	default:
		w.crash()
	}
}

func (w *stateWorld) newRequest() *stateRequest {
	w.made++
	r := &stateRequest{data: fmt.Appendf(nil, "%-*d", 500+w.rng.IntN(3000), w.made), sent: time.Now()}
	w.forget()
	if client := w.rng.IntN(4); client > 1 {
		r.from = state.Origin{Client: fmt.Sprint("client ", client), Number: w.made, Lowest: w.made}
		if i := slices.IndexFunc(w.requests, func(o *stateRequest) bool { return o.from.Client == r.from.Client }); i >= 0 {
			r.from.Lowest = w.requests[i].from.Number
		}
	}
	w.requests = append(w.requests, r)
	return r
}

func (w *stateWorld) forget() {
	w.requests = slices.DeleteFunc(w.requests, func(r *stateRequest) bool { return time.Since(r.sent) >= stateMemory })
}

func (w *stateWorld) send(r *stateRequest, ack aof.Ack) aof.Receipt {
	c := &aof.Commit{Append: []aof.Part{{Stream: "in", Records: []aof.Entry{{Data: r.data}}}}, Ack: ack}
	if r.from.Client == "" {
		c.IdempotencyKey = string(bytes.TrimSpace(r.data))
	}
	receipt, err := w.store.Commit(state.WithOrigin(w.t.Context(), r.from), c)
	kit.Expect(w.t, "commit", err, nil)
	return receipt
}

// consume runs the consumer until it has caught up.
func (w *stateWorld) consume(ctx context.Context) {
	stop := w.startConsumer(ctx)
	synctest.Wait()
	stop()
}

func (w *stateWorld) startConsumer(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		kit.Expect(w.t, "consume", aof.Consume(ctx, w.store, "copy", copying, func(_ context.Context, d *aof.Delivery) error {
			d.Append("out", aof.Entry{Data: d.Data})
			return nil
		}), context.Canceled)
	})
	return func() { cancel(); running.Wait() }
}

// crash cuts the power while a request, or the consumer's commit, is written but not synced.
func (w *stateWorld) crash() {
	synctest.Wait()
	hold := w.disk.HoldSyncs()
	var stop func()
	if w.rng.IntN(2) == 0 {
		stop = w.startConsumer(w.t.Context())
	} else {
		r := w.newRequest()
		var sending sync.WaitGroup
		sending.Go(func() { w.send(r, aof.AckAccepted) })
		stop = sending.Wait
	}
	synctest.Wait()
	disk, bucket := w.disk.Crash(w.rng.Uint64()), w.bucket
	if bucket != nil {
		bucket = bucket.Clone()
	}
	hold.Release()
	stop()
	w.replace(disk, bucket)
}

// restore loses the disk, and with it the records that were not uploaded.
func (w *stateWorld) restore() {
	kit.Expect(w.t, "upload", w.store.Upload(w.t.Context()), nil)
	w.bucket.SetScript(kit.Away)
	for range w.rng.IntN(3) {
		w.send(w.newRequest(), aof.AckDurable)
	}
	w.consume(w.t.Context())
	bucket := w.bucket.Clone()
	w.bucket.SetScript(nil)
	disk, _ := kit.Restored(w.t, bucket)
	w.replace(disk, bucket)
}

// replace continues with another disk, and repeats every request.
func (w *stateWorld) replace(disk *aoftest.Disk, bucket *objecttest.Memory) {
	kit.Expect(w.t, "close", w.store.Close(), nil)
	if w.bucket = bucket; bucket != nil {
		w.opts.Cold = bucket
	}
	w.open(disk)
	in, _ := w.check()
	w.forget()
	for _, r := range w.requests {
		at := slices.IndexFunc(in, func(rec aof.StreamRecord) bool { return bytes.Equal(rec.Data, r.data) })
		got := w.send(r, aof.AckDurable)
		if got.Repeated != (at >= 0) || at >= 0 && got.Parts[0].First != in[at].Seq || r.durable && at < 0 {
			w.t.Fatalf("request %.6s of %q is at index %d, and its repeat got %+v", r.data, r.from.Client, at, got)
		}
		r.durable = true
	}
}

// check returns both streams. The output must be the input up to the consumer's position.
func (w *stateWorld) check() (in, out []aof.StreamRecord) {
	all, err := w.store.Consumers(w.t.Context())
	kit.Expect(w.t, "consumers", err, nil)
	handled := 0
	for rec, err := range w.store.Read(w.t.Context(), aof.StoreReaderOptions{ToNewest: true}) {
		if kit.Expect(w.t, "read", err, nil); rec.Stream == "out" {
			out = append(out, rec)
			continue
		}
		if in = append(in, rec); rec.Place <= all[0].Position.Place {
			handled++
		}
	}
	if !slices.EqualFunc(in[:handled], out, func(a, b aof.StreamRecord) bool { return bytes.Equal(a.Data, b.Data) }) {
		w.t.Fatalf("the position is after %d records, and the output has %d or others", handled, len(out))
	}
	return in, out
}
