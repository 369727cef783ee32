package wire

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/aof2/aof"
)

// BucketHas says in one line how far the bucket is behind. It is "" for a store without one.
func BucketHas(s *aof.Stats) string {
	if !s.Bucket {
		return ""
	}
	what := "everything"
	if s.OnlyHere.Records > 0 {
		what += " up to " + Ago(s.OnlyHere.Oldest) + " ago"
	}
	if s.UploadErr != nil || s.BucketSeen.IsZero() {
		return what + " has been uploaded, but the bucket has not confirmed that it still has the data"
	}
	return "the bucket has " + what
}

// Ago writes how far something is behind. It rounds up.
func Ago(age time.Duration) string {
	switch {
	case age < time.Minute:
		return fmt.Sprintf("%.1f s", math.Ceil(max(age.Seconds(), 0.1)*10)/10)
	case age < 2*time.Hour:
		return fmt.Sprintf("%.0f min", math.Ceil(age.Minutes()))
	}
	return fmt.Sprintf("%.0f h", math.Ceil(age.Hours()))
}

// WaitInBucket is Stream.WaitInBucket for record last. It also fails if damage has taken a record from first on.
func WaitInBucket(ctx context.Context, s *aof.Store, st *aof.Stream, first, last aof.Seq) error {
	if err := st.WaitInBucket(ctx, last); err != nil {
		return err
	}
	for _, m := range s.Missing() { // damage may have spared the last record
		if m.Stream == st.Name() && m.First <= last && first <= m.Last {
			return st.WaitInBucket(ctx, max(first, m.First))
		}
	}
	return nil
}
