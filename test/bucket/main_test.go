// Package bucket tests through the public API that the last copy of a record stays, whatever the bucket does: uploads,
// evictions, hydration and merges in the bucket.
package bucket_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}
