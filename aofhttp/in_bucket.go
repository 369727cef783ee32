package aofhttp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// uploadWait is how long a request waits for the bucket unless it names a time. Few proxies give up sooner.
const uploadWait = 10 * time.Second

// bucketAnswer says whether the bucket has some durable records. If not, the status is 202: clients and proxies send a
// request again after a 5xx.
type bucketAnswer struct {
	InBucket *bool    `json:"in_bucket,omitempty"`
	Problem  *Problem `json:"problem,omitempty"` // why the wait has ended early
	Life     string   `json:"life,omitempty"`    // lets the next wait make sure that it is about the same records
}

// appended is the answer to an append. Only ack=bucket fills the second part.
type appended struct {
	wire.Appended
	bucketAnswer
}

// needBucket refuses a parameter that a store without a bucket cannot serve.
func (h *Handler) needBucket(what string) error {
	if o := h.store.Options(); o.Cold == nil || o.HotOnly {
		return problem("invalid", "%s needs a bucket, and this server has none: it was started without --cold, "+
			"or with hot_only. Nothing was done", what)
	}
	return nil
}

// checkAckBucket refuses an append that the bucket is known never to get.
func (h *Handler) checkAckBucket() error {
	if err := h.needBucket("ack=bucket"); err != nil {
		return err
	}
	if err := h.store.Stats().UploadErr; errors.Is(err, aof.ErrFenced) {
		return err
	}
	return nil
}

// waitInBucket answers whether the bucket has records that were appended before.
func waitInBucket(c *call) error {
	first, _, fromErr := c.number("from", 1)
	wait, waitErr := askWait(c, uploadWait)
	st, err := c.stream()
	if err := cmp.Or(fromErr, waitErr, c.h.needBucket("waiting for the bucket"), checkRecord(c, st), err); err != nil {
		return err
	}
	if aof.Seq(first) > c.seq {
		return problem("invalid", "from=%d is after record %d", first, c.seq)
	}
	if life := c.query.Get("life"); life != "" && life != c.h.life && life != c.h.lifeOf(st) {
		p := problem("closing", "the server was restarted or the stream was recreated after the append: "+
			"read record %d with in_bucket=true to check that it is the same record", c.seq)
		p.Retry = false
		return p
	}
	if err := st.WaitDurable(c.ctx(), c.seq); err != nil {
		return err
	}
	answer, status := awaitBucket(c, st, cmp.Or(aof.Seq(first), c.seq), c.seq, wait)
	return c.answer(cmp.Or(status, http.StatusOK), &answer)
}

// tellOrigin gives the response to an append or a commit the headers with which a later wait for the bucket can make
// sure that it is about the same records.
func tellOrigin(c *call, ack aof.Ack) {
	if c.h.store.Options().Cold == nil {
		return
	}
	c.w.Header().Set(wire.InstanceHeader, c.h.life)
	if ack != aof.AckAccepted {
		c.w.Header().Set(wire.EndHeader, c.h.store.End().String())
	}
}

// checkRecord is checkHas for a wait, which is about one record of st only. Later records may have been rolled back
// without it. An instance of the store gives out each seq once, so the record is the same if it is from the instance
// that the position is from. st is nil if there is no such stream.
func checkRecord(c *call, st *aof.Stream) error {
	err := checkHas(c)
	if !errors.Is(err, aof.ErrDiverged) {
		return err
	}
	if end, _ := aof.ParsePosition(c.query.Get(wire.IfHas)); st != nil && end.Store == c.h.store.End().Store {
		at, err := st.CursorAfter(c.ctx(), c.seq)
		if instance := end.Record.Epoch >> 32; err == nil && instance != 0 && at.Epoch>>32 == instance {
			return nil
		}
	}
	const why = "a restore or a failover has rolled records back, and its seq may belong to another record now"
	return &aof.DivergedError{Stream: c.name, Seq: c.seq, Why: why}
}

// checkHas refuses a request with if_has unless the history of the store has that position.
func checkHas(c *call) error {
	if !c.query.Has(wire.IfHas) {
		return nil
	}
	end, err := aof.ParsePosition(c.query.Get(wire.IfHas))
	if err != nil {
		return err
	}
	r, err := c.h.store.Reader(c.ctx(), aof.StoreReaderOptions{After: end, Names: []string{}, ToNewest: true})
	if err != nil {
		return err
	}
	return r.Close()
}

// lifeOf is a word that changes whenever a seq of the stream may have come to name another record.
func (h *Handler) lifeOf(st *aof.Stream) string { return h.lifeOfStream(st.Begin().Stream) }

// lifeOfStream is lifeOf for the stream with this Cursor.Stream.
func (h *Handler) lifeOfStream(stream uint64) string { return fmt.Sprintf("%s-%x", h.life, stream) }

// awaitBucket waits until the bucket has the durable records first to last of one batch. status is 0 if it has them.
func awaitBucket(c *call, st *aof.Stream, first, last aof.Seq, wait time.Duration) (_ bucketAnswer, status int) {
	c.endless = true
	c.writeBy(time.Time{})
	err := c.h.bucketHas(c.ctx(), st, first, last, wait)
	c.writeBy(time.Now().Add(quiet))
	if err == nil {
		return bucketAnswer{InBucket: new(true)}, 0
	}
	answer, status := notInBucket(c, first, last, err)
	answer.Life = c.h.lifeOf(st)
	return answer, status
}

// notInBucket is the answer about durable records whose wait for the bucket has ended with err.
func notInBucket(c *call, first, last aof.Seq, err error) (_ bucketAnswer, status int) {
	if early := (*aof.UnsettledError)(nil); errors.As(err, &early) {
		err = early.Err
	}
	p, k := *ProblemOf(err), kindNamed("not-yet")
	switch over := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled); {
	case over && c.h.Draining():
		p.Kind, err = "closing", errDrained
	case over:
		p, err = Problem{Kind: k.name}, errors.New("the wait timed out")
		if trouble := c.h.store.Stats().UploadErr; trouble != nil {
			p.Why = "the last upload failed: " + trouble.Error()
			err = errors.New(p.Why)
		}
	}
	early := &aof.UnsettledError{First: first, Last: last, Durable: true, Err: err}
	p.Type, p.Title, p.Status, p.Retry = c.prefix()+"/problems/"+k.name, k.title, k.status, false
	p.Detail = strings.TrimPrefix(early.Error(), "aof: ")
	return bucketAnswer{InBucket: new(false), Problem: &p}, k.status
}

// bucketHas is WaitInBucket for a batch, and ends with the server. Such waits get half of the requests that one caller
// may have beside its followers, so an absent bucket keeps nobody out. Beyond that, they only ask for an upload.
func (h *Handler) bucketHas(ctx context.Context, st *aof.Stream, first, last aof.Seq, wait time.Duration) error {
	if s := h.waits.take(min(h.o.MaxLive, (h.memory.Requests-h.o.MaxLive)/2), false, math.MaxInt64); s != nil {
		defer s.leave()
	} else {
		wait = 0
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	defer context.AfterFunc(h.ending, cancel)()
	return wire.WaitInBucket(ctx, h.store, st, first, last)
}
