package aofclient

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/wire"
)

// Commit runs [aof.Store.Commit] on the server: it appends all parts atomically if all conditions hold. The token needs
// permission to read the stream of each condition, to append to that of each part, and to create the missing ones.
//
// An *aof.ConditionError names the conditions that failed. An *aof.UnsettledError is returned with the receipt. A
// *LostError has no receipt: the commit may have been applied, so read its streams before you send it again. After any
// other error, nothing was appended. A server that is too old for commits gives aof.ErrInvalid.
//
// A commit whose response is lost is resent, and applied once: see the package's section on retries. A server that
// does not support this gets it again only if it has an After condition on a stream that it appends to, because such a
// condition never holds twice. If that attempt is refused, the error is still a *LostError.
//
// The records are sent in base64, so they can total three quarters of the server's limit for a request body.
func (c *Client) Commit(ctx context.Context, commit *aof.Commit) (aof.Receipt, error) {
	if err := checkCommit(commit); err != nil {
		return aof.Receipt{}, err
	}
	for numbered := commit.Progress == nil; ; numbered = false {
		rq, err := commitRequest(c, "/v1/commits", commit, wire.OfCommit(commit))
		if err == nil {
			err = c.learn(func(rq *request) error { return c.do(ctx, rq) })
		}
		if err != nil {
			return aof.Receipt{}, err
		}
		release := c.retries.guard(rq, numbered)
		receipt, err := c.sendCommit(ctx, rq)
		if release(); !numbered || !c.retries.refusesNumber(err) {
			return receipt, err
		}
	}
}

// Receipt runs [aof.Store.Receipt] on the server, for the keys of this client's caller.
func (c *Client) Receipt(ctx context.Context, commit *aof.Commit) (aof.Receipt, error) {
	if commit == nil {
		commit = &aof.Commit{} // the server explains what is missing
	}
	commit = &aof.Commit{IdempotencyKey: commit.IdempotencyKey, Request: commit.Request, Ack: commit.Ack}
	rq, err := commitRequest(c, "/v1/receipts", commit, wire.Lookup{Request: commit.Request})
	if err != nil {
		return aof.Receipt{}, err
	}
	rq.changes, rq.window = false, aof.Forever
	receipt, err := c.sendCommit(ctx, rq)
	return receipt, explainNoRoute(err)
}

// commitAnswer is the response to a commit.
type commitAnswer struct {
	Parts    []wire.PartReceipt `json:"parts"`
	Repeated bool               `json:"repeated"`
	bucketAnswer
}

// sendCommit sends a commit, and waits for the bucket if it asks for that. If the server is replaced during that wait,
// the next one gets the commit again.
func (c *Client) sendCommit(ctx context.Context, rq *request) (aof.Receipt, error) {
	for rest := (pause{}); ; {
		var done commitAnswer
		post := func() (aof.Receipt, error) { return c.postCommit(ctx, rq, &done) }
		receipt, err := inTurn(ctx, c, rq.commit, post, func() bool { return done.Repeated })
		if err != nil || rq.commit.Ack != aof.AckBucket {
			return receipt, err
		}
		for i, p := range done.Parts { // damage on the way to the bucket can take a single part
			if deleted := receipt.Parts[i].Cursor.Stream == 0; err != nil || deleted && i < len(done.Parts)-1 {
				continue
			}
			w := &bucketWait{st: newStream(c, p.Stream), first: p.First, last: p.Last, durable: true}
			w.answer, w.answer.Life = done.bucketAnswer, p.Life
			err = w.poll(ctx)
		}
		if err == nil {
			return receipt, nil
		}
		if !rq.resends(err) || rest.wait(ctx, 0, nil) != nil {
			first := receipt.Parts[0]
			return receipt, &aof.UnsettledError{First: first.First, Last: first.Last, Durable: true, Err: err}
		}
	}
}

func (c *Client) postCommit(ctx context.Context, rq *request, done *commitAnswer) (aof.Receipt, error) {
	// A proxy that does not reach its server would leave one commit after the other in doubt.
	if !rq.again && rq.window == 0 && !c.link.state.Load().sure() {
		if _, err := c.Terms(ctx, ""); err != nil {
			return aof.Receipt{}, err
		}
	}
	var response http.Header
	rq.take = func(res *http.Response) error { response = res.Header; return takeJSON(rq, res, done) }
	err := c.do(ctx, rq)
	if rq.applied && err != nil && !errors.Is(err, aof.ErrUnsettled) && !rq.settles(err) { // the client was closed
		err = rq.lost(err)
	}
	if err == nil && response.Get(wire.InstanceHeader) != "" {
		rq.forgetOrigins(response)
		for _, p := range done.Parts {
			c.Stream(p.Stream).lane.noteOrigin(rq, response, p.First, p.Last)
		}
	}
	return receiptOf(rq, done, err)
}

func commitRequest(c *Client, route string, commit *aof.Commit, body any) (*request, error) {
	rq := &request{
		method: http.MethodPost, changes: true, commit: commit, key: commit.IdempotencyKey, again: commit.Progress != nil,
	}
	names := streamsOf(commit)
	for _, cond := range commit.If {
		_, appends := slices.BinarySearch(names, cond.Stream)
		rq.again = rq.again || appends && cond.After != (aof.Cursor{})
	}
	query := url.Values{}
	if commit.Ack != aof.AckDurable {
		query.Set("ack", commit.Ack.String())
	}
	if commit.Ack == aof.AckBucket { // so a caller that leaves during the wait has the receipt
		query.Set("wait", "0")
	}
	rq.url = with(c.urlOf(route), query)
	return rq, rq.asks(body)
}

// checkCommit refuses a commit that would not arrive as it is: JSON changes texts that are not UTF-8.
func checkCommit(commit *aof.Commit) error {
	if commit != nil && len(commit.Groups) > 0 {
		return fmt.Errorf("%w: only a Store accepts a commit with Groups", aof.ErrInvalid)
	}
	switch {
	case commit == nil || len(commit.Append) == 0 && commit.Progress == nil:
		return fmt.Errorf("%w: a commit needs at least one part", aof.ErrInvalid)
	case commit.Ack > aof.AckBucket:
		return fmt.Errorf("%w: acknowledgement level %d", aof.ErrInvalid, commit.Ack)
	}
	for i, cond := range commit.If {
		if why := wire.CheckName(cond.Stream); why != "" {
			return fmt.Errorf("%w: condition %d: %s", aof.ErrInvalid, i+1, why)
		}
	}
	for i, p := range commit.Append {
		if why := wire.CheckName(p.Stream); why != "" {
			return fmt.Errorf("%w: part %d: %s", aof.ErrInvalid, i+1, why)
		}
		for j := range p.Records {
			if err := p.Records[j].Check(); err != nil {
				return fmt.Errorf("record %d of part %d: %w", j+1, i+1, err)
			}
		}
	}
	return nil
}

// streamsOf returns the streams that get records, sorted, and each once.
func streamsOf(commit *aof.Commit) (names []string) {
	for i := range commit.Append {
		names = append(names, commit.Append[i].Stream)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// receiptOf is the result of a commit, from the parts that its answer names or from its error.
func receiptOf(rq *request, done *commitAnswer, err error) (aof.Receipt, error) {
	parts := done.Parts
	if answer := (*AnswerError)(nil); errors.As(err, &answer) && answer.Kind == "unsettled" {
		parts = answer.parts
	} else if err != nil {
		return aof.Receipt{}, err
	}
	if err != nil && len(parts) == 0 {
		return aof.Receipt{}, err
	}
	if len(parts) != len(rq.commit.Append) && !done.Repeated {
		return aof.Receipt{}, rq.lost(fmt.Errorf("it names %d parts instead of %d", len(parts), len(rq.commit.Append)))
	}
	// The first attempt of a numbered request was this call's own.
	receipt := aof.Receipt{Parts: make([]aof.PartReceipt, len(parts))}
	receipt.Repeated = done.Repeated && (rq.key != "" || rq.commit.Progress != nil)
	for i, p := range parts {
		cursor, wrong := aof.ParseCursor(p.Cursor)
		if wrong != nil {
			return aof.Receipt{}, rq.lost(fmt.Errorf("it has %.100q for a cursor", p.Cursor))
		}
		receipt.Parts[i] = aof.PartReceipt{Stream: p.Stream, First: p.First, Last: p.Last, Cursor: cursor}
	}
	return receipt, err
}

// conditionError is the refusal of a commit as the store returned it on the other side.
func conditionError(commit *aof.Commit, failed []wire.FailedCondition) error {
	e := new(aof.ConditionError)
	for _, f := range failed {
		if f.Index >= 0 && f.Index < len(commit.If) {
			e.Failed = append(e.Failed, aof.FailedCondition{
				Index: f.Index, Condition: commit.If[f.Index], Exists: f.Exists, Next: f.Next, Diverged: f.Diverged,
			})
		}
	}
	return e
}

// inTurn calls send. With Options.SoleWriter, no append to the streams of the commit is under way meanwhile, and their
// lanes hear the result. An append that expected the seq of an equal record of the commit would be taken for a repeat.
func inTurn(
	ctx context.Context, c *Client, commit *aof.Commit, send func() (aof.Receipt, error), repeated func() bool,
) (aof.Receipt, error) {
	if !c.o.SoleWriter {
		return send()
	}
	names := streamsOf(commit)
	for _, name := range names { // in one order, so two commits do not wait for each other
		ln := &c.Stream(name).lane
		if err := ln.takeTurn(ctx); err != nil {
			return aof.Receipt{}, err
		}
		defer ln.endTurn() //nolint:gocritic // each turn lasts until the commit ends
	}
	receipt, err := send()
	if err == nil || errors.Is(err, aof.ErrUnsettled) {
		for _, name := range names {
			c.Stream(name).lane.doubt()
		}
	}
	if err == nil && !repeated() {
		for i := range receipt.Parts {
			c.Stream(receipt.Parts[i].Stream).lane.committed(&receipt.Parts[i], commit.Ack)
		}
	}
	return receipt, err
}

// takeTurn waits until no other request of a sole writer appends to the stream.
func (ln *lane) takeTurn(ctx context.Context) error {
	select {
	case ln.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctxerr.Error(ctx)
	}
}

func (ln *lane) endTurn() { <-ln.turn }

// doubt makes the next append ask which record is next.
func (ln *lane) doubt() {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	ln.next = 0
}

// committed notes a part that the server has acknowledged. If the part shows that the server went back, the next append
// says so: the commit has been applied, and cannot fail for that.
func (ln *lane) committed(p *aof.PartReceipt, ack aof.Ack) {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	if p.First <= ln.known {
		lacks := aof.MismatchError{Stream: p.Stream, Expected: ln.known + 1, Next: p.First}
		ln.untold, ln.known = &behindError{MismatchError: lacks, known: ln.known}, 0
	}
	if ln.next = p.Last + 1; ack != aof.AckAccepted {
		ln.known = p.Last
	}
	if ln.untold != nil {
		ln.untold.goesOn = ln.next
	}
}
