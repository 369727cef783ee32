package checkup

import "github.com/aof2/aof/internal/wire"

// maybeSecondLog reports a store that was created while its bucket did not answer.
func (s *State) maybeSecondLog() *wire.Finding {
	if !s.Unchecked || !s.Stats.Bucket || !s.Stats.BucketSeen.IsZero() || s.Pair != nil {
		return nil
	}
	return &wire.Finding{
		Kind: "unchecked", Urgent: true, Runbook: "The disk is lost",
		What: "This may be a second log: the server started on an empty directory, and the bucket has not responded.",
		Why:  "If the bucket holds a log, the records appended here cannot be uploaded, and the server stops",
		Do: "If this volume replaces a lost one, stop the server and run `aof restore` once the bucket responds. " +
			"Run `aof probe BUCKET_URL` to diagnose the bucket.",
	}
}
