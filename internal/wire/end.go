package wire

import (
	"context"
	"net/http"
	"net/url"

	"github.com/aof2/aof"
)

// This file lets `aof append` ask through package aofclient whether its records have outlasted a takeover.

const (
	// EndHeader is in the response to a durable append or commit at a server with a bucket. It has the end of the store
	// after the records.
	EndHeader = "Aof-Cursor"
	// InstanceHeader is in the response to every append and commit at such a server. It changes with each restart, and
	// is valid as the parameter life of a wait for the bucket.
	InstanceHeader = "Aof-Instance"
	// IfHas is a parameter of an append and of a wait for the bucket. It has such an end. A store whose history lacks
	// that end refuses the request.
	IfHas = "if_has"
)

// Ends is the position for IfHas, and the one of EndHeader. The zero Position means none.
type Ends struct {
	IfHas aof.Position
	Heard aof.Position // may be read only after the append has succeeded
}

type endsKey struct{}

// WithEnds returns the context for one append or wait, of a client that makes no other append meanwhile.
func WithEnds(ctx context.Context, e *Ends) context.Context {
	return context.WithValue(ctx, endsKey{}, e)
}

// AskEnd adds IfHas to the parameters of a request, if the context has a position for it.
func AskEnd(ctx context.Context, query url.Values) {
	if e, has := ctx.Value(endsKey{}).(*Ends); has && e.IfHas != (aof.Position{}) {
		query.Set(IfHas, e.IfHas.String())
	}
}

// NoteEnd passes EndHeader on to the Ends of the context.
func NoteEnd(ctx context.Context, answer http.Header) {
	if e, has := ctx.Value(endsKey{}).(*Ends); has {
		e.Heard, _ = aof.ParsePosition(answer.Get(EndHeader)) // a server that is no pair sends none
	}
}
