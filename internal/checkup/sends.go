package checkup

import (
	"cmp"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/wire"
)

// longUnsent is for how long a server may be silent while records wait for it.
const longUnsent = time.Hour

const unsentRunbook = "Records are not sent"

func (s *State) unsent() *wire.Finding {
	for i := range s.Sends {
		to := &s.Sends[i]
		silent := s.Now.Sub(cmp.Or(to.Reached, to.Since))
		if stopped := s.Now.Sub(to.StoppedSince); to.Unsent > 0 && to.Stopped != "" && stopped >= longUnsent &&
			silent < longUnsent {
			return &wire.Finding{
				Kind: "unsent", Why: to.Stopped, Runbook: unsentRunbook,
				What: fmt.Sprintf("%s answers, but has not taken some streams for %s.", to.Server, lasting(stopped)),
				Do:   "Remove that cause, such as a missing right or a limit of the server. Sending then resumes by itself.",
			}
		}
		if to.Kept == 0 || silent < longUnsent {
			continue
		}
		answered := "has not answered for " + lasting(silent)
		if to.Reached.IsZero() {
			answered = "has never answered"
		}
		return &wire.Finding{
			Kind: "unsent", Why: to.Failure, Runbook: unsentRunbook,
			What: fmt.Sprintf("%s kept for %s, which %s.", human.IsAre(to.Kept, "record"), to.Server, answered),
			Do: "If this machine is only offline, nothing is wrong. Otherwise look whether `aof send` runs, and what it says. " +
				giveUp(to),
		}
	}
	return nil
}

func giveUp(to *wire.Sends) string {
	stop := human.Command("send --stop", []string{to.Server})
	return "If the store is to send no more, `" + stop + "` lets retention trim them."
}

// sendFirst puts sending before the other ways to make room, because those lose records that no server has.
func (s *State) sendFirst(found []wire.Finding) {
	for i := range s.Sends {
		to := &s.Sends[i]
		for j := range found {
			if f := &found[j]; to.Kept > 0 && (f.Kind == "full" || f.Kind == "fills-up") {
				f.Do = fmt.Sprintf("Send to %s first: %s kept for it, and trimming loses them. %s %s",
					to.Server, human.IsAre(to.Kept, "record"), giveUp(to), f.Do)
			}
		}
	}
}
