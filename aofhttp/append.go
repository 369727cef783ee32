package aofhttp

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/access"
	"github.com/aof2/aof/internal/logfile"
	"github.com/aof2/aof/internal/wire"
)

// roomWait is how long an append waits for room.
const roomWait = 2 * time.Second

var appendParams = []string{
	"split", "create", "ack", "expect_next", "repeat", "event_time", "year", "wait", "type", "header", wire.IfHas,
	wire.RequestParam,
}

// append appends the records in the body as one batch.
func (c *call) append() error {
	ask, err := c.askAppend()
	if err != nil {
		return err
	}
	if err := checkHas(c); err != nil {
		return err
	}
	st, err := c.stream()
	if ask.create && errors.Is(err, aof.ErrNotFound) {
		err = c.may(Create, c.name)
	}
	// The stream of a repeat may have been deleted since.
	if err != nil && (!ask.retry.guarded() || !errors.Is(err, aof.ErrNotFound)) {
		return err
	}
	done := stored{st: st, status: http.StatusCreated}
	if err := done.fromBody(c, &ask); err != nil {
		return err
	}
	tellOrigin(c, ask.ack)
	if done.Repeated {
		done.status = http.StatusOK
		tellRepeated(c)
	}
	if ask.ack != aof.AckBucket {
		return c.appended(done.status, &done.Appended)
	}
	c.Release()
	var bucket bucketAnswer
	var status int
	if done.st == nil { // it has been deleted
		bucket, status = notInBucket(c, done.First, done.Last, aof.ErrNotFound)
	} else {
		bucket, status = awaitBucket(c, done.st, done.First, done.Last, ask.wait)
	}
	done.Seconds = time.Since(c.began).Seconds()
	return c.answer(cmp.Or(status, done.status), &appended{done.Appended, bucket})
}

// stored is an append without its records.
type stored struct {
	wire.Appended
	st     *aof.Stream // nil while it is to be made
	status int
}

// fromBody appends the records in the body, and waits until they are durable unless less is asked for.
func (s *stored) fromBody(c *call, ask *appendAsk) error {
	body, err := c.body()
	if err != nil {
		return err
	}
	defer body.keep()
	cut := records{body: body, most: int(c.h.store.Options().MaxBatch / leastRecord)}
	if err := ask.cut(&cut); err != nil {
		return err
	}
	entries := cut.entries
	if len(entries) == 0 {
		return problem("invalid", "the body holds no records")
	}
	if err := cut.label(&ask.labels, c.h.store.Options().MaxBatch); err != nil {
		return err
	}
	var untimed uint64
	if ask.timed {
		untimed = readEventTimes(entries, ask.year, c.began)
	}
	batch := aof.Batch{Records: entries, ExpectNext: ask.expect, Ack: aof.AckAccepted}
	var first aof.Seq
	switch {
	case ask.retry.guarded():
		first, err = s.appendOnce(c, ask, &batch)
	case s.st == nil:
		s.st, first, err = c.beginWith(&batch)
	default:
		first, err = acceptInTurn(c, s.st, &batch, len(body.data))
	}
	var other *aof.MismatchError
	switch {
	case ask.repeat && s.st != nil && errors.As(err, &other):
		first, s.status, err = ask.expect, http.StatusOK, c.repeated(s.st, &batch, other)
	case err != nil:
	case ask.ack == aof.AckAccepted:
		s.status = http.StatusAccepted
	case !ask.retry.guarded():
		err = s.st.WaitDurable(c.ctx(), first+aof.Seq(len(entries))-1)
	}
	next, repeated := first+aof.Seq(len(entries)), s.Repeated
	s.Appended = wire.Appended{Stream: c.name, First: first, Last: next - 1, Next: next, Records: uint64(len(entries))}
	s.WithoutEventTime, s.Repeated = untimed, repeated
	for i := range entries {
		s.Bytes += int64(len(entries[i].Data))
	}
	return err
}

// readEventTimes gives each record without an event time that of its timestamp, and counts those that get none.
func readEventTimes(entries []aof.Entry, year int, now time.Time) (missing uint64) {
	times := logfile.Times{Year: year}
	for i := range entries {
		if e := &entries[i]; e.EventTime.IsZero() {
			if e.EventTime = times.Of(e.Data, now); e.EventTime.IsZero() {
				missing++
			}
		}
	}
	return missing
}

// beginWith makes the stream with a batch: both are there afterwards, or neither. If somebody was faster, it appends to that stream.
func (c *call) beginWith(batch *aof.Batch) (*aof.Stream, aof.Seq, error) {
	if err := c.may(Create, c.name); err != nil { // the body may have taken long
		return nil, 0, err
	}
	ctx, done := limitRoom(c.ctx())
	defer done()
	st, err := c.h.store.BeginStream(ctx, c.name, nil, batch)
	if !errors.Is(err, aof.ErrExists) {
		return st, 1, c.full(err)
	}
	if st, err = c.stream(); err != nil {
		return nil, 0, err
	}
	first, err := c.accept(st, batch)
	return st, first, err
}

// acceptInTurn is accept for a batch that came as a body of so many bytes. It keeps the caller's backlog short.
func acceptInTurn(c *call, st *aof.Stream, batch *aof.Batch, bytes int) (aof.Seq, error) {
	b, err := enterBacklog(c, bytes+leastRecord*len(batch.Records))
	if err != nil {
		return 0, err
	}
	defer b.Leave()
	first, err := c.accept(st, batch)
	if err == nil {
		b.Accepted(st, first+aof.Seq(len(batch.Records))-1)
	}
	return first, err
}

// enterBacklog returns when a request may hand so many bytes to the store: see access.Ticket.EnterBacklog.
func enterBacklog(c *call, bytes int) (*access.Backlog, error) {
	b, err := c.EnterBacklog(c.ctx(), c.began, bytes, limitRoom)
	return b, c.full(err)
}

// limitRoom returns the context with which a change waits for space.
func limitRoom(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, roomWait, errNoRoom)
}

// accept waits for room, for a while. That a store is full was found out some time ago: there may be room again.
func (c *call) accept(st *aof.Stream, batch *aof.Batch) (aof.Seq, error) {
	first, err := st.TryAppendBatch(batch)
	if !errors.Is(err, aof.ErrWouldBlock) && !errors.Is(err, aof.ErrFull) {
		return first, err
	}
	ctx, done := limitRoom(c.ctx())
	defer done()
	first, err = st.AppendBatch(ctx, batch)
	return first, c.full(err)
}

// full is the error of an append: a store that waits when it is full does not say that it is.
func (c *call) full(err error) error {
	if errors.Is(err, errNoRoom) {
		if full := c.h.store.Writable(); full != nil {
			return full
		}
	}
	return err
}

var errNoRoom = errors.New("there was no space for the records, and nothing was appended")

// repeated returns nil for a conditional append that has been there before: it has if the stream holds exactly these
// records from the expected one on.
func (c *call) repeated(st *aof.Stream, batch *aof.Batch, other *aof.MismatchError) error {
	last := batch.ExpectNext + aof.Seq(len(batch.Records)) - 1
	if last < batch.ExpectNext || last >= other.Next {
		return other
	}
	if err := st.WaitDurable(c.ctx(), last); err != nil { // a request that was cut off may still be at work on them
		return err
	}
	r, err := st.Reader(aof.ReaderOptions{From: batch.ExpectNext, To: last})
	if errors.Is(err, aof.ErrTrimmed) {
		return trimmedSince(other, err)
	}
	if err != nil {
		return err
	}
	defer r.Close()
	for i := range batch.Records {
		e := &batch.Records[i]
		rec, err := r.Next(c.ctx())
		if errors.Is(err, aof.ErrTrimmed) {
			return trimmedSince(other, err)
		}
		if err != nil {
			return err
		}
		if !wire.Same(&rec, e) {
			return other
		}
	}
	tellRepeated(c)
	return nil
}

// trimmedSince refuses a conditional append of which nobody can tell any more whether it has been there before. That first is behind the expected
// record says so.
func trimmedSince(other *aof.MismatchError, trimmed error) *Problem {
	p := ProblemOf(other)
	p.First = ProblemOf(trimmed).First
	return p
}

// appended answers with a wire.Appended, written by hand because it is the answer to most requests there are.
func (c *call) appended(status int, a *wire.Appended) error {
	b := make([]byte, 0, 192+len(c.name))
	b = append(b, `{"stream":`...)
	b = wire.AppendText(b, c.name)
	field := func(name string, n uint64) {
		b = append(b, ',', '"')
		b = append(b, name...)
		b = append(b, '"', ':')
		b = strconv.AppendUint(b, n, 10)
	}
	field("first", uint64(a.First))
	field("last", uint64(a.Last))
	field("records", a.Records)
	field("bytes", uint64(a.Bytes))
	field("next", uint64(a.Next))
	if a.WithoutEventTime > 0 {
		field("without_event_time", a.WithoutEventTime)
	}
	if a.Repeated {
		b = append(b, `,"repeated":true`...)
	}
	b = append(b, `,"seconds":`...)
	b = strconv.AppendFloat(b, time.Since(c.began).Seconds(), 'f', 6, 64)
	return c.send(status, typeJSON, append(b, '}', '\n'))
}

// appendAsk is what an append asks for beside its body.
type appendAsk struct {
	create, repeat, timed bool
	year                  int // of the first timestamp without a year; 0 if it is not known
	ack                   aof.Ack
	wait                  time.Duration // for the bucket
	expect                aof.Seq
	retry                 retry
	cut                   func(*records) error
	labels                aof.Entry // has the type and the headers of the parameters
}

func (c *call) askAppend() (ask appendAsk, err error) {
	if ask.retry, err = askRetry(c); err != nil {
		return ask, err
	}
	if ask.cut, err = c.cutter(); err != nil || len(c.query) == 0 {
		return ask, err
	}
	if len(c.query["type"]) > 1 {
		return ask, problem("invalid", "a record has one type, and type is given %d times", len(c.query["type"]))
	}
	if ask.labels, err = wire.ParseLabels(c.query.Get("type"), c.query["header"]); err != nil {
		return ask, err
	}
	if ask.create, err = c.flag("create"); err != nil {
		return ask, err
	}
	if ask.repeat, err = c.flag("repeat"); err != nil {
		return ask, err
	}
	if ask.timed, err = c.flag("event_time"); err != nil {
		return ask, err
	}
	year, given, err := c.number("year", 1000)
	if ask.year = int(year); err != nil || given && (!ask.timed || year > 9999) {
		return ask, cmp.Or(err, error(problem("invalid", "year must have four digits and requires event_time=true")))
	}
	expect, given, err := c.number("expect_next", 1)
	if err != nil {
		return ask, err
	}
	ask.expect = aof.Seq(expect)
	if ask.repeat && !given {
		return ask, problem("invalid", "repeat=true requires expect_next, which identifies the repeated records")
	}
	ask.ack, ask.wait, err = askAck(c)
	return ask, err
}

// askAck reads when a request is to be answered, and how long it waits for the bucket.
func askAck(c *call) (level aof.Ack, wait time.Duration, err error) {
	switch ack := c.query.Get("ack"); strings.ToLower(ack) {
	case "", "durable":
	case "accepted":
		level = aof.AckAccepted
	case "bucket":
		wait, err = askWait(c, uploadWait)
		return aof.AckBucket, wait, cmp.Or(err, c.h.checkAckBucket())
	default:
		return 0, 0, problem("invalid", "ack must be durable, accepted or bucket, not %.40q", ack)
	}
	if c.query.Has("wait") {
		return 0, 0, problem("invalid", "wait sets how long to wait for the bucket, and requires ack=bucket")
	}
	return level, 0, nil
}
