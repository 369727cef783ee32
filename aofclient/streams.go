package aofclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// Stream is a named sequence of records on the server. It is safe for concurrent use by multiple goroutines.
type Stream struct {
	c       *Client
	name    string
	url     *url.URL
	records *url.URL
	lane    lane
}

// Name returns the stream's name.
func (st *Stream) Name() string { return st.name }

// CreateStream creates a stream. It returns aof.ErrExists if a stream has that name.
func (c *Client) CreateStream(ctx context.Context, name string, o *aof.StreamOptions) (*Stream, error) {
	return c.create(ctx, name, o, url.Values{"new": {"true"}})
}

// OpenStream returns the named stream, and creates it if it does not exist. The options apply only to a new stream.
func (c *Client) OpenStream(ctx context.Context, name string, o *aof.StreamOptions) (*Stream, error) {
	return c.create(ctx, name, o, nil)
}

func (c *Client) create(ctx context.Context, name string, o *aof.StreamOptions, query url.Values) (*Stream, error) {
	st := c.Stream(name)
	rq := &request{stream: name, method: http.MethodPut, url: with(st.url, query), changes: true, again: query == nil}
	if o != nil {
		ask := struct {
			Metadata  []byte         `json:"metadata_base64,omitempty"`
			Retention *wire.LimitsIn `json:"retention,omitempty"`
		}{o.Metadata, wire.OfRetention(o.Retention)}
		if err := rq.asks(&ask); err != nil {
			return nil, err
		}
	}
	if err := c.call(ctx, rq, nil); err != nil {
		return nil, err
	}
	return st, nil
}

// DeleteStream deletes a stream, and returns when the deletion is durable. The request is not resent if its response is
// lost, because another stream could have that name by then.
func (c *Client) DeleteStream(ctx context.Context, name string) error {
	st := c.Stream(name)
	err := c.call(ctx, &request{stream: name, method: http.MethodDelete, url: st.url, changes: true}, nil)
	if err == nil || errors.Is(err, aof.ErrUnsettled) {
		st.lane.forget()
	}
	return err
}

// Streams lists the streams whose names begin with prefix and for which the token has any permission, sorted by name.
// The loop ends after it has yielded an error.
func (c *Client) Streams(ctx context.Context, prefix string) iter.Seq2[aof.StreamInfo, error] {
	return func(yield func(aof.StreamInfo, error) bool) {
		for after := ""; ; {
			query := url.Values{"prefix": {prefix}, "after": {after}, "limit": {"1000"}}
			var page struct {
				Streams []described `json:"streams"`
				Next    string      `json:"next"`
			}
			if err := c.call(ctx, &request{method: http.MethodGet, url: with(c.urlOf("/v1/streams"), query)}, &page); err != nil {
				yield(aof.StreamInfo{}, err)
				return
			}
			for i := range page.Streams {
				if !yield(page.Streams[i].info(), nil) {
					return
				}
			}
			if after = page.Next; after == "" {
				return
			}
		}
	}
}

// described is a stream as the server describes it.
type described struct {
	wire.Stream
	Size   int64       `json:"size"`
	Limits wire.Limits `json:"limits"`
}

func (d *described) info() aof.StreamInfo {
	created, _ := time.Parse(time.RFC3339Nano, d.Created) // the zero time, if a later server writes another one
	newest, _ := time.Parse(time.RFC3339Nano, d.Newest)   // or if none is known
	return aof.StreamInfo{
		Name: d.Name, ID: d.ID, Created: created, Bounds: aof.Bounds{First: d.First, Durable: d.Durable, Next: d.Next},
		Bytes: d.Bytes, Runs: d.Files, WarmBytes: d.Warm, Segments: d.Packs, ColdBytes: d.Cold, Size: d.Size, Metadata: d.Metadata,
		Newest: newest,
	}
}

func (st *Stream) describe(ctx context.Context) (d described, err error) {
	return d, st.c.call(ctx, &request{stream: st.name, method: http.MethodGet, url: st.url}, &d)
}

// Info describes the stream.
func (st *Stream) Info(ctx context.Context) (aof.StreamInfo, error) {
	d, err := st.describe(ctx)
	if err != nil {
		return aof.StreamInfo{}, err
	}
	return d.info(), nil
}

// Bounds returns where the stream begins and ends.
func (st *Stream) Bounds(ctx context.Context) (aof.Bounds, error) {
	info, err := st.Info(ctx)
	return info.Bounds, err
}

// TrimBefore removes the records below seq and returns when the trim is durable. A seq at or below First changes
// nothing; one above Next gives aof.ErrInvalid.
func (st *Stream) TrimBefore(ctx context.Context, seq aof.Seq) error {
	rq := &request{stream: st.name, method: http.MethodPost, url: st.c.urlOf("/v1/streams/" + wire.PathName(st.name) + "/trim"), changes: true, again: true}
	if err := rq.asks(map[string]aof.Seq{"before": seq}); err != nil {
		return err
	}
	return st.c.call(ctx, rq, nil)
}

// Retention returns the limits that apply to the stream, and whether they are its own.
func (st *Stream) Retention(ctx context.Context) (r aof.Retention, own bool, err error) {
	var l wire.Limits
	if err := st.c.call(ctx, &request{stream: st.name, method: http.MethodGet, url: st.retention()}, &l); err != nil {
		return r, false, err
	}
	return aof.Retention{MaxAge: time.Duration(l.MaxAge*1e3+0.5) * time.Millisecond, MaxBytes: l.MaxBytes, MaxRecords: l.MaxRecords}, l.Own, nil
}

func (st *Stream) retention() *url.URL {
	return st.c.urlOf("/v1/streams/" + wire.PathName(st.name) + "/retention")
}

// SetRetention gives the stream its own limits; nil reverts to the store's. It returns when the change is durable.
func (st *Stream) SetRetention(ctx context.Context, r *aof.Retention) error {
	rq := &request{stream: st.name, method: http.MethodDelete, url: st.retention(), changes: true, again: true}
	if r != nil {
		rq.method = http.MethodPut
		if err := rq.asks(wire.OfRetention(r)); err != nil {
			return err
		}
	}
	return st.c.call(ctx, rq, nil)
}

// asks gives the request a body of JSON.
func (rq *request) asks(v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("write a request: %w", err)
	}
	rq.body, rq.typ = [][]byte{b}, "application/json"
	return nil
}

// SeqAt returns the seq of the first record that the store accepted at t or later. If there is none, it returns the seq
// after the newest durable record.
func (st *Stream) SeqAt(ctx context.Context, t time.Time) (aof.Seq, error) {
	c, err := st.place(ctx, with(st.records, url.Values{"since": {momentOf(t)}, "follow": {"true"}}))
	return c.Seq + 1, err
}

// momentOf is a time as the server takes it. It knows four digits for the year, and all records are between these.
func momentOf(t time.Time) string {
	if t = t.UTC(); t.Year() > 9999 {
		t = time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC)
	} else if t.Year() < 1 {
		t = time.Time{}
	}
	return t.Format(time.RFC3339Nano)
}

// CursorAfter returns the cursor right after a record, for instance one that an append returned. A reader that resumes
// there gets the records after it. CursorAfter returns aof.ErrNotFound if there is no such record yet.
func (st *Stream) CursorAfter(ctx context.Context, seq aof.Seq) (aof.Cursor, error) {
	return st.place(ctx, st.c.urlOf("/v1/streams/"+wire.PathName(st.name)+"/records/"+strconv.FormatUint(uint64(seq), 10)))
}

// Begin returns the cursor before the first record that the stream ever had. Use it in a consumer that has no saved
// cursor yet. Resuming there fails with aof.ErrTrimmed if that record has been trimmed.
func (st *Stream) Begin(ctx context.Context) (aof.Cursor, error) {
	end, err := st.place(ctx, with(st.records, url.Values{"last": {"0"}}))
	return aof.Cursor{Stream: end.Stream}, err
}

// place asks for the cursor that an answer has in its header.
func (st *Stream) place(ctx context.Context, u *url.URL) (at aof.Cursor, err error) {
	rq := &request{stream: st.name, method: http.MethodGet, url: u}
	rq.take = func(res *http.Response) error {
		defer res.Body.Close()
		if at, err = aof.ParseCursor(res.Header.Get("Aof-Cursor")); err != nil {
			return foreign(rq, res)
		}
		return nil
	}
	if err := st.c.do(ctx, rq); err != nil {
		return aof.Cursor{}, err
	}
	return at, nil
}
