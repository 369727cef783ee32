package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	senders "github.com/aof2/aof/internal/sent"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/wire"
	"github.com/aof2/aof/object"
)

// The verb send reads one view of the store after another, and so never takes its lock.

const (
	sendIdle       = 30 * time.Second // between two requests if nothing is appended: the server may have been restored
	sendFirstPause = time.Second      // after a failure; it doubles up to sendIdle
)

// sendWait is how long one attempt waits for a server that is away. Tests have less time.
var sendWait = 10 * time.Second

// errSendStopped ends the verb after somebody has run it with --stop.
var errSendStopped = errors.New("sending was stopped")

// sender is one run of the verb send.
type sender struct {
	app     *app
	url     string
	once    bool
	options aofclient.SendOptions

	far      *app // knows the server and the token, for messages
	client   *aofclient.Client
	progress *progress
	report   sendReport
	begun    bool            // Send has been called
	reached  bool            // it has worked
	stopped  int             // streams that the last call could not send to their end
	failing  string          // the failure that was told last; "" if the last attempt has worked
	damage   []aof.Damage    // in the last view
	told     map[string]bool // notes that are not repeated
}

type sendReport struct {
	Server  string              `json:"server"`
	Records uint64              `json:"records"`
	Bytes   uint64              `json:"bytes"`
	Seconds float64             `json:"seconds"`
	Gaps    []wire.SendsGap     `json:"gaps,omitempty"`
	Parted  []wire.SendsParting `json:"parted,omitempty"`
}

func (r *sendReport) far() string {
	return fmt.Sprintf("sent %s, %s, to %s", plural(r.Records, "record"), sizeText(int64(r.Bytes)), r.Server)
}

func (s *sender) run(ctx context.Context, names []string) error {
	if err := s.choose(names); err != nil {
		return err
	}
	e, err := s.app.settle(false)
	if err != nil {
		return err
	}
	o := &aofclient.Options{TokenFunc: s.token, FirstWait: sendWait, MostWait: sendWait}
	if s.client, err = aofclient.New(s.url, o); err != nil {
		return err
	}
	defer func() { _ = s.client.Close() }() // which never fails
	start := time.Now()
	s.progress, s.report.Server, s.options.Progress = s.app.newProgress(), s.url, s.hear
	if e.Given.Bucket == "" { // withBucket would take a server that is away for a bucket that is not named
		err = s.repeat(ctx, nil)
	} else {
		err = withBucket(ctx, e.Given.Bucket, func(bucket object.Store) error { return s.repeat(ctx, bucket) })
	}
	s.progress.done()
	s.report.Seconds = time.Since(start).Seconds()
	all := "; it has everything"
	switch {
	case errors.Is(err, errSendStopped):
		all = "; sending was stopped with `aof send --stop`"
	case err != nil && (ctx.Err() != nil || s.report.Records > 0):
		return &stoppedError{far: s.report.far(), do: "run the same command again to continue", err: err}
	case err != nil:
		return err
	}
	s.app.writes = true
	return s.app.report(s.report, func(w io.Writer) { fmt.Fprintln(w, s.report.far()+all) })
}

// repeat sends one view after another.
func (s *sender) repeat(ctx context.Context, bucket object.Store) error {
	for pause := time.Duration(0); ; {
		start, was := time.Now(), lastWrite(s.app.dir)
		var look time.Duration
		err := s.app.view(ctx, bucket, func(v *aof.View) error {
			look = time.Since(start)
			return s.send(ctx, v)
		})
		idle, rest := sendIdle, max(followPause, followShare*look)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, aof.ErrStale), errors.Is(err, aof.ErrTrimmed): // the program has moved on meanwhile
			idle = rest
		case s.once || s.ends(err):
			return s.explain(err)
		case err != nil:
			pause = min(max(2*pause, sendFirstPause), sendIdle)
			idle, rest = pause, pause
			s.failed(err)
		default:
			pause = 0
			s.worked()
		}
		waiting, done := context.WithTimeout(ctx, max(idle, rest))
		_ = written(waiting, s.app.dir, was, rest) // after either end, the next view is due
		done()
	}
}

// send sends all that a view has.
func (s *sender) send(ctx context.Context, v *aof.View) error {
	if s.doubts(v) {
		return aof.ErrStale
	}
	if s.begun && s.isStopped(v) { // or Send would make the store send again
		return errSendStopped
	}
	if !s.begun {
		if err := s.greet(v); err != nil {
			return err
		}
	}
	s.begun = true
	p, err := s.client.Send(ctx, v, &s.options)
	s.hear(p)
	s.report.Records, s.report.Bytes = s.report.Records+p.Records, s.report.Bytes+p.Bytes
	if s.stopped = 0; len(p.Stopped) > 0 && errors.Is(err, p.Stopped[0].Err) {
		s.stopped = len(p.Stopped)
	}
	switch {
	case errors.Is(err, aof.ErrNotFound) && s.isStopped(v):
		return errSendStopped
	case s.stopped > 0 && !s.once:
		return nil // the other streams go on
	}
	return err
}

// doubts reports whether a view has damage that the one before did not have. A program that moves files quickly can
// make a view see damage where there is none, and the server would take that for a gap.
func (s *sender) doubts(v *aof.View) bool {
	was := s.damage
	s.damage = v.Recovery().Damage
	return len(s.damage) > 0 && !slices.Equal(s.damage, was)
}

func (s *sender) isStopped(v *aof.View) bool {
	servers, err := v.Sending().Servers()
	return err == nil && !slices.ContainsFunc(servers, func(to aof.SendState) bool { return to.Server == s.url })
}

// hear shows the progress of one call of Send, and notes what is new in it.
func (s *sender) hear(p aofclient.SendProgress) {
	s.progress.show("send: %s so far", plural(s.report.Records+p.Records, "record"))
	for _, g := range p.Gaps {
		if gap := (wire.SendsGap{Stream: g.Stream, First: g.First, Last: g.Last}); s.tell(gapText(gap)) {
			s.report.Gaps = append(s.report.Gaps, gap)
		}
	}
	for _, one := range p.Parted {
		if parted := (wire.SendsParting{Stream: one.Stream, After: one.After, Into: one.Into}); s.tell(partingText(parted)) {
			s.report.Parted = append(s.report.Parted, parted)
		}
	}
	for _, stop := range p.Stopped {
		s.tell(fmt.Sprintf("%s is not sent from seq %d on: %s", quoteName(stop.Stream), stop.Next, plain(stop.Err)))
	}
}

// tell prints a note unless it has been printed.
func (s *sender) tell(note string) (isNew bool) {
	if s.told[note] {
		return false
	}
	s.told[note] = true
	s.progress.done()
	s.app.note("%s", note)
	return true
}

// ends reports whether an error ends a verb that would go on for ever. A refusal does so only before anything has
// worked: then somebody is likely to be there, and has made a mistake.
func (s *sender) ends(err error) bool {
	answer, answered := errors.AsType[*aofclient.AnswerError](err)
	refused := answered && answer.Kind != "" && answer.Status < http.StatusInternalServerError &&
		answer.Status != http.StatusTooManyRequests
	return errors.Is(err, errSendStopped) || err != nil && !s.begun || isItself(err) || !s.reached && refused
}

// isItself reports whether Send has found that the server is no place for the store, without being refused.
func isItself(err error) bool {
	return errors.Is(err, aof.ErrInvalid) && !errors.As(err, new(*aofclient.AnswerError))
}

func (s *sender) explain(err error) error {
	answer, answered := errors.AsType[*aofclient.AnswerError](err)
	switch {
	case s.stopped > 0 && err != nil:
		what := fmt.Sprintf("%s not sent completely: see the notes above", isAre(uint64(s.stopped), "stream"))
		do := "raise the server's limits, or discard the record here with `aof trim`"
		if answered && answer.Kind == "forbidden" {
			do = "check --prefix, or grant the permission on the server: `aof token change NAME --allow GRANT`"
		} else if errors.Is(err, senders.ErrCursorLost) {
			do = "restore the server from a backup. To accept duplicates instead, send again after `" +
				commandFor("send --stop", s.url) + "`"
		}
		return &failure{code: classify((&remote{app: s.far}).explain("", err)).code, what: what, do: do}
	case errors.Is(err, cold.ErrUnavailable) && s.app.settings.Given.Bucket == "": // the bucket of this store
		return withoutBucket(err)
	case errors.Is(err, cold.ErrUnavailable):
		return err
	case answered && answer.Kind == "full":
		what := s.url + " is full"
		if full, is := errors.AsType[*aof.FullError](err); is {
			what += strings.TrimPrefix(fullText(full), "the store is full")
		}
		return &failure{code: exitIO, what: what, do: "free space on the server, and do not trim anything here" + runAgain}
	case answered && answer.Status == http.StatusNotFound && answer.Kind == "invalid": // it lacks the routes
		do := "if the URL is wrong, for example because it ends in a path, run `" + commandFor("send --stop", s.url) + "`"
		return &failure{code: exitUnavailable, what: s.url + ": " + answer.Detail, do: do}
	case errors.Is(err, senders.ErrNotInBucket):
		_, why, _ := strings.Cut(err.Error(), senders.ErrNotInBucket.Error())
		what := s.url + " has the records, but its bucket does not" + why
		return &failure{code: exitUnavailable, what: what, do: "run `aof info` on the server for details about its bucket"}
	case isItself(err):
		do := "use another server. If `aof info` still lists this one, run `" + commandFor("send --stop", s.url) + "`"
		return &failure{code: exitUsage, what: strings.TrimPrefix(plain(err), "invalid: "), do: do}
	}
	return (&remote{app: s.far}).explain("", err)
}

func (s *sender) failed(err error) {
	f := classify(s.explain(err))
	away := errors.Is(err, aof.ErrUnavailable)
	if s.failing == "" || !away && s.failing != f.what { // the reasons of one outage are many
		s.progress.done()
		s.app.note("%s. The records are kept, and sending will be retried", f.what)
		s.failing = f.what
	}
}

func (s *sender) worked() {
	s.progress.done()
	all := "everything"
	if s.stopped > 0 {
		all = "all other streams"
	}
	switch {
	case s.failing != "":
		s.app.note("%s has %s again", s.url, all)
	case !s.reached:
		s.app.note("%s has %s; new records are sent until you stop this command", s.url, all)
	}
	s.reached, s.failing = true, ""
}
