package aofcmd

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/follow"
	"github.com/aof2/aof/internal/wire"
)

// The verbs append and cat use a store that is open elsewhere as programs do: through package aofclient. The other verbs run there: see relay.go.

// remote is a store that another program has open: beside this one, or where --server says.
type remote struct {
	*app
	client *aofclient.Client
	terms  aofclient.Terms // about the stream that connect was given
	outage outage
}

// connect asks the program that has the store open for its terms. With waits, later calls wait for a server that has gone until it is back.
func (a *app) connect(ctx context.Context, name string, waits bool) (_ *remote, err error) {
	s := &remote{app: a, outage: outage{app: a}}
	// A command that writes goes to the leader, and must go on while only the lease holds.
	address, o := "unix://"+a.dir, &aofclient.Options{FirstWait: -1, MostWait: -1, StaleReads: a.writes}
	s.outage.waits = waits && a.pair.role != ""
	if a.server != nil {
		if err := a.readSecret(); err != nil { // the file may have another one by now
			return nil, err
		}
		address, o.Token, o.Logger, s.outage.waits = a.at.where(), a.secret, slog.New(&s.outage), waits
	}
	if o.RetryWait = a.lockWait; strings.Contains(address, ",") && a.server != nil {
		o.RetryWait = max(a.lockWait, time.Minute) // long enough for a failover
	}
	if s.outage.waits {
		o.MostWait, o.Logger = 0, slog.New(&s.outage)
	}
	if s.client, err = aofclient.New(address, o); err != nil { // the address has been checked
		return nil, a.explainServer(&aofhttp.Problem{Kind: "token", Detail: "the token contains a space or a line break"})
	}
	err = s.promptly(ctx, "", func(ctx context.Context) (err error) {
		s.terms, err = s.client.Terms(ctx, name)
		return err
	})
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *remote) close() { _ = s.client.Close() } // which never fails

// allows reports whether the token has a right for the stream that connect was given.
func (s *remote) allows(right aofhttp.Right) bool {
	return slices.Contains(s.terms.May, right.String())
}

// withStoreOr runs use on the store if this process can have it. Otherwise it calls reach until that has reached the program which has the store
// open, for as long as --lock-wait says. beside reports that it did.
func (a *app) withStoreOr(ctx context.Context, create bool, use func(*aof.Store) error, reach func() error) (beside bool, err error) {
	var reached error
	err = a.at.useStore(ctx, create, use, func(locked error) error {
		if locked == nil {
			reached = a.patiently(ctx, reach)
		} else if reached = reach(); errors.Is(reached, errAway) { // it is starting or ending, or has no socket
			return locked
		}
		return errBeside
	})
	if !errors.Is(err, errBeside) {
		return false, err
	}
	if reached == nil {
		a.noteUnused()
	}
	return reached == nil, reached
}

// nearOrServed runs near on the store if this process can have it, and otherwise far on a connection to the
// program that serves it. See connect for waits.
func nearOrServed(ctx context.Context, a *app, waits bool, near func(*aof.Store) error, far func(*remote) error) error {
	var s *remote
	beside, err := a.withStoreOr(ctx, false, near, func() (err error) {
		s, err = a.connect(ctx, "", waits)
		return err
	})
	if !beside {
		return err
	}
	defer s.close()
	return far(s)
}

// errBeside ends the opening of a store where the program that has it open answers.
var errBeside = errors.New("another program serves the store")

// errAway is matched by the errors that say that the program which has the store open is not reached, and may be soon. Nothing has happened.
var errAway = follow.ErrUnreachable

// awayError is such an error.
type awayError struct{ error }

// Is matches errAway.
func (awayError) Is(target error) bool { return target == errAway }

func (e awayError) Unwrap() error { return e.error }

// answerWait is how long a server may take for an answer that needs no disk. Tests have less time.
var answerWait = 30 * time.Second

// promptly asks something about a stream that a server answers at once.
func (s *remote) promptly(ctx context.Context, name string, ask func(context.Context) error) error {
	return s.within(ctx, answerWait, name, ask)
}

// within gives up a request that has no answer after a while.
func (s *remote) within(ctx context.Context, while time.Duration, name string, ask func(context.Context) error) error {
	within, end := context.WithCancel(ctx) // with a deadline, the client would wait for a server that is not there
	defer end()
	late := time.AfterFunc(while, end)
	err := ask(within)
	if !late.Stop() && err != nil && ctx.Err() == nil && !errors.Is(err, aof.ErrUnsettled) {
		return awayError{s.explainServer(errors.New("it has not responded for " + while.Round(time.Second).String()))}
	}
	return s.explain(name, err)
}

// explain is what an error of package aofclient means for whoever typed the command. Errors of the store stay as they are.
func (s *remote) explain(name string, err error) error {
	var answer *aofclient.AnswerError
	switch answered := errors.As(err, &answer); {
	case err == nil, errors.Is(err, aof.ErrUnsettled):
		return err
	case !answered && errors.Is(err, aof.ErrUnavailable):
		if comesBack(err) && !errors.Is(err, fs.ErrPermission) {
			return awayError{s.explainServer(err)}
		}
		return s.explainServer(err)
	case !answered:
		return err
	case answer.Kind == "" && answer.Status >= http.StatusInternalServerError: // a proxy does not reach it
		return awayError{s.explainServer(err)}
	case answer.Kind == "":
		return s.explainServer(err)
	case answer.Kind == "starting", answer.Kind == "closing", answer.Kind == "not-leader":
		return awayError{s.explainServer(&aofhttp.Problem{Kind: answer.Kind, Detail: answer.Detail, Retry: true})}
	case answer.Kind == "not-found" && name != "":
		return s.noStream(name)
	case answer.Kind == "internal" || errors.Unwrap(answer) != nil:
		return err
	}
	return s.explainServer(&aofhttp.Problem{Kind: answer.Kind, Detail: answer.Detail})
}

// boundsOf asks for the bounds of a stream.
func (s *remote) boundsOf(ctx context.Context, name string) (b aof.Bounds, err error) {
	err = s.promptly(ctx, name, func(ctx context.Context) (err error) {
		b, err = s.client.Stream(name).Bounds(ctx)
		return err
	})
	return b, err
}

// end is the position behind all records.
func (s *remote) end(ctx context.Context) (at aof.Position, err error) {
	err = s.promptly(ctx, "", func(ctx context.Context) (err error) {
		at, err = s.client.End(ctx)
		return err
	})
	return at, err
}

// noStream is the error for a stream that the server does not know.
func (s *remote) noStream(name string) error {
	if s.terms.Incomplete {
		return hiddenStream(s.at.where(), name)
	}
	return noStream(s.at.where(), name)
}

// isTooLarge reports whether the store or a proxy in front of it has refused records for their size.
func isTooLarge(err error) bool {
	var answer *aofclient.AnswerError
	return !errors.Is(err, aof.ErrUnsettled) &&
		(errors.Is(err, aof.ErrTooLarge) || errors.As(err, &answer) && answer.Status == http.StatusRequestEntityTooLarge)
}

// farReader reads a stream of a store that is served.
type farReader struct {
	*aofclient.Reader
	from *remote
	name string
}

func (s *remote) reader(ctx context.Context, name string, o aof.ReaderOptions) (recordReader, error) {
	r, err := s.client.Stream(name).Reader(ctx, o)
	if err != nil {
		return nil, s.explain(name, err)
	}
	return &farReader{r, s, name}, nil
}

// TryNext returns the next record if it has arrived.
func (r *farReader) TryNext() (aof.Record, error) {
	record, err := r.Reader.TryNext()
	return record, r.from.met(r.name, err)
}

// Next returns the next record.
func (r *farReader) Next(ctx context.Context) (aof.Record, error) {
	record, err := r.Reader.Next(ctx)
	return record, r.from.met(r.name, err)
}

// met explains the error of a reader. A record shows that the server answers again.
func (s *remote) met(name string, err error) error {
	if err != nil {
		return s.explain(name, err)
	}
	if s.outage.told.Load() {
		s.outage.told.Store(false)
	}
	return nil
}

// outage tells once that the server does not answer, until it does again. It is a slog.Handler, which package aofclient tells each time.
type outage struct {
	app   *app
	waits bool // the verb waits for the server
	told  atomic.Bool
}

// Enabled implements slog.Handler.
func (o *outage) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }

// Handle implements slog.Handler.
func (o *outage) Handle(_ context.Context, r slog.Record) error {
	if r.Message == wire.FollowerRefuses || r.Message == wire.TwoLead || r.Message == wire.OtherStores {
		o.app.note("%s", r.Message)
		return nil
	}
	if !o.waits || o.told.Swap(true) {
		return nil
	}
	r.Attrs(func(at slog.Attr) bool {
		if at.Key == "error" {
			o.app.note("waiting for %s to respond again: %s", o.app.at.who(), plain(errors.New(at.Value.String())))
		}
		return true
	})
	return nil
}

// WithAttrs implements slog.Handler.
func (o *outage) WithAttrs([]slog.Attr) slog.Handler { return o }

// WithGroup implements slog.Handler.
func (o *outage) WithGroup(string) slog.Handler { return o }
