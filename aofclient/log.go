package aofclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

var _ aof.Log = (*Client)(nil)

// Paired reports whether the server is a machine of a pair, like [aof.Store.Paired].
func (c *Client) Paired(ctx context.Context) (bool, error) {
	err := c.learn(func(rq *request) error { return c.do(ctx, rq) })
	c.retries.mu.Lock()
	defer c.retries.mu.Unlock()
	return c.retries.paired || c.pair != nil, err
}

// ReadStream is [Stream.Read] for the stream with that name.
func (c *Client) ReadStream(ctx context.Context, name string, o aof.ReaderOptions) iter.Seq2[aof.Record, error] {
	return newStream(c, name).Read(ctx, o)
}

// StreamEnd runs [aof.Store.StreamEnd] on the server. The token needs the read permission.
func (c *Client) StreamEnd(ctx context.Context, name string) (aof.Cursor, error) {
	if why := wire.CheckName(name); why != "" {
		return aof.Cursor{}, fmt.Errorf("%w: %s", aof.ErrInvalid, why)
	}
	var end struct {
		Cursor aof.Cursor `json:"cursor"`
	}
	rq := &request{stream: name, method: http.MethodGet, url: c.urlOf("/v1/streams/" + wire.PathName(name) + "/end")}
	err := c.call(ctx, rq, &end)
	return end.Cursor, explainNoRoute(err)
}

// explainNoRoute adds the reason to the refusal of a server that lacks the routes of aof.Log.
func explainNoRoute(err error) error {
	if answer := (*AnswerError)(nil); errors.As(err, &answer) && answer.Kind == "no-route" {
		return fmt.Errorf("%w: the server is too old for consumers and aof.Update: upgrade it", aof.ErrInvalid)
	}
	return err
}

// consumerRequest returns a request for a route of a consumer. Each of these may be sent twice.
func (c *Client) consumerRequest(method, name, route string, query url.Values) (*request, error) {
	if err := (&aof.ConsumerOptions{}).Check(strings.TrimPrefix(name, aof.KafkaGroupPrefix)); err != nil {
		return nil, err
	}
	at := c.urlOf("/v1/consumers/" + wire.PathName(name) + route)
	return &request{method: method, url: with(at, query), again: true}, nil
}

// onConsumer sends such a request, with a body unless that is nil.
func (c *Client) onConsumer(ctx context.Context, method, name, route string, query url.Values, body any) error {
	rq, err := c.consumerRequest(method, name, route, query)
	if err == nil && body != nil {
		err = rq.asks(body)
	}
	if err != nil {
		return err
	}
	// A second reset could undo progress, and a second deletion fails.
	rq.changes, rq.again = query == nil, route != "/reset"
	return explainNoRoute(c.call(ctx, rq, nil))
}

// SetConsumer runs [aof.Store.SetConsumer] on the server. The token needs the consume permission for the consumer's
// name, and the read permission for its streams. ConsumerOptions.Hold also needs the trim permission for them.
func (c *Client) SetConsumer(ctx context.Context, name string, o aof.ConsumerOptions) error {
	if err := o.Check(name); err != nil {
		return err
	}
	return c.onConsumer(ctx, http.MethodPut, name, "", nil, wire.ConsumerIn{
		Names: o.Names, Types: o.Types.List(), Start: wire.OfStart(o.Start),
		InBucket: o.InBucket, Hold: o.Hold, AcceptGaps: o.AcceptGaps,
	})
}

// ResetConsumer runs [aof.Store.ResetConsumer] on the server. If the response is lost, it returns a *LostError.
func (c *Client) ResetConsumer(ctx context.Context, name string, to aof.Start) error {
	return c.onConsumer(ctx, http.MethodPost, name, "/reset", nil, wire.OfStart(to))
}

// DeleteConsumer runs [aof.Store.DeleteConsumer] on the server.
func (c *Client) DeleteConsumer(ctx context.Context, name string) error {
	err := c.onConsumer(ctx, http.MethodDelete, name, "", nil, nil)
	if errors.Is(err, aof.ErrUnsettled) && errors.Is(err, aof.ErrNotFound) { // an earlier attempt may have deleted it
		return nil
	}
	return err
}

// KeepAlive runs [aof.Store.KeepAlive] on the server.
func (c *Client) KeepAlive(ctx context.Context, sn aof.Session) error {
	return c.onConsumer(ctx, http.MethodPost, sn.Consumer, "/keep-alive", url.Values{"session": {sn.ID}}, nil)
}

// Leave runs [aof.Store.Leave] on the server.
func (c *Client) Leave(ctx context.Context, sn aof.Session) error {
	return c.onConsumer(ctx, http.MethodPost, sn.Consumer, "/leave", url.Values{"session": {sn.ID}}, nil)
}

// Fetch runs [aof.Store.Fetch] on the server. Session.Wait may be at most 40 seconds.
func (c *Client) Fetch(ctx context.Context, sn aof.Session) (got aof.Fetched, err error) {
	if !utf8.ValidString(sn.ID) {
		return got, fmt.Errorf("%w: the id of a session must be UTF-8", aof.ErrInvalid)
	}
	query := url.Values{"session": {sn.ID}, "timeout": {cmp.Or(sn.Timeout, aof.DefaultSessionTimeout).String()}}
	if sn.Wait != 0 {
		query.Set("wait", sn.Wait.String())
	}
	if sn.Options != 0 {
		query.Set("options", strconv.FormatUint(sn.Options, 16))
	}
	rq, err := c.consumerRequest(http.MethodPost, sn.Consumer, "/fetch", query)
	if err != nil {
		return got, err
	}
	rq.take = func(res *http.Response) (err error) {
		defer res.Body.Close()
		if !isType(res, "application/json") {
			return foreign(rq, res)
		}
		got, err = wire.ParseFetched(json.NewDecoder(res.Body))
		return err
	}
	for {
		if err := c.do(ctx, rq); err != nil {
			return aof.Fetched{}, explainNoRoute(err)
		} else if got.From != got.To || sn.Wait != 0 {
			return got, nil
		}
	}
}

// Consumers runs [aof.Store.Consumers] on the server. It lists those for which the token has the consume permission,
// and all with the watch permission.
func (c *Client) Consumers(ctx context.Context) ([]aof.ConsumerInfo, error) {
	var list wire.Consumers
	if err := c.call(ctx, &request{method: http.MethodGet, url: c.urlOf("/v1/consumers")}, &list); err != nil {
		return nil, explainNoRoute(err)
	}
	var all []aof.ConsumerInfo
	for i := range list.Consumers {
		w := &list.Consumers[i]
		info := aof.ConsumerInfo{
			Name: w.Name, Names: w.Names, Types: aof.Types(w.Types...), InBucket: w.InBucket, Hold: w.Hold,
			AcceptGaps: w.AcceptGaps, Active: w.Active, Lag: time.Duration(w.LagSeconds * float64(time.Second)),
			Stalled: w.Stalled, Gaps: w.Gaps,
		}
		err := errors.Join(info.Position.UnmarshalText([]byte(w.Position)), info.Moved.UnmarshalText([]byte(w.Moved)))
		if err != nil {
			return nil, fmt.Errorf("the response cannot be read: %w", err)
		}
		if w.Stopped != "" {
			info.Err = &AnswerError{Status: http.StatusOK, Kind: w.Stopped, Detail: w.Why, err: wire.Stops[w.Stopped]}
		}
		all = append(all, info)
	}
	return all, nil
}
