package aofhttp

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/state"
	"github.com/aof2/aof/internal/wire"
)

// This file has the parts of requests that make them safe to retry: idempotency keys and request numbers.

// retry is what identifies a request among its repeats. The zero value identifies nothing.
type retry struct {
	key  string
	from state.Origin
}

func (r *retry) guarded() bool { return r.key != "" || r.from.Client != "" }

// within returns the context for the request's commit.
func (r *retry) within(ctx context.Context) context.Context {
	if !r.guarded() {
		return ctx
	}
	return state.WithOrigin(ctx, r.from)
}

func askRetry(c *call) (r retry, err error) {
	if c.query.Has(wire.RequestParam) {
		if c.h.o.NoRequestNumbers {
			return r, state.ErrUnnumbered
		}
		if r.from, err = wire.ParseRequest(c.query.Get(wire.RequestParam)); err != nil {
			return r, err
		}
	}
	if !c.isOwner() { // the store's owner shares its keys with the programs that open the directory
		r.from.Caller = "http:" + c.caller.Name
	}
	switch keys := c.r.Header[wire.KeyHeader]; len(keys) {
	case 0:
	case 1:
		r.key, err = wire.ParseKey(keys[0])
	default:
		err = problem("invalid", "the header %s is given %d times", wire.KeyHeader, len(keys))
	}
	return r, err
}

// tellRepeated marks the response to a repeat.
func tellRepeated(c *call) { c.w.Header().Set("Aof-Repeated", "true") }

// appendOnce appends a batch that has a key or a number. It does so as a commit, whose records keep their bytes.
func (s *stored) appendOnce(c *call, ask *appendAsk, b *aof.Batch) (first aof.Seq, err error) {
	commit := &aof.Commit{
		Append: []aof.Part{{Stream: c.name, Records: b.Records, MustExist: !ask.create || c.may(Create, c.name) != nil}},
		Groups: []int{1}, IdempotencyKey: ask.retry.key,
	}
	if b.ExpectNext != 0 {
		commit.If = []aof.Condition{{Stream: c.name, Next: b.ExpectNext}}
	}
	receipt, err := acceptCommit(ask.retry.within(c.ctx()), c, commit, aof.AckAccepted)
	if refused := (*aof.ConditionError)(nil); errors.As(err, &refused) {
		return 0, &aof.MismatchError{Stream: c.name, Expected: b.ExpectNext, Next: refused.Failed[0].Next}
	} else if errors.Is(err, aof.ErrNotFound) {
		_, missing := c.stream()
		return 0, cmp.Or(missing, err)
	} else if err != nil {
		return 0, err
	}
	part := &receipt.Parts[0]
	if receipt.Repeated && int(part.Last-part.First+1) != len(b.Records) {
		return 0, problem("key-reused", "this request number was used with other records, and nothing was appended")
	}
	if s.Repeated = receipt.Repeated; ask.ack != aof.AckAccepted {
		err = awaitDurable(c, receipt)
	}
	if ask.ack == aof.AckBucket {
		s.st, _ = streamOf(c, part)
	}
	return part.First, err
}

// serveReceipt responds to a lookup as serveCommit does to a repeat.
func serveReceipt(c *call) error {
	ack, wait, err := askAck(c)
	if err != nil {
		return err
	}
	r, err := askRetry(c)
	if err != nil {
		return err
	}
	body, err := c.body()
	if err != nil {
		return err
	}
	var ask wire.Lookup
	err = json.Unmarshal(body.data, &ask)
	if body.keep(); err != nil {
		return problem("invalid", `the body must be {"request_base64":"..."}: %v`, err)
	}
	lookup := &aof.Commit{IdempotencyKey: r.key, Request: ask.Request}
	if ack == aof.AckAccepted {
		lookup.Ack = ack
	}
	receipt, err := c.h.store.Receipt(r.within(c.ctx()), lookup)
	if err != nil {
		return err
	}
	return answerCommit(c, receipt, committed{Committed: wire.OfReceipt(lookup, receipt)}, ack, wait)
}

// streamEnd is the response of GET /v1/streams/NAME/end.
type streamEnd struct {
	Cursor string `json:"cursor"`
}

func serveEnd(c *call) error {
	ctx, done := context.WithTimeout(c.counted(), quiet)
	defer done()
	end, err := c.h.store.StreamEnd(ctx, c.name)
	if err != nil {
		return err
	}
	return c.answer(http.StatusOK, streamEnd{end.String()})
}
