package aofclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/wire"
)

const (
	searchEvery = time.Second            // between two searches, while requests are under way
	searchWait  = 2 * time.Second        // for the answer of a machine
	searchGrace = 250 * time.Millisecond // for the machine in use, once another one has said that it leads
	searchHolds = 3 * time.Second        // for this long, requests rely on a search that has found the leader
	turnPause   = 100 * time.Millisecond // the least pause behind the refusal of a follower
)

// pair finds the leader among the machines of a Client with several addresses. It asks these machines and no others,
// because each request carries the token.
//
// A request is given up only when another machine leads, and never for its time. So a slow leader keeps its requests,
// and the client needs to know nothing about the lease.
type pair struct {
	c        *Client
	machines []*machine
	twoLead  atomic.Bool // the Logger knows that several machines lead

	mu       sync.Mutex
	current  *machine
	store    string        // the store that all machines last agreed on; "" is none yet
	found    time.Time     // when a search last found that current leads; zero after a failure there
	answers  bool          // some machine has answered the last search
	searched bool          // a search has begun before
	search   chan struct{} // closed at the end of the search under way; nil is none
	attempts map[*attendance]struct{}
	alarm    *time.Timer // starts the next search; nil is none
}

// machine is one of the addresses.
type machine struct {
	base    *url.URL
	refuses bool   // the Logger knows that the machine refuses the token; pair.mu guards it
	store   string // that it last named, "" for none; pair.mu guards it
}

// attendance is an attempt that is under way at a machine.
type attendance struct {
	at  *machine
	end context.CancelCauseFunc
}

// errPassedOver ends the attempts at a machine once another one leads.
var errPassedOver = errors.New("another machine of the pair is the leader now")

// parseAddresses reads the URLs of one server or of several.
func parseAddresses(addresses string) (all []*machine, err error) {
	for _, address := range wire.Addresses(addresses) {
		u, err := url.Parse(address)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.Contains(u.Host, ",") ||
			u.RawQuery != "" || u.Fragment != "" || u.User != nil {
			return nil, fmt.Errorf("%w: the address of a server must look like https://logs.example or unix:DIR, "+
				"and that of a pair like https://logs-1.example,https://logs-2.example; not %q", aof.ErrInvalid, address)
		}
		u.Path, u.RawPath = strings.TrimSuffix(u.Path, "/"), strings.TrimSuffix(u.RawPath, "/")
		all = append(all, &machine{base: u})
	}
	return all, nil
}

// moved is the URL of a route of the first machine, at another one.
func (p *pair) moved(route *url.URL, to *machine) *url.URL {
	u := *to.base
	first := p.machines[0].base
	u.Path += strings.TrimPrefix(route.Path, first.Path)
	u.RawPath = to.base.EscapedPath() + strings.TrimPrefix(route.EscapedPath(), first.EscapedPath())
	u.RawQuery = route.RawQuery
	return &u
}

// attend chooses the machine for an attempt. The context ends with leave, or when another machine leads.
func (p *pair) attend(ctx context.Context) (_ context.Context, at *machine, leave func(), err error) {
	p.mu.Lock()
	if p.found.IsZero() || time.Since(p.found) > searchHolds {
		over := p.searchLocked()
		p.mu.Unlock()
		select {
		case <-over:
		case <-ctx.Done():
			return nil, nil, nil, ctxerr.Error(ctx)
		}
		p.mu.Lock()
	}
	defer p.mu.Unlock()
	if p.isStrangerLocked(p.current) {
		return nil, nil, nil, fmt.Errorf("%w: %s: %s", aof.ErrInvalid, p.c.address, wire.OtherStores)
	}
	a := &attendance{at: p.current}
	ctx, a.end = context.WithCancelCause(ctx)
	p.attempts[a] = struct{}{}
	p.watchLocked()
	return ctx, a.at, func() {
		a.end(nil)
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.attempts, a)
	}, nil
}

// agreeLocked reports whether no machine has named another store than m.
func (p *pair) agreeLocked(m *machine) bool {
	return !slices.ContainsFunc(p.machines, func(o *machine) bool { return o.store != "" && o.store != m.store })
}

// isStrangerLocked reports whether m must get no requests, because it serves another store. Machines that have never
// agreed are all strangers.
func (p *pair) isStrangerLocked(m *machine) bool {
	return m.store != "" && m.store != p.store && !p.agreeLocked(m)
}

// watchLocked sees to it that searches go on for as long as attempts are under way.
func (p *pair) watchLocked() {
	if p.alarm != nil || p.search != nil || len(p.attempts) == 0 {
		return
	}
	p.alarm = time.AfterFunc(searchEvery, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.alarm = nil; len(p.attempts) > 0 {
			p.searchLocked()
		}
	})
}

// failed notes that a machine was not reached, or does not lead. It reports whether another attempt is worthwhile
// although the failure lasts: the name of a dead machine may be gone, and the other one is there.
func (p *pair) failed(at *machine) (worthwhile bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if at == p.current {
		p.found = time.Time{}
	}
	return p.answers
}

// searchLocked asks all machines whether they lead, unless that is under way. The channel tells the end of it.
func (p *pair) searchLocked() <-chan struct{} {
	if p.search != nil {
		return p.search
	}
	over := make(chan struct{})
	leave, err := p.c.enter()
	if err != nil {
		close(over)
		return over
	}
	p.search = over
	current, first := p.current, !p.searched
	p.searched = true
	go func() {
		defer leave()
		ctx, cancel := context.WithTimeout(p.c.life, searchWait)
		defer cancel()
		var asking sync.WaitGroup
		var leaders atomic.Int32
		words := make(chan word, len(p.machines))
		for _, m := range p.machines {
			asking.Go(func() {
				w := p.ask(ctx, m)
				if w.rank == leads && leaders.Add(1) == 2 && !p.twoLead.Swap(true) {
					p.c.o.Logger.LogAttrs(ctx, slog.LevelWarn, wire.TwoLead, slog.String("server", m.base.String()))
				}
				words <- w
			})
		}
		p.settle(bestOf(words, current, first))
		asking.Wait() // a late answer may tell of a token that is refused
	}()
	return over
}

// rank is how good a machine is for requests.
type rank int

const (
	silent    rank = iota
	foreigner      // something else has answered, such as a proxy, or a server that starts or ends
	outdated       // it has been unable to confirm that it is current
	reads          // it follows, or its lease has run out
	alone          // it has no lease, so a pair is about to begin or has ended
	leads
)

// word is the answer of a machine to a search.
type word struct {
	of   *machine
	rank rank
}

// ask asks one machine once.
func (p *pair) ask(ctx context.Context, m *machine) word {
	var answer wire.CallerAnswer
	rq := &request{method: http.MethodGet, url: p.c.urlOf("/v1/caller"), at: m}
	var store string
	rq.take = func(res *http.Response) error {
		store = res.Header.Get(wire.StoreHeader)
		return takeJSON(rq, res, &answer)
	}
	if f := p.c.send(ctx, rq); f != nil {
		if errors.As(f.err, new(*AnswerError)) {
			return word{m, foreigner}
		}
		return word{m, silent}
	}
	p.mu.Lock()
	news := answer.Refused != "" && !m.refuses
	m.refuses = answer.Refused != ""
	before := m.store
	m.store = cmp.Or(store, before)
	stranger, differs := p.isStrangerLocked(m), m.store != before && !p.agreeLocked(m)
	p.mu.Unlock()
	if differs {
		p.c.o.Logger.LogAttrs(ctx, slog.LevelWarn, wire.OtherStores, slog.String("server", m.base.String()))
	}
	if stranger {
		return word{m, silent}
	}
	switch answer.Role {
	case "":
		return word{m, alone}
	case wire.RoleLeads:
		return word{m, leads}
	}
	if news {
		p.c.o.Logger.LogAttrs(ctx, slog.LevelWarn, wire.FollowerRefuses,
			slog.String("server", m.base.String()), slog.String("error", answer.Refused))
	}
	if answer.Stale {
		return word{m, outdated}
	}
	return word{m, reads}
}

// bestOf waits for the words that can change the choice. The machine in use wins among equals. The first search
// also gives the other machines a moment, because they may name another store.
func bestOf(words chan word, current *machine, first bool) word {
	best := word{of: current}
	heard := false // the machine in use has answered
	var enough <-chan time.Time
	for range cap(words) {
		select {
		case w := <-words:
			if w.rank > best.rank || w.rank == best.rank && w.of == current {
				best = w
			}
			heard = heard || w.of == current
		case <-enough:
			return best
		}
		found := best.rank >= alone && heard
		if found && !first {
			break
		}
		if (found || best.rank == leads) && enough == nil {
			enough = time.After(searchGrace)
		}
	}
	return best
}

// settle takes the result of a search.
func (p *pair) settle(best word) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.current, p.found, p.answers = best.of, time.Time{}, best.rank != silent
	if p.agreeLocked(best.of) {
		p.store = cmp.Or(best.of.store, p.store)
	}
	if best.rank >= alone {
		p.found = time.Now()
		for a := range p.attempts {
			if a.at != best.of {
				a.end(errPassedOver)
			}
		}
	}
	close(p.search)
	p.search = nil
	p.watchLocked()
}

// stop ends the timer of a Client that is closed.
func (p *pair) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.alarm != nil {
		p.alarm.Stop()
	}
}
