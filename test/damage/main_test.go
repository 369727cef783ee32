// Package damage tests through the public API that damage is reported with its range, costs no intact record, and can
// be mended or given up.
package damage_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}
