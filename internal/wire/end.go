package wire

import (
	"context"
	"net/http"

	"github.com/aof2/aof"
)

// EndHeader is a header of the answer to a durable append at a pair. It has the end of the store behind the records.
// A later leader that can go on reading there has the records.
const EndHeader = "Aof-Cursor"

type endKey struct{}

// WithEnd makes an append of package aofclient write the position of EndHeader to end. It is for a client with one
// append at a time, and end may be read only after that append has succeeded.
func WithEnd(ctx context.Context, end *aof.Position) context.Context {
	return context.WithValue(ctx, endKey{}, end)
}

// NoteEnd serves WithEnd. An answer without the header gives the zero Position.
func NoteEnd(ctx context.Context, answer http.Header) {
	if end, wanted := ctx.Value(endKey{}).(*aof.Position); wanted {
		*end, _ = aof.ParsePosition(answer.Get(EndHeader))
	}
}
