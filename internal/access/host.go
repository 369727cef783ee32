package access

import (
	"context"
	"log/slog"
)

// Host is what the HTTP handler of a store shares with a listener for another protocol.
type Host struct {
	Budget *Budget
	Logger *slog.Logger
	// Audit calls do and logs its result. If both is set, it logs the request beforehand too.
	Audit func(ctx context.Context, who []slog.Attr, both bool, do func() (result string, err error)) error
	// Admitted notes for the health checks whether a client was let in; err is nil if it was.
	Admitted func(a Attempt, err error)
	// Failed notes for the health checks that a Kafka request failed in a way that clients retry silently.
	Failed func(request string, err error)
	// Warn logs a warning, unless one of the same kind was logged in the last few seconds.
	Warn func(kind, message string, attrs ...slog.Attr)
}

// Attempt is a client's attempt to authenticate, or to write to a stream.
type Attempt struct {
	Credential, From string // the Authorization header, and the client's address
	Caller, Stream   string // Stream is "" for the check of the credential
}
