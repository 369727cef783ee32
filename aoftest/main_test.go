package aoftest_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}
