package sched

import (
	"time"

	"github.com/aof2/aof/internal/mark"
)

// Next is the result of a worker's planning: a job, or the conditions under which the worker plans again.
type Next struct {
	Job  func()
	At   time.Time // the zero time means never
	Woke func()    // called after the wait; may be nil

	wake  [5]<-chan struct{}
	wakes int
}

// On makes the worker plan again when ch is closed. A nil channel never is. On and After may be called five times in
// all, because wait has a case for each.
func (n *Next) On(ch <-chan struct{}) {
	n.wake[n.wakes] = ch
	n.wakes++
}

// After makes the worker plan again when m advances beyond seen. A mark that has ended is ignored, because it would
// wake the worker continuously.
func (n *Next) After(m *mark.Mark, seen uint64) {
	if !m.Ended() {
		n.On(m.Reached(seen + 1))
	}
}

// Work is the loop of every background worker. It plans and does jobs until stop is closed, and begins no job after
// that. yield is called before each plan, so that appends woken by the same change run first.
func Work(stop <-chan struct{}, yield func(), plan func() Next) {
	for !closed(stop) {
		if yield(); closed(stop) {
			return
		}
		switch next := plan(); {
		case closed(stop):
		case next.Job != nil:
			next.Job()
		default:
			next.wait(stop)
		}
	}
}

func (n *Next) wait(stop <-chan struct{}) {
	var timer <-chan time.Time
	if !n.At.IsZero() {
		t := time.NewTimer(time.Until(n.At))
		defer t.Stop()
		timer = t.C
	}
	select {
	case <-n.wake[0]:
	case <-n.wake[1]:
	case <-n.wake[2]:
	case <-n.wake[3]:
	case <-n.wake[4]:
	case <-timer:
	case <-stop:
	}
	if n.Woke != nil {
		n.Woke()
	}
}

func closed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}
