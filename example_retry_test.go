package aof_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

// attemptWait limits each attempt to append.
const attemptWait = time.Second

// appendOnce retries an append until the record is durable, without ever appending it twice.
func appendOnce(ctx context.Context, st *aof.Stream, record []byte) (aof.Seq, error) {
	for pause := time.Millisecond; ; pause = min(2*pause, time.Second) {
		attempt, done := context.WithTimeout(ctx, attemptWait)
		seq, err := st.Append(attempt, record)
		done()
		switch {
		case errors.Is(err, aof.ErrUnsettled): // accepted: a retry would create a duplicate
			return seq, st.WaitDurable(ctx, seq)
		case !aof.Retryable(err), errors.Is(err, aof.ErrClosed): // success, or a permanent failure
			return seq, err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// A retry loop must test errors with Retryable. Testing for context.DeadlineExceeded is not enough, because an append
// that was accepted and then timed out matches that error too.
func ExampleRetryable() {
	_, orders, done := exampleStore()
	defer done()

	seq, err := appendOnce(context.Background(), orders, []byte("an order"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("durable:", seq)
	fmt.Println(aof.Retryable(context.DeadlineExceeded), aof.Retryable(&aof.UnsettledError{First: 1, Last: 1, Err: context.DeadlineExceeded}))
	// Output:
	// durable: 1
	// true false
}

// The loop makes one record of one, when its attempts end before acceptance, when they end behind it, and when both come one
// after the other.
func TestTheRetryLoopAppendsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := aoftest.Small()
		o.MaxUnflushed = 1
		d, _, st := kit.Active(t, o)
		type outcome struct {
			seq aof.Seq
			err error
		}
		ended := make(chan outcome)
		once := func(ctx context.Context) {
			seq, err := appendOnce(ctx, st, []byte("once"))
			ended <- outcome{seq, err}
		}
		hold := d.HoldSyncs()
		go once(kit.Ctx) // accepted at once, and not durable for long
		synctest.Wait()
		go once(kit.Ctx) // finds no room for long
		<-time.After(10 * attemptWait)
		if b := st.Bounds(); b.Next != 2 {
			t.Errorf("%d records were accepted where there is room for one", b.Next-1)
		}
		impatient, leave := context.WithTimeout(kit.Ctx, 3*attemptWait)
		defer leave()
		go once(impatient)
		if got := <-ended; got.seq != 0 || !aof.Retryable(got.err) {
			t.Errorf("when the caller has left: seq %d, %v", got.seq, got.err)
		}
		hold.Release()
		for range 2 {
			if got := <-ended; got.seq == 0 || got.err != nil {
				t.Errorf("seq %d, %v", got.seq, got.err)
			}
		}
		if b := st.Bounds(); b.Durable != 2 || b.Next != 3 {
			t.Errorf("two records were to be appended, and there is %+v", b)
		}
	})
}
