package aofhttp

import (
	"cmp"
	"hash/maphash"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/access"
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
// A refusal ends only with a success for the same stream.
func (rs *refused) note(a access.Attempt, err error) (news bool) {
	if a.Credential == "" || err == nil && !rs.some.Load() {
		return false
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	defer func() { rs.some.Store(len(rs.by) > 0) }()
	key := maphash.String(rs.seed, a.Credential)
	if err == nil {
		if r := rs.by[key]; r != nil && r.stream == a.Stream {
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
	r.times, r.last, r.from, r.why = r.times+1, now, a.From, err.Error()
	r.caller, r.stream = a.Caller, a.Stream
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

// admitted is access.Host.Admitted. It warns when clients begin to be kept out.
func (h *Handler) admitted(a access.Attempt, err error) {
	if h.refused.note(a, err) {
		h.o.Logger.Warn("a client is repeatedly refused, so its records are not stored", "from", a.From, "error", err.Error())
	}
}

// noteRefusal takes down whether the request was let in. The stream is the one that it writes to, or "".
func (c *call) noteRefusal(stream string, err error) {
	if !c.isOwner() {
		c.h.admitted(access.Attempt{
			Credential: c.r.Header.Get("Authorization"), From: c.r.RemoteAddr, Caller: c.caller.Name, Stream: stream,
		}, err)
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
