package aofhttp

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/checkup"
	"github.com/aof2/aof/internal/wire"
)

// The routes of consumers have the consumer's name in call.name, and need the permission Consume for it.

// fetchWait is how long a fetch waits unless it names a time. The session counts as alive meanwhile, so this also
// delays the standby of a process that hangs.
const fetchWait = 10 * time.Second

func listConsumers(c *call) error {
	all, err := c.h.store.Consumers(c.ctx())
	if err != nil {
		return err
	}
	if c.may(Watch, "") != nil {
		all = slices.DeleteFunc(all, func(i aof.ConsumerInfo) bool { return c.may(Consume, i.Name) != nil })
	}
	return c.answer(http.StatusOK, wire.Consumers{Consumers: wire.OfConsumers(all)})
}

func setConsumer(c *call) error {
	var in wire.ConsumerIn
	if err := c.settings(&in); err != nil {
		return err
	}
	start, err := in.Start.Parse()
	if err != nil {
		return err
	}
	patterns := in.Names
	if patterns == nil {
		patterns = []string{"*"}
	}
	for _, p := range patterns { // a permission that covers a pattern as a name covers its streams
		if err := c.may(Read, p); err != nil {
			return err
		}
		if err := c.may(Trim, p); err != nil && in.Hold { // a hold overrides the streams' limits
			return err
		}
	}
	o := aof.ConsumerOptions{
		Names: in.Names, Types: aof.Types(in.Types...), Start: start,
		InBucket: in.InBucket, Hold: in.Hold, AcceptGaps: in.AcceptGaps,
	}
	return changeConsumer(c, func(ctx context.Context) error { return c.h.store.SetConsumer(ctx, c.name, o) })
}

func resetConsumer(c *call) error {
	var in wire.Start
	if err := c.settings(&in); err != nil {
		return err
	}
	to, err := in.Parse()
	if err != nil {
		return err
	}
	return changeConsumer(c, func(ctx context.Context) error { return c.h.store.ResetConsumer(ctx, c.name, to) })
}

func deleteConsumer(c *call) error {
	return changeConsumer(c, func(ctx context.Context) error { return c.h.store.DeleteConsumer(ctx, c.name) })
}

func keepAlive(c *call) error { return onSession(c, c.h.store.KeepAlive) }

func leave(c *call) error { return onSession(c, c.h.store.Leave) }

func onSession(c *call, do func(context.Context, aof.Session) error) error {
	sn := aof.Session{Consumer: c.name, ID: c.query.Get("session")}
	return changeConsumer(c, func(ctx context.Context) error { return do(ctx, sn) })
}

// changeConsumer makes a change that has no result. The change ends early if the server shuts down.
func changeConsumer(c *call, change func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(c.ctx(), quiet)
	defer cancel()
	defer context.AfterFunc(c.h.ending, func() { time.AfterFunc(roomWait, cancel) })()
	if err := change(ctx); errors.Is(err, context.Canceled) && !errors.Is(err, aof.ErrUnsettled) {
		return problem("closing", "the server is shutting down")
	} else if err != nil {
		return err
	}
	c.head(http.StatusNoContent, "")
	return nil
}

func serveFetch(c *call) (err error) {
	sn := aof.Session{Consumer: c.name, ID: c.query.Get("session")}
	if sn.Wait, err = askWait(c, fetchWait); err != nil {
		return err
	}
	if text := c.query.Get("timeout"); text != "" {
		if sn.Timeout, err = time.ParseDuration(text); err != nil {
			return problem("invalid", "timeout must be a duration such as 10s, not %.40q", text)
		}
	}
	if sn.Options, err = strconv.ParseUint(cmp.Or(c.query.Get("options"), "0"), 16, 64); err != nil {
		return problem("invalid", "options must be a hexadecimal number, not %.40q", c.query.Get("options"))
	}
	if seat := c.h.seats.take(c.h.o.MaxLive, false, math.MaxInt64); seat != nil {
		defer seat.leave()
	} else {
		sn.Wait = min(sn.Wait, time.Second)
	}
	sn.Wait, c.endless = max(sn.Wait, time.Nanosecond), true
	ctx, cancel := context.WithCancel(c.ctx())
	defer cancel()
	defer context.AfterFunc(c.h.ending, cancel)()
	c.writeBy(time.Time{})
	got, err := c.h.store.Fetch(ctx, sn)
	if c.writeBy(time.Now().Add(quiet)); c.h.Draining() {
		return problem("closing", "the server is shutting down")
	} else if err != nil {
		return err
	}
	if c.caller, err = c.admit(); err != nil { // the token may have been revoked during the wait
		return err
	}
	size := 0
	for i := range got.Records {
		r := &got.Records[i]
		if err := c.may(Read, r.Stream); err != nil { // passing over the record would skip it silently
			return err
		}
		size += 256 + len(r.Stream) + len(r.Data)*4/3 + wire.MostLabels(&r.Record)
	}
	if err := c.Answers.Hold(int64(size)); err != nil {
		return err
	}
	return c.send(http.StatusOK, typeJSON, wire.AppendFetched(make([]byte, 0, size+512), &got))
}

// checkConsumers describes the consumers for the health checks. If that takes long, it returns the previous result.
func checkConsumers(h *Handler) checkup.Consumers {
	if !h.turn().Leads {
		return checkup.Consumers{} // a follower would have to read the bucket, and knows no sessions
	}
	ctx, cancel := context.WithTimeout(context.Background(), sendersWait)
	defer cancel()
	all, err := h.store.Consumers(ctx)
	if last := h.consumers.Load(); ctx.Err() != nil && last != nil {
		return *last
	}
	found := checkup.Consumers{All: wire.OfConsumers(all)}
	if !errors.Is(err, aof.ErrClosed) && ctx.Err() == nil {
		found.Err = err
	}
	h.consumers.Store(&found)
	return found
}
