package drill

import (
	"strings"
	"testing"

	"github.com/aof2/aof"
)

func TestEachBrokenPromiseIsAViolation(t *testing.T) {
	const first, second = "record 0 of s", "record 1 of s"
	whole := []record{{1, first}, {2, second}}
	for name, c := range map[string]struct {
		ack       aof.Ack
		err       error // of the second append
		log, seen []record
		keptAfter *Fault // the fault that took the second record back
		want      string
	}{
		"whole":               {log: whole, seen: whole},
		"kept":                {log: whole[:1], keptAfter: &Kill},
		"unsettled and there": {log: whole, err: aof.ErrUnsettled},
		"unsettled and gone":  {log: whole[:1], err: aof.ErrUnsettled},
		"missing":             {log: whole[:1], want: "neither in the log nor kept"},
		"AckBucket":           {log: whole[:1], ack: aof.AckBucket, keptAfter: &Kill, want: "rolled back"},
		"SIGTERM":             {log: whole[:1], keptAfter: &Terminate, want: "rolled back"},
		"twice":               {log: append(whole[:2:2], record{3, second}), want: "twice"},
		"moved":               {log: []record{{1, first}, {3, second}}, want: "is seq 3"},
		"invented":            {log: append(whole[:2:2], record{3, "other"}), want: "no client has appended"},
		"refused":             {log: whole, err: aof.ErrDiverged, want: "was refused"},
		"read too early":      {log: whole[:1], seen: whole, keptAfter: &Kill, want: "has seen"},
	} {
		w := &writer{stream: "s", ack: c.ack, attempts: []attempt{{seq: 1}, {seq: 2, err: c.err}}, seen: c.seen}
		kept := map[string]*Takeover{}
		if c.keptAfter != nil {
			kept[second] = &Takeover{Fault: *c.keptAfter}
		}
		var v Verdict
		v.judge(w, c.log, kept)
		v.judgeReader(w, c.log)
		if got := strings.Join(v.Violations, "; "); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: the violations are %q, and should say %q", name, got, c.want)
		}
	}
}
