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
		Kind: "lapsed", Urgent: true, What: "Appends are refused: the lease has expired.",
		Why:     fmt.Sprintf("It was not renewed within %s, and another machine may have taken over", s.Pair.Lease()),
		Do:      "Run `aof probe BUCKET_URL` here. Once the bucket responds, this machine resumes or becomes a follower.",
		Runbook: "The lease has run out",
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
		Kind: "stale", Urgent: true, What: "This machine may be out of date, so it is not ready and serves no live readers.",
		Why:     Reason(errors.New(s.Pair.Stale)),
		Do:      "Read from the other machine if it is ready. This one recovers automatically once the cause is fixed.",
		Runbook: "The lease has run out",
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
		Do:      "Remove `upload_every` on both machines; the default is one second. Appends with `ack=bucket` are safe.",
		Runbook: "The lease has run out",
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
		Kind: "tokens-differ", What: f.Name + " has different tokens, so a failover may lock clients out.",
		Do:      "Copy `tokens.toml` to that machine. No restart is needed; this warning clears within a minute.",
		Runbook: "Nobody can take over",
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
		Do:      "Run `aof kept` on that machine to list them and see how to append them again.",
		Runbook: "A takeover took back records",
	}
}

func (s *State) behind() *wire.Finding {
	here := s.Stats.OnlyHere
	if !s.leads() || here.Oldest-farBehind < s.UploadEvery {
		return nil
	}
	return &wire.Finding{
		Kind: "behind",
		What: fmt.Sprintf("The bucket is %s behind: a failover would roll back %s.",
			wire.Ago(here.Oldest), plural(here.Records, "record")),
		Why:     fmt.Sprintf("Records should be uploaded within %s", s.UploadEvery),
		Do:      "Run `aof upload` to upload them now and see how long it takes. The network may be too slow for the load.",
		Runbook: "The lease has run out",
	}
}

func (s *State) noFollower() *wire.Finding {
	if !s.leads() || s.Pair.Best() != nil {
		return nil
	}
	return &wire.Finding{
		Kind: "no-follower", What: "There is no follower, so failover is not possible.",
		Do:      "Start `aof serve` on another machine with the same bucket and lease. It is detected within a minute.",
		Runbook: "Nobody can take over",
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
		Kind: "follower-stuck", What: name + " could not take over if the leader failed.", Why: why,
		Do:      "Run `aof probe BUCKET_URL` on that machine to see which operations fail and which permissions they need.",
		Runbook: "Nobody can take over",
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
	{"no space for the store", "Free disk space on that machine."},
	{"no room for the store", "Free disk space on that machine."}, // as an older follower reports it
	{"WarmBudget", "Give that machine the leader's `warm_budget`, and restart it."},
	{"its owner has no lease", "Restart the other server with `--lease`. If it is gone, run `aof promote` here."},
	{"does not start a new log", "Mount the bucket's disk, or correct its URL."},
}

func (s *State) sameName() *wire.Finding {
	if !s.follows() || s.Pair.Leader != s.Pair.Name {
		return nil
	}
	return &wire.Finding{
		Kind: "same-name", What: fmt.Sprintf("This machine and the leader are both called %s.", s.Pair.Name),
		Why:     "Failover still works, but logs and the web UI cannot distinguish the two machines",
		Do:      "Give each a unique `--name`. If the leader was this machine in another directory, failover clears this.",
		Runbook: "Nobody can take over",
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
	do := "Find out why it stopped, then restart it. It rejoins as a follower."
	if s.Pair.HandedOver {
		why, do = "That machine handed over after it had uploaded everything", "Nothing was rolled back."
	}
	return &wire.Finding{
		Kind: "takeover", What: fmt.Sprintf("This machine took over from %s at %s.", s.Pair.From, at.UTC().Format(minute)),
		Why: why, Do: do + " This warning clears after ten minutes.",
		Runbook: "Another machine has taken over",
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
		Kind: "kept", What: fmt.Sprintf("A failover rolled back %s, which this machine has saved.", plural(records, "record")),
		Why:     "The bucket did not have them when the other machine took over",
		Do:      "Run `aof kept` here to list them and see how to append them again. Deleting them clears this warning.",
		Runbook: "A takeover took back records",
	}
	if records == 0 {
		f.What = "A failover rolled back deletions, trims or retention changes that had not been uploaded."
	}
	return f
}

func plural(n uint64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
