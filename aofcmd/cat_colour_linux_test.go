package aofcmd

import "testing"

// The colours are made where the terminal is, so a search that a server runs has them too.
func TestCatHasColoursOnlyOnATerminalThatWantsThem(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("ERROR \x1bpay\n", "append", "web")
	away := c.serve().away()
	const plain = "ERROR \\x1bpay\n"
	for setting, want := range map[string]string{
		"TERM=xterm": "\x1b[31mERROR \\x1b\x1b[7mpay\x1b[27m\x1b[0m\n", "NO_COLOR=1": plain, "TERM=dumb": plain,
	} {
		if got := away.onTerminal(80, []string{setting}, "cat", "web", "--find", "PAY"); got != want {
			t.Errorf("%s: %q, want %q", setting, got, want)
		}
	}
	away.shows("ERROR \x1bpay\n", "cat", "web", "--find", "PAY")
}
