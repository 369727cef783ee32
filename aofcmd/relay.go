package aofcmd

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"io/fs"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/settings"
	"github.com/aof2/aof/internal/wire"
)

// A verb that needs the store for itself runs where the store is open: beside this program, or where --server says. So there is one of each verb, which
// does and prints the same in both cases. The verbs append and cat go another way: see remote.go.

// ranElsewhere is the exit code of a verb that another program ran, and that has said everything there is to say.
type ranElsewhere struct{ code int }

func (*ranElsewhere) Error() string { return "the command ran in the program that has the store open" }

func (d atDirectory) forward(ctx context.Context, unserved error) error {
	r := d.newRelay(ctx)
	code, err := aofhttp.RunLocal(ctx, r.command())
	var refused *aofhttp.Problem
	switch {
	case ctx.Err() != nil || errors.Is(err, fs.ErrPermission):
	case comesBack(err), errors.As(err, &refused) && refused.Kind == "no-route":
		return unserved
	}
	return r.end(code, err)
}

func (s atServer) forward(ctx context.Context, _ error) error {
	r := s.newRelay(ctx)
	return s.patiently(ctx, func() error {
		if err := findLeader(ctx, s.app); err != nil {
			return err
		}
		switch code, err := aofhttp.RunAt(ctx, s.server, s.secret, r.command()); {
		case err == nil || ctx.Err() != nil || errors.As(err, new(*aofhttp.LostError)) || errors.As(err, new(*outputFailure)):
			return r.end(code, err)
		case comesBack(err):
			return awayError{s.explainServer(err)}
		default:
			return s.explainServer(err)
		}
	})
}

// comesBack reports whether a server that could not be asked may only be on its way back. Nothing has happened then.
func comesBack(err error) bool {
	var refused *aofhttp.Problem
	if errors.As(err, &refused) {
		return refused.Retry
	}
	return err != nil && !errors.As(err, new(*aofhttp.LostError)) && !errors.As(err, new(*outputFailure)) && !errors.Is(err, aofhttp.ErrOneWay) &&
		!errors.As(err, new(*tls.CertificateVerificationError))
}

// askProgram runs a verb that only looks in the program that has the store open, which alone knows what it was opened with. asked is false if no
// program answers: then the verb looks by itself.
func (a *app) askProgram(ctx context.Context) (asked bool, err error) {
	if a.open != nil || a.server != nil {
		return false, nil
	}
	err = a.at.forward(ctx, aof.ErrLocked)
	asked = errors.As(err, new(*ranElsewhere)) || errors.As(err, new(*failure)) || readerLeft(err)
	return asked, err
}

// relay is the end of a command that runs elsewhere: what it prints is printed here.
type relay struct {
	*app
	ctx      context.Context //nolint:containedctx // of the run of the verb
	progress *progress
	news     string // how far the verb had come when something was heard of it
}

func (a *app) newRelay(ctx context.Context) *relay {
	return &relay{app: a, ctx: ctx, progress: a.newProgress()}
}

func (r *relay) command() *aofhttp.Command {
	args := withoutFlags(r.args, "--lock-wait") // the waiting is done here
	return &aofhttp.Command{
		Args: slices.Insert(args, endOfFlags(args), r.dates...), Dir: r.at.where(), Zone: zoneName(), Out: writerFunc(r.print), Err: writerFunc(r.tell),
		News:    func(text string) { r.news = text; r.progress.show("%s", text) },
		Current: r.pair.servers != "" && !r.writes,
	}
}

type writerFunc func([]byte) (int, error)

// Write implements io.Writer.
func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

// print prints a part of the result. A change that was made is no failure because its report cannot be written: see app.report.
func (r *relay) print(b []byte) (int, error) {
	r.progress.done()
	n, err := r.out.Write(b)
	if err != nil && r.writes && !r.archive {
		r.noteUnwritten(err, b)
		return len(b), nil
	}
	return n, outputError(err)
}

// tell prints notes and errors. Where the reader of the result has gone, the verb was ended for that, and there is nothing to tell.
func (r *relay) tell(b []byte) (int, error) {
	if readerLeft(context.Cause(r.ctx)) {
		return len(b), nil
	}
	r.progress.done()
	n, err := r.err.Write(b)
	return n, outputError(err)
}

// end is how the verb ended, or what is known of it.
func (r *relay) end(code int, err error) error {
	r.progress.done()
	var lost *aofhttp.LostError
	switch cause := context.Cause(r.ctx); {
	case readerLeft(cause):
		return cause
	case errors.As(err, &lost):
		return r.lost(lost)
	case err != nil:
		return err
	}
	if number, stopped := signalOf(r.ctx); stopped && code > exitSignal {
		code = exitSignal + int(number)
	}
	return &ranElsewhere{code}
}

// lost says what is known of a verb of which nothing more is heard.
func (r *relay) lost(err *aofhttp.LostError) error {
	f := &failure{
		code: exitUnavailable, err: err, what: err.Error(),
		do: "the output is correct but may be incomplete: run the same command again",
	}
	switch {
	case r.archive:
		f.do = "there is no backup: run the same command again"
	case r.writes:
		f.do = "check the result with `aof ls` and `aof info` before you repeat it"
	}
	if r.news != "" {
		f.what += ". Last progress: " + r.news
	}
	return f
}

// endWait is how long a verb that ends by itself may go on when the program that runs it is about to end.
const endWait = 10 * time.Second

// endError is why the program that runs a verb ends it.
type endError struct {
	why  string
	when string // to go on
}

func (e *endError) Error() string { return e.why }

// Is matches context.Canceled, as for signalError.
func (e *endError) Is(target error) bool { return target == context.Canceled }

// errEnds is why a verb ends when that program does.
var errEnds = &endError{"the program that has the store open is shutting down", "after it has restarted"}

// interruption is why the context of a command has ended, for the context of its verb.
func interruption(ctx context.Context) error {
	var refused *aofhttp.Problem
	if errors.As(context.Cause(ctx), &refused) {
		if refused.Kind == "not-leader" {
			return &endError{refused.Detail, "on the other machine"}
		}
		return &endError{refused.Detail, "with a token that has this permission"}
	}
	return &signalError{syscall.SIGINT}
}

// obey runs a verb for somebody who typed it elsewhere. home is the directory of the store.
func obey(ctx context.Context, store *aof.Store, home string, turns viewTurns, c *aofhttp.Command) int {
	obeyed, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, func() { cancel(interruption(ctx)) })()
	a := &app{
		in: eof{}, out: c.Out, err: c.Err, dir: c.Dir, open: store, home: home, caller: c.Caller, next: c.Input, news: c.News, hold: c.Hold, follows: c.Follow, kept: c.Kept, rest: c.Rest,
		clock:    clock{relayed: true, theirs: c.Zone},
		settings: settingsOf(store),
	}
	if c.Caller != nil {
		a.views = turns
	}
	var watch sync.WaitGroup
	watch.Go(func() {
		select {
		case <-c.Ending:
			a.endBy(obeyed, cancel)
		case <-obeyed.Done():
		}
	})
	defer watch.Wait()
	defer cancel(nil)
	return a.execute(obeyed, c.Args)
}

// endBy ends a verb because the program does: at once if it would go on for ever.
func (a *app) endBy(ctx context.Context, cancel context.CancelCauseFunc) {
	if !a.endless.Load() {
		t := time.NewTimer(endWait)
		defer t.Stop()
		select {
		case <-t.C:
		case <-ctx.Done():
		}
	}
	cancel(errEnds)
}

// settingsOf are those that a program has opened its store with, as far as verbs ask for them.
func settingsOf(store *aof.Store) *settings.Effective {
	o := settings.Values{Options: store.Options()}
	if o.Cold != nil {
		o.Bucket = "the bucket of the program"
	}
	return &settings.Effective{Given: o, Applied: o}
}

// limitsNamed are the settings of the program that has the store open, with the limits that the command line names, if it names any.
func (a *app) limitsNamed() (s settings.Values, named bool) {
	s = a.settings.Given
	named = a.flags.OverrideLimits(&s)
	return s, named
}

// useStore leaves the store open.
func (p atProgram) useStore(_ context.Context, _ bool, use func(*aof.Store) error, _ onLocked) error {
	if p.newBucket {
		return usagef("configure the new bucket and restart the program. Then run `aof upload --adopt`, "+
			"even if the bucket is empty", "a running program cannot change its bucket")
	}
	if t := p.open.Turn(); p.writes && wire.RoleOf(&t) != wire.RoleLeads {
		return notHere(t)
	}
	p.noteUnused()
	if p.told != nil {
		defer p.open.OnEvent(p.told)()
	}
	return use(p.open)
}

// noteUnused tells once of the settings on the command line, which have no effect on a store that is open.
func (a *app) noteUnused() {
	for _, f := range a.flags.Given() {
		if !a.unused && !(a.limits && f.Setting.IsLimit()) {
			a.note("--%s has no effect: the program that has the store open uses its own settings", f.Setting.Flag())
		}
	}
	a.unused = true
}

// eof is the stdin of whoever has none.
type eof struct{}

func (eof) Read([]byte) (int, error) { return 0, io.EOF }
