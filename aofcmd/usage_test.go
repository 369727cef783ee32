package aofcmd

import (
	"fmt"
	"io"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/aof2/aof/internal/demo"
	"github.com/aof2/aof/internal/settings"
	"github.com/aof2/aof/internal/wire"
)

// The help of the program says which verbs need the store for themselves: those that take
// its settings.
func TestTheHelpNamesWhoNeedsTheStoreAlone(t *testing.T) {
	t.Parallel()
	root := (&app{err: io.Discard}).rootCommand()
	_, after, _ := strings.Cut(rootLong, "if one is running: ")
	needs, _, found := strings.Cut(after, ".")
	if !found {
		t.Fatalf("the sentence was not understood: %s", after)
	}
	words := strings.FieldsFunc(needs, func(r rune) bool { return r == ',' || r == ' ' || r == '\n' })
	for _, verb := range root.Commands() {
		opens := verb.Flags().Lookup("hot-budget") != nil && verb.Name() != "bench" && verb.Name() != "config"
		if opens != slices.Contains(words, verb.Name()) {
			t.Errorf("%s: takes the settings of a store: %v; named: %v", verb.Name(), opens, !opens)
		}
	}
}

func TestEveryVerbHasHelpWithExamples(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	root := (&app{err: io.Discard}).rootCommand()
	for _, verb := range root.Commands() {
		if verb.Hidden || verb.Name() == "help" {
			continue
		}
		for _, args := range [][]string{{verb.Name(), "--help"}, {"help", verb.Name()}} {
			help := c.ok(args...)
			for _, want := range []string{"Examples:", "aof " + verb.Name(), "--dir"} {
				if !strings.Contains(help, want) {
					t.Errorf("aof %s lacks %q", strings.Join(args, " "), want)
				}
			}
		}
		if reports(verb) && verb.Flags().Lookup("json") == nil {
			t.Errorf("aof %s reports and has no --json", verb.Name())
		}
	}
	if help := c.ok("--help"); strings.Contains(help, "demo-writer") {
		t.Errorf("the help of the program:\n%s", help)
	}
}

// What is a verb's own comes before what many verbs have, and -h shows nothing else.
func TestTheHelpBeginsWithWhatIsTheVerbsOwn(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	long, short := c.ok("append", "--help"), c.ok("append", "-h")
	for _, help := range []string{long, short} {
		at := -1
		for _, text := range []string{"Usage:", "Examples:", "--expect-next N", "--dir string"} {
			next := strings.Index(help, text)
			if next <= at {
				t.Errorf("%q is not behind what comes before it:\n%s", text, help)
			}
			at = next
		}
	}
	if n := strings.Count(short, "\n"); n > 40 || strings.Contains(short, "--hot-budget") {
		t.Errorf("-h shows %d lines:\n%s", n, short)
	}
	if !strings.HasSuffix(long, "`aof config --help` lists them.\n") || strings.Contains(long, "--when-full") {
		t.Errorf("the settings are not in the last line:\n%s", long)
	}
	if help := c.ok("config", "-h"); !strings.Contains(help, "--when-full") {
		t.Errorf("aof config does not show the settings:\n%s", help)
	}
}

func TestTheHelpListsTheExitCodes(t *testing.T) {
	t.Parallel()
	help := newCLI(t).ok("--help")
	for code, meaning := range map[int]string{
		exitDone: "success", exitDamage: "damage found", exitUsage: "invalid usage", exitNotFound: "no such store",
		exitUnavailable: "locked", exitIO: "I/O error", exitSignal + 2: "interrupted by Ctrl-C",
	} {
		if line := fmt.Sprintf("\n%5d  %s", code, meaning); !strings.Contains(help, line) {
			t.Errorf("no line %q in:\n%s", line, help)
		}
	}
}

// keys lists the JSON keys of a report, those of what it contains included.
func keys(t reflect.Type) (names []string) {
	switch t.Kind() {
	case reflect.Slice, reflect.Pointer:
		return keys(t.Elem())
	case reflect.Struct:
	default:
		return nil
	}
	for f := range t.Fields() {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
			names = append(names, name)
		}
		if f.Anonymous {
			names = append(names, keys(f.Type)...)
		}
	}
	return names
}

func TestTheHelpShowsEveryKeyOfTheJSON(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	for verb, reports := range map[string][]any{
		"commit": {commitReport{}, wire.FailedCondition{}, wire.Condition{}},
		"append": {wire.Appended{}}, "cat": {wire.Record{}}, "ls": {lsReport{}, wire.Stream{}}, "info": {infoReport{}, paceReport{}, storeReport{}, tiersReport{}, queuesReport{}, wire.Queue{}},
		"segments": {segmentsReport{}, diskReport{}, fileReport{}, packReport{}, runReport{}}, "verify": {verifyReport{}, wire.Damage{}}, "journal": {decisionLine{}, journalReport{}, snapshotReport{}},
		"seal": {sealReport{}}, "upload": {uploadReport{}}, "probe": {probeReport{}}, "restore": {restoreReport{}, restoredStream{}, missingObject{}}, "trim": {trimReport{}}, "retention": {retentionShown{}, limitsReport{}, retentionReport{}, expiryReport{}, wire.Held{}}, "rm": {rmReport{}}, "version": {versionReport{}},
		"bench": {benchReport{}, benchRow{}}, "config": {configReport{}, settings.Row{}}, "man": {manReport{}}, "demo": {demoReport{}, demo.StreamReport{}},
	} {
		help := c.ok(verb, "--help")
		for _, report := range reports {
			for _, key := range keys(reflect.TypeOf(report)) {
				if !strings.Contains(help, `"`+key+`":`) && !strings.HasPrefix(key, "more_") { // only a server leaves out
					t.Errorf("aof %s --help does not show %q", verb, key)
				}
			}
		}
	}
}

// reports is every verb but those whose output is something else: records, a script.
func reports(verb *cobra.Command) bool { return verb.Name() != "cat" && verb.Name() != "completion" }

func TestWrongUsageExitsWithTwoAndSaysWhatToDo(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	for _, u := range []struct {
		args  []string
		texts []string
	}{
		{nil, []string{"no command was given", "aof --help"}},
		{[]string{"apend", "x"}, []string{`unknown command "apend"`, "did you mean `aof append`?"}},
		{[]string{"tail", "x"}, []string{`unknown command "tail"`, "did you mean `aof cat -f`?"}},
		{[]string{"frobnicate"}, []string{`unknown command "frobnicate"`, "aof --help"}},
		{[]string{"--dir", "d", "lss"}, []string{`unknown command "lss"`, "aof ls"}},
		{[]string{"frobnicate", "--zap"}, []string{`unknown command "frobnicate"`}},
		{[]string{"help", "catt"}, []string{`unknown command "catt"`, "aof cat"}},
		{[]string{"ls", "--jsno"}, []string{"unknown flag: --jsno", "did you mean --json?"}},
		{[]string{"cat", "x", "--json"}, []string{"unknown flag: --json", "did you mean --format json?"}},
		{[]string{"cat", "x", "-z"}, []string{"unknown shorthand flag: 'z'", "--"}},
		{[]string{"--version"}, []string{"did you mean `aof version`?"}},
		{[]string{"seal", "x"}, []string{"unexpected argument x", "aof seal takes no argument"}},
		{[]string{"cat"}, []string{"aof cat requires STREAM"}},
		{[]string{"rm", "x", "two words"}, []string{`unexpected argument "two words"`}},
		{[]string{"append"}, []string{"aof append requires STREAM [FILE...]"}},
		{[]string{"trim"}, []string{"aof trim requires STREAM --before SEQ"}},
		{[]string{"cat", "x", "--from", "-1"}, []string{`"-1"`, "--from", "whole number, 1 or more"}},
		{[]string{"cat", "x", "--from", "0"}, []string{"whole number, 1 or more"}},
		{[]string{"cat", "x", "--from", "1.5"}, []string{"whole number"}},
		{[]string{"cat", "x", "--from", "99999999999999999999"}, []string{"whole number"}},
		{[]string{"cat", "x", "--to", "0"}, []string{"--to", "1 or more"}},
		{[]string{"cat", "x", "--limit", "ten"}, []string{"--limit", "1 or more"}},
		{[]string{"cat", "x", "--last", "-3"}, []string{"--last", "0 or more"}},
		{[]string{"cat", "x", "--from"}, []string{"flag needs an argument: --from"}},
		{[]string{"cat", "x", "--from", "1", "--last", "1"}, []string{"--from and --last cannot be used together"}},
		{[]string{"cat", "x", "--from", "5", "--to", "4"}, []string{"--to 4 is before --from 5"}},
		{[]string{"cat", "x", "--from", "1", "--since", "7d"}, []string{"--from and --since cannot be used together"}},
		{[]string{"cat", "x", "--last", "1", "--since", "7d", "--from", "2"}, []string{"--from and --last and --since " +
			"cannot be used together"}},
		{[]string{"cat", "x", "--since", "NaN"}, []string{`"NaN"`, "--since", "must be a time such as " +
			"'2026-12-15 10:00'", "90m, 36h or 7d"}},
		{[]string{"cat", "x", "--since", ""}, []string{"--since", "must be a time such as"}},
		{[]string{"cat", "x", "--until", "-7d"}, []string{`"-7d"`, "--until", "must be a time such as"}},
		{[]string{"cat", "x", "--until", "2026-11-31 14:30"}, []string{"--until", "must be a time such as"}},
		{[]string{"cat", "x", "--since", "1h", "--until", "2h"}, []string{"--since 1h is later than --until 2h", "not before --since"}},
		{[]string{"cat", "x", "--until", "1h", "--before", "2h"}, []string{"--until and --before cannot be used together"}},
		{[]string{"cat", "x", "--until", "2026-01-01T00:00:00Z", "--since", "2026-01-01T00:00:00.001Z"}, []string{"--since 2026-01-01T00:00:00.001Z is later than --until 2026-01-01T00:00:00Z"}},
		{[]string{"cat", "x", "--after", "3e1f5a9c07d2b846-1-100-525ffe8"}, []string{"--after", "must be a complete " +
			"cursor from cat --cursor, such as 3e1f5a9c07d2b846-1-100-525ffe88"}},
		{[]string{"cat", "x", "--after", ""}, []string{"--after", "must be a complete cursor"}},
		{[]string{"cat", "x", "--after", "3e1f5a9c07d2b846-1-100-525ffe88", "--from", "1"}, []string{"--from and --after " +
			"cannot be used together"}},
		{[]string{"cat", "x", "--after", "3e1f5a9c07d2b846-1-100-525ffe88", "--since", "1h"}, []string{"--since and " +
			"--after cannot be used together"}},
		{[]string{"cat", "x", "--after", "3e1f5a9c07d2b846-1-100-525ffe88", "--to", "100"}, []string{"--to 100 is not after the cursor of --after, which is at seq 100"}},
		{[]string{"cat", "x", "--format", "yaml"}, []string{"--format", "must be one of: raw, json"}},
		{[]string{"append", "x", "--expect-next", "0"}, []string{`"0"`, "--expect-next", "whole number, 1 or more"}},
		{[]string{"append", "x", "--expect-next", "-1"}, []string{"--expect-next", "whole number, 1 or more"}},
		{[]string{"append", "x", "--expect-next", "NaN"}, []string{"--expect-next", "whole number, 1 or more"}},
		{[]string{"append", "x", "--delimiter", ""}, []string{"--delimiter is empty"}},
		{[]string{"append", "x", "--delimiter", `\q`}, []string{"--delimiter"}},
		{[]string{"append", "x", "-0", "-d", ";"}, []string{"--delimiter and --null cannot be used together"}},
		{[]string{"append", "x", "--length-prefixed", "-0"}, []string{"--length-prefixed and --null cannot be " +
			"used together"}},
		{[]string{"append", "x", "--length-prefixed", "-d", ";"}, []string{"--delimiter and --length-prefixed cannot be " +
			"used together"}},
		{[]string{"append", "x", "--length-prefixed", "--null", "-d", ";"}, []string{"--delimiter and --length-prefixed " +
			"and --null cannot be used together"}},
		{[]string{"cat", "x", "--length-prefixed", "--format", "json"}, []string{"--length-prefixed and --format json " +
			"cannot be used together"}},
		{[]string{"trim", "x"}, []string{"requires --before SEQ"}},
		{[]string{"trim", "x", "--before", "0"}, []string{"--before", "1 or more"}},
		{[]string{"trim", "x", "--before", "soon"}, []string{"--before"}},
		{[]string{"completion"}, []string{"aof completion requires bash|zsh|fish|powershell"}},
		{[]string{"completion", "bsh"}, []string{"there is no completion for bsh", "did you mean aof completion bash?"}},
		{[]string{"man"}, []string{"aof man requires DIRECTORY"}},
		{[]string{"man", ""}, []string{"name is empty"}},
		{[]string{"demo", "--size", "0"}, []string{"--size", "1 or more"}},
		{[]string{"ls", "--dir", ""}, []string{`--dir "" is not a directory name`}},
		{[]string{"append", "x", "--dir", program}, []string{"is not a directory"}},
		{[]string{"append", "x", "--dir", filepath.Join(program, "below")}, []string{"is not a directory"}},
	} {
		t.Run(strings.Join(u.args, " "), func(t *testing.T) {
			c := &cli{t: t, dir: c.dir}
			if r := c.fails(exitUsage, u.texts, u.args...); r.stdout != "" {
				t.Errorf("stdout is %q", r.stdout)
			}
		})
	}
}
