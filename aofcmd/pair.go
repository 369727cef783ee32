package aofcmd

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/internal/conns"
	"github.com/aof2/aof/internal/notes"
	"github.com/aof2/aof/internal/settings"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/wire"
	"github.com/aof2/aof/object"
)

// Verbs on a store that two machines serve. Only aof serve opens the directory of such a machine: the other one may
// lead, and a verb knows neither lease nor turn.

const (
	// pairLockWait is the default of --lock-wait with several servers. It outlasts a takeover with a lease of 30 s.
	pairLockWait = 45 * time.Second
	// pairLook is how long a verb waits for the role of the server beside it, and for the head of the bucket.
	pairLook = 2 * time.Second
)

// pairing is what a verb knows of the pair that has its store.
type pairing struct {
	servers string // --server, if it names several
	role    string // of the server in the directory; "" if none of a pair has answered
	// open opens the store for aof serve with a lease.
	open func(context.Context, string, *aof.Options) (*aof.Store, error)
}

// pairName is notes.PairMachine for a directory that this user may be unable to list, and so to open as an fsys.FS.
func pairName(dir string) string {
	text, _ := os.ReadFile(filepath.Join(dir, notes.PairName)) // a directory that cannot be read is not opened either
	name, _, _ := strings.Cut(string(text), "\n")
	return name
}

// follows reports whether the verb runs in a server that follows.
func follows(a *app) bool {
	return a.open != nil && wire.RoleOf(new(a.open.Turn())) == wire.RoleFollows
}

// inspectAsFollower returns a view of the bucket for a command that runs in a follower. While a failover is deciding
// where the journal tail ends, a new view can lack records that the follower has already confirmed.
func inspectAsFollower(ctx context.Context, s *aof.Store) (*aof.View, error) {
	has := s.End()
	v, err := aof.InspectBucket(ctx, s.Options().Cold, nil)
	if err == nil && v.End().Store == has.Store && v.End().Place < has.Place {
		_ = v.Close() // it was not read
		const what = "the bucket does not show its newest records yet: a failover may be in progress"
		return nil, &failure{code: exitUnavailable, what: what, do: "wait a moment" + runAgain}
	}
	return v, err
}

// admitPair is admit for the directory of a pair. The directory of a follower has no records, or old ones. So the
// verbs that look run in its server, and those that need the leader are refused.
func admitPair(a *app, c command, cmd *cobra.Command) error {
	looks := c.runs&onFollower != 0
	if c.runs&onLeader == 0 || c.name == "promote" || cmd.Flags().Changed("file") || pairName(a.dir) == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), pairLook)
	defer cancel()
	var now wire.Now
	o := a.newOnlooker()
	defer o.client.CloseIdleConnections()
	if o.ask(ctx, "/v1/store", &now) != nil || now.Pair == nil {
		if looks {
			a.note("%s belongs to a failover pair, and no server responds there. "+
				"It may lack records or contain rolled-back ones. Use --bucket URL to read the current log", a.dir)
		}
		return nil
	}
	switch a.pair.role = now.Pair.Role; {
	case a.pair.role != wire.RoleFollows || c.name == "cat": // cat is a client of the server
		return nil
	case !looks:
		return notHere(aof.Turn{Leader: now.Pair.Leader, Address: now.Pair.Address})
	}
	return a.at.forward(cmd.Context(), stoppedPair(a.dir, "its server is shutting down"))
}

// notHere refuses a verb at a machine that takes no changes.
func notHere(t aof.Turn) error {
	do := "run this on the leader, or with --server " + cmp.Or(t.Address, "URL")
	if t.Leads {
		do = "`aof status` shows what is wrong with the bucket. Fix that" + runAgain
	}
	return &failure{code: exitUnavailable, what: wire.WhyNotHere(&t), do: "nothing was changed: " + do}
}

// stoppedPair refuses to open the directory of a pair. It matches aof.ErrLocked: a verb waits for the server, which may
// be starting, and cat reads the directory without opening it.
func stoppedPair(dir, why string) error {
	return &failure{
		code: exitUnavailable, err: aof.ErrLocked,
		what: fmt.Sprintf("%s belongs to a failover pair (%s), and no server is running there: "+
			"another machine may be the leader", dir, why),
		do: "use --server URL,URL, or start `aof serve` there with its lease. " +
			"`aof serve --lease none` dissolves the pair: see docs/server/failover.md",
	}
}

// opener returns what opens the store for a verb. For the directory of a pair, that only refuses.
func opener(ctx context.Context, a *app, bucket object.Store) func(*aof.Options) (*aof.Store, error) {
	open := func(o *aof.Options) (*aof.Store, error) { return aof.Open(ctx, a.dir, o) }
	if a.pair.open != nil {
		return func(o *aof.Options) (*aof.Store, error) { return a.pair.open(ctx, a.dir, o) }
	}
	name, lease, why := pairName(a.dir), a.settings.Given.Server.Lease, ""
	switch {
	case lease == settings.NoLease:
		return func(o *aof.Options) (*aof.Store, error) { return openAlone(ctx, a, name, o) }
	case name != "":
		why = "it contains " + notes.PairName
	case lease > 0 && !a.isBackup(ctx):
		why = "its settings have a lease"
	case a.log != nil && !hasJournal(a.dir): // volumeGuard checks the bucket
	case bucket != nil && !isServed(ctx, a.dir):
		if held := leaseOf(ctx, bucket); held.Length > 0 {
			why = "its bucket has a lease, last held by " + held.Name
		}
	}
	if why == "" {
		return open
	}
	err := stoppedPair(a.dir, why)
	if a.pair.role == wire.RoleLapsed { // the verb waits for the lease as it does for a server
		err = &failure{
			code: exitUnavailable, err: aof.ErrLocked, what: wire.WhyNotHere(&aof.Turn{Leads: true}),
			do: "`aof status` shows what is wrong with the bucket",
		}
	}
	if a.log != nil { // aof serve has nothing to wait for
		err = usagef("use the same --lease as the other machine, or dissolve the pair with --lease none",
			"%s belongs to a failover pair (%s), and no lease is set", a.dir, why)
	}
	return func(*aof.Options) (*aof.Store, error) { return nil, err }
}

// openAlone opens the directory of a machine with a name without a lease, and so ends its pair. It does not ask for
// the consent of a bucket that is away: that is a reason to go on alone.
func openAlone(ctx context.Context, a *app, name string, o *aof.Options) (*aof.Store, error) {
	if o.Cold != nil {
		host, _ := os.Hostname() // as in package aof
		if held := leaseOf(ctx, o.Cold); held.Length > 0 && held.Name != cmp.Or(name, host) {
			return nil, &failure{
				code: exitUnavailable, what: "this machine cannot dissolve the pair: " + held.Name + " was the last leader",
				do: "do it there. Or start this machine with its lease, stop the other, and retry once this one is the leader",
			}
		}
	}
	s, err := aof.Open(ctx, a.dir, o)
	if err == nil && name != "" {
		a.note("this machine is now running without a lease. The other machine of the pair must stay stopped")
	}
	return s, err
}

func isServed(ctx context.Context, dir string) bool {
	conn, err := conns.DialSocket(ctx, dir)
	return err == nil && conn.Close() == nil
}

// leaseOf is the lease in the head of a bucket. It is zero if there is none, or if the bucket does not tell at once.
func leaseOf(ctx context.Context, bucket object.Store) cold.Lease {
	ctx, cancel := context.WithTimeout(ctx, pairLook)
	defer cancel()
	head, _ := cold.NewBucket(bucket, rand.Uint64).Look(ctx) // the store meets the error too
	return head.Lease
}

// parseServers reads the URL of a server, or those of a pair.
func parseServers(a *app, text string) (err error) {
	all := wire.Addresses(text)
	for _, one := range slices.Backward(all) {
		if a.server, err = parseServer(one); err != nil {
			return err
		}
	}
	if len(all) > 1 {
		a.pair.servers = strings.Join(all, ",")
	}
	return nil
}

// findLeader sets the server of the verb to the machine of a pair that leads, or else to one that answers. It does
// nothing with one server.
func findLeader(ctx context.Context, a *app) error {
	if a.pair.servers == "" {
		return nil
	}
	s, err := a.connect(ctx, "", false)
	if err != nil {
		return err
	}
	defer s.close()
	if a.server, err = url.Parse(s.terms.Server); err != nil {
		return err
	}
	if a.writes && !leads(&s.terms) {
		return awayError{&failure{
			code: exitUnavailable, what: "none of " + a.pair.servers + " is currently the leader",
			do: "nothing was changed. `aof status` with the same --server shows why",
		}}
	}
	return nil
}

// leads reports whether the server that has answered takes changes, as far as its turn goes.
func leads(t *aofclient.Terms) bool { return t.Role == "" || t.Role == wire.RoleLeads }
