package aofhttp

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/checkup"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/wire"
)

// mostEvents is how many events are kept.
const mostEvents = 1000

// events are the last things that a store did or came across.
type events struct {
	mu      sync.Mutex
	kept    []wire.Event // the oldest stands at next, once there are mostEvents
	next    int
	dropped uint64    // the id of the newest that is not kept any more
	last    mark.Mark // the id of the newest
}

// eventsOf listens to a store from now on, and goes on from the events of the last program. What Open found is an event, if that is worth one. Streams that are created and deleted are kept
// apart: thousands of them would leave no room for what somebody has to see.
func eventsOf(store *aof.Store, before []wire.Event) (es, ofStreams *events) {
	es, ofStreams = &events{kept: before}, new(events)
	if n := len(before); n > 0 {
		es.last.Advance(uint64(before[n-1].ID))
	}
	store.OnEvent(func(e aof.Event) { // for as long as the store is open
		if e.Stream != "" {
			ofStreams.add(e)
		} else {
			es.add(e)
		}
	})
	if r := store.Recovery(); !r.Clean && !r.Fresh && isOwnPast(store) || len(r.Damage) > 0 {
		es.add(aof.Event{
			Kind: aof.EventRecovered, Time: time.Now(), Err: r.ReadOnly,
			Detail: fmt.Sprintf("end at %s:%d, %d torn bytes, %d damaged ranges", r.TailFile, r.TailEnd, r.Torn, len(r.Damage)),
		})
	}
	return es, ofStreams
}

// add keeps an event in place of the oldest one.
func (es *events) add(e aof.Event) {
	es.mu.Lock()
	defer es.mu.Unlock()
	// The ids are times, so that they go on growing when the program is started again.
	id := max(es.last.At()+1, uint64(max(0, e.Time.UnixMicro())))
	event := wire.OfEvent(int64(id), e)
	if e.Err != nil {
		event.Why = checkup.Plain(e.Err)
	}
	if len(es.kept) < mostEvents {
		es.kept = append(es.kept, event)
	} else {
		es.dropped = uint64(es.kept[es.next].ID)
		es.kept[es.next] = event
		es.next = (es.next + 1) % mostEvents
	}
	es.last.Advance(id)
}

// after returns the events behind that one, and all there are if it is from a time that has not come yet. whole is false if others were there that are
// not kept any more.
func (es *events) after(id uint64) (found []wire.Event, whole bool) {
	es.mu.Lock()
	defer es.mu.Unlock()
	if id > es.last.At() {
		id = 0
	}
	found = []wire.Event{}
	for i := range es.kept {
		if e := es.kept[(es.next+i)%len(es.kept)]; uint64(e.ID) > id {
			found = append(found, e)
		}
	}
	return found, id >= es.dropped
}

// newest is the id of the newest event, 0 if there is none.
func (es *events) newest() int64 { return int64(es.last.At()) }

// listen answers with what the store did lately, or waits for the next thing that it does.
func (c *call) listen() error {
	after, _, err := c.number("after", 0)
	if err != nil {
		return err
	}
	wait, err := askWait(c, 0)
	if err != nil {
		return err
	}
	found, _ := c.h.events.after(after)
	if len(found) == 0 && wait > 0 {
		over := time.NewTimer(wait)
		defer over.Stop()
		if _, err := c.awaitEvent(c.h.events, after, over.C); err != nil {
			return err
		}
		found, _ = c.h.events.after(after)
	}
	page := wire.Events{Events: found, Next: int64(after)}
	if len(found) > 0 {
		page.Next = found[len(found)-1].ID
	}
	return c.answer(http.StatusOK, &page)
}

// listenToStreams answers with the streams that were created and deleted, of those that the caller may see.
func (c *call) listenToStreams() error {
	prefix := c.query.Get("prefix")
	life, text, _ := strings.Cut(c.query.Get("after"), "-")
	after, err := strconv.ParseUint(text, 10, 64)
	if c.query.Has("after") && (err != nil || life == "") {
		return problem("invalid", "after must be the next field of an earlier response, not %.40q", c.query.Get("after"))
	}
	wait, err := askWait(c, 0)
	if err != nil {
		return err
	}
	es := c.h.streamed
	page := wire.StreamEvents{Events: []wire.Event{}}
	if life != c.h.life { // whoever asks for the first time, or asked another program, has to look what there is
		page.Missed, after = true, es.last.At()
	}
	over := time.NewTimer(wait)
	defer over.Stop()
	for goesOn := true; ; {
		found, whole := es.after(after)
		page.Missed = page.Missed || !whole
		for i := range found {
			if after = uint64(found[i].ID); strings.HasPrefix(found[i].Stream, prefix) && c.may(List, found[i].Stream) == nil {
				page.Events = append(page.Events, found[i])
			}
		}
		if len(page.Events) > 0 || page.Missed || wait == 0 || !goesOn {
			page.Next = c.h.life + "-" + strconv.FormatUint(after, 10)
			return c.answer(http.StatusOK, &page)
		}
		if goesOn, err = c.awaitEvent(es, after, over.C); err != nil {
			return err
		}
	}
}

// awaitEvent waits for the event behind that one, and reports whether it has come.
func (c *call) awaitEvent(es *events, after uint64, over <-chan time.Time) (came bool, err error) {
	leave, err := c.live()
	if err != nil {
		return false, err
	}
	defer leave()
	c.endless = true
	tick := c.h.recheck()
	defer tick.Stop()
	if came, err = c.awaits(es.last.Reached(min(after, es.last.At())+1), over, tick); err != nil {
		return false, err
	}
	return came, c.due()
}
