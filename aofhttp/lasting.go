package aofhttp

import (
	"cmp"
	"errors"
	"net/http"
	"time"
)

// Some answers last: for as long as a client follows, waits or lets a verb run. They have to get through as they come, no deadline of the
// server may end them, and whoever may no longer have them is cut off.

// askAgain is how often Options.Allow is asked about an answer that lasts.
const askAgain = 5 * time.Second

// still asks once more whether the caller may have what is being sent, and returns why not.
func (c *call) still() error {
	c.asked = time.Now()
	caller, err := c.admit()
	if err == nil {
		c.caller = caller // who may read other streams than before
	}
	return err
}

// due is still, if that was not asked for a while.
func (c *call) due() error {
	if time.Since(c.asked) < askAgain {
		return nil
	}
	return c.still()
}

// awaits waits for ready until over, and asks at each tick whether the caller may still have what comes.
func (c *call) awaits(ready <-chan struct{}, over <-chan time.Time, tick *time.Ticker) (came bool, err error) {
	for {
		select {
		case <-ready:
			return true, nil
		case <-over:
			return false, nil
		case <-c.h.ending.Done():
			return false, nil
		case <-c.ctx().Done():
			return false, c.ctx().Err()
		case <-tick.C:
			if err := cmp.Or(c.still(), checkStale(c)); err != nil {
				return false, err
			}
		}
	}
}

// sendsAtOnce returns nil if what is written can be sent before the answer is complete. What wraps a ResponseWriter often forgets that.
func (c *call) sendsAtOnce() error {
	for w := c.w; ; {
		switch t := w.(type) {
		case http.Flusher, interface{ FlushError() error }:
			return nil
		case interface{ Unwrap() http.ResponseWriter }:
			w = t.Unwrap()
		default:
			return c.wrapped("Flush")
		}
	}
}

// wrapped is the answer where something around the handler hides what it needs.
func (c *call) wrapped(method string) *Problem {
	return problem("internal", "the http.ResponseWriter wrapper %T hides the method %s: add an Unwrap method to it", c.w,
		method)
}

// endBothWays ends a request that went on while it was answered. If package http did that behind the handler, it would take the end of the request
// for the next one, and break the connection with a panic in the log: golang/go#68560.
func (c *call) endBothWays() {
	if c.r.ProtoMajor >= 2 {
		return
	}
	_ = http.NewResponseController(c.w).Flush() // the client may end the request only once it has the answer
	c.readBy(time.Now().Add(unreadWait))
	_ = c.r.Body.Close()
}

// bothWays lets the request go on while it is answered.
func (c *call) bothWays() error {
	if c.r.ProtoMajor >= 2 {
		return nil
	}
	if err := http.NewResponseController(c.w).EnableFullDuplex(); errors.Is(err, http.ErrNotSupported) {
		return c.wrapped("EnableFullDuplex")
	}
	return nil
}
