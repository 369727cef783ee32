package aofcmd

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

func takeCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "promote",
		Aliases: []string{"take"},
		Short:   "Make the server that follows take over at once",
		Long: `Make the aof serve that follows take over now, instead of when the lease has run out. It is
for somebody who knows that the leader is gone. While the bucket shows signs of life of the
leader, it refuses with exit code 4. To hand over from a leader that lives, stop that one.

Run it on the machine that follows, or name that machine alone with --server: then it needs
the right admin. Records that the bucket did not have stay on the disk of the former leader.

With --json, from is absent if the machine has led before:
  {"leader":"logs-2","from":"logs-1"}`,
		Example: "  aof promote\n  aof promote --server https://logs-2.example:4637",
		Args:    arguments(0, 0, "no argument"),
		RunE:    func(cmd *cobra.Command, _ []string) error { return take(cmd.Context(), a) },
	}
	return a.jsonFlag(cmd)
}

type takeReport struct {
	Leader string `json:"leader"`
	From   string `json:"from,omitempty"`
}

func take(ctx context.Context, a *app) error {
	a.writes = true
	switch {
	case a.pair.servers != "":
		return usagef("give --server the address of the one that follows", "only one machine can take over")
	case a.server != nil:
		return a.atServer(ctx)
	case a.open == nil:
		return a.elsewhere(ctx, &failure{
			code: exitUnavailable, what: "no server runs in " + a.dir,
			do: "start `aof serve` there with the bucket and the lease of the pair" + runAgain,
		})
	case a.open.Options().Lease == 0:
		return usagef("start it with --lease: see docs/server/failover.md", "this server has no lease, and is no machine of a pair")
	}
	before := a.open.Turn()
	if wire.RoleOf(&before) != wire.RoleFollows {
		return a.report(takeReport{Leader: before.Leader}, func(w io.Writer) {
			fmt.Fprintf(w, "%s leads already\n", before.Leader)
		})
	}
	if err := a.open.Take(ctx); err != nil {
		return takeFailure(err, &before)
	}
	r := takeReport{Leader: a.open.Options().Name, From: before.Leader}
	return a.report(r, func(w io.Writer) { fmt.Fprintf(w, "%s has taken over from %s\n", r.Leader, r.From) })
}

func takeFailure(err error, t *aof.Turn) error {
	f := classify(err)
	if f.code != exitUnavailable {
		return err
	}
	why := plain(err)
	if _, rest, found := strings.Cut(why, plain(aof.ErrFenced)+": "); found {
		why = rest
	}
	return &failure{
		code: exitUnavailable, err: err, what: "this machine has not taken over: " + why,
		do: "if " + t.Leader + " lives, stop it: that hands over. `aof top` says whether this machine could take over",
	}
}
