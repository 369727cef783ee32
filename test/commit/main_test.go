// Package commit tests through the public API that a commit is accepted only if its conditions hold, and that all of
// its parts survive or none.
package commit_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
