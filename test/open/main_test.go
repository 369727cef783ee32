// Package open tests through the public API that a store opens and closes with any options and on any disk, that Close
// ends every wait, and that a failing disk is reported.
package open_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}
