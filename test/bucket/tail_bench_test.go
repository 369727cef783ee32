package bucket_test

import (
	"slices"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// BenchmarkBucketBehind appends 50 MB a second in batches, to a bucket that takes 30 ms a request. It reports how long
// after its append a batch is in the bucket. Run it with -benchtime 2000x, which is 20 s.
func BenchmarkBucketBehind(b *testing.B) {
	bucket := objecttest.NewMemory()
	bucket.SetScript(kit.Slow(30 * time.Millisecond))
	st := kit.Create(b, aoftest.Dir(b, &aof.Options{Cold: bucket}), "s")
	_, err := appendAcked(kit.Ctx, st)
	kit.Expect(b, "append", err, nil)
	records, ticks := slices.Repeat([][]byte{kit.Padded(1, 1000)}, 500), time.NewTicker(10*time.Millisecond)
	defer ticks.Stop()
	var appended []time.Time
	var behind []time.Duration
	for b.Loop() {
		<-ticks.C
		_, err := st.Append(kit.Ctx, records...)
		kit.Expect(b, "append", err, nil)
		appended = append(appended, time.Now())
		has, err := st.InBucket(kit.Ctx)
		kit.Expect(b, "in the bucket", err, nil)
		for len(behind) < int(has)/len(records) {
			behind = append(behind, time.Since(appended[len(behind)]))
		}
	}
	if slices.Sort(behind); len(behind) > 0 {
		b.ReportMetric(behind[len(behind)*99/100].Seconds(), "s-behind-p99")
		b.ReportMetric(float64(len(appended))/2/b.Elapsed().Seconds(), "MB/s")
	}
}

// BenchmarkRestoreOfALongTail restores from a tail of 890 objects, in a bucket that takes 30 ms a request.
func BenchmarkRestoreOfALongTail(b *testing.B) {
	bucket := objecttest.NewMemory()
	st := kit.Create(b, aoftest.Memory(b, &aof.Options{Cold: bucket}), "s")
	for len(keysOf(bucket, "tail/")) < 890 { // the first hot files are full before that
		_, err := appendAcked(kit.Ctx, st)
		kit.Expect(b, "append", err, nil)
	}
	for b.Loop() {
		from := bucket.Clone()
		from.SetScript(kit.Slow(30 * time.Millisecond))
		_, err := aof.Restore(kit.Ctx, b.TempDir(), from, nil)
		kit.Expect(b, "restore", err, nil)
	}
	b.ReportMetric(float64(len(tailOf(bucket))), "objects")
}
