// Package commit tests through the public API that a commit is accepted only if its conditions hold, and that all of
// its parts survive or none.
package commit_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}
