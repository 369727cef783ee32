package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

func statusCommand(a *app) *cobra.Command {
	return a.jsonFlag(&cobra.Command{
		Use:   "status",
		Short: "Show the health of a running store, and fail if a problem is urgent",
		Long: `Print one screen of aof top and exit. With --server URL,URL it shows the leader of the pair.

The exit code is 0 if no health check is urgent, 1 if one is, and 4 if the server cannot be
reached or rejects the token. If no program is serving a local store, the health checks cannot
run: status prints the report of aof info instead and exits with 4 (3 if there is no store).

With --json it prints the response of GET /v1/store, or nothing if there is no server. The
failed health checks are in "findings".`,
		Example: "  aof status\n  aof status --server https://logs.example:4637 --json | jq .findings",
		Args:    arguments(0, 0, "no argument"),
		RunE:    func(cmd *cobra.Command, _ []string) error { return status(cmd.Context(), a) },
	})
}

func status(ctx context.Context, a *app) error {
	o, s, err := firstLook(ctx, a)
	switch {
	case errors.Is(err, errNotServed) && pairName(a.dir) != "":
		return err // a follower's directory holds no store, and a former leader's may be out of date
	case errors.Is(err, errNotServed) && a.json:
		return cmp.Or(a.withView(ctx, func(*aof.View) error { return nil }), err)
	case errors.Is(err, errNotServed):
		return cmp.Or(a.at.useView(ctx, ofLimits, func(v *aof.View) error { return a.infoStore(ctx, v) }), err)
	case err != nil:
		return err
	}
	o.client.CloseIdleConnections()
	err = a.report(&s.now, s.draw)
	if i := slices.IndexFunc(s.now.Findings, func(f wire.Finding) bool { return f.Urgent }); i >= 0 {
		f := s.now.Findings[i]
		return &failure{code: exitDamage, what: "a health check is urgent: " + f.What, do: f.Do}
	}
	return err
}
