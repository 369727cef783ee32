package aofcmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// release writes what the next versions have to keep. It only adds: where something is broken nothing is written.
var release = flag.Bool("release", false, "write testdata/released.txt anew, at the commit of a release")

const (
	releasedFile = "testdata/released.txt"
	exitsWith    = "exits with "
)

// facts are what scripts can have been written against: by verb, and by command of the scenario, lines that say one
// thing each. More of them is no harm, and one that is missing breaks somebody's script.
type facts map[string]map[string]bool

func (f facts) add(subject, format string, args ...any) {
	if f[subject] == nil {
		f[subject] = map[string]bool{}
	}
	f[subject][fmt.Sprintf(format, args...)] = true
}

// only drops whatever other does not have too.
func (f facts) only(other facts) {
	for subject, lines := range f {
		maps.DeleteFunc(lines, func(line string, _ bool) bool { return !other[subject][line] })
	}
}

// String writes a subject to a line, and its facts below it, indented.
func (f facts) String() string {
	var b strings.Builder
	b.WriteString("What scripts can rely on. `make baseline` writes this file; nobody edits it.\n")
	for _, subject := range slices.Sorted(maps.Keys(f)) {
		fmt.Fprintf(&b, "\n%s\n", subject)
		for _, line := range slices.Sorted(maps.Keys(f[subject])) {
			fmt.Fprintf(&b, "\t%s\n", line)
		}
	}
	return b.String()
}

// parseFacts reads what String has written.
func parseFacts(text string) facts {
	f, subject := facts{}, ""
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		if fact, ok := strings.CutPrefix(line, "\t"); ok {
			f.add(subject, "%s", fact)
			continue
		}
		subject = line
	}
	return f
}

const releasedAdvice = `Scripts written against the released command have to work with every later version:
  - keep the verb, the flag, the field or the exit code, and add what is new beside it
  - sentences, help and layout are not compared, and may improve
  - a corrected wrong result is no break: take its line out of ` + releasedFile + `, and say why in the commit
docs/adr/0030-compatibility.md says more`

// The command does on one scenario what it did in the last release, and has its verbs, flags and settings.
func TestTheCommandKeepsWhatWasReleased(t *testing.T) {
	today := play(t)
	text, err := os.ReadFile(releasedFile)
	if err != nil && !(*release && errors.Is(err, os.ErrNotExist)) {
		t.Fatal(err)
	}
	released := parseFacts(string(text))
	for _, subject := range slices.Sorted(maps.Keys(released)) {
		for _, line := range today.lacks(subject, released[subject]) {
			t.Errorf("%s\n\twas released with: %s\n\tand has today:     %s", subject, line, today.closest(subject, line))
		}
	}
	if t.Failed() {
		t.Log(releasedAdvice)
		return
	}
	if !*release {
		return
	}
	for range 9 { // what differs from run to run is a matter of time, and no promise
		today.only(play(t))
	}
	if err := os.WriteFile(releasedFile, []byte(today.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// lacks lists what is missing of a subject. If a command ends differently, that explains the rest.
func (f facts) lacks(subject string, released map[string]bool) (missing []string) {
	for _, line := range slices.Sorted(maps.Keys(released)) {
		switch {
		case f[subject][line]:
		case strings.HasPrefix(line, exitsWith):
			return []string{line}
		default:
			missing = append(missing, line)
		}
	}
	return missing
}

// closest is what there is instead of a fact: those that begin with the same word.
func (f facts) closest(subject, line string) string {
	word, _, _ := strings.Cut(line, " ")
	var found []string
	for have := range f[subject] {
		if strings.HasPrefix(have, word+" ") {
			found = append(found, have)
		}
	}
	slices.Sort(found)
	if len(found) == 0 {
		return "nothing of that name"
	}
	return strings.Join(found, "; ")
}

// verbs tells of a verb and those below it. Hidden ones count as long as they are there: a released verb may be hidden
// when another takes its place, and one that always was is nobody's.
func (f facts) verbs(cmd *cobra.Command) {
	if cmd.Name() != "demo-writer" {
		cmd.InitDefaultHelpFlag()
		for _, name := range append([]string{cmd.Name()}, cmd.Aliases...) {
			subject := "Flags of " + strings.TrimSuffix(cmd.CommandPath(), cmd.Name()) + name
			cmd.Flags().VisitAll(func(flag *pflag.Flag) { f.flag(subject, flag) })
			cmd.InheritedFlags().VisitAll(func(flag *pflag.Flag) { f.flag(subject, flag) })
		}
	}
	for _, below := range cmd.Commands() {
		f.verbs(below)
	}
}

func (f facts) flag(subject string, flag *pflag.Flag) {
	name := "--" + flag.Name
	if flag.NoOptDefVal == "" {
		f.add(subject, "%s VALUE, %q by default", name, flag.DefValue)
	} else {
		f.add(subject, "%s, %q by default, and %q without a value", name, flag.DefValue, flag.NoOptDefVal)
	}
	if flag.Shorthand != "" {
		f.add(subject, "-%s is %s", flag.Shorthand, name)
	}
	if choices := strings.Split(flag.Value.Type(), "|"); len(choices) > 1 {
		for _, choice := range choices {
			f.add(subject, "%s can be %s", name, choice)
		}
	}
}

var (
	// exact are the fields of which the values count too: records, and words that scripts compare.
	exact = regexp.MustCompile(`\.(seq|data|data_base64|event_time)$|\.(in_files|in_packs|sealed|expiries)\[\]\.(state|tier|reason)$`)
	// uneven are numbers that are whole only by chance.
	uneven = regexp.MustCompile(`seconds|per_|_ms$|share`)
)

// shape tells of a value that was read from JSON: the path of each field, and what it is.
func (f facts) shape(subject, path string, value any) {
	name := path[strings.LastIndex(path, ".")+1:]
	kind := "true or false"
	switch v := value.(type) {
	case nil:
		return // nothing is known but that it can be absent
	case map[string]any:
		kind = "object"
		for key, field := range v {
			if name != "fields" { // those of a decision are what the format says, and not the command
				f.shape(subject, path+"."+key, field)
			}
		}
		if text, ok := v["value"].(string); ok && !strings.Contains(text, " ") { // else it is a sentence
			f.add(subject, "%s: %s is %s, from %s", path, v["key"], text, v["from"])
		}
	case []any:
		kind = "array"
		for _, element := range v {
			f.shape(subject, path+"[]", element)
		}
	case json.Number:
		kind = "number"
		if !uneven.MatchString(name) && !strings.ContainsAny(v.String(), ".eE") {
			kind = "whole number"
		}
	case string:
		kind = "string"
		if _, err := time.Parse(time.RFC3339Nano, v); err == nil {
			kind = "time"
		}
	}
	if path != "" {
		f.add(subject, "%s %s", path, kind)
	}
	if exact.MatchString(path) {
		f.add(subject, "%s = %v", path, value)
	}
}

// json tells of each JSON value in a text.
func (f facts) json(t *testing.T, subject, text string) {
	t.Helper()
	d := json.NewDecoder(bytes.NewReader([]byte(text)))
	d.UseNumber()
	for {
		var value any
		switch err := d.Decode(&value); {
		case errors.Is(err, io.EOF):
			return
		case err != nil:
			t.Fatalf("%s prints %s, which is no JSON: %v", subject, text, err)
		}
		f.shape(subject, "", value)
	}
}

// scene is a store and what else the scenario needs. Commands name the places by words in capitals.
type scene struct {
	*cli
	facts facts
	words []string // each followed by what it stands for
}

// pathFor is a path for a word. Nothing is made there.
func (s *scene) pathFor(word, name string) string {
	path := filepath.Join(filepath.Dir(s.dir), name)
	s.words = append(s.words, word, path)
	return path
}

// located puts the paths where the words are.
func (s *scene) located(text string) string { return strings.NewReplacer(s.words...).Replace(text) }

// aof runs a command and keeps what scripts see of it. What stands behind a # only tells it from others. It runs in this
// process, which takes a tenth of the time.
func (s *scene) aof(command string, stdin ...string) {
	s.t.Helper()
	words, _, _ := strings.Cut(command, "#")
	var stdout, stderr bytes.Buffer
	code := Run(strings.Fields(s.located(words)), strings.NewReader(strings.Join(stdin, "")), &stdout, &stderr)
	s.saw("aof "+command, result{stdout.String(), stderr.String(), code})
}

// saw keeps what scripts see of a command that has ended.
func (s *scene) saw(subject string, r result) {
	s.t.Helper()
	s.ended(subject, r)
	back := slices.Clone(s.words)
	slices.Reverse(back)
	stdout := strings.NewReplacer(back...).Replace(r.stdout)
	switch {
	case strings.Contains(subject, "json"):
		s.facts.json(s.t, subject, stdout)
	case strings.HasPrefix(subject, "aof cat"):
		s.facts.add(subject, "prints %q", stdout)
	}
}

// ended keeps only how a command ended.
func (s *scene) ended(subject string, r result) {
	s.t.Helper()
	if s.facts[subject] != nil {
		s.t.Fatalf("%s stands in the scenario twice: tell them apart behind a #", subject)
	}
	s.facts.add(subject, exitsWith+"%d", r.code)
}
