package checkup

import (
	"fmt"
	"time"

	"github.com/aof2/aof/internal/wire"
)

// farBehind is how much later than it is due a record may reach the bucket of a pair.
const farBehind = 30 * time.Second

func (s *State) leads() bool { return s.Pair != nil && s.Pair.Role != wire.RoleFollows }

func (s *State) follows() bool { return s.Pair != nil && !s.leads() }

func (s *State) lapsed() *wire.Finding {
	if s.Pair == nil || s.Pair.Role != wire.RoleLapsed {
		return nil
	}
	f := &wire.Finding{
		Kind: "lapsed", Urgent: true, What: "Appends are refused: the lease has run out.",
		Why: fmt.Sprintf("The bucket has not renewed it for %s, and another machine may have taken over", s.Pair.Lease()),
		Do: "`aof probe` with the URL of the bucket says what it answers from here. " +
			"Once it does, this machine goes on by itself, or follows.",
		Runbook: "The lease has run out",
	}
	if s.Stats.UploadErr != nil {
		f.Why += ": " + bucketReason(s.Stats.UploadErr)
	}
	return f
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
		Runbook: "The lease has run out",
	}
}

func (s *State) noFollower() *wire.Finding {
	if !s.leads() || s.Pair.Best() != nil {
		return nil
	}
	return &wire.Finding{
		Kind: "no-follower", What: "No machine follows: if this one is lost, nobody takes over.",
		Do:      "Start `aof serve` with the same bucket and lease on another machine. A new one is seen within a minute.",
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
	return &wire.Finding{
		Kind: "follower-stuck", What: name + " follows, and could not take over.", Why: plain(f.Trouble()),
		Do:      "On that machine, `aof probe` with the URL of the bucket says what it refuses, and what to allow.",
		Runbook: "Nobody can take over",
	}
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
	return &wire.Finding{
		Kind: "takeover", What: fmt.Sprintf("This machine took over from %s at %s.", s.Pair.From, at.UTC().Format(minute)),
		Do: "If nobody stopped that machine, find out what happened to it, and start it again: it follows then. " +
			"This message ends after ten minutes.",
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
		Kind: "kept", What: fmt.Sprintf("A takeover took back %s, which only this machine has.", plural(records, "record")),
		Why: "The bucket did not have them when the other machine took over",
		Do: "`aof kept` on this machine shows them, and how to append them again. " +
			"This message ends when they are deleted.",
		Runbook: "A takeover took back records",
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
