package aofclient

import (
	"context"
	"net/http"
	"net/url"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// Terms are what a server lets a client do. Only Server and Role are told to a token that is not let in.
// An older server tells May alone.
type Terms struct {
	// May has the rights of the token for the stream and for the store, such as "read" and "append".
	May []string
	// MaxRecord is the size in bytes of the longest record, and MaxBatch that of the largest append, with about 16 bytes for each record.
	MaxRecord, MaxBatch int64
	// WhenFull is what the store wants of an append that finds no room. An append over HTTP returns aof.ErrFull in both cases.
	WhenFull aof.WhenFull
	// Incomplete says that damage may hide streams, or their last records. Such a store is read-only.
	Incomplete bool
	// ReadOnly is why the store was opened read-only, nil if it was not. It matches aof.ErrReadOnly. Only a token that may append is told.
	ReadOnly error
	// Server is the address that has answered: of a pair, that of the leader if one leads.
	Server string
	// Role is "leads", "follows" or "lapsed" for a machine of a pair, and "" for another server.
	Role string
}

// Terms asks what the client may do with a stream, which need not exist. With "" it asks about the store alone. Any token may ask.
func (c *Client) Terms(ctx context.Context, stream string) (Terms, error) {
	var who wire.CallerAnswer
	rq := &request{method: http.MethodGet, url: with(c.urlOf("/v1/caller"), url.Values{"stream": {stream}})}
	if err := c.call(ctx, rq, &who); err != nil {
		return Terms{}, err
	}
	t := Terms{May: who.May, MaxRecord: who.MaxRecord, MaxBatch: who.MaxBatch, Incomplete: who.Incomplete}
	if t.Server, t.Role = c.address, who.Role; rq.at != nil {
		t.Server = rq.at.base.String()
	}
	if who.Waits {
		t.WhenFull = aof.WaitWhenFull
	}
	if who.ReadOnly != "" {
		t.ReadOnly = &AnswerError{Status: http.StatusServiceUnavailable, Kind: "read-only", Detail: who.ReadOnly, err: aof.ErrReadOnly}
	}
	return t, nil
}
