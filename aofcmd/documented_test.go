package aofcmd

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// exampleValues are the words that pages use for what somebody puts there.
var exampleValues = strings.NewReplacer("SEQ", "7", `"$next"`, "7", " 2>", " >")

// shown yields the commands of a page that somebody may copy: what stands in blocks that are of no language, or of the shell.
func shown(page string) (lines []string) {
	page = strings.ReplaceAll(page, "\\\n", " ")
	for _, block := range regexp.MustCompile("(?ms)^ *```([a-z]*)\n(.*?)^ *```").FindAllStringSubmatch(page, -1) {
		if block[1] != "" && block[1] != "sh" {
			continue
		}
		for line := range strings.Lines(block[2]) {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	return lines
}

// typedWords splits a line as a shell does, and ends at the end of the first command.
func typedWords(line string) (all []string) {
	for _, m := range regexp.MustCompile(`(?:'[^']*'|"[^"]*"|[^\s'"|;&<>()])+|[|;&<>)]`).FindAllString(line, -1) {
		if strings.HasPrefix(m, "#") || len(m) == 1 && strings.Contains("|;&<>)", m) {
			break
		}
		all = append(all, strings.NewReplacer("'", "", `"`, "").Replace(m))
	}
	return all
}

// Each command that a page shows has the flags and the arguments that its verb takes, so that it can be copied as it stands, whole lines too.
func TestTheCommandsOfThePagesAreUnderstood(t *testing.T) {
	t.Parallel()
	pages, err := filepath.Glob("../docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	tried := 0
	for _, page := range append(pages, "../README.md", "../docs/runbook.md", "../docs/benchmarks.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range shown(string(text)) {
			for _, at := range regexp.MustCompile(`(?:^|[|;&(] *|sudo |do )aof `).FindAllStringIndex(line, -1) {
				args := typedWords(exampleValues.Replace(line[at[1]:]))
				root := (&app{}).rootCommand()
				cmd, rest, err := root.Find(args)
				if err == nil {
					err = cmd.ParseFlags(rest)
				}
				if err == nil {
					err = cmd.ValidateArgs(cmd.Flags().Args())
				}
				if tried++; err != nil {
					t.Errorf("%s: %s\n%v", filepath.Base(page), line, err)
				}
			}
		}
	}
	if tried < 40 {
		t.Errorf("only %d commands were found", tried)
	}
}

// Settings that a page shows can be copied as they stand.
func TestTheSettingsOfThePagesAreUnderstood(t *testing.T) {
	t.Parallel()
	for _, page := range []string{"reference/settings.md", "server/setup.md", "kafka/guide.md"} {
		text, err := os.ReadFile(filepath.Join("..", "docs", page))
		if err != nil {
			t.Fatal(err)
		}
		blocks := regexp.MustCompile("(?s)```toml\n(.*?)```").FindAllStringSubmatch(string(text), -1)
		if len(blocks) == 0 {
			t.Errorf("%s shows no settings", page)
		}
		for _, block := range blocks {
			c := newCLI(t)
			c.ok("config", "--config", c.file("aof.toml", block[1]))
		}
	}
}
