package aofcmd

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/follow"
)

// checkFollowArgs refuses the flags and arguments that have no meaning with --follow.
func checkFollowArgs(flags *pflag.FlagSet, args []string) (err error) {
	for _, name := range []string{
		"delimiter", "null", "length-prefixed", "format", "event-time", "whole", "skip", "expect-next", "json",
		"type", "header",
	} {
		if flags.Changed(name) {
			return usagef("omit it", "--%s cannot be used with --follow, which appends lines as they are written", name)
		}
	}
	if len(args) != 2 || args[1] == "-" {
		return usagef("for example: aof append web1 /var/log/web.log --follow", "--follow requires exactly one file")
	}
	return nil
}

// followFile appends the lines that are written to a file, until ctx ends.
func (a *app) followFile(ctx context.Context, stream, path, state string) error {
	if err := checkAppendedName(stream); err != nil {
		return err
	}
	info, err := os.Stat(path)
	switch {
	case err == nil && !info.Mode().IsRegular():
		return usagef("pipe it: `tail -F FILE | aof append STREAM`",
			"%s is not a regular file, so --follow could not resume reading it", path)
	case errors.Is(err, fs.ErrNotExist) && strings.ContainsAny(path, "*?["):
		return usagef("run one command for each file, each with its own stream",
			"--follow requires exactly one file, and %s is a pattern", quoteName(path))
	}
	store := newFollowedStore(a, stream, path)
	defer store.hangUp()
	f, err := follow.Open(ctx, follow.Options{Path: path, State: state, Stream: stream, Store: store, Notes: a.err})
	if err != nil && errors.Is(err, ctx.Err()) { // It was ended while it waited for the disk.
		return nil
	}
	if err != nil {
		return stateFailure(path, err)
	}
	defer f.Close()
	return stateFailure(path, f.Run(ctx))
}

// stateFailure gives a trouble with the state file of a log its exit code and its advice. Other errors stay.
func stateFailure(log string, err error) error {
	var e *follow.StateError
	if !errors.As(err, &e) {
		return err
	}
	switch e.Problem {
	case follow.InUse:
		return &failure{
			code: exitUnavailable, err: err,
			what: e.Path + " is in use by another `aof append --follow`",
			do:   "stop that command, or use another --state file to send the lines to a second stream",
		}
	case follow.Damaged:
		return &failure{
			code: exitDamage, err: err, what: e.Path + " does not contain a valid position in " + log + ": " + plain(e.Err),
			do: "empty it to resume from the last records of the stream. " +
				"If you remove it, all of " + log + " is sent again",
		}
	case follow.OtherStream:
		return usagef("use a separate --state file for each stream",
			"%s records the progress of sending %s to stream %s", e.Path, log, quoteName(e.Stream))
	}
	return &failure{
		code: classify(e.Err).code, err: err, what: "the position in " + log + " cannot be saved: " + plain(e.Err),
		do: "specify a writable file with --state",
	}
}

// followedStore is the follow.Store of the command. If no program serves the store, each call opens and closes it.
type followedStore struct {
	app         *app
	stream, log string
	far         *farTarget // the stream in the program that has the store open, as long as that answers
}

func newFollowedStore(a *app, stream, log string) *followedStore {
	a.lockWait, a.retains = 0, true // The follower does all the waiting.
	return &followedStore{app: a, stream: stream, log: log}
}

// Use implements follow.Store. The app writes its notes to app.err, so that is replaced during the call. nearOrFar
// either runs use on a store that it opens, or returns the served stream without running use.
func (s *followedStore) Use(ctx context.Context, notes io.Writer, use func(follow.Stream) error) (err error) {
	stderr := s.app.err
	s.app.err = notes
	defer func() { s.app.err = stderr }()
	if s.far != nil && s.far.look(ctx) != nil { // Another program may have the store by now, with other terms.
		s.hangUp()
	}
	if s.far == nil {
		s.far, err = s.app.nearOrFar(ctx, s.stream, 0, func(near target) error { return use(followedStream{near}) })
	}
	if s.far != nil {
		if err = use(followedStream{s.far}); err != nil && !errors.Is(err, aof.ErrMismatch) {
			s.hangUp()
		}
	}
	return err
}

// Explain implements follow.Store.
func (s *followedStore) Explain(err error) (string, follow.Failure) {
	f := classify(stateFailure(s.log, err))
	switch f.code {
	case exitIO:
		return f.what, follow.DiskFailure
	case exitUsage:
		return f.what, follow.UsageFailure
	}
	return f.what, follow.OtherFailure
}

func (s *followedStore) hangUp() {
	if s.far != nil {
		s.far.close()
		s.far = nil
	}
}

// followedStream is a target as a follow.Stream.
type followedStream struct{ to target }

// Bounds implements follow.Stream.
func (s followedStream) Bounds() (aof.Bounds, bool) { return s.to.bounds(), s.to.exists() }

// Create implements follow.Stream.
func (s followedStream) Create(ctx context.Context) error { return s.to.create(ctx) }

// Append implements follow.Stream. A line that is too long only for a proxy is not left out: it waits.
func (s followedStream) Append(ctx context.Context, b *aof.Batch) (aof.Seq, error) {
	first, err := s.to.append(ctx, b)
	switch {
	case isTooLarge(err) && len(b.Records) > 1:
		err = errors.Join(err, follow.ErrLargeBatch)
	case errors.Is(err, aof.ErrTooLarge) && int64(len(b.Records[0].Data)) > s.to.maxRecord():
		err = errors.Join(err, follow.ErrLongLine)
	}
	return first, err
}

// Reader implements follow.Stream.
func (s followedStream) Reader(ctx context.Context, from, to aof.Seq) (follow.Reader, error) {
	return s.to.reader(ctx, aof.ReaderOptions{From: from, To: to})
}

// CursorAfter implements follow.Stream.
func (s followedStream) CursorAfter(ctx context.Context, seq aof.Seq) (aof.Cursor, error) {
	return s.to.cursorAfter(ctx, seq)
}

// End implements follow.Stream.
func (s followedStream) End(ctx context.Context) (aof.Position, error) { return s.to.end(ctx) }
