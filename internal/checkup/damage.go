package checkup

import (
	"fmt"
	"strings"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// weight is how much damage matters: most if it is known which records cannot be read.
func weight(d *aof.KnownDamage) int {
	switch {
	case d.Spared:
		return 0
	case d.Write:
		return 1
	case d.First == 0, d.Unverified:
		return 2
	}
	return 3
}

func (s *State) damaged() *wire.Finding {
	if len(s.Harm) == 0 {
		return nil
	}
	worst := &s.Harm[0]
	for i := range s.Harm {
		if d := &s.Harm[i]; weight(d) >= weight(worst) { // the newest of these
			worst = d
		}
	}
	if s.Hidden && worst.First == 0 {
		return nil // it is what makes the store read-only
	}
	f := ofDamage(worst)
	f.Why = fmt.Sprintf("%s, detected %s ago", plain(worst.Problem), lasting(s.Now.Sub(worst.Met)))
	if worst.File != "" {
		f.Why = worst.File + ": " + f.Why
	}
	if more := len(s.Harm) - 1; more > 0 {
		f.Why += fmt.Sprintf("; and %d more", more)
	}
	return f
}

func ofDamage(d *aof.KnownDamage) *wire.Finding {
	f := &wire.Finding{Kind: "damage", Urgent: true, What: "Data on the disk is damaged", Runbook: "Verify reports damage"}
	if strings.HasPrefix(d.File, "packs/") {
		f.What = "An object in the bucket is missing or damaged"
	} else if d.File == "" && d.First != 0 {
		f.What = "No copy of some records is left on the disk or in the bucket"
	}
	switch {
	case d.Write:
		f.What, f.Runbook = "A write to the disk failed.", "Appends fail: read-only"
		f.Do = "No acknowledged record was lost, and appends continued in another file. Check the system log for disk errors."
	case d.Spared:
		f.Urgent, f.What = false, f.What+". No record is lost: all have another copy."
		f.Do = "Check the system log for disk errors. Then run `aof verify`, which clears this warning if all data is intact."
	case d.Unverified:
		f.What += ". The only other copy is in the bucket, and has not been verified."
		f.Do = "Make sure that the bucket is reachable and mounted. Run `aof verify` to list the damaged streams, " +
			"and `aof hydrate STREAM` to repair them from the bucket. If that fails, use `aof repair BACKUP`."
	default:
		if d.First != 0 {
			f.What += fmt.Sprintf(": %s of %q cannot be read", records(d.First, d.Last), d.Stream)
		}
		f.What += "."
		f.Do = "All other records can be read, so do not revert to a backup. " +
			"Run `aof repair BACKUP` to copy the damaged records from a backup, and `aof verify` to list all damage."
	}
	return f
}

func records(first, last aof.Seq) string {
	if first == last {
		return fmt.Sprintf("record %d", first)
	}
	return fmt.Sprintf("records %d to %d", first, last)
}
