// Package retention tests through the public API that trimming, limits and Forget remove the records that they name and
// no others, also by wrong clocks.
package retention_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}
