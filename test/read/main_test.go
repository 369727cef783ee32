// Package read tests through the public API that readers, cursors and views return the right records, of one stream or
// of all streams in their order.
package read_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}
