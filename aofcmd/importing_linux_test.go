package aofcmd

import (
	"bytes"
	"compress/gzip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// oldLogs writes the files that the page on importing mentions, and returns their parent directory.
func oldLogs(c *cli) string {
	c.t.Helper()
	here := c.t.TempDir()
	for name, lines := range map[string]string{
		"logs/app.log.10.gz": "\xef\xbb\xbf2024-06-20T10:00:00Z ERROR on another day\r\n\r\n",
		"logs/app.log.2.gz":  "2024-07-02T09:00:00Z ERROR payment timeout\n  at shop.Pay.charge(Pay.java:10)\n",
		"logs/app.log.1":     "2024-07-02T11:00:00Z INFO caf\xe9 without a newline",
		"logs/app.log":       "2024-07-04T09:00:00Z INFO newest\n",
		"hosts/web1.log":     "one\n",
		"hosts/web2.log":     "two\n",
	} {
		data, path := []byte(lines), filepath.Join(here, name)
		if strings.HasSuffix(name, ".gz") {
			var packed bytes.Buffer
			w := gzip.NewWriter(&packed)
			_, err := w.Write(data)
			c.must(err)
			c.must(w.Close())
			data = packed.Bytes()
		}
		c.must(os.MkdirAll(filepath.Dir(path), 0o700))
		c.must(os.WriteFile(path, data, 0o600))
	}
	return here
}

// The blocks of the page on importing are run in order. A text block is the output of the sh block before it.
func TestOldFilesAreImportedAsThePageSays(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../docs/logs/importing.md")
	if err != nil {
		t.Fatal(err)
	}
	page, c := string(text), newCLI(t)
	here := oldLogs(c)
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
			typed("aof rm app; head -n 2 all.log | aof append app --event-time")
		case m[2] == "sh":
			printed = typed(m[3])
			if advice := regexp.MustCompile("`(aof append .* --skip .*)`").FindStringSubmatch(printed); advice != nil {
				typed(advice[1])
			}
		default:
			if want := strings.ReplaceAll(regexp.QuoteMeta(m[3]), `\.\.\.`, ".*"); !regexp.MustCompile(`\A` + want + `\z`).MatchString(printed) {
				t.Errorf("the page says that this is printed:\n%s\nit was:\n%s", m[3], printed)
			}
		}
	}
	got := c.ok("cat", "app", "--format", "json")
	if len(blocks) < 9 || strings.Count(got, `"event_time":"202`) != 4 {
		t.Errorf("%d blocks, and the stream holds\n%s", len(blocks), got)
	}
	inOrder := regexp.MustCompile(`\A2024-06-20.* day\n.* timeout\n  at .*\n.* newline\n.* newest\n\z`)
	if got := c.ok("cat", "app"); !inOrder.MatchString(got) {
		t.Errorf("the lines are not clean and in order:\n%q", got)
	}
	if got := c.ok("ls"); !strings.Contains(got, "web1") || !strings.Contains(got, "web2") {
		t.Errorf("no stream was made of each file:\n%s", got)
	}
}
