// Package checkup says whether a store is all right, and if not, what to do: in the words that the page of a server, the command and
// whoever asks over HTTP show.
//
// It hides which numbers of a store mean trouble. It asks nobody: what it says follows from what it is given.
package checkup

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/wire"
)

// State is a store at a moment, and what it did in the hour before.
type State struct {
	Stats    *aof.Stats
	Writable error // what Store.Writable says
	Next     error // and what Store.Full says of the next journal file
	Free     int64 // bytes on the disk
	Disk     int64 // the size of the disk; 0 if that and Free are not known
	History  []wire.Sample
	Sampled  time.Duration // for how long samples have been taken; an idle store adds none
	Now      time.Time
	Frees    []Freed           // what trimming would free most; asked for only while IsTight
	Harm     []aof.KnownDamage // what Store.Damaged says, the newest last
	Backup   bool              // the store is a backup that has had no bucket of its own
	Ended    time.Time         // its newest record when it was opened; zero if that is not known
	Hidden   bool              // the store is read-only because Open met damage that may hide records
	Silent   []Silence
	Clock    ClockSet
	Surge    Surge
	Manual   bool // the store trims what is beyond its limits only when its program says so

	Pair        *wire.Pair    // nil without a lease
	UploadEvery time.Duration // of a pair
	Kept        []aof.Kept    // the records that takeovers took back from this machine
	Sends       []wire.Sends  // the servers that the store sends to
	Senders     Senders       // the stores that send to this one
	Consumers   Consumers
	Kafka       *Kafka // nil if no Kafka request has failed

	Inodes, FreeInodes uint64 // of the disk; 0 if they are not known, or if the file system has no limit

	DiskErr error // why Free and Disk are not known
	Awaited bool  // the bucket is being asked whether it is there, and has not answered

	Unchecked bool // the directory has an UncheckedFile

	Certificate *x509.Certificate // that clients see, nil for none
	Distrust    error             // what those say who refuse it again and again
	Refused     Refused
}

// What counts as trouble.
const (
	soon      = 4 * time.Hour // until there is no room
	longAlone = time.Hour     // that a record has no copy in the bucket
	slowSync  = 0.25          // seconds that the slowest sync of a hundred takes
	leastFree = 1 << 20       // bytes on the disk: the next journal file wants as much at least
	recent    = 10 * time.Minute
	latelyIs  = 2 * time.Minute
	enough    = 3 // samples, so that one bad moment is none
)

// Kinds are those of all findings.
var Kinds = []string{
	"backup", "bucket", "certificate", "clock", "damage", "disk", "fenced", "fills-up", "full", "held", "not-uploading", "only-here", "read-only", "refused", "silent", "slow", "surge", "unchecked",
	"follower-kept", "stale", "tokens-differ", "upload-interval",
	"behind", "follower-stuck", "kept", "lapsed", "no-follower", "same-name", "takeover", "unsent",
	"sender-gap", "sender-silent", "consumer-stalled", "keys", "kafka",
}

// Findings are what is wrong, the most urgent first. Among those that are equally urgent, causes come before what they cause.
func (s *State) Findings() []wire.Finding {
	found := []wire.Finding{}
	for _, look := range []func(*State) *wire.Finding{
		(*State).lapsed, (*State).tookOver, (*State).noFollower, (*State).stuck, (*State).sameName, (*State).behind,
		(*State).maybeSecondLog,
		(*State).kept, (*State).stale, (*State).followerKept, (*State).tokensDiffer, (*State).uploadInterval,
		(*State).readOnly, (*State).full, (*State).backup, (*State).certified, (*State).refused, (*State).damaged, (*State).fills, (*State).crowded, (*State).inodes, (*State).notUploading,
		(*State).unable, (*State).clock, (*State).alone, (*State).held, (*State).surges, (*State).silent, (*State).slow, (*State).unchecked,
		(*State).unsent, (*State).senderGap, (*State).senderSilent, (*State).sendersUnknown,
		(*State).consumerStalled, (*State).keysRunOut, (*State).kafkaFails,
	} {
		if f := look(s); f != nil {
			found = append(found, *f)
		}
	}
	s.sendFirst(found)
	slices.SortStableFunc(found, func(a, b wire.Finding) int {
		switch {
		case a.Urgent == b.Urgent:
			return 0
		case a.Urgent:
			return -1
		}
		return 1
	})
	return found
}

func (s *State) readOnly() *wire.Finding {
	if s.Writable == nil || errors.Is(s.Writable, aof.ErrFull) {
		return nil
	}
	f := &wire.Finding{
		Kind: "read-only", Urgent: true, What: "Appends fail: the store is read-only.", Why: Reason(s.Writable),
		Do:      "Records can still be read. Check the system log for disk errors, then restart the program.",
		Runbook: "Appends fail: read-only",
	}
	if s.Hidden {
		f.What = "Appends and uploads have stopped because damage may hide records. A restart does not help."
		f.Do = "First copy the intact records to another disk with `aof backup DIR --all`. Then follow the runbook."
		if !s.Stats.Bucket {
			f.Do = strings.Replace(f.Do, " --all", "", 1)
		}
	}
	return f
}

func (s *State) alone() *wire.Finding {
	here := s.Stats.OnlyHere
	if !s.Stats.Bucket || s.Stats.UploadErr != nil || s.Hidden || here.Oldest < longAlone {
		return nil
	}
	return &wire.Finding{
		Kind: "only-here", Runbook: "Only here grows",
		What: fmt.Sprintf("%d records are not yet uploaded; the oldest has waited %s.", here.Records, lasting(here.Oldest)),
		Do:   "Run `aof upload` to upload them now, or set `upload_every` so that `aof serve` uploads regularly.",
	}
}

func (s *State) held() *wire.Finding {
	h := s.Stats.RetentionHeld
	if h == nil {
		return nil
	}
	until := h.Until.UTC().Format(minute)
	goes := fmt.Sprintf("They will be removed without confirmation at %s, in %s.", until, lasting(h.Until.Sub(s.Now)))
	if s.Manual {
		goes = fmt.Sprintf("They are kept until you confirm, or until the program applies retention after %s.", until)
	}
	return &wire.Finding{
		What: fmt.Sprintf("%d records are older than their limit of %s. %s", h.Records, human.Age(h.MaxAge), goes),
		Why:  "So many expired at once that the limit or the clock may be wrong, or this may be a backup.",
		Do: "To keep them, change the limit first: run `aof retention set` for a stream, or set `retention_age` in " +
			"aof.toml and restart. If the limit and the clock are correct, `aof retention run --confirm` removes them now.",
		Kind: "held", Runbook: "Old records are not removed",
	}
}

func (s *State) slow() *wire.Finding {
	slow, all := 0, 0
	for i := range s.History {
		if h := &s.History[i]; h.Syncs > 0 && s.Now.Sub(at(h)) <= recent {
			if all++; h.SyncP99 > slowSync {
				slow++
			}
		}
	}
	if slow < enough || slow*2 < all {
		return nil
	}
	return &wire.Finding{
		Kind: "slow", What: "The disk is slow: p99 fsync latency exceeded 250 ms in the last ten minutes.",
		Do: "Run `iostat -x 1` to see whether another program is using the disk.", Runbook: "Syncs are slow",
	}
}

// backup tells of one that nobody has said is to be the store. One that has met the bucket of its original is told of by notUploading.
func (s *State) backup() *wire.Finding {
	if !s.Stats.Backup || s.Backup && errors.Is(s.Stats.UploadErr, aof.ErrFenced) {
		return nil
	}
	return &wire.Finding{
		Kind: "backup", What: s.isBackup() + ".", Runbook: "Somebody used a copy of the store",
		Why: "It lacks the original store's later records, and records appended here do not reach the original",
		Do: "If it was started by mistake, stop it and start the original store. To use it as the store from now on, " +
			"run `aof retention run --confirm`, which also enables retention by age.",
	}
}

func (s *State) isBackup() string {
	if s.Ended.IsZero() {
		return "This is a backup, not the original store"
	}
	return fmt.Sprintf("This is a backup with records up to %s, not the original store", s.Ended.UTC().Format(minute))
}

// unchecked keeps "All is well" from being said of what was not looked at.
func (s *State) unchecked() *wire.Finding {
	switch seen := s.Stats.BucketSeen; {
	case s.DiskErr != nil:
		return &wire.Finding{
			Kind: "unchecked", What: "The free disk space cannot be determined.", Why: Plain(s.DiskErr),
			Do: "Check the disk with `df`, and the system log for disk errors.", Runbook: "Appends fail: full",
		}
	case s.Awaited && s.Stats.UploadErr == nil && s.Now.Sub(seen) > latelyIs:
		return &wire.Finding{
			Kind: "unchecked", What: "The bucket has not responded yet, so its state is unknown.",
			Do: "Run `aof status` in a minute to see the result.", Runbook: "Only here grows",
		}
	}
	return nil
}

// minute is how times are written.
const minute = "2006-01-02 15:04 UTC"

// lasting writes a duration in hours and minutes, and a long one in days.
func lasting(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d < time.Minute:
		return "less than a minute"
	case d >= 2*day:
		return fmt.Sprintf("%.0f days", float64(d)/float64(day))
	}
	return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
}

func at(s *wire.Sample) time.Time { return time.UnixMicro(s.ID) }
