// Package pair tests through the public API that machines which share a bucket take turns: never do two acknowledge at
// once, and no record that the bucket has acknowledged is lost.
package pair_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}
