package aofhttp

import (
	"cmp"
	"hash/maphash"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/checkup"
)

const (
	refusedOften  = 3    // times, so that a token that somebody mistyped is no trouble
	mostRefused   = 1000 // tokens that are remembered
	refusedCounts = time.Hour
)

// refused are the clients that are not let in, by their tokens. What they send does not arrive, and the store itself knows nothing of that.
type refused struct {
	some atomic.Bool // there is one; else requests need not wait for each other here
	mu   sync.Mutex
	seed maphash.Seed
	by   map[uint64]*refusal // by a hash of the header, so that no secret is kept
}

type refusal struct {
	times          int
	last           time.Time
	from, why      string
	caller, stream string // who lacks a right, and for what; "" if the token itself is refused
}

func newRefused() *refused { return &refused{seed: maphash.MakeSeed(), by: map[uint64]*refusal{}} }

// note takes down whether a request was let in. It reports whether one is refused again and again, and none was before: then it is time to say so.
// The stream is the one that the request writes to, or "" for the check of its token. A refusal ends only with a success for the same stream.
func (rs *refused) note(c *call, stream string, err error) (news bool) {
	token := c.r.Header.Get("Authorization")
	if token == "" || c.isOwner() || err == nil && !rs.some.Load() {
		return false
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	defer func() { rs.some.Store(len(rs.by) > 0) }()
	key := maphash.String(rs.seed, token)
	if err == nil {
		if r := rs.by[key]; r != nil && r.stream == stream {
			delete(rs.by, key)
		}
		return false
	}
	now := time.Now()
	before := rs.oftenLocked(now).Tokens
	r := rs.by[key]
	if r == nil {
		rs.makeRoomLocked()
		r = new(refusal)
		rs.by[key] = r
	}
	r.times, r.last, r.from, r.why = r.times+1, now, c.r.RemoteAddr, err.Error()
	r.caller, r.stream = c.caller.Name, stream
	return before == 0 && r.times >= refusedOften
}

// makeRoomLocked forgets the one that matters least: whoever guesses tokens sends each only once.
func (rs *refused) makeRoomLocked() {
	if len(rs.by) < mostRefused {
		return
	}
	var least uint64
	var of *refusal
	for key, r := range rs.by {
		if of == nil || cmp.Or(cmp.Compare(r.times, of.times), r.last.Compare(of.last)) < 0 {
			least, of = key, r
		}
	}
	delete(rs.by, least)
}

// often are those that are refused again and again.
func (rs *refused) often(now time.Time) checkup.Refused {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.oftenLocked(now)
}

func (rs *refused) oftenLocked(now time.Time) (often checkup.Refused) {
	for key, r := range rs.by {
		if now.Sub(r.last) >= refusedCounts {
			delete(rs.by, key)
			continue
		}
		if r.times < refusedOften {
			continue
		}
		if often.Tokens++; r.last.After(often.Last) {
			often.Last, often.From, often.Why, often.Token, often.Stream = r.last, r.from, r.why, r.caller, r.stream
		}
	}
	return often
}

// noteRefusal takes down whether the request was let in, and warns when clients begin to be kept out.
func (c *call) noteRefusal(stream string, err error) {
	if c.h.refused.note(c, stream, err) {
		c.h.o.Logger.LogAttrs(c.ctx(), slog.LevelWarn, "a client is repeatedly refused, so its records are not stored",
			slog.String("from", c.r.RemoteAddr), slog.String("error", err.Error()))
	}
}

// noteWrite takes down whether a known caller had the right to append to a stream, or to create it. The error is that of the whole request.
func (c *call) noteWrite(err error) {
	if c.caller.May == nil || c.route.right != Append && c.route.right != Create {
		return
	}
	wrote := err == nil && (c.route.right == Append || c.status == http.StatusCreated) // a PUT that finds the stream needs no right to write
	if wrote || err != nil && ProblemOf(err).Kind == "forbidden" {
		c.noteRefusal(c.name, err)
	}
}
