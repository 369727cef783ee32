package checkup

import (
	"fmt"
	"slices"
	"time"

	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/wire"
)

// Consumers are the consumers of a store, or the reason why they are not known.
type Consumers struct {
	All []wire.Consumer
	Err error
}

func (s *State) consumerStalled() *wire.Finding {
	f := &wire.Finding{Kind: "consumer-stalled", Runbook: "A consumer is stalled"}
	if err := s.Consumers.Err; err != nil {
		f.What, f.Why = "The state of the consumers cannot be read.", Reason(err)
		f.Do = "If the bucket is unreachable, restore access to it. If records are damaged, run `aof repair`."
		return f
	}
	stalled := slices.DeleteFunc(slices.Clone(s.Consumers.All), func(c wire.Consumer) bool { return !c.Stalled })
	if len(stalled) == 0 {
		return nil
	}
	c := &stalled[0]
	waited := lasting(time.Duration(c.LagSeconds * float64(time.Second)))
	f.What = fmt.Sprintf("Consumer %q makes no progress: its oldest record has waited for %s.", c.Name, waited)
	switch {
	case c.Stopped != "":
		f.What, f.Why = fmt.Sprintf("Consumer %q has stopped.", c.Name), c.Why
		f.Do = "Decide whether it can do without the missing records, then run `" +
			human.Command("consumer reset", []string{c.Name}) + " --continue`."
	case c.Active:
		f.Do = "Its handler keeps failing or does not return. Read the log of the process that runs it."
	default:
		f.Do = "No process runs it. Start that process, or remove the consumer with `" +
			human.Command("consumer rm", []string{c.Name}) + "`."
	}
	if len(stalled) > 1 {
		f.Do += fmt.Sprintf(" %d consumers are stalled: `aof consumer ls` lists them.", len(stalled))
	}
	return f
}

func (s *State) keysRunOut() *wire.Finding {
	used, limit := s.Stats.Keys, s.Stats.MaxKeys
	if used == 0 || float64(used) < 0.8*float64(limit) {
		return nil
	}
	return &wire.Finding{
		Kind: "keys", Runbook: "Idempotency keys run out",
		What: fmt.Sprintf("%d of %d idempotency keys are in use.", used, limit),
		Why:  "A caller's new keys are refused once it holds 90 % of those that are available to it.",
		Do:   "Raise max_keys or lower key_age, and restart the server.",
	}
}
