package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/serve"
	"github.com/aof2/aof/internal/settings"
)

const servePairHelp = `

With --lease, two servers with the same bucket and tokens form a failover pair. The follower
serves reads, and becomes the leader automatically. Appends stop if the bucket is unreachable for
longer than the lease. See docs/server/failover.md.`

// reopenPause is the time between two attempts of a server to follow again.
const reopenPause = time.Second

// checkPair refuses settings that make no pair, before anything is opened.
func checkPair(e *settings.Effective) error {
	o := &e.Given.Server
	if o.Lease <= 0 {
		return nil
	}
	if e.Given.Bucket == "" || e.Given.HotOnly {
		return usagef("set the bucket with --cold URL or AOF_COLD (hot_only must be off)",
			"lease is %s, but there is no bucket to store it in", o.Lease)
	}
	if u, err := url.Parse(o.Address); o.Address != "" && (err != nil || u.Host == "" || u.User != nil ||
		u.RawQuery != "" || u.Scheme != "http" && u.Scheme != "https") {
		return usagef("for example: --address https://logs-1.example:4637", "the address %s is not a valid server URL",
			settings.WithoutSecrets(quoteName(o.Address)))
	}
	_, err := (&aof.Options{Cold: unasked{}, Lease: o.Lease, Name: o.Name, Address: o.Address}).Effective()
	if err != nil {
		keys := strings.NewReplacer("invalid: ", "", "Lease ", "lease ", "Name ", "name ", "Address ", "address ")
		return usagef("`aof config` shows where each setting comes from", "%s", keys.Replace(plain(err)))
	}
	return nil
}

// servePair serves the store as one machine of a pair. After another machine has taken over, it closes the store and
// opens it again to follow. The address stays open all the time.
func servePair(ctx context.Context, a *app, s *serve.Server, o *settings.Server) error {
	a.pair.open = func(ctx context.Context, dir string, opts *aof.Options) (*aof.Store, error) {
		opts.Lease, opts.Name, opts.Address = o.Lease, o.Name, cmp.Or(o.Address, s.Address())
		opts.AccessDigest = s.AccessDigest
		return aof.OpenOrFollow(ctx, dir, opts)
	}
	announce := sync.OnceValue(func() error { return a.announce(s, o) })
	for served := false; ; {
		opened := false
		err := a.withStore(ctx, true, func(store *aof.Store) error {
			opened, served = true, true
			return s.Attend(ctx, store, announce)
		})
		switch {
		case errors.Is(err, serve.ErrLost) && ctx.Err() == nil:
			continue
		case served && !opened && ctx.Err() == nil: // the bucket may be away just now
			a.log.Warn("the store cannot be reopened yet", "error", plain(err))
			select {
			case <-time.After(reopenPause):
				continue
			case <-ctx.Done():
			}
			fallthrough
		case served && !opened, errors.Is(err, serve.ErrLost):
			err = nil
		}
		return errors.Join(err, s.Leave(ctx))
	}
}
