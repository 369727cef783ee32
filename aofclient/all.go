package aofclient

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"math"
	"net/http"
	"net/url"
	"strconv"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// Read returns an iterator over the records of all streams that the token may read, or of those that the options
// select, in the order in which the store accepted them. The caller may keep the records. The loop ends at the end set
// in the options, when ctx ends, or after it has yielded an error. It resumes automatically after a connection failure
// or a server restart. To resume in another loop, save a record's Position. Damage is reported as an *aof.CorruptError
// that names the stream and the records; with KeepGoing, the loop skips them.
//
// [aof.Store.Read] has the same signature, so one consumer can use either. The server does not support LocalOnly, so it
// is refused.
func (c *Client) Read(ctx context.Context, o aof.StoreReaderOptions) iter.Seq2[aof.StreamRecord, error] {
	return func(yield func(aof.StreamRecord, error) bool) {
		if err := c.readAll(ctx, &o, yield); err != nil {
			yield(aof.StreamRecord{}, err)
		}
	}
}

// End returns the position after the newest record of all streams. Read yields only new records from there.
func (c *Client) End(ctx context.Context) (aof.Position, error) {
	page, err := c.pageOfAll(ctx, url.Values{"last": {"0"}}, false)
	return page.at, err
}

// mostOfAll is how many records a page may have. It has fewer if they are long. To begin one takes the server a look at each stream with news.
const mostOfAll = "100000"

// readAll reads page by page.
func (c *Client) readAll(ctx context.Context, o *aof.StoreReaderOptions, yield func(aof.StreamRecord, error) bool) error {
	begin, err := beginOf(o)
	if err != nil {
		return err
	}
	names, err := json.Marshal(o.Names)
	if err != nil {
		return err
	}
	types := o.Types.List()
	var end *aof.Position // of a loop with ToNewest
	for left := cmp.Or(o.Last, math.MaxUint64); ; {
		begin.Set("prefix", o.Prefix)
		if o.Names != nil {
			begin.Set("names", string(names))
		}
		begin.Set("limit", mostOfAll)
		if o.KeepGoing {
			begin.Set("keep_going", "true")
		}
		if o.InBucket {
			begin.Set("in_bucket", "true")
		}
		if types != nil {
			begin["type"] = types
		}
		page, err := c.pageOfAll(ctx, begin, !o.ToNewest)
		if err == nil && o.ToNewest && end == nil { // behind the first page, for which the server has counted the Last records
			end = new(aof.Position)
			*end, err = c.End(ctx)
		}
		if err != nil {
			return err
		}
		for _, r := range page.records {
			if o.ToNewest && (r.Place > end.Place || left == 0) {
				return nil
			}
			if left--; (o.Only == nil || o.Only(r.Stream)) && !yield(r, nil) {
				return nil
			}
		}
		// With types, a page without records may only have passed many others.
		passed := types != nil && page.at.String() != begin.Get("after") && page.at.Place != 0
		if o.ToNewest && len(page.records) == 0 && (!passed || page.at.Place >= end.Place) {
			return nil
		}
		begin = url.Values{"after": {page.at.String()}}
	}
}

// beginOf is where the options begin, as the server takes it.
func beginOf(o *aof.StoreReaderOptions) (url.Values, error) {
	begin := url.Values{}
	if o.After != (aof.Position{}) {
		begin.Set("after", o.After.String())
	}
	if !o.FromTime.IsZero() {
		begin.Set("since", momentOf(o.FromTime))
	}
	if o.Last != 0 {
		begin.Set("last", strconv.FormatUint(o.Last, 10))
	}
	switch {
	case len(begin) > 1:
		return nil, fmt.Errorf("%w: StoreReaderOptions has more than one of After, FromTime and Last; use one of them", aof.ErrInvalid)
	case o.Last != 0 && o.Only != nil:
		return nil, fmt.Errorf("%w: a server does not support StoreReaderOptions.Only, "+
			"so it cannot count the Last records of these streams; use Prefix or Names", aof.ErrInvalid)
	case o.FromSeq != nil:
		return nil, fmt.Errorf("%w: a server does not support StoreReaderOptions.FromSeq; use After", aof.ErrInvalid)
	case o.LocalOnly:
		return nil, fmt.Errorf("%w: a server does not support LocalOnly", aof.ErrInvalid)
	}
	return begin, o.Types.Check()
}

// pageOfAll is some records, and the place behind them.
type pageOfAll struct {
	records []aof.StreamRecord
	at      aof.Position
}

func (c *Client) pageOfAll(ctx context.Context, query url.Values, waits bool) (page pageOfAll, err error) {
	rq := &request{method: http.MethodGet, url: with(c.urlOf("/v1/records"), query), accept: wire.TypeItems, waits: waits}
	rq.bucket = query.Has("in_bucket")
	rq.take = func(res *http.Response) (err error) {
		defer res.Body.Close()
		if res.StatusCode != http.StatusNoContent && !isType(res, wire.TypeItems) {
			return foreign(rq, res)
		}
		if page.at, err = aof.ParsePosition(res.Header.Get("Aof-Cursor")); err != nil {
			return fmt.Errorf("the response has no position to resume from: %w", err)
		}
		if res.StatusCode == http.StatusNoContent {
			return nil
		}
		b, err := io.ReadAll(res.Body)
		if err != nil {
			return fmt.Errorf("the response was truncated: %w", err)
		}
		if page.records, err = recordsOfAll(b, page.at.Store); err != nil {
			return fmt.Errorf("the response cannot be read: %w", err)
		}
		return nil
	}
	err = c.do(ctx, rq)
	return page, explainOlder(err)
}

// recordsOfAll takes records out of a whole answer. Their data is part of it.
func recordsOfAll(b []byte, store uint64) (all []aof.StreamRecord, err error) {
	w := window{b: b, to: len(b)}
	at := aof.Position{Store: store}
	var r aof.StreamRecord
	var before wire.Before
	for {
		kind, content, err := w.item()
		if err != nil {
			return nil, err // errMore: the end is missing
		}
		switch kind {
		case wire.ItemStream:
			r.Stream, err = wire.ParseItemStream(content, &at)
		case wire.ItemRecord:
			if err = wire.ParseItemRecord(content, &r.Record, &at.Record); err == nil {
				before.Fill(&r.Record)
				all = append(all, r.WithPosition(at))
				r = aof.StreamRecord{}
			}
		case wire.ItemEnd:
			return all, nil
		default:
			err = before.TakeOfAnswer(kind, content)
		}
		if err != nil {
			return nil, err
		}
	}
}
