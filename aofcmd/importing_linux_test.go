package aofcmd

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// What the page about old files shows is typed here, one block after the other: a text block is what the sh block before it prints.
func TestOldFilesAreImportedAsThePageSays(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip("the page needs jq")
	}
	text, err := os.ReadFile("../docs/logs/importing.md")
	if err != nil {
		t.Fatal(err)
	}
	page, c, here := string(text), newCLI(t), t.TempDir()
	if err := os.Mkdir(filepath.Join(here, "old"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, lines := range map[string]string{ // with all that the page speaks of
		"2023": "\xef\xbb\xbf" + `{"time":"2023-03-01T10:00:00Z","item":"milk"}` + "\r\n\r\n" + `{"time":"2023-03-01T10:05:00Z","item":"caf\u00e9"}` + "\r\n",
		"2024": `{"time":"2024-07-02T09:00:00Z","item":"caf` + "\xe9" + `"}` + "\n" + `{"time":"2024-07-02T09:0`,
	} {
		if err := os.WriteFile(filepath.Join(here, "old", name+".jsonl"), []byte(lines), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	typed := func(commands string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-c", commands)
		cmd.Dir, cmd.Env = here, append(os.Environ(), "AOF_DIR="+c.dir, "PATH="+filepath.Dir(program)+":"+os.Getenv("PATH"))
		out, _ := cmd.CombinedOutput() // what it prints says whether it failed
		return string(out)
	}
	printed, blocks := "", regexp.MustCompile("(?ms)^### (.*?)$|^```(sh|text)\n(.*?)^```$").FindAllStringSubmatch(page, -1)
	for _, m := range blocks {
		switch {
		case m[1] != "": // an import that was ended behind its second record
			typed("aof rm shop; head -n 2 clean.jsonl | aof append shop --event-time")
		case m[2] == "sh":
			printed = typed(m[3])
			if advice := regexp.MustCompile("append the rest: `(.*)`").FindStringSubmatch(printed); advice != nil {
				typed(advice[1])
			}
		default:
			if want := strings.ReplaceAll(regexp.QuoteMeta(m[3]), `\.\.\.`, ".*"); !regexp.MustCompile(`\A` + want + `\z`).MatchString(printed) {
				t.Errorf("the page says that this is printed:\n%s\nit was:\n%s", m[3], printed)
			}
		}
	}
	if got := c.ok("cat", "shop", "--format", "json"); len(blocks) < 9 || strings.Count(got, `"event_time":"202`) != 3 {
		t.Errorf("%d blocks, and the stream holds\n%s", len(blocks), got)
	}
	if got := c.ok("ls"); !strings.Contains(got, "shop.2023") || !strings.Contains(got, "shop.2024") {
		t.Errorf("no stream was made of each file:\n%s", got)
	}
}
