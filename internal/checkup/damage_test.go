package checkup

import (
	"strings"
	"testing"

	"github.com/aof2/aof"
)

func TestAnUnverifiedCopyIsUrgentAndClaimsNeitherLossNorSafety(t *testing.T) {
	t.Parallel()
	damage := aof.Damage{File: "warm/1", Problem: "torn", Stream: "orders", First: 7, Last: 9}
	s := State{Harm: []aof.KnownDamage{{Damage: damage, Unverified: true}, {Damage: damage, Spared: true}}}
	f := s.damaged()
	if !f.Urgent || !strings.Contains(f.What, "has not been verified") || strings.Contains(f.What, "cannot be read") {
		t.Errorf("got %+v", f)
	}
}
