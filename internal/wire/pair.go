package wire

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/aof2/aof"
)

// The roles of a machine of a pair. A store without a lease has none.
const (
	RoleLeads   = "leads"
	RoleLapsed  = "lapsed"  // it leads, and its lease has run out
	RoleFollows = "follows" // also of a leader that has lost its turn, and is about to follow
)

// FollowerRefuses is the message with which a client warns of tokens that differ between the machines of a pair.
const FollowerRefuses = "the follower rejects the token: both machines need the same token file"

// TwoLead is the message with which a client warns of two machines that are no pair.
const TwoLead = "both machines claim to be the leader, so their logs may diverge: check that they use the same bucket"

// OtherStores is the message with which a client warns of addresses that do not belong together.
const OtherStores = "the addresses belong to different stores: check them, and that both machines have the same bucket"

const (
	// CurrentHeader, with any value, makes a machine of a pair confirm that it is current before it serves a read. It is
	// not a parameter, because older servers refuse parameters that they do not know.
	CurrentHeader = "Aof-Current"
	// StoreHeader is in the response to GET /v1/caller, and identifies the store.
	StoreHeader = "Aof-Store"
)

// between finds a comma that stands before a URL. A path may have other commas.
var between = regexp.MustCompile(`\s*,\s*(\w+:)`)

// Addresses splits the URLs of the machines of a pair. It returns one at least.
func Addresses(text string) []string {
	return strings.Split(between.ReplaceAllString(text, "\x00$1"), "\x00")
}

// RoleOf is the role of a machine with a lease.
func RoleOf(t *aof.Turn) string {
	switch {
	case !t.Leads || t.Lost != nil:
		return RoleFollows
	case t.Lapsed:
		return RoleLapsed
	}
	return RoleLeads
}

// WhyNotHere says why a machine that does not lead takes no change.
func WhyNotHere(t *aof.Turn) string {
	switch {
	case t.Lost != nil:
		return "another machine of the pair has taken over from this one"
	case t.Leads:
		return "this machine's lease has expired: it accepts no writes until the bucket responds"
	}
	return "this machine is a follower: " + leaderText(t.Leader, t.Address)
}

func leaderText(name, address string) string {
	switch {
	case name == "":
		return "no leader is known"
	case address == "":
		return name + " leads"
	}
	return name + " leads at " + address
}

// Pair is how a machine of a pair is, and what it knows of the other one.
type Pair struct {
	Role         string  `json:"role"` // leads, lapsed or follows
	Name         string  `json:"name"` // of this machine
	Leader       string  `json:"leader,omitempty"`
	Address      string  `json:"leader_address,omitempty"`
	LeaseSeconds float64 `json:"lease_seconds"`

	UploadSeconds float64 `json:"upload_every_seconds"`
	Stale         string  `json:"stale,omitempty"`   // why this machine may be out of date
	Problem       string  `json:"problem,omitempty"` // why a follower could not take over, or a leader's lease has run out

	Says  string `json:"says"`  // which machine can take over, for people
	Warns string `json:"warns"` // of the price of a lease, for people

	// Of a leader.
	LeftSeconds float64    `json:"lease_left_seconds,omitempty"`
	TookOver    string     `json:"took_over,omitempty"` // when; absent if it has not since the store was opened
	From        string     `json:"took_over_from,omitempty"`
	HandedOver  bool       `json:"handed_over,omitempty"` // that machine had uploaded everything
	Followers   []Follower `json:"followers,omitempty"`   // that have reported within the last three minutes

	// Of a follower.
	BehindSeconds float64 `json:"behind_seconds,omitempty"`
}

// Follower is a machine that follows, as it has last reported through the bucket.
type Follower struct {
	Name          string  `json:"name"`
	Address       string  `json:"address,omitempty"`
	SeenSeconds   float64 `json:"seen_seconds"` // the age of the report
	BehindSeconds float64 `json:"behind_seconds"`
	Problem       string  `json:"problem,omitempty"`       // why it could not take over
	Kept          uint64  `json:"kept_records,omitempty"`  // rolled-back records on its disk
	TokensDiffer  bool    `json:"tokens_differ,omitempty"` // from those of the leader
}

const (
	followerGone  = 3 * time.Minute  // without a report; a follower makes one each minute
	followerStuck = 30 * time.Second // behind the bucket
)

// OfPair describes the machine of a store. It is nil without a lease.
func OfPair(s *aof.Store) *Pair {
	if o := s.Options(); o.Lease > 0 {
		p := OfTurn(new(s.Turn()), o.Name, o.Lease)
		p.UploadSeconds = o.UploadEvery.Seconds()
		return p
	}
	return nil
}

// OfTurn describes a machine with a name and a lease of its own.
func OfTurn(t *aof.Turn, name string, lease time.Duration) *Pair {
	p := &Pair{
		Role: RoleOf(t), Name: name, Leader: t.Leader, Address: t.Address, LeaseSeconds: cmp.Or(t.Lease, lease).Seconds(),
		LeftSeconds: t.Left.Seconds(), TookOver: Moment(t.TookOver), From: t.From, BehindSeconds: t.Behind.Seconds(),
		HandedOver: t.HandedOver, Problem: textOf(t.Problem), Stale: textOf(t.Stale),
	}
	for _, f := range t.Followers {
		if f.Seen < followerGone {
			p.Followers = append(p.Followers, Follower{
				f.Name, f.Address, f.Seen.Seconds(), f.Behind.Seconds(), f.Problem, f.Kept, f.AccessDiffers,
			})
		}
	}
	p.Warns = fmt.Sprintf("appends stop if the bucket is unreachable for longer than the lease of %s", p.Lease())
	switch best := p.Best(); {
	case p.Role == RoleFollows:
		p.Says = leaderText(p.Leader, p.Address) + "; " + p.Self().text()
	case best == nil:
		p.Says = "there is no follower, so failover is not possible"
	default:
		p.Says = best.text()
	}
	return p
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return strings.TrimPrefix(err.Error(), "aof: ")
}

// Byline is the line after Now.Headline: the name and the role of this machine, and the price of a lease.
func (p *Pair) Byline() string {
	role := map[string]string{RoleLeads: "the leader", RoleLapsed: "the leader, whose lease has expired"}[p.Role]
	return fmt.Sprintf("this is %s, %s; %s", p.Name, cmp.Or(role, "a follower"), p.Warns)
}

// Lease is the length of the lease.
func (p *Pair) Lease() time.Duration { return secondsOf(p.LeaseSeconds) }

func secondsOf(s float64) time.Duration { return time.Duration(math.Round(s * float64(time.Second))) }

// Self is a follower as it sees itself.
func (p *Pair) Self() *Follower {
	return &Follower{Name: "this machine", BehindSeconds: p.BehindSeconds, Problem: cmp.Or(p.Problem, p.Stale)}
}

// Best is the follower that has reported last of those that can take over, or else of all; nil if there is none.
func (p *Pair) Best() *Follower {
	if len(p.Followers) == 0 {
		return nil
	}
	return new(slices.MinFunc(p.Followers, func(a, b Follower) int {
		troubled := func(f *Follower) int { return min(len(f.Trouble()), 1) }
		return cmp.Or(troubled(&a)-troubled(&b), cmp.Compare(a.SeenSeconds, b.SeenSeconds))
	}))
}

// Trouble says why the follower could not take over. It is "" if it could.
func (f *Follower) Trouble() string {
	if behind := secondsOf(f.BehindSeconds); f.Problem == "" && behind > followerStuck {
		return "it has not read the bucket for " + Ago(behind)
	}
	return f.Problem
}

func (f *Follower) text() string {
	can := "and can take over"
	if f.Trouble() != "" {
		can = "and cannot take over"
	}
	if f.SeenSeconds > 0 { // the follower may have failed since
		can += " (reported " + Ago(secondsOf(f.SeenSeconds)) + " ago)"
	}
	return fmt.Sprintf("%s follows, %s behind, %s", f.Name, Ago(secondsOf(f.BehindSeconds)), can)
}

// Headline is the line with which a report about the store begins: how far the bucket is, and which machine can take
// over. It is "" for a store without a bucket.
func (n *Now) Headline() string {
	switch {
	case n.Pair == nil:
		return n.BucketHas
	case n.BucketHas == "":
		return n.Pair.Says
	}
	return n.BucketHas + "; " + n.Pair.Says
}

// SetPair adds how the pair is, if there is one. A follower does not know how far the bucket is behind its leader.
func (n *Now) SetPair(p *Pair) {
	if n.Pair = p; p != nil && p.Role == RoleFollows {
		n.BucketHas = ""
	}
}
