package aofclient

import (
	"context"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// EventListed is yielded once by Client.StreamEvents, after all existing streams have been reported. It names no
// stream. If a consumer has saved state for a stream that was not reported by then, that stream was deleted.
const EventListed aof.EventKind = "listed"

// StreamEvents reports the creation and deletion of the streams whose names begin with prefix and for which the token
// has any permission. It yields an aof.EventCreated for each existing stream, then an EventListed, and from then on an
// aof.EventCreated or aof.EventDeleted for each change. A consumer of many streams can start a reader for each as it is
// reported. The loop ends when ctx ends, or after it has yielded another error.
//
// A stream that is deleted and recreated is reported as deleted, and then as created with another StreamID. A [Stream]
// is only a name, so its reader may return records of the new stream before that is reported. Close the reader when its
// stream is deleted.
//
// No event is missed or repeated during a loop, even if the server restarts or is restored from an older copy. The only
// exception is a stream that was both created and deleted while the server was unreachable. Each loop starts from the
// beginning again.
//
// If you need only the records of these streams, use [Client.Read].
func (c *Client) StreamEvents(ctx context.Context, prefix string) iter.Seq2[aof.Event, error] {
	return func(yield func(aof.Event, error) bool) {
		known := map[uint32]aof.Event{} // what was told of the streams that there are, by their ids
		listed := false
		for after := ""; ; {
			query := url.Values{"prefix": {prefix}}
			if after != "" {
				query.Set("after", after)
			}
			var page wire.StreamEvents
			if err := c.call(ctx, &request{method: http.MethodGet, url: with(c.urlOf("/v1/events/streams"), query), waits: true}, &page); err != nil {
				yield(aof.Event{}, err)
				return
			}
			after = page.Next
			if page.Missed {
				if !c.compare(ctx, prefix, known, yield) || !listed && !yield(aof.Event{Kind: EventListed, Time: time.Now()}, nil) {
					return
				}
				listed = true
				continue // the list has what the events tell
			}
			for _, e := range page.Events {
				_, is := known[e.StreamID]
				at, _ := time.Parse(time.RFC3339Nano, e.Time) // the zero time, if a later server writes another one
				event := aof.Event{Kind: aof.EventKind(e.Event), Time: at, Stream: e.Stream, StreamID: e.StreamID}
				switch {
				case event.Kind == aof.EventCreated && !is:
					known[e.StreamID] = event
				case event.Kind == aof.EventDeleted && is:
					delete(known, e.StreamID)
				default:
					continue // the list had it already
				}
				if !yield(event, nil) {
					return
				}
			}
		}
	}
}

// compare tells what the list of streams lacks that is known, and then what it has that is not. It returns whether to go on.
//
// A store that was put back to an older state gives ids again. So a stream is the one that is known only if its name and the time of its creation are
// the same too. Its name may be that of a stream that is gone, which is told first.
func (c *Client) compare(ctx context.Context, prefix string, known map[uint32]aof.Event, yield func(aof.Event, error) bool) bool {
	gone := maps.Clone(known)
	var created []aof.Event
	for info, err := range c.Streams(ctx, prefix) {
		if err != nil {
			yield(aof.Event{}, err)
			return false
		}
		if was, is := known[info.ID]; is && was.Stream == info.Name && was.Time.Equal(info.Created) {
			delete(gone, info.ID)
			continue
		}
		created = append(created, aof.Event{Kind: aof.EventCreated, Time: info.Created, Stream: info.Name, StreamID: info.ID})
	}
	for _, id := range slices.Sorted(maps.Keys(gone)) {
		delete(known, id)
		if !yield(aof.Event{Kind: aof.EventDeleted, Time: time.Now(), Stream: gone[id].Stream, StreamID: id}, nil) {
			return false
		}
	}
	for _, e := range created {
		known[e.StreamID] = e
		if !yield(e, nil) {
			return false
		}
	}
	return true
}
