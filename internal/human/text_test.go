package human

import (
	"os/exec"
	"strings"
	"testing"
)

var oddNames = []string{"$(echo x)", "`echo x`", "a b", "it's", `a\n`, "a\nb'\\", "\x1b[2Jf", "\u009b1", "a\u202eb", "*"}

func TestVisibleEscapesOnlyWhatControlsATerminal(t *testing.T) {
	t.Parallel()
	want := `ä "a\b" \x0a\x1b\x7f\xc2\x9b\xe2\x80\xae\xff`
	if got := Visible("ä \"a\\b\" \n\x1b\x7f\u009b\u202e\xff"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestATableKeepsEachRowOnOneLine(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	if Table(&b, "a\nb\tc", "\x1b\td"); b.String() != `a\x0ab  c`+"\n"+`\x1b    d`+"\n" {
		t.Errorf("got %q", b.String())
	}
}

func TestAShellReadsASuggestedCommandBack(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("bash is not installed")
	}
	for want, command := range map[string]string{
		"rm|" + strings.Join(oddNames, "|") + "|--yes|": Command("rm", oddNames, "--yes"),
		"rm|--yes|--|a|-b|":                             Command("rm", []string{"a", "-b"}, "--yes"),
	} {
		got, err := exec.CommandContext(t.Context(), "bash", "-c", `aof() { printf '%s|' "$@"; }; `+command).Output()
		if err != nil || string(got) != want || Visible(command) != command {
			t.Errorf("%q gives %q, %v, want %q", command, got, err, want)
		}
	}
}
