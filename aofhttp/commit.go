package aofhttp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// committed is the answer to a commit. Only ack=bucket fills the second part.
type committed struct {
	wire.Committed
	bucketAnswer
}

// serveCommit appends the parts in the body, all or none.
func serveCommit(c *call) error {
	ack, wait, err := askAck(c)
	if err != nil {
		return err
	}
	r, err := askRetry(c)
	if err != nil {
		return err
	}
	receipt, done, err := commitBody(c, &r, ack)
	if err != nil {
		return err
	}
	return answerCommit(c, receipt, done, ack, wait)
}

// answerCommit responds with the receipt of a commit. With ack=bucket it first waits for the bucket.
func answerCommit(c *call, receipt aof.Receipt, answer committed, ack aof.Ack, wait time.Duration) error {
	c.Release()
	tellOrigin(c, ack)
	status := http.StatusCreated
	if ack == aof.AckAccepted {
		status = http.StatusAccepted
	}
	if receipt.Repeated {
		status = http.StatusOK
		tellRepeated(c)
	}
	if ack == aof.AckBucket {
		status = cmp.Or(answer.awaitBucket(c, receipt, wait), status)
	}
	answer.Seconds = time.Since(c.began).Seconds()
	return c.answer(status, &answer)
}

// commitBody carries out the commit in the body. It waits until that is durable, unless ack asks for less.
func commitBody(c *call, r *retry, ack aof.Ack) (aof.Receipt, committed, error) {
	commit, err := readCommit(c)
	if err != nil {
		return aof.Receipt{}, committed{}, err
	}
	parts := slices.Clone(commit.Append) // as they were asked for
	missing, err := admitCommit(c, commit)
	if err != nil {
		return aof.Receipt{}, committed{}, err
	}
	accept := aof.AckAccepted
	if commit.IdempotencyKey = r.key; commit.Progress != nil { // it may have no part to wait for afterwards
		accept = ack
	}
	receipt, err := acceptCommit(r.within(c.ctx()), c, commit, accept)
	if err == nil && ack != accept {
		err = awaitDurable(c, receipt)
	}
	done := wire.OfReceipt(commit, receipt)
	if errors.Is(err, aof.ErrUnsettled) {
		p := ProblemOf(err)
		p.Parts, err = done.Parts, p
	} else if receipt.Repeated {
		missing = nil
	} else if err != nil {
		missing = missing[:min(len(missing), 1)] // a refusal has made no stream, and gets one line
	}
	if errors.Is(err, aof.ErrNotFound) && receipt.Parts == nil {
		err = cmp.Or(lacksCreate(c, parts), err)
	}
	for _, name := range missing {
		_ = c.h.audit(c.ctx(), whoAsks(c, name), false, func() (string, error) { return c.result(err), nil })
	}
	if err == nil {
		noteCommitted(c, commit)
	}
	return receipt, committed{Committed: done}, err
}

func readCommit(c *call) (*aof.Commit, error) {
	body, err := c.body()
	if err != nil {
		return nil, err
	}
	defer body.keep()
	commit, err := wire.ParseCommit(body.data, int(c.h.store.Options().MaxBatch/leastRecord), c.Bodies.Hold)
	var bad *wire.CommitError
	switch {
	case err == nil:
		return commit, c.Bodies.Hold(storeTakes(commit))
	case !errors.As(err, &bad):
		return nil, err
	case bad.TooLarge:
		return nil, limited(int64(bad.Limit), "%s. Nothing was appended", bad.Why)
	}
	return nil, problem("invalid", "the body is not a valid commit, and nothing was appended: %s", bad.Why)
}

// storeTakes is about how much memory the store takes for the attributes of a commit while it accepts that.
func storeTakes(commit *aof.Commit) (bytes int64) {
	for i := range commit.Append {
		for j := range commit.Append[i].Records {
			e := &commit.Append[i].Records[j]
			bytes += 2 * (storedBytes + int64(e.Size()-len(e.Data)))
		}
	}
	return bytes
}

// admitCommit refuses a commit for which the caller lacks a right, before it looks at any stream. It returns the
// streams that the commit is about to make.
//
// A part gets MustExist if the caller may not create its stream. So the store refuses it in the step that would create
// the stream, and a deletion at the same moment gives the caller no right.
func admitCommit(c *call, commit *aof.Commit) (missing []string, err error) {
	if p := commit.Progress; p != nil {
		if err := c.may(Consume, p.Session.Consumer); err != nil {
			return nil, err
		}
	}
	for i := range commit.If {
		if err := need(c, Read, commit.If[i].Stream); err != nil {
			return nil, err
		}
	}
	for i := range commit.Append {
		if err := need(c, Append, commit.Append[i].Stream); err != nil {
			return nil, err
		}
	}
	seen := map[string]bool{}
	for i := range commit.Append {
		p := &commit.Append[i]
		p.MustExist = p.MustExist || c.may(Create, p.Stream) != nil
		if !p.MustExist && !seen[p.Stream] && isMissing(c, p.Stream) {
			missing, seen[p.Stream] = append(missing, p.Stream), true
		}
	}
	return missing, nil
}

// need is call.may for a stream that the body names. A refused request is about that stream from then on.
func need(c *call, right Right, stream string) error {
	err := c.may(right, stream)
	if err != nil {
		c.name = stream
	}
	return err
}

func isMissing(c *call, name string) bool {
	_, err := c.h.store.Stream(c.ctx(), name)
	return errors.Is(err, aof.ErrNotFound)
}

// lacksCreate names the first missing stream that a part would create, and the caller may not.
func lacksCreate(c *call, parts []aof.Part) error {
	for i := range parts {
		if name := parts[i].Stream; !parts[i].MustExist && c.may(Create, name) != nil && isMissing(c, name) {
			return need(c, Create, name)
		}
	}
	return nil
}

// noteCommitted ends the warning about a caller that was refused one of these streams.
func noteCommitted(c *call, commit *aof.Commit) {
	for i := range commit.If {
		c.noteRefusal(commit.If[i].Stream, nil)
	}
	for i := range commit.Append {
		c.noteRefusal(commit.Append[i].Stream, nil)
	}
}

// acceptCommit hands a commit to the store, in turn with the caller's large appends. It waits for room for a while.
func acceptCommit(ctx context.Context, c *call, commit *aof.Commit, ack aof.Ack) (aof.Receipt, error) {
	bytes := 0
	for i := range commit.Append {
		for j := range commit.Append[i].Records {
			bytes += leastRecord + commit.Append[i].Records[j].Size()
		}
	}
	turn, err := enterBacklog(c, bytes)
	if err != nil {
		return aof.Receipt{}, err
	}
	defer turn.Leave()
	ctx, done := limitRoom(ctx)
	defer done()
	commit.Ack = ack
	receipt, err := c.h.store.Commit(ctx, commit)
	if err == nil && turn != nil && len(receipt.Parts) > 0 {
		if st, gone := streamOf(c, &receipt.Parts[0]); gone == nil {
			turn.Accepted(st, receipt.Parts[0].Last)
		}
	}
	if errors.Is(err, aof.ErrUnsettled) {
		return receipt, err
	}
	return receipt, c.full(err)
}

// awaitDurable waits for the disk as long as the client does. Its error is an *aof.UnsettledError.
func awaitDurable(c *call, receipt aof.Receipt) (err error) {
	for _, p := range receipt.Parts { // one durable part stands for all, and the stream of another may be deleted
		if p.Cursor.Stream == 0 { // the stream of a repeat was deleted, durably and after the first commit
			return nil
		}
		var st *aof.Stream
		if st, err = streamOf(c, &p); err == nil {
			err = st.WaitDurable(c.ctx(), p.Last)
		}
		if !errors.Is(err, aof.ErrNotFound) {
			break
		}
	}
	if err == nil {
		return nil
	}
	if inner := (*aof.UnsettledError)(nil); errors.As(err, &inner) {
		err = inner.Err
	}
	return &aof.UnsettledError{First: receipt.Parts[0].First, Last: receipt.Parts[0].Last, Err: err}
}

// streamOf returns the stream that got a part, and no later one of its name.
func streamOf(c *call, p *aof.PartReceipt) (*aof.Stream, error) {
	st, err := c.h.store.Stream(c.ctx(), p.Stream)
	if err == nil && st.Begin().Stream != p.Cursor.Stream {
		return nil, fmt.Errorf("%w: stream %q has been deleted", aof.ErrNotFound, p.Stream)
	}
	return st, err
}

// awaitBucket waits until the bucket has each part: damage on the way there can take a single one. status is 0 if the
// bucket has them all.
func (a *committed) awaitBucket(c *call, receipt aof.Receipt, wait time.Duration) (status int) {
	end := time.Now().Add(wait)
	a.InBucket = new(true)
	for i := 0; i < len(receipt.Parts) && status == 0; i++ {
		p := &receipt.Parts[i]
		if p.Cursor.Stream == 0 && i < len(receipt.Parts)-1 { // the other parts of a repeat stand for a deleted one
			continue
		}
		if st, err := streamOf(c, p); err != nil {
			a.bucketAnswer, status = notInBucket(c, p.First, p.Last, err)
		} else {
			a.bucketAnswer, status = awaitBucket(c, st, p.First, p.Last, max(time.Until(end), 0))
		}
	}
	if a.Life = ""; status != 0 {
		for i := range a.Parts {
			a.Parts[i].Life = c.h.lifeOfStream(receipt.Parts[i].Cursor.Stream)
		}
	}
	return status
}
