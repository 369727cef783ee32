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
		Use:   "promote",
		Short: "Make the follower the leader immediately",
		Long: `Make the follower the leader now, without waiting for the lease to expire. Use it only when you
know that the leader is down. If the bucket shows that the leader is still active, promote exits
with 4. For a planned handover, stop the leader instead.

Run it on the follower, or give --server only the follower's URL and use a token with the admin
permission. Records that were not uploaded are rolled back, and stay on the old leader's disk.

With --json, from is absent if this machine was already the leader:
  {"leader":"logs-2","from":"logs-1"}`,
		Example: "  aof promote\n  aof promote --server https://logs-2.example:4637",
		Args:    arguments(0, 0, "no arguments"),
		RunE:    func(cmd *cobra.Command, _ []string) error { return take(cmd.Context(), a) },
	}
	return a.jsonFlag(cmd)
}

type takeReport struct {
	Leader string `json:"leader"`
	From   string `json:"from,omitempty"`
}

func take(ctx context.Context, a *app) error {
	switch {
	case a.pair.servers != "":
		return usagef("give --server only the follower's URL", "only one machine can be promoted")
	case a.open == nil:
		return a.at.forward(ctx, &failure{
			code: exitUnavailable, what: "no server is running in " + a.dir,
			do: "start `aof serve` there with the bucket and the lease of the pair" + runAgain,
		})
	case a.open.Options().Lease == 0:
		return usagef("start it with --lease: see docs/server/failover.md",
			"this server has no lease, so it is not part of a failover pair")
	}
	before := a.open.Turn()
	if wire.RoleOf(&before) != wire.RoleFollows {
		return a.report(takeReport{Leader: before.Leader}, func(w io.Writer) {
			fmt.Fprintf(w, "%s is already the leader\n", before.Leader)
		})
	}
	if err := a.open.Take(ctx); err != nil {
		return takeFailure(err, &before)
	}
	r := takeReport{Leader: a.open.Options().Name, From: before.Leader}
	return a.report(r, func(w io.Writer) { fmt.Fprintf(w, "%s has replaced %s as the leader\n", r.Leader, r.From) })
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
		code: exitUnavailable, err: err, what: "this machine was not promoted: " + why,
		do: "if " + t.Leader +
			" is running, stop it to trigger a handover. `aof status` shows whether this machine can become the leader",
	}
}
