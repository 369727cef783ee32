package checkup

import (
	"fmt"
	"time"

	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/wire"
)

// This file has the health checks of a server for the stores that send to it.

// Senders is what is wrong with the stores that send to a server.
type Senders struct {
	Gap, Silent SenderProblem
	Err         error // why they could not be checked
}

// SenderProblem describes one of the senders that have a problem.
type SenderProblem struct {
	Count       int // of all these senders
	Name        string
	For         time.Duration // how long it has been silent
	Stream      string        // that has the gap; "" if it has been deleted
	First, Last uint64        // the sender's seqs of the gap
}

func (p *SenderProblem) others() string {
	if p.Count == 1 {
		return ""
	}
	return fmt.Sprintf(" This affects %d senders in all.", p.Count)
}

func (s *State) senderGap() *wire.Finding {
	gap, stream := &s.Senders.Gap, "a deleted stream"
	if gap.Count == 0 {
		return nil
	}
	if gap.Stream != "" {
		stream = fmt.Sprintf("stream %q", gap.Stream)
	}
	return &wire.Finding{
		Kind: "sender-gap", Runbook: unsentRunbook,
		What: fmt.Sprintf("Records from sender %q are missing from %s: its %s.%s",
			gap.Name, stream, human.Seqs(gap.First, gap.Last), gap.others()),
		Why: "They were trimmed or damaged at the sender before it could send them",
		Do:  "`aof info` lists all gaps. Only a backup of the sender may still have the records. This warning lasts a day.",
	}
}

func (s *State) senderSilent() *wire.Finding {
	p := &s.Senders.Silent
	if p.Count == 0 {
		return nil
	}
	return &wire.Finding{
		Kind: "sender-silent", Runbook: unsentRunbook,
		What: fmt.Sprintf("Sender %q has been silent for %s.%s", p.Name, lasting(p.For), p.others()),
		Do: "Check that it is running and can reach this server; `aof info` on that machine shows why sending fails. " +
			"This warning clears when the sender returns, or after 31 days of silence.",
	}
}

// sendersUnknown keeps "All is well" from being said of senders that could not be checked.
func (s *State) sendersUnknown() *wire.Finding {
	if s.Senders.Err == nil {
		return nil
	}
	return &wire.Finding{
		Kind: "unchecked", What: "The senders could not be checked.", Why: Plain(s.Senders.Err), Runbook: unsentRunbook,
		Do: "Check again in a minute. If this persists, `aof info` shows why their cursors cannot be read.",
	}
}
