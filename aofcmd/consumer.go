package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/wire"
)

const consumerLong = `List, reset or remove consumers. A consumer has a name, a filter and a stored position. Programs
create one with aof.Consume, over HTTP, or with aof cat --consumer. A Kafka group appears as
kafka:GROUP, and can be reset or removed while it has no members.

  ls          shows each consumer's lag: the age of its oldest unhandled record
  reset NAME  moves its position, with one of --beginning, --end, --since and --continue
  rm NAME     removes it, with its position and its hold on retention

A consumer stops if records are trimmed before it has handled them. reset --continue lets it go
on with the remaining ones. After a reset to an earlier position, records are handled again, and
the handler's appends are repeated.

With --json, ls prints one object for each consumer:
  {"name":"mailer","names":["account-*"],"in_bucket":false,"hold":false,"accept_gaps":false,
   "position":"...","moved":"2026-01-02T03:04:05Z","active":true,"lag_seconds":0,"stalled":false,"gaps":0}`

const consumerExample = `  aof consumer ls
  aof consumer reset mailer --since 2h
  aof consumer rm mailer`

func consumerCommand(a *app) *cobra.Command {
	var since moment
	var beginning, end, goOn bool
	cmd := &cobra.Command{
		Use:       "consumer ls | reset NAME | rm NAME",
		Short:     "List, reset or remove consumers",
		Long:      consumerLong,
		Example:   consumerExample,
		Args:      arguments(1, 2, "ls, reset NAME or rm NAME"),
		ValidArgs: []string{"ls", "reset", "rm"},
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, action := cmd.Context(), args[0]
			places := given([]string{"--beginning", "--end", "--since", "--continue"}, beginning, end, since.set, goOn)
			switch {
			case !slices.Contains(cmd.ValidArgs, action) || (action == "ls") != (len(args) == 1):
				return usagef("see `aof consumer --help`", "aof consumer takes ls, reset NAME or rm NAME")
			case action == "reset" && len(places) != 1:
				return usagef("see `aof consumer --help`", "reset needs one of --beginning, --end, --since and --continue")
			case action != "reset" && len(places) > 0:
				return usagef("omit it", "%s is only for aof consumer reset", places[0])
			case action == "ls":
				return withLog(ctx, a, false, func(log aof.Log) error { return listConsumers(ctx, a, log) })
			}
			name, done := args[1], map[string]string{"reset": "reset", "rm": "removed"}[action]
			err := withLog(ctx, a, false, func(log aof.Log) error {
				if action == "rm" {
					return log.DeleteConsumer(ctx, name)
				}
				return resetConsumer(ctx, log, name, aof.Start{End: end, Time: since.at}, goOn)
			})
			if err != nil {
				return explainConsumer(name, err)
			}
			return a.report(map[string]any{"name": name, done: true}, func(w io.Writer) {
				fmt.Fprintf(w, "consumer %s: %s\n", quoteName(name), done)
			})
		},
	}
	f := cmd.Flags()
	f.BoolVar(&beginning, "beginning", false, "reset to the oldest record")
	f.BoolVar(&end, "end", false, "reset to the end, skipping all unhandled records")
	f.Var(&since, "since", "reset to the first record accepted at this time or later")
	f.BoolVar(&goOn, "continue", false, "keep the position, and accept the loss of trimmed records")
	return a.jsonFlag(a.changeFlags(cmd))
}

// withLog calls use with the store, or with a client of the program that has it open. waits makes that client wait for
// a server that restarts.
func withLog(ctx context.Context, a *app, waits bool, use func(aof.Log) error) error {
	if a.open != nil { // the routes check the permissions
		return usagef("use the routes below /v1/consumers", "this cannot be forwarded to a server as a command")
	}
	var result error
	beside, err := a.withStoreOr(ctx, false, func(s *aof.Store) error { return use(s) }, func() error {
		s, err := a.connect(ctx, "", waits)
		if err != nil {
			return err
		}
		defer s.close()
		result = s.explain("", use(s.client))
		return nil
	})
	if beside {
		return result
	}
	return err
}

func resetConsumer(ctx context.Context, log aof.Log, name string, to aof.Start, inPlace bool) error {
	if inPlace {
		all, err := log.Consumers(ctx)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(all, func(c aof.ConsumerInfo) bool { return c.Name == name })
		if i < 0 {
			return fmt.Errorf("%w: consumer %q", aof.ErrNotFound, name)
		} else if all[i].Err == nil { // it may move on, and would then be put back
			return usagef("omit the reset", "consumer %s has not stopped", quoteName(name))
		}
		to.After = all[i].Position
	}
	return log.ResetConsumer(ctx, name, to)
}

func listConsumers(ctx context.Context, a *app, log aof.Log) error {
	infos, err := log.Consumers(ctx)
	if err != nil {
		return err
	}
	rows := []string{"NAME\tSTATE\t>LAG\t>GAPS\tHOLD\tSTREAMS"}
	for _, c := range wire.OfConsumers(infos) {
		if a.json {
			if err := a.report(c, nil); err != nil {
				return err
			}
		}
		state, lag, streams := map[bool]string{true: "active", false: "not running"}[c.Active], "0", "*"
		if c.Stopped != "" {
			state = "stopped: " + c.Stopped
		} else if c.Stalled {
			state += ", stalled"
		}
		if c.LagSeconds > 0 {
			lag = wire.Ago(time.Duration(c.LagSeconds * float64(time.Second)))
		}
		if c.Names != nil {
			streams = cmp.Or(human.Visible(strings.Join(c.Names, " ")), "(none yet)")
		}
		if len(c.Types) > 0 {
			streams += fmt.Sprintf(", types %q", c.Types)
		}
		hold := map[bool]string{true: "yes", false: "no"}[c.Hold]
		rows = append(rows, fmt.Sprintf("%s\t%s\t%s\t%d\t%s\t%s", quoteName(c.Name), state, lag, c.Gaps, hold, streams))
	}
	if len(infos) == 0 {
		a.note("there are no consumers")
	} else if !a.json {
		table(a.out, rows...)
	}
	return nil
}

// explainConsumer adds the remedy to an error about a consumer.
func explainConsumer(name string, err error) error {
	reset := "`" + human.Command("consumer reset", []string{name})
	switch {
	case errors.As(err, new(*failure)):
	case errors.Is(err, aof.ErrNotFound) && strings.Contains(err.Error(), "consumer "):
		what := "there is no consumer " + quoteName(name)
		return &failure{code: exitNotFound, err: err, what: what, do: "run `aof consumer ls`"}
	case errors.Is(err, aof.ErrTrimmed):
		return &failure{code: exitDamage, err: err, what: plain(err), do: "run " + reset + " --continue`"}
	case errors.Is(err, aof.ErrTooMany):
		return &failure{code: exitUnavailable, err: err, what: plain(err), do: "run `aof consumer ls`"}
	}
	return err
}
