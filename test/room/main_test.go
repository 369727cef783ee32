// Package room tests through the public API that budgets are never exceeded, and that a full store goes on when there
// is room again.
package room_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}
