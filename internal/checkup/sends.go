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
				What: fmt.Sprintf("%s responds, but has not accepted some streams for %s.", to.Server, lasting(stopped)),
				Do:   "Fix the cause, such as a missing permission or a server limit. Sending then resumes automatically.",
			}
		}
		if to.Kept == 0 || silent < longUnsent {
			continue
		}
		answered := "has not responded for " + lasting(silent)
		if to.Reached.IsZero() {
			answered = "has never responded"
		}
		return &wire.Finding{
			Kind: "unsent", Why: to.Failure, Runbook: unsentRunbook,
			What: fmt.Sprintf("%s kept for %s, which %s.", human.IsAre(to.Kept, "record"), to.Server, answered),
			Do: "This is normal while this machine is offline. Otherwise check that `aof send` is running, and read its log. " +
				giveUp(to),
		}
	}
	return nil
}

func giveUp(to *wire.Sends) string {
	stop := human.Command("send --stop", []string{to.Server})
	return "To stop sending permanently and let retention trim them, run `" + stop + "`."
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
