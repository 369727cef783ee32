// Package append tests through the public API that appends are atomic, ordered and durable, and that a refusal says
// what happened.
package append_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}
