package checkup

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
	"github.com/aof2/aof/object"
)

func (s *State) notUploading() *wire.Finding {
	err := s.Stats.UploadErr
	if err == nil || errors.Is(s.Writable, aof.ErrFull) { // then it is the reason of that
		return nil
	}
	f := &wire.Finding{Kind: "not-uploading", What: "The bucket cannot be used: nothing is uploaded.", Why: bucketReason(err), Runbook: "The upload backlog is growing"}
	if refusesPuts(err) {
		f.What = "The bucket refuses what is written to it: nothing is uploaded."
	} else if seen := s.Stats.BucketSeen; !seen.IsZero() {
		f.Why += ". It last answered " + lasting(s.Now.Sub(seen)) + " ago"
	}
	switch advice := object.Advice(err); {
	case errors.Is(err, aof.ErrFenced):
		f.Kind, f.Urgent, f.Runbook = "fenced", true, "A copy of the store was used"
		f.Do = "Find out which store is to keep the bucket. If it is this one, `aof upload --adopt` takes it back."
		if s.Backup {
			f.What = s.isBackup() + ": nothing is uploaded."
			f.Do = "If it was started by mistake, stop it, and start the store. Only if that is lost for good, `aof upload --adopt` gives its bucket to this one."
		}
	case isGone(err):
		f.What = "The bucket is not there: nothing is uploaded."
		f.Do = "Perhaps it is not mounted, was renamed or was emptied. Once it is back as it was, the store goes on by itself. " +
			"If another disk or directory is to stay in its place, restart the server, and then run `aof upload --adopt`."
		f.Runbook = "The bucket is lost or has a new owner"
	case advice != "":
		f.Do = sentence(advice) + " "
		if !errors.Is(err, syscall.EROFS) && !isLimit(err) { // the probe writes from a shell, and a few bytes
			f.Do += "`aof probe` with the URL of the bucket tries all that is needed. "
		}
		f.Do += "The store goes on by itself."
	case errors.Is(err, aof.ErrUnavailable):
		f.Do = "Look whether its server runs and can be reached from here: `aof probe` with the URL of the bucket says what it answers. The store goes on by itself."
	default:
		f.Do = "Run `aof probe` with the URL of the bucket: it says what the bucket refuses, and what to allow."
	}
	if lacksManifest(err) {
		f.Do = "If the bucket is a directory, check first that its disk is mounted: " +
			"uploads continue once it is. " + f.Do
	}
	return f
}

// Superseded returns the upload error of a store whose bucket another store has taken, and nil otherwise. It leaves out
// a backup, which never had the bucket, and a bucket without a manifest, which may be mounted later.
func Superseded(s *aof.Stats) error {
	if err := s.UploadErr; errors.Is(err, aof.ErrFenced) && !s.Backup && !lacksManifest(err) {
		return err
	}
	return nil
}

func lacksManifest(err error) bool { return strings.Contains(err.Error(), "the bucket has no head") }

// UncheckedFile is in the directory of a store that a server created while its bucket did not answer.
const UncheckedFile = "unchecked.txt"

// refusesPuts reports whether the bucket has answered a put, and not taken it.
func refusesPuts(err error) bool {
	var e *object.Error
	return errors.As(err, &e) && e.Op == "put" && (e.Code != "" || isLimit(err)) &&
		!slices.Contains([]string{object.CodeNoCredentials, object.CodeNotTrusted, object.CodeNoHost}, e.Code)
}

// isLimit reports whether the bucket lacks room, or takes only small objects.
func isLimit(err error) bool {
	return slices.ContainsFunc([]string{object.CodeNoRoom, object.CodeTooLarge}, func(code string) bool {
		return object.Advice(err) == object.Advice(&object.Error{Code: code})
	})
}

// unable tells what else than taking uploads the bucket does not do. Of one that cannot be used at all, notUploading has told.
func (s *State) unable() *wire.Finding {
	if err := s.Stats.UploadErr; err != nil && !refusesPuts(err) || s.follows() { // stuck tells of a follower
		return nil
	}
	for _, one := range []struct {
		err        error
		what, ends string
	}{
		{s.Stats.ReadErr, "Reading from the bucket fails: readers do not get records that are only there.", "This message ends with the next read that succeeds, or after an hour."},
		{s.Stats.EraseErr, "The bucket deletes nothing: trimmed and deleted records stay there.", "The store goes on by itself."},
		{s.Stats.ListErr, "Listing the bucket fails: it is not known whether it has every object.", "This message ends with the next list that succeeds, or after an hour."},
	} {
		if one.err != nil {
			advice := cmp.Or(object.Advice(one.err), "run `aof probe` with the URL of the bucket: it says what that answers")
			return &wire.Finding{Kind: "bucket", What: one.what, Why: bucketReason(one.err), Do: sentence(advice) + " " + one.ends, Runbook: "The upload backlog is growing"}
		}
	}
	return nil
}

// gone are the words for a bucket that is not where it was.
var gone = []string{"was removed or moved away", "was replaced by another directory", "the bucket is not there", "there is no store there", "NoSuchBucket"}

func isGone(err error) bool {
	return slices.ContainsFunc(gone, func(words string) bool { return strings.Contains(err.Error(), words) })
}

// steps is what an error says of the way to its cause.
var steps = regexp.MustCompile(`^(read the head of the bucket|probe the bucket|(upload|erase) pack \d+|list the packs in the bucket|(packs|probe)/.*|the bucket cannot be used for now|object (get|put|head|list|delete) .*|unavailable for now|no such object|the bucket has no head|it has not answered since .*)$`)

// bucketReason is Reason for who is told that it is the bucket: the cause alone, or all if there is no other.
func bucketReason(err error) string {
	all := strings.Split(Reason(err), ": ")
	cause := slices.DeleteFunc(slices.Clone(all), steps.MatchString)
	if len(cause) == 0 {
		cause = all
	}
	return strings.Join(cause, ": ")
}
