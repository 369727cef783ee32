package checkup

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// farBehind is how much later than it is due a record may reach the bucket of a pair.
const farBehind = 30 * time.Second

// OfPair returns the problems that the description of a pair shows by itself, for a report that has no State.
func OfPair(p *wire.Pair) (found []wire.Finding) {
	s := &State{Pair: p}
	for _, f := range []*wire.Finding{s.stale(), s.followerKept(), s.tokensDiffer(), s.uploadInterval()} {
		if f != nil {
			found = append(found, *f)
		}
	}
	return found
}

func (s *State) leads() bool { return s.Pair != nil && s.Pair.Role != wire.RoleFollows }

func (s *State) follows() bool { return s.Pair != nil && !s.leads() }

func (s *State) lapsed() *wire.Finding {
	if s.Pair == nil || s.Pair.Role != wire.RoleLapsed {
		return nil
	}
	f := &wire.Finding{
		Kind: "lapsed", Urgent: true, What: "Appends are refused: the lease has run out.",
		Why: fmt.Sprintf("It was not renewed within %s, and another machine may have taken over", s.Pair.Lease()),
		Do: "`aof probe` with the URL of the bucket says what it answers from here. " +
			"Once it does, this machine goes on by itself, or follows.",
		Runbook: "The lease has expired",
	}
	if s.Pair.Problem != "" {
		f.Why += ": " + bucketReason(errors.New(s.Pair.Problem))
	}
	return f
}

func (s *State) stale() *wire.Finding {
	if s.Pair == nil || s.Pair.Stale == "" {
		return nil
	}
	return &wire.Finding{
		Kind: "stale", Urgent: true, What: "This machine may be out of date: it is not ready, and serves no live readers.",
		Why:     Reason(errors.New(s.Pair.Stale)),
		Do:      "Read from the other machine, if that is ready. This one recovers by itself once the cause is gone.",
		Runbook: "The lease has expired",
	}
}

// uploadInterval warns of a setting with which a failover costs more than an outage of the bucket does.
func (s *State) uploadInterval() *wire.Finding {
	if s.Pair == nil || s.Pair.UploadSeconds <= min(s.Pair.LeaseSeconds, farBehind.Seconds()) {
		return nil
	}
	span := "all records that are not in a pack yet"
	if seconds := s.Pair.UploadSeconds; seconds < aof.Forever.Seconds() {
		span = fmt.Sprint("the records of the last ", time.Duration(seconds*1e3)*time.Millisecond)
	}
	return &wire.Finding{
		Kind: "upload-interval", What: "With this upload_every, a failover can roll back " + span + ".",
		Do:      "Remove `upload_every` on both machines: the default is a second. Appends with `ack=bucket` are safe.",
		Runbook: "The lease has expired",
	}
}

// followerWith returns the first follower of which is holds, or nil.
func (s *State) followerWith(is func(wire.Follower) bool) *wire.Follower {
	if !s.leads() {
		return nil
	}
	if i := slices.IndexFunc(s.Pair.Followers, is); i >= 0 {
		return &s.Pair.Followers[i]
	}
	return nil
}

func (s *State) tokensDiffer() *wire.Finding {
	f := s.followerWith(func(f wire.Follower) bool { return f.TokensDiffer })
	if f == nil {
		return nil
	}
	return &wire.Finding{
		Kind: "tokens-differ", What: f.Name + " has other tokens than this machine: a failover may lock clients out.",
		Do:      "Copy `tokens.toml` to that machine. No restart is needed, and this message ends within a minute.",
		Runbook: "No follower is ready",
	}
}

func (s *State) followerKept() *wire.Finding {
	f := s.followerWith(func(f wire.Follower) bool { return f.Kept > 0 })
	if f == nil {
		return nil
	}
	return &wire.Finding{
		Kind:    "follower-kept",
		What:    fmt.Sprintf("%s holds %s that a failover rolled back.", f.Name, plural(f.Kept, "record")),
		Do:      "`aof kept` on that machine shows them, and how to append them again.",
		Runbook: "A failover rolled back records",
	}
}

func (s *State) behind() *wire.Finding {
	here := s.Stats.OnlyHere
	if !s.leads() || here.Oldest-farBehind < s.UploadEvery {
		return nil
	}
	return &wire.Finding{
		Kind: "behind",
		What: fmt.Sprintf("The bucket is %s behind: a takeover would take back %s.",
			wire.Ago(here.Oldest), plural(here.Records, "record")),
		Why: fmt.Sprintf("Records are due there after %s", s.UploadEvery),
		Do: "`aof upload` puts them there at once, and says how long that takes. " +
			"The line may be too slow for the appends.",
		Runbook: "The lease has expired",
	}
}

func (s *State) noFollower() *wire.Finding {
	if !s.leads() || s.Pair.Best() != nil {
		return nil
	}
	return &wire.Finding{
		Kind: "no-follower", What: "No machine follows: if this one is lost, nobody takes over.",
		Do:      "Start `aof serve` with the same bucket and lease on another machine. A new one is seen within a minute.",
		Runbook: "No follower is ready",
	}
}

// stuck tells of the follower on both machines: either page may be the only one that is looked at.
func (s *State) stuck() *wire.Finding {
	if s.Pair == nil {
		return nil
	}
	name, f := "This machine", s.Pair.Self()
	if s.leads() {
		if f = s.Pair.Best(); f == nil {
			return nil
		}
		name = f.Name
	}
	if f.Trouble() == "" {
		return nil
	}
	why := plain(f.Trouble())
	if s.follows() && f.Problem == "" && s.Stats.ReadErr != nil {
		why += ": " + Reason(s.Stats.ReadErr)
	}
	found := &wire.Finding{
		Kind: "follower-stuck", What: name + " follows, and could not take over.", Why: why,
		Do:      "On that machine, `aof probe` with the URL of the bucket says what it refuses, and what to allow.",
		Runbook: "No follower is ready",
	}
	if s.follows() && s.Pair.Leader == "" {
		found.Urgent, found.What = true, found.What+" No leader is known."
	}
	for _, c := range stuckCauses {
		if strings.Contains(f.Problem, c.says) {
			found.Do = c.do
		}
	}
	return found
}

// stuckCauses are the problems of a follower that a probe does not show. The leader knows them only as text.
var stuckCauses = []struct{ says, do string }{
	{"no room for the store", "Free disk space on that machine."},
	{"WarmBudget", "Give that machine the leader's `warm_budget`, and restart it."},
	{"its owner has no lease", "Restart the other server with `--lease`. If it is gone, run `aof take` here."},
	{"starts no second one", "Mount the bucket's disk, or correct its URL."},
}

func (s *State) sameName() *wire.Finding {
	if !s.follows() || s.Pair.Leader != s.Pair.Name {
		return nil
	}
	return &wire.Finding{
		Kind: "same-name", What: fmt.Sprintf("This machine and the leader are both called %s.", s.Pair.Name),
		Why: "A takeover works all the same, but logs and pages cannot tell the two apart",
		Do: "Give each its own `--name`. " +
			"If the leader was this machine with another directory, this ends with the takeover.",
		Runbook: "No follower is ready",
	}
}

func (s *State) tookOver() *wire.Finding {
	if !s.leads() {
		return nil
	}
	at, err := time.Parse(time.RFC3339Nano, s.Pair.TookOver)
	if err != nil || s.Now.Sub(at) > recent {
		return nil
	}
	why := "That machine stopped renewing its lease without a handover, so its last records may have been rolled back"
	do := "Find out what happened to it, and start it again: it follows then."
	if s.Pair.HandedOver {
		why, do = "That machine handed over after it had uploaded everything", "Nothing was rolled back."
	}
	return &wire.Finding{
		Kind: "takeover", What: fmt.Sprintf("This machine took over from %s at %s.", s.Pair.From, at.UTC().Format(minute)),
		Why: why, Do: do + " This message ends after ten minutes.",
		Runbook: "A failover has happened",
	}
}

func (s *State) kept() *wire.Finding {
	if len(s.Kept) == 0 {
		return nil
	}
	var records uint64
	for _, k := range s.Kept {
		records += k.Records
	}
	f := &wire.Finding{
		Kind: "kept", What: fmt.Sprintf("A takeover took back %s, which only this machine has.", plural(records, "record")),
		Why: "The bucket did not have them when the other machine took over",
		Do: "`aof kept` on this machine shows them, and how to append them again. " +
			"This message ends when they are deleted.",
		Runbook: "A failover rolled back records",
	}
	if records == 0 {
		f.What = "A takeover took back deletions, trims or limits that only this machine knew of."
	}
	return f
}

func plural(n uint64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
