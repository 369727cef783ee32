// Package tiers tests through the public API that records stay the same when hot files are cut into packs, and when
// packs are merged.
package tiers_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}
