package aofclient

import (
	"context"
	"net/http"
	"net/url"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// Terms describes a client's permissions and the server's limits. If the token is rejected, only Server and Role are
// set. An older server reports only May.
type Terms struct {
	// May lists the token's permissions for the stream and for the store, such as "read" and "append".
	May []string
	// MaxRecord is the size in bytes of the longest record, and MaxBatch that of the largest append, with about 16 bytes for each record.
	MaxRecord, MaxBatch int64
	// WhenFull is the store's setting for appends when it is full. An append over HTTP returns aof.ErrFull either way.
	WhenFull aof.WhenFull
	// Incomplete reports that damage may hide streams, or their last records. Such a store is read-only.
	Incomplete bool
	// ReadOnly is why the store was opened read-only, or nil. It matches aof.ErrReadOnly, and is set only for a token
	// with the append permission.
	ReadOnly error
	// Server is the address that responded. For a pair, it is the leader's if there is a leader.
	Server string
	// Role is "leads" (leader), "follows" (follower) or "lapsed" (leader with an expired lease) for a machine of a
	// pair, and "" for a standalone server.
	Role string
}

// Terms returns what the client may do with a stream, which need not exist, or with the store alone if stream is "". It
// needs no permission.
func (c *Client) Terms(ctx context.Context, stream string) (Terms, error) {
	var who wire.CallerAnswer
	rq := &request{method: http.MethodGet, url: with(c.urlOf("/v1/caller"), url.Values{"stream": {stream}})}
	if err := c.call(ctx, rq, &who); err != nil {
		return Terms{}, err
	}
	c.retries.hear(&who)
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
