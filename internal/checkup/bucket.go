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
	f := &wire.Finding{Kind: "not-uploading", Why: bucketReason(err), Runbook: "Only here grows"}
	f.What = "Uploads have stopped: the bucket is unavailable."
	if refusesPuts(err) {
		f.What = "Uploads have stopped: the bucket rejects writes."
	} else if seen := s.Stats.BucketSeen; !seen.IsZero() {
		f.Why += ". It last responded " + lasting(s.Now.Sub(seen)) + " ago"
	}
	switch advice := object.Advice(err); {
	case errors.Is(err, aof.ErrFenced):
		f.Kind, f.Urgent, f.Runbook = "fenced", true, "Somebody used a copy of the store"
		f.Do = "Decide which store should own the bucket. If it is this one, run `aof upload --adopt`."
		if s.Backup {
			f.What = s.isBackup() + ", so nothing is uploaded."
			f.Do = "If it was started by mistake, stop it and start the original store. " +
				"Only if the original is permanently lost, run `aof upload --adopt` to give its bucket to this copy."
		}
	case isGone(err):
		f.What = "Uploads have stopped: the bucket is missing."
		f.Do = "Check whether it was unmounted, renamed or emptied. Uploads resume once it is back unchanged. " +
			"If another disk or directory has replaced it permanently, restart the server and run `aof upload --adopt`."
		f.Runbook = "The bucket is lost or has a new owner"
	case advice != "":
		f.Do = sentence(advice) + " "
		if !errors.Is(err, syscall.EROFS) && !isLimit(err) { // the probe writes from a shell, and a few bytes
			f.Do += "Run `aof probe BUCKET_URL` to test every required operation. "
		}
		f.Do += "Uploads resume automatically."
	case errors.Is(err, aof.ErrUnavailable):
		f.Do = "Check with `aof probe BUCKET_URL` that the bucket is reachable. Uploads resume automatically."
	default:
		f.Do = "Run `aof probe BUCKET_URL` to see which operations fail and which permissions they need."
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

func lacksManifest(err error) bool {
	return strings.Contains(err.Error(), "the bucket has no manifest")
}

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
	const retries, clears = "The store retries automatically.", "This warning clears on the next success, or in an hour."
	for _, one := range []struct {
		err        error
		what, ends string
	}{
		{s.Stats.ReadErr, "Reads from the bucket fail: records that are only in the bucket are unavailable.", clears},
		{s.Stats.EraseErr, "Deletions from the bucket fail: trimmed and deleted records remain there.", retries},
		{s.Stats.ListErr, "Listing the bucket fails: missing objects cannot be detected.", clears},
	} {
		if one.err != nil {
			advice := cmp.Or(object.Advice(one.err), "run `aof probe BUCKET_URL` to see how the bucket responds")
			return &wire.Finding{Kind: "bucket", What: one.what, Why: bucketReason(one.err), Do: sentence(advice) + " " + one.ends, Runbook: "Only here grows"}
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
var steps = regexp.MustCompile(`^(read the bucket's manifest|probe the bucket|(upload|erase) pack \d+|` +
	`list the packs in the bucket|(packs|probe)/.*|the bucket cannot be used for now|` +
	`object (get|put|head|list|delete) .*|unavailable for now|no such object|the bucket has no manifest|` +
	`it has not responded since .*)$`)

// bucketReason is Reason for who is told that it is the bucket: the cause alone, or all if there is no other.
func bucketReason(err error) string {
	all := strings.Split(Reason(err), ": ")
	cause := slices.DeleteFunc(slices.Clone(all), steps.MatchString)
	if len(cause) == 0 {
		cause = all
	}
	return strings.Join(cause, ": ")
}
