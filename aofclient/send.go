package aofclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/sent"
)

// Source is a store whose records can be sent: an *aof.Store or an *aof.View.
type Source interface {
	sent.Source
	Sending() *aof.Sending
}

// SendOptions configure Client.Send. The zero value sends all streams under their own names, and keeps running.
type SendOptions struct {
	Names  []string // of the streams to send, as aof.StoreReaderOptions.Names; nil means all
	Prefix string   // prepended to each name on the server; with a new prefix, all records are sent again
	Name   string   // of this sender in the server's list of senders; it may be empty

	// ToNewest ends the call when the records that were durable at its start count as sent. A View implies it.
	ToNewest bool

	// Progress is called after each response and each failure, in the goroutine of Send. It should return quickly.
	Progress func(SendProgress)
}

// SendProgress is the progress of a call of Client.Send. Its slices must not be changed.
type SendProgress struct {
	Records, Bytes uint64    // acknowledged by the server during this call
	Newest         time.Time // when the sender accepted the last of them
	CaughtUp       bool      // the server has all records, except those of the Stopped streams
	Safe           bool      // its bucket has them too, if it has one
	Answered       time.Time // when the server last responded
	Err            error     // why sending is stalled, or nil

	Gaps    []SendGap     // the newest 100 that the server has reported
	Parted  []SendParting // the newest 100 diverged histories
	Stopped []SendStop
}

// SendGap is a range of records that the server lacks, because they were trimmed or damaged locally before they could
// be sent.
type SendGap struct {
	Stream      string
	First, Last aof.Seq
}

// SendParting reports diverged histories: after seq After, the server has different records from another copy of this
// store. The records of this copy go to the server's stream Into.
type SendParting struct {
	Stream string
	After  aof.Seq
	Into   string
}

// SendStop reports that sending a stream has stopped at record Next. It is retried every five minutes.
type SendStop struct {
	Stream string
	Next   aof.Seq
	Err    error
}

// Sender is a server's description of a store that sends to it.
type Sender = sent.Sender

// Send forwards the streams of a store to the server (store-and-forward): each record exactly once, in the store's
// order, and commits atomically. Records keep their type, headers and event time, and get new seqs. A record without an
// event time gets the time at which the sender accepted it. The token needs permission to append to the streams on the
// server, and to create them.
//
// The server tracks the progress of each stream. A crash at either end, a lost response or concurrent calls therefore
// duplicate nothing, and a server that was restored receives the records that it lost. A record counts as sent when it
// is in the server's bucket, if there is one. Until then, local retention keeps it: see [aof.Sending].
//
// A stream stops if the server refuses its next record: the record or its commit is too large, a permission is missing,
// or the stream has records that came from this server. It also stops at damage that may be temporary, such as a disk
// read error. Streams that share a later commit with a stopped one stop at that commit. All others continue.
// SendProgress and Options.Logger report stops, gaps and diverged histories.
//
// Send keeps retrying during outages. It returns when ctx ends, when the client or the store is closed, or after
// Sending.Stop (aof.ErrNotFound). It also returns if the server's first response rejects the token, or shows that the
// server is too old or is the store itself (aof.ErrInvalid). With ToNewest, it gives up as other calls do
// (Options.FirstWait and MostWait, which here also applies to the server's bucket), and it returns the errors of
// stopped streams once the others are sent. After any error, call it again.
//
// A Client keeps what it has learnt about the server and the connection for the next call, so reuse one Client for
// successive Views.
func (c *Client) Send(ctx context.Context, from Source, o *SendOptions) (SendProgress, error) {
	if from == nil {
		return SendProgress{}, fmt.Errorf("%w: there is no store to send", aof.ErrInvalid)
	}
	leave, err := c.enter()
	if err != nil {
		return SendProgress{}, err
	}
	defer leave()
	ctx, cancel := c.within(ctx)
	defer cancel(nil)
	s := newSender(c, from, cmp.Or(o, &SendOptions{}))
	if err := s.notes.begin(s.o.Names); err != nil {
		return SendProgress{}, err
	}
	s.lessons = c.lessons.Swap(nil)
	defer s.leave()
	if err = s.run(ctx); errors.Is(err, errItself) {
		return s.progress, errors.Join(err, s.notes.undo())
	}
	if err != nil && ctx.Err() != nil {
		err = inVain(ctx, s.progress.Err)
	}
	if !s.progress.Answered.IsZero() || s.progress.Err != nil {
		err = cmp.Or(err, s.notes.write(&s.progress))
	}
	return s.progress, cmp.Or(err, s.stoppedErr())
}

// Senders lists the stores that have sent records to the server. The token needs the watch permission.
func (c *Client) Senders(ctx context.Context) ([]Sender, error) {
	var answer struct {
		Senders []Sender `json:"senders"`
	}
	err := c.call(ctx, &request{method: http.MethodGet, url: c.urlOf("/v1/senders")}, &answer)
	return answer.Senders, tooOld(err)
}

// tooOld rewords the refusal of a server that lacks the routes for senders.
func tooOld(err error) error {
	var answer *AnswerError
	if errors.As(err, &answer) && answer.Kind == "no-route" {
		detail := "the server is too old for store-and-forward: upgrade it"
		return &AnswerError{Status: answer.Status, Kind: "invalid", Detail: detail, err: aof.ErrInvalid}
	}
	return err
}

// sender is one call of Send. Only the goroutine of that call uses it.
type sender struct {
	c   *Client
	src Source
	o   SendOptions
	own *sent.Table // of the source, which may be a server too
	led bool        // the source led at the start of the last round, so its history has not been replaced since

	behind bool // as the last request said

	server  sent.Standing // the last answer, without streams
	streams map[sent.ID]*outgoing
	size    sizing
	unsafe  unsafety
	notes   notes
	retryAt time.Time // when stopped streams are tried again
	retries tries
	lessons *lessons // of the call before; nil once they have been applied

	progress    SendProgress
	news        bool  // progress has changed since it was last reported
	bucketErr   error // why the server's bucket lacks records
	bucketSince time.Time
}

func newSender(c *Client, from Source, o *SendOptions) *sender {
	s := &sender{c: c, src: from, o: *o, own: sent.NewTable(from), streams: map[sent.ID]*outgoing{}}
	_, fixed := from.(*aof.View)
	s.o.ToNewest = s.o.ToNewest || fixed
	s.notes = notes{to: from.Sending(), server: c.address, prefix: o.Prefix, changed: map[*outgoing]struct{}{}}
	s.retries = tries{c: c, rq: &request{method: http.MethodPost, again: true}, began: time.Now()}
	return s
}

// again ends a round without a failure: the next one begins at once.
var again = &failure{}

// wentBack ends a round whose server has begun another life. Servers that take turns behind one address cause a pause.
func (s *sender) wentBack() *failure {
	err := fmt.Errorf("%w: the server is not the one that responded before", aof.ErrMismatch)
	return &failure{err: err, passes: true, reached: true, began: s.c.link.state.Load()}
}

// here is a failure on the sender's side. The next round asks about all streams again.
func (s *sender) here(err error) *failure {
	s.forget()
	return &failure{err: err, reached: true, began: s.c.link.state.Load()}
}

// slowPause is the time between rounds during a long outage, and after a failure that does not pass by itself.
const slowPause = 10 * time.Second

// run makes one round after another. A round asks the server, and then sends until something fails.
func (s *sender) run(ctx context.Context) error {
	for t := &s.retries; ; {
		f := s.round(ctx)
		switch {
		case f == nil:
			return nil
		case ctx.Err() != nil:
			return ctxerr.Error(ctx)
		case f == again:
			continue
		}
		f.maybe = false // the next round finds out
		if f.hasty {
			t.began = time.Now() // that was no time in which the server was away
		}
		if !errors.Is(f.err, aof.ErrMismatch) || t.pause.n > unhurried {
			s.progress.Err, s.progress.CaughtUp, s.progress.Safe = f.err, false, false
			s.report()
		}
		if err := s.notes.writeIfDue(&s.progress); err != nil {
			return err
		}
		if s.o.ToNewest {
			if err := t.next(ctx, f); err != nil {
				return err
			}
			continue
		}
		if s.isFinal(f.err) {
			return f.err
		}
		if s.c.link.retried(ctx, t.rq, f, t.pause.n > 0); !f.passes || t.pause.n > 6*unhurried {
			f.after = max(f.after, slowPause)
		}
		if err := t.pause.wait(ctx, f.after, nil); err != nil {
			return ctxerr.Error(ctx)
		}
	}
}

var (
	errItself  = fmt.Errorf("%w: the server has this very store, or a copy of it", aof.ErrInvalid)
	errStopped = fmt.Errorf("%w: sending to this server was stopped", aof.ErrNotFound)
)

// isFinal reports whether an error ends a call that would go on for ever.
func (s *sender) isFinal(err error) bool {
	var answer *AnswerError
	if !errors.As(err, &answer) {
		return errors.Is(err, aof.ErrClosed) || errors.Is(err, errItself) || errors.Is(err, errStopped)
	}
	return s.progress.Answered.IsZero() && (answer.Kind == "token" || answer.Kind == "invalid")
}

// report calls SendOptions.Progress.
func (s *sender) report() {
	if s.o.Progress != nil {
		s.o.Progress(s.progress)
	}
}

// stoppedErr returns the errors of the first stopped streams, or nil.
func (s *sender) stoppedErr() error {
	const most = 10
	var all []error
	for i, stop := range s.progress.Stopped {
		if i == most {
			all = append(all, fmt.Errorf("and %d more streams", len(s.progress.Stopped)-most))
			break
		}
		all = append(all, fmt.Errorf("stream %q is not sent from record %d on: %w", stop.Stream, stop.Next, stop.Err))
	}
	return errors.Join(all...)
}

// sendPiece is the largest frame of HTTP/2 that a sender makes. A server shows no sign of life, and sees none, while a
// frame is on its way, and Go would make frames of up to 512 KiB.
const sendPiece = 8 << 10

// post sends one request of a sender. It repeats the request only for a server that is busy.
func (c *Client) post(ctx context.Context, path, typ string, body ...[]byte) (*sent.Standing, *failure) {
	var a sent.Standing
	rq := &request{method: http.MethodPost, url: c.urlOf(path), typ: typ, body: body, changes: typ == sent.TypeLoad}
	rq.take = func(res *http.Response) error { return takeJSON(rq, res, &a) }
	rq.piece = sendPiece
	var size int64
	for _, part := range body {
		size += int64(len(part))
	}
	for rest := (pause{}); ; {
		wait, began := c.pace.limit(size), time.Now()
		within, cancel := context.WithTimeout(ctx, wait)
		f := c.attempt(within, rq)
		late := within.Err() != nil
		cancel()
		switch {
		case f == nil && a.Life == "":
			err := &AnswerError{Status: http.StatusOK, Detail: "POST " + path + " was not answered by an aof server"}
			return nil, &failure{err: err, began: c.link.state.Load()}
		case f == nil:
			c.pace.answered(size, time.Since(began))
			return &a, nil
		case late:
			err := unreachable(fmt.Errorf("it has not responded for %s", wait))
			hasty := ctx.Err() == nil && c.pace.late(size)
			return nil, &failure{err: err, passes: true, hasty: hasty, began: c.link.state.Load()}
		case !f.reached || !f.passes || rest.n == unhurried || rest.wait(ctx, f.after, nil) != nil:
			return nil, senderFailure(f)
		}
	}
}

// senderFailure says of a failure what it means for a sender, whose next round asks what the server has.
func senderFailure(f *failure) *failure {
	var answer *AnswerError
	if f.err = tooOld(f.err); !errors.As(f.err, &answer) {
		return f
	}
	switch {
	case answer.Kind == "mismatch":
		answer.err, f.passes = aof.ErrMismatch, true
	case answer.Kind == "unsettled":
		answer.err, f.passes = aof.ErrUnavailable, true
	case answer.Status == http.StatusRequestEntityTooLarge: // also of a proxy
		answer.err = aof.ErrTooLarge
	}
	return f
}
