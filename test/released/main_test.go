package released

import (
	"testing"

	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	m.Run()
}
