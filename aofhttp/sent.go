package aofhttp

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/checkup"
	"github.com/aof2/aof/internal/sent"
	"github.com/aof2/aof/internal/wire"
)

// This file has the routes for stores that send their records here. Package sent has the protocol.

// senderOf returns the caller as package sent needs it.
func senderOf(c *call) *sent.Caller {
	may := func(right Right) func(string) error {
		return func(stream string) error {
			if why := wire.CheckName(stream); why != "" {
				return problem("invalid", "%s", why)
			}
			return c.may(right, stream)
		}
	}
	created := func(stream string, err error) {
		_ = c.h.audit(c.ctx(), whoAsks(c, stream), false, func() (string, error) { return c.result(err), nil })
	}
	return &sent.Caller{Name: c.caller.Name, Append: may(Append), Create: may(Create), Created: created, Room: limitRoom}
}

// decodeCounted reads JSON of a sender, and counts the memory that the values and the answer take. It passes over
// fields of later versions.
func decodeCounted(c *call, text []byte, v any) error {
	if err := c.Bodies.Hold(sentJSONFactor * int64(len(text))); err != nil {
		return err
	}
	streams, err := sent.CountStreams(text)
	if err == nil {
		if err := c.Bodies.Hold(sentStreamBytes * int64(streams)); err != nil {
			return err
		}
		if streams > len(text)/leastStreamJSON { // without a memory limit, nothing else bounds them
			return problem("invalid", "the body has streams without a name")
		}
		err = json.Unmarshal(text, v)
	}
	if err != nil {
		return problem("invalid", "the body is not valid JSON for this route: %.300v", err)
	}
	return nil
}

// leastStreamJSON is less than the JSON of any stream with an ID and a name takes.
const leastStreamJSON = 12

// The memory that a sender's request takes: for each byte of its JSON, and also for each stream and each part, whose
// JSON can be as short as two bytes.
const (
	sentJSONFactor  = 24
	sentStreamBytes = 2 << 10
	sentPartBytes   = 512
)

// noteRefused counts a stream that a response refuses like a refused append, for the health check "refused".
func noteRefused(c *call, q *sent.Question, a *sent.Standing) {
	for i, k := range a.Streams {
		if name := q.Streams[i].Name; k.Refused == "" {
			c.noteRefusal(name, nil)
		} else if wire.CheckName(name) == "" {
			c.noteRefusal(name, errors.New(k.Refused))
			return
		}
	}
}

// answerSender says how far the server has some streams, and how far its bucket.
func answerSender(c *call) error {
	body, err := c.body()
	if err != nil {
		return err
	}
	defer body.keep()
	var q sent.Question
	if err := decodeCounted(c, body.data, &q); err != nil {
		return err
	}
	from := senderOf(c)
	if q.Await != nil {
		if err := from.Append(q.Await.Name); err != nil {
			return err
		}
	}
	a, err := c.h.sent.Ask(c.ctx(), from, &q)
	if err != nil {
		return err
	}
	noteRefused(c, &q, a)
	if q.Await != nil && q.Life == a.Life {
		c.endless = true
		c.writeBy(time.Time{})
		c.h.sent.Await(c.ctx(), a, q.Await.Version, func(st *aof.Stream, seq aof.Seq) error {
			return c.h.bucketHas(c.ctx(), st, seq, seq, uploadWait)
		})
		c.writeBy(time.Now().Add(quiet))
	}
	return c.answer(http.StatusOK, a)
}

// takeLoad appends the records of a sender.
func takeLoad(c *call) error {
	body, err := c.body()
	if err != nil {
		return err
	}
	defer body.keep()
	head, items, err := sent.CutLoad(body.data)
	if err != nil {
		return err
	}
	var load sent.Load
	if err := decodeCounted(c, head, &load); err != nil {
		return err
	}
	if err := c.Bodies.Hold(sentPartBytes * int64(len(load.Parts)/2)); err != nil {
		return err
	}
	cut := records{body: &buffer{data: items, in: body.in}, most: int(c.h.store.Options().MaxBatch / leastRecord)}
	if err := cut.grow(load.Records(len(items))); err != nil {
		return err
	}
	if err := cutItems(&cut); err != nil {
		return err
	}
	took, err := acceptLoad(c, &load, cut.entries, len(body.data))
	if err != nil {
		return err
	}
	a, err := took.Settle(c.ctx())
	if err != nil {
		return err
	}
	text, err := json.Marshal(a) // c.answer could refuse for want of memory, and the records are appended
	if err != nil {
		return err
	}
	return c.send(http.StatusOK, typeJSON, append(text, '\n'))
}

// acceptLoad accepts a load that came as a body of so many bytes. It keeps the caller's backlog short.
func acceptLoad(c *call, load *sent.Load, records []aof.Entry, bytes int) (*sent.Taken, error) {
	turn, err := enterBacklog(c, bytes)
	if err != nil {
		return nil, err
	}
	defer turn.Leave()
	took, err := c.h.sent.Take(c.ctx(), senderOf(c), load, records)
	if err != nil {
		return nil, c.full(err)
	}
	turn.Accepted(took.Stream, took.Version)
	return took, nil
}

// sendersAnswer lists the stores that send to this one.
type sendersAnswer struct {
	Senders []sent.Sender `json:"senders"`
}

func listSenders(c *call) error {
	all, err := c.h.sent.Senders(c.ctx())
	if err != nil {
		return err
	}
	return c.answer(http.StatusOK, &sendersAnswer{append([]sent.Sender{}, all...)})
}

// sendersWait is how long a health check waits for the table of senders, which a load on a full store can hold.
const sendersWait = time.Second

// checkSenders checks the senders of a leader. If the table is busy, it uses the previous result.
func checkSenders(h *Handler) (found checkup.Senders) {
	if !h.turn().Leads {
		return found // senders do not talk to a follower
	}
	ctx, cancel := context.WithTimeout(context.Background(), sendersWait)
	defer cancel()
	if _, err := h.store.Stream(ctx, sent.Stream); err != nil {
		return found // there are no senders, or the store is closed
	}
	health, err := h.sent.Health(ctx)
	if err == nil {
		h.senders.Store(health)
	} else if health = h.senders.Load(); health == nil || ctx.Err() == nil {
		return checkup.Senders{Err: err}
	}
	first := func(all []sent.Sender) checkup.SenderProblem {
		s := &all[0]
		return checkup.SenderProblem{Count: len(all), Name: cmp.Or(s.Name, s.Caller, s.Store), For: health.Now.Sub(s.Seen)}
	}
	if len(health.Silence) > 0 {
		found.Silent = first(health.Silence)
	}
	if len(health.Gaps) > 0 {
		gaps := health.Gaps[0].Gaps
		gap := gaps[len(gaps)-1]
		found.Gap = first(health.Gaps)
		found.Gap.Stream, found.Gap.First, found.Gap.Last = gap.Stream, uint64(gap.First), uint64(gap.Last)
	}
	return found
}
