package aofcmd

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// appendTyped appends five records to stream s. The first and the third are paid, and the last has no type.
func (c *cli) appendTyped() {
	c.okPipe("1\n", "append", "s", "--type", "paid", "--header", "z=a,b=\n\x1b", "--header", "a=")
	c.okPipe(`{"type":"sent","data":"2"}`+"\n"+`{"type":"paid","headers":{"by":"Ada"},"data":"3"}`+"\n"+
		`{"type":"sent","data":"4"}`+"\n"+`{"data":"5"}`, "append", "s", "--format", "json")
}

func TestAnExportAndItsImportKeepTypesAndHeaders(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.appendTyped()
	export := c.ok("cat", "s", "--format", "json")
	c.wantText(export, `"type":"paid","headers":{"z":"a,b=\n\u001b","a":""},"data":"1"`)
	c.okPipe(export, "append", "copy", "--format", "json")
	times := regexp.MustCompile(`"(event_)?time":"[^"]*",`)
	got := c.ok("cat", "copy", "--format", "json")
	if times.ReplaceAllString(got, "") != times.ReplaceAllString(export, "") {
		t.Errorf("the copy is\n%sof\n%s", got, export)
	}
	again := []string{"append", "copy", "--format", "json", "--expect-next", "1"}
	c.wantFailure(c.pipe(export, again...), exitDamage, "is already present")
	c.wantFailure(c.pipe(strings.Replace(export, "Ada", "Bob", 1), again...), exitDamage, "from 3 on")
}

func TestCatPrintsSomeTypes(t *testing.T) {
	t.Parallel()
	near, away := newCLI(t), newCLI(t).serve().away()
	for _, c := range []*cli{near, away} {
		c.appendTyped()
		for args, want := range map[string]string{
			"s --type sent --type=": "2\n4\n5\n", "s --type paid --last 3": "3\n", "s --type sent --limit 1": "2\n",
			"s --type sent --limit 2 -f": "2\n4\n",
		} {
			if got := c.ok(append([]string{"cat"}, strings.Fields(args)...)...); got != want {
				t.Errorf("cat %s: %q, want %q", args, got, want)
			}
		}
		for _, name := range []string{"s", "s*"} {
			r := c.run("cat", name, "--type", "paid", "--cursor")
			_, cursor, _ := strings.Cut(strings.TrimSpace(r.stderr), "--after ")
			if rest := c.ok("cat", name, "--after", cursor); strings.Count(r.stdout, "\n") != 2 || rest != "" {
				t.Errorf("%s: %+v, and behind its cursor %q", name, r, rest)
			}
		}
	}
	near.wantText(near.run("cat", "s", "--type", "Paid").stderr, `some have the type "paid"`)
	away.wantText(away.run("cat", "s", "--type", "Paid").stderr, "Types are case-sensitive")
	file := filepath.Join(near.dir, "journal", "0000000000000001.aof")
	if got := near.run("cat", "--file", file, "--type", "paid"); got.stdout != "1\n3\n" {
		t.Errorf("of a file: %+v", got)
	}
}

func TestBadTypesAndHeadersOnTheCommandLine(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	for says, args := range map[string][]string{
		`NAME=VALUE, not "by"`:         {"append", "s", "--header", "by"},
		`have the name "a"`:            {"append", "s", "--header", "a=1", "--header", "a=2"},
		`character: "\x1b[2J"`:         {"append", "s", "--type", "\x1b[2J"},
		"each line has its own":        {"append", "s", "--type", "a", "--format", "json"},
		"cannot be used with --follow": {"append", "s", "log", "--type", "a", "--follow"},
		`control character: "a\nb"`:    {"cat", "s", "--type", "a\nb"},
	} {
		c.fails(exitUsage, []string{says}, args...)
	}
}

func TestExportImportAndSendKeepKeysAndNullValues(t *testing.T) {
	t.Parallel()
	want := []string{
		`"key":"ann","data":"1"`, `"key":"","data":""`, `"key_base64":"/w==","null":true,"data":""`,
		`"null":true,"data":""`, `"data":""`,
	}
	s := newShop(t)
	s.okPipe(strings.Replace("{"+strings.Join(want, "}\n{")+"}", `true,"data":""`, "true", 1),
		"append", "keyed", "--format", "json")
	export := s.ok("cat", "keyed", "--format", "json")
	s.okPipe(export, "append", "copy", "--format", "json")
	s.ok(s.sending("keyed", "--once")...)
	others := regexp.MustCompile(`\{"seq":\d+,("(event_)?time":"[^"]*",)+|\}`)
	for what, got := range map[string]string{
		"export": export, "import": s.ok("cat", "copy", "--format", "json"),
		"send": s.centre.c.ok("cat", "keyed", "--format", "json"),
	} {
		if !slices.Equal(strings.Fields(others.ReplaceAllString(got, "")), want) {
			t.Errorf("after the %s, the records are\n%s", what, got)
		}
	}
	again := []string{"append", "copy", "--format", "json", "--expect-next", "1"}
	s.wantFailure(s.pipe(strings.Replace(export, `"key":"",`, "", 1), again...), exitDamage, "from 2 on")
	for line, says := range map[string]string{
		`{"key":"a","key_base64":"YQ==","data":""}`: "both key and key_base64",
		`{"null":true,"data":"x"}`:                  "cannot have data",
		`{"key":7,"data":""}`:                       "a number where a string",
		`{"null":"yes"}`:                            "true or false",
		`{"data":null}`:                             `"null":true`,
	} {
		s.wantFailure(s.pipe(line, "append", "copy", "--format", "json"), exitDamage, says)
	}
}
