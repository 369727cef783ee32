package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/settings"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/location"
)

// restoreIfNeeded restores only if a server could not start on the directory as it is.
func restoreIfNeeded(ctx context.Context, a *app, from string, o *aof.RestoreOptions) error {
	why, err := whyNoRestore(ctx, a.dir, from)
	if err != nil {
		return err
	}
	if why == "" {
		return a.restore(ctx, from, o)
	}
	report := restoreReport{
		Skipped: why, Streams: []restoredStream{}, Missing: []missingObject{}, Lacks: []lackedRecords{},
	}
	return a.report(report, func(w io.Writer) { fmt.Fprintf(w, "nothing was restored: %s\n", why) })
}

// whyNoRestore returns why no restore is needed, or "" if one is.
func whyNoRestore(ctx context.Context, dir, from string) (string, error) {
	if hasJournal(dir) {
		return dir + " holds a store", nil
	}
	const unknown = "it is not known whether the bucket holds a log"
	bucket, err := location.OpenExisting(ctx, from)
	if errors.Is(err, fs.ErrNotExist) {
		return "", bucketFailure(unknown, err, "mount its disk. For a new log, create the directory")
	}
	if err != nil {
		return "", notOpened(err)
	}
	defer func() { _ = bucket.Close() }() // it was only read from
	switch head, err := readManifest(ctx, bucket); {
	case errors.Is(err, cold.ErrDamaged), errors.Is(err, cold.ErrVersion): // the restore explains these
	case err != nil && !errors.Is(err, cold.ErrNoHead):
		return "", bucketFailure(unknown, err, "run the same command again when the bucket is reachable")
	case head.Lease.Length > 0:
		return "the bucket has a lease, so `aof serve --lease` fetches the log automatically", nil
	case head.LastSeq() == 0:
		return "the bucket " + settings.WithoutSecrets(from) + " is empty", nil
	}
	return "", nil
}

// noteLease explains a wait for the lease in the bucket before it begins, or what --force does to its holder.
func noteLease(ctx context.Context, note noter, bucket object.Store, o *aof.RestoreOptions) {
	switch held := leaseOf(ctx, bucket); {
	case held.Length == 0 || held.GivenBack:
	case !o.RespectLease:
		note("%s holds a lease. If it is alive, --force fences it and rolls back what it has not uploaded", held.Name)
	case !o.DryRun:
		note("waiting for the lease of %s (%v) to expire", held.Name, held.Length)
	}
}

// joinInstead is what to do about a bucket that has a live leader.
const joinInstead = "To replace a machine of a pair, start `aof serve --lease` on an empty directory instead. " +
	"--force restores anyway: it fences the leader, and rolls back the records that are not uploaded"

// leaseText describes the lease that a dry run has found.
func (r restoreReport) leaseText(w io.Writer) {
	switch {
	case r.LeaseRenewed:
		fmt.Fprintf(w, "a restore would be refused: %s is the leader and is renewing its lease\n%s\n", r.Leader, joinInstead)
	case r.Leader != "":
		fmt.Fprintf(w, "%s holds a lease of %v, and was not seen to renew it: a restore would wait for it to expire, "+
			"and be refused if it is renewed\n", r.Leader, r.lease)
	}
}
