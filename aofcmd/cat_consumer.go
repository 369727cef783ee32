package aofcmd

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
)

// catConsumer prints the records that a consumer has not handled, and moves its position.
func catConsumer(cmd *cobra.Command, a *app, names []string, o *catOptions) error {
	for _, name := range []string{
		"from", "to", "until", "before", "event-time", "find", "errors", "around", "cursor", "read-only", "local", "bucket",
	} {
		if cmd.Flags().Changed(name) {
			return usagef("omit it", "--%s cannot be used with --consumer", name)
		}
	}
	if o.last.value != 0 || o.after.cursor != (aof.Cursor{}) {
		return usagef("use --last 0, --since, or --after with a cursor of several streams",
			"a consumer cannot start at a record of one stream")
	}
	ask := aof.ConsumerOptions{
		Names: names, Types: aof.Types(o.types...), AcceptGaps: o.keepGoing, MaxAttempts: 1,
		Start:   aof.Start{End: o.last.set, Time: o.since.at, After: o.after.position},
		OnError: func(err error) { a.note("%s", plain(err)) },
	}
	if o.inBucket {
		ask.InBucket = new(true)
	}
	if err := ask.Check(o.consumer); err != nil {
		return usagef("see `aof cat --help`", "%s", plain(err))
	}
	ctx, stop := context.WithCancel(cmd.Context())
	defer stop()
	a.out = catOutput(a.out, o, isMany(names))
	a.endless.Store(o.follow)
	p := a.printer(o)
	p.named = isMany(names)
	err := withLog(ctx, a, o.follow, func(log aof.Log) error {
		if _, own := log.(*aof.Store); own && o.follow { // it would lock out every writer
			return usagef("start `aof serve`, or omit --follow", "--consumer with --follow needs a server")
		}
		printing := &printingLog{Log: log, p: p, note: a.note, follows: o.follow, began: time.Now()}
		if err := printing.SetConsumer(ctx, o.consumer, ask); err != nil {
			return err
		}
		return aof.Consume(ctx, printing, o.consumer, ask, func(_ context.Context, d *aof.Delivery) error {
			if p.name, p.id, p.records = d.Stream, d.Position().ID, p.records+1; p.enough() {
				stop()
			}
			return outputError(p.print(d.Record))
		})
	})
	if errors.Is(err, errCaughtUp) || errors.Is(err, context.Canceled) && p.enough() {
		return nil
	}
	return explainConsumer(o.consumer, err)
}

var errCaughtUp = errors.New("the consumer has caught up")

// printingLog adapts a log to a consumer that prints.
type printingLog struct {
	aof.Log
	p       *printer
	note    noter
	follows bool
	began   time.Time
	asked   bool // Fetch has been called
	standby bool // its last result
	done    bool // no record from before began is left
}

// SetConsumer creates the consumer, but never changes an existing one: with another filter, its position would move
// past records that it has not handled.
func (l *printingLog) SetConsumer(ctx context.Context, name string, o aof.ConsumerOptions) error {
	all, err := l.Consumers(ctx)
	if err != nil {
		return err
	}
	var present []string // as in ConsumerInfo.Names
	for _, n := range o.Names {
		if !strings.HasSuffix(n, "*") {
			if _, err := l.StreamEnd(ctx, n); errors.Is(err, aof.ErrNotFound) {
				l.note("there is no stream %s yet", quoteName(n))
				continue
			}
		}
		present = append(present, n)
	}
	i := slices.IndexFunc(all, func(c aof.ConsumerInfo) bool { return c.Name == name })
	if i < 0 {
		return l.Log.SetConsumer(ctx, name, o)
	}
	c, set := all[i], func(s []string) []string { return slices.Compact(slices.Sorted(slices.Values(s))) }
	if c.Names == nil {
		c.Names = []string{"*"}
	}
	if !slices.Equal(set(present), set(c.Names)) || !slices.Equal(set(o.Types.List()), set(c.Types.List())) ||
		o.AcceptGaps && !c.AcceptGaps || o.InBucket != nil && !c.InBucket {
		return usagef("see `aof consumer ls --json`, or use another name",
			"consumer %s exists with other streams, types or settings", quoteName(name))
	}
	return nil
}

// Fetch ends the consumer once it has caught up, unless it follows.
func (l *printingLog) Fetch(ctx context.Context, sn aof.Session) (aof.Fetched, error) {
	if l.done {
		return aof.Fetched{}, errCaughtUp
	}
	if sn.Options = 0; !l.asked || !l.follows && !l.standby { // SetConsumer has compared the options
		sn.Wait, l.asked = time.Millisecond, true
	} else if !l.follows {
		sn.Wait = time.Second
	}
	got, err := l.Log.Fetch(ctx, sn)
	if got.Standby && !l.standby {
		l.note("another process runs this consumer, so this one waits to take over")
	}
	switch l.standby = got.Standby; {
	case err != nil, l.follows, got.Standby:
	case got.From == got.To:
		err = errCaughtUp
	default:
		n := len(got.Records)
		l.done = (n == 0 || got.Records[n-1].Time.After(l.began)) && !got.More
	}
	return got, err
}

// Commit stores the position only after the records before it have been written.
func (l *printingLog) Commit(ctx context.Context, c *aof.Commit) (aof.Receipt, error) {
	if err := l.p.w.Flush(); err != nil {
		return aof.Receipt{}, outputError(err)
	}
	return l.Log.Commit(ctx, c)
}
