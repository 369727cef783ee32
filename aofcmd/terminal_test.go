package aofcmd

import (
	"strings"
	"testing"
)

// What a record holds does not control the terminal that it is printed on, however the bytes come.
func TestRecordsDoNotControlTheTerminal(t *testing.T) {
	t.Parallel()
	const text, want = "\x1b[2J\x1b]0;x\a a\tb\r\n\rgr\u00fc\u00df \U0001f642 \u009b1m \xff\xc3\n", `\x1b[2J\x1b]0;x\x07 a` + "\tb\r\n" + `\x0dgr` + "\u00fc\u00df \U0001f642 " + `\xc2\x9b1m \xff\xc3` + "\n"
	if got := string(appendVisible(nil, []byte("\u202ea\u061c\u2066\u200f"))); strings.Count(got, `\x`) != 11 {
		t.Errorf("marks of direction: %q", got)
	}
	for _, chunk := range []int{1, 2, 3, len(text)} {
		var out strings.Builder
		s := &terminal{to: &out}
		for rest := text; rest != ""; {
			n := min(chunk, len(rest))
			if wrote, err := s.Write([]byte(rest[:n])); wrote != n || err != nil {
				t.Fatal(wrote, err)
			}
			rest = rest[n:]
		}
		if got := out.String(); got != want {
			t.Errorf("in pieces of %d: %q, want %q", chunk, got, want)
		}
	}
}
