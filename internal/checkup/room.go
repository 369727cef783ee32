package checkup

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/wire"
)

// Freed is the room on the disk that comes back if all of a stream is trimmed.
type Freed struct {
	Stream string
	Bytes  int64
}

// worthwhile is the part of what the store takes that trimming has to free to be worth the records.
const worthwhile = 0.05

const resumes = " Appends then resume automatically."

func (s *State) full() *wire.Finding {
	var full *aof.FullError
	if !errors.As(s.Writable, &full) {
		return nil
	}
	f := &wire.Finding{Kind: "full", Urgent: true, Why: Reason(full.Err), Do: s.makeRoom(full), Runbook: "Appends fail: full"}
	fail := "Appends fail"
	if full.Fits > 0 {
		fail = fmt.Sprintf("Appends of more than %s fail", human.FineSize(full.Fits))
	}
	switch {
	case s.lacksInodes(full):
		f.What = fail + ": the disk has no inodes left for new files."
	case full.UploadErr != nil:
		f.What, f.Why = fail+": there is no space left for the upload backlog.", bucketReason(full.UploadErr)
		f.Runbook = "Only here grows"
		f.Do = "Restore access to the bucket." + resumes + " Until then, trim streams to free space." + s.largest()
	case full.Backlog > 0:
		f.What = fail + ": compression has stalled, and its backlog has reached the limit."
	case full.Budget > 0:
		f.What = fmt.Sprintf("%s: the store has used up its budget of %s.", fail, human.FineSize(full.Budget))
	default:
		f.What = fail + ": the disk is full."
		if lacks := Lacks(full); lacks > 0 {
			f.What = fmt.Sprintf("%s: the disk is too full. Another %s must be freed.", fail, human.FineSize(lacks))
		}
		f.What += s.blame(full)
	}
	return f
}

// Lacks is how many bytes more have to be free on the disk for appends to go on, 0 if it is not the disk that is short of them.
func Lacks(err error) int64 {
	var short *budget.Error
	if !errors.As(err, &short) || short.Limit > 0 {
		return 0
	}
	return max(0, short.Lacks())
}

// makeRoom says what gives room.
func (s *State) makeRoom(full *aof.FullError) string {
	more := "give the store more space"
	switch {
	case s.lacksInodes(full):
		return fewerFiles + resumes
	case full.Budget > 0:
		more = "increase the store's budget and restart"
	case full.Backlog == 0:
		if s.byOthers() {
			return otherFiles + resumes
		}
		more = "free disk space"
	}
	switch {
	case len(s.Frees) == 0:
		return "Trim streams, or " + more + "." + resumes
	case float64(s.Frees[0].Bytes) < worthwhile*float64(s.Stats.HotBytes+s.Stats.WarmBytes):
		more = strings.ToUpper(more[:1]) + more[1:] + "." + resumes
		if packs := s.packs(full); packs > 0 {
			return more + fmt.Sprintf(" No single stream frees much, "+
				"but trimming old records from all streams frees up to %s of packs.", human.FineSize(packs)) + s.largest()
		}
		return more + fmt.Sprintf(" Trimming frees almost nothing: "+
			"the journal needs its %s of files even when they are empty.", human.FineSize(s.Stats.HotBytes))
	}
	var all []string
	for _, f := range s.Frees {
		if f.Bytes >= s.Frees[0].Bytes/10 { // what is small beside that helps nobody
			all = append(all, fmt.Sprintf("%q (%s)", f.Stream, human.FineSize(f.Bytes)))
		}
	}
	return "Trim the streams that free the most space: " + strings.Join(all, ", ") + ", or " + more + "." + resumes
}

// largest is a sentence on the stream that takes most room, "" if none is known.
func (s *State) largest() string {
	if len(s.Frees) == 0 {
		return ""
	}
	return fmt.Sprintf(" Trimming %q frees the most space: %s.", s.Frees[0].Stream, human.FineSize(s.Frees[0].Bytes))
}

// IsTight reports whether room is short, or soon will be. The findings then need Frees.
func (s *State) IsTight() bool {
	return errors.Is(s.Next, aof.ErrFull) || errors.Is(s.Writable, aof.ErrFull) || s.isCrowded() || s.soonFull() != nil
}

// packs is how much room packs take that only trimming frees, 0 if that is little beside what is lacking.
func (s *State) packs(full *aof.FullError) int64 {
	takes := s.Stats.WarmBytes
	if s.Stats.Bucket {
		takes = s.Stats.WarmNeeded // the others go by themselves
	}
	least := worthwhile * float64(s.Stats.HotBytes+s.Stats.WarmBytes)
	if lacks := Lacks(full); lacks > 0 {
		least = float64(lacks) / 10
	}
	if full.Budget > 0 && full.Backlog == 0 || float64(takes) < least { // packs take nothing of the budget of the journal
		return 0
	}
	return takes
}

func (s *State) fills() *wire.Finding {
	if s.Writable != nil {
		return nil
	}
	f := &wire.Finding{Kind: "fills-up", Runbook: "Appends fail: full"}
	var next *aof.FullError
	switch errors.As(s.Next, &next); {
	case next != nil:
		f.What = "Appends will fail when the open journal file is full: there is no space for the next one." + s.blame(next)
		f.Why, f.Do = Reason(next.Err), s.makeRoom(next)
		if next.Fits > 0 {
			f.Why += fmt.Sprintf(". The open file has %s left", human.FineSize(next.Fits))
		}
		return f
	case s.Disk > 0 && s.Free < leastFree:
		f.What = "The disk is full: " + s.takers() + ". Appends will fail when the open journal file is full."
		f.Why, f.Do = s.Surge.String(), s.freeing(true)+s.largest()
		return f
	}
	full := s.soonFull()
	if full == nil || full.disk && s.isCrowded() { // crowded has the same title with and without a forecast
		return nil
	}
	f.What, f.Why, f.Do = fmt.Sprintf("Appends %s.", full), s.Surge.String(), s.freeing(full.disk)+s.largest()
	if s.Surge.Times > 0 {
		f.What, f.Why = fmt.Sprintf("%s: appends %s.", s.Surge, full), ""
	}
	return f
}

// crowding is the part of a disk that is worth a warning.
const crowding = 0.85

func (s *State) isCrowded() bool {
	return s.Disk > 0 && float64(s.Disk-s.Free) >= crowding*float64(s.Disk)
}

// crowded warns of a disk that is nearly full, however slowly the store grows.
func (s *State) crowded() *wire.Finding {
	if !s.isCrowded() || s.Free < leastFree || s.Writable != nil || s.Next != nil {
		return nil
	}
	f := &wire.Finding{
		Kind: "disk", What: fmt.Sprintf("The disk is %d %% full: %s.", 100*(s.Disk-s.Free)/s.Disk, s.takers()),
		Why: human.FineSize(s.Free) + " are free", Do: s.freeing(true) + s.largest(), Runbook: "Appends fail: full",
	}
	if full := s.soonFull(); full != nil && full.disk {
		f.Kind, f.Why = "fills-up", fmt.Sprintf("%s. Appends %s", f.Why, full)
	}
	if s.Surge.Stream != "" {
		f.Why += ". " + s.Surge.String()
	}
	return f
}

const fewerFiles = "Remove unneeded files: even the smallest uses an inode. `df -i` shows how many are free."

// lacksInodes reports whether the store is full because the disk takes no more files.
func (s *State) lacksInodes(full *aof.FullError) bool {
	return full.Budget == 0 && s.Inodes > 0 && s.FreeInodes == 0
}

// inodes warns of a disk that soon takes no more files, however many bytes are free.
func (s *State) inodes() *wire.Finding {
	var full *aof.FullError
	told := errors.As(cmp.Or(s.Writable, s.Next), &full) && s.lacksInodes(full)
	used := s.Inodes - min(s.FreeInodes, s.Inodes)
	if told || s.Inodes == 0 || float64(used) < crowding*float64(s.Inodes) {
		return nil
	}
	return &wire.Finding{
		What: fmt.Sprintf("The disk has used %d %% of its inodes. Appends fail when none are left.", 100*used/s.Inodes),
		Kind: "disk", Why: fmt.Sprintf("%d of %d are free", s.FreeInodes, s.Inodes), Do: fewerFiles,
		Runbook: "Appends fail: full",
	}
}

// taken is how much of the disk this store takes, and how much other files do.
func (s *State) taken() (own, others int64) {
	own = s.Stats.HotBytes + s.Stats.WarmBytes
	return own, max(0, s.Disk-s.Free-own)
}

// byOthers reports whether the store has so little of the disk that trimming is no way out.
func (s *State) byOthers() bool {
	own, others := s.taken()
	return 3*own < others && s.Surge.Times == 0
}

// takers says who takes the disk, the larger one first.
func (s *State) takers() string {
	own, others := s.taken()
	if own < others {
		return fmt.Sprintf("other files use %s and this store uses %s", human.FineSize(others), human.FineSize(own))
	}
	return fmt.Sprintf("this store uses %s and other files use %s", human.FineSize(own), human.FineSize(others))
}

// blame is a sentence on who takes the disk, if it is the disk that has no room.
func (s *State) blame(full *aof.FullError) string {
	if s.lacksInodes(full) {
		return " The disk has no inodes left."
	}
	if s.Disk == 0 || full.Budget > 0 || full.Backlog > 0 {
		return ""
	}
	own, others := s.taken()
	return fmt.Sprintf(" This store uses %s and other files use %s.", human.FineSize(own), human.FineSize(others))
}

const otherFiles = "Remove or move other files, because trimming frees little. Find large ones with `df` and `du -xh`."

// freeing is what gives room on the disk, or else in a budget.
func (s *State) freeing(disk bool) string {
	switch {
	case s.Surge.Times > 0:
		return s.Surge.stop()
	case !disk:
		return "Trim streams, set retention limits, or increase the store's budget and restart."
	case s.byOthers():
		return otherFiles
	case s.Stats.Bucket && s.Stats.WarmBytes-s.Stats.WarmNeeded > s.Disk/2:
		return "Most of it is uploaded packs, which the store evicts when it needs the space. " +
			"Set `warm_budget` or `local_age` to evict them earlier."
	}
	return "Trim streams, set retention limits, or give the store more space."
}
