package admit

import (
	"strings"
	"testing"
)

func TestEachBlockSaysItsReason(t *testing.T) {
	for b, word := range map[Block]string{Rollover: "not ready", Flush: "accepted", Admission: "space", Lapsed: "lease"} {
		if text := (&BlockError{Block: b}).Error(); !strings.Contains(text, word) {
			t.Errorf("block %d says %q", b, text)
		}
	}
}
