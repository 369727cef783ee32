package aofhttp

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/sent"
	"github.com/aof2/aof/internal/wire"
)

// This file has the routes for stores that send their records here. Package sent has the protocol.

// sparingCursors takes rights for aof.SendersStream from a caller. Nobody writes to that stream. The other rights count
// only together with Admin.
func sparingCursors(caller Caller) Caller {
	if may := caller.May; may != nil {
		caller.May = func(right Right, stream string) bool {
			if stream == aof.SendersStream && (right == Append || right == Create || !may(Admin, "")) {
				return false
			}
			return may(right, stream)
		}
	}
	return caller
}

const whyNotCursors = `. The server keeps the cursors of its senders in that stream: nobody else writes to it, ` +
	`and all else needs the right "admin" too`

// changedStream is call.stream for a route that removes records or sets limits. It refuses aof.SendersStream to an
// admin too, because the page and a script that trims every stream do not know what that one is for.
func changedStream(c *call) (*aof.Stream, error) {
	if c.name == aof.SendersStream {
		return nil, problem("invalid", "the server keeps the cursors of its senders in %s, and trims it by itself. "+
			"Without them, records arrive a second time. `aof trim` and `aof rm` do it with --force", c.name)
	}
	return c.stream()
}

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
	room := func(ctx context.Context) (context.Context, context.CancelFunc) {
		return context.WithTimeoutCause(ctx, roomWait, errNoRoom)
	}
	return &sent.Caller{Name: c.caller.Name, Append: may(Append), Create: may(Create), Room: room}
}

// decodeCounted reads JSON of a sender, and counts the memory that the values and the answer take. It passes over
// fields of later versions.
func decodeCounted(c *call, text []byte, v any) error {
	const factor = 24
	if err := c.bodies.Hold(factor * int64(len(text))); err != nil {
		return err
	}
	if err := json.Unmarshal(text, v); err != nil {
		return problem("invalid", "the body cannot be read as JSON for this: %v", err)
	}
	return nil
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
	defer turn.leave()
	took, err := c.h.sent.Take(c.ctx(), senderOf(c), load, records)
	if err != nil {
		return nil, c.full(err)
	}
	turn.accepted(took.Stream, took.Version)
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
