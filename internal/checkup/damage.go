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
	f.Why = fmt.Sprintf("%s, met %s ago", plain(worst.Problem), lasting(s.Now.Sub(worst.Met)))
	if worst.File != "" {
		f.Why = worst.File + ": " + f.Why
	}
	if more := len(s.Harm) - 1; more > 0 {
		f.Why += fmt.Sprintf("; and %d more", more)
	}
	return f
}

func ofDamage(d *aof.KnownDamage) *wire.Finding {
	f := &wire.Finding{Kind: "damage", Urgent: true, What: "The disk gave wrong bytes", Runbook: "Verify reports damage"}
	if strings.HasPrefix(d.File, "packs/") {
		f.What = "The bucket lacks an object, or gave wrong bytes"
	} else if d.File == "" && d.First != 0 {
		f.What = "No copy of some records is left on the disk or in the bucket"
	}
	switch {
	case d.Write:
		f.What, f.Runbook = "The disk refused a write.", "Appends fail: read-only"
		f.Do = "Every acknowledged record is there, and appends went on in another file. Look at the system log for errors of the disk."
	case d.Spared:
		f.Urgent, f.What = false, f.What+". No record is lost: all have another copy."
		f.Do = "Look at the system log for errors of the disk. `aof verify` reads everything, and ends this message if all is whole again."
	case d.Unverified:
		f.What += ". The only other copy is in the bucket, and has not been verified."
		f.Do = "Make sure that the bucket is reachable and mounted. `aof verify` names the streams, and " +
			"`aof hydrate STREAM` repairs them from the bucket. If that fails, use `aof mend BACKUP`."
	default:
		if d.First != 0 {
			f.What += fmt.Sprintf(": %s of %q cannot be read", records(d.First, d.Last), d.Stream)
		}
		f.What += "."
		f.Do = "All other records can be read: do not go back to a backup. `aof mend BACKUP` takes these from one, and `aof verify` names all that is damaged."
	}
	return f
}

func records(first, last aof.Seq) string {
	if first == last {
		return fmt.Sprintf("record %d", first)
	}
	return fmt.Sprintf("records %d to %d", first, last)
}
