package bucket_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// A token that expires on the way makes a server deny one request. A policy may be wrong for a while.
func TestTheDefaultRhythmOutlastsRefusalsOfTheTail(t *testing.T) {
	for name, c := range map[string]struct {
		refusals int
		rest     time.Duration
	}{"once": {1, 0}, "for a while": {2, time.Hour}} {
		kit.Run(t, name, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			o.UploadEvery = 0
			_, _, st := tailed(t, o, 1)
			bucket.SetScript(func(r objecttest.Request) (f objecttest.Fault) {
				if r.Op == objecttest.Put && isTail(r.Key) && c.refusals > 0 {
					c.refusals, f.Kind = c.refusals-1, objecttest.Deny
				}
				return f
			})
			for _, pause := range []time.Duration{0, 0, c.rest, 0} {
				kit.Fill(t, st, 1, 100)
				<-time.After(pause + 3*time.Second)
				synctest.Wait()
				if has, want := restorable(t, bucket), st.Bounds().Durable; has != want {
					t.Fatalf("a restore has %d of %d records", has, want)
				}
			}
		})
	}
}
