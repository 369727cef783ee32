package settings

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aofhttp/tokenfile"
	"github.com/aof2/aof/internal/serve"
)

func TestMain(m *testing.M) {
	for _, pair := range os.Environ() { // The machine that runs the tests may have a store of its own.
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AOF_") {
			_ = os.Unsetenv(name)
		}
	}
	os.Exit(m.Run())
}

func parsed(t *testing.T, args ...string) *Flags {
	t.Helper()
	set := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags := AddFlags(set, func(*Setting) bool { return true })
	if err := set.Parse(args); err != nil {
		t.Fatal(err)
	}
	return flags
}

// load gathers the settings of a store that does not exist.
func load(t *testing.T, args ...string) (*Effective, error) {
	t.Helper()
	return Load(filepath.Join(t.TempDir(), "store"), parsed(t, args...), os.Getenv)
}

func loaded(t *testing.T, args ...string) *Effective {
	t.Helper()
	e, err := load(t, args...)
	if err != nil || e.Misfit != nil {
		t.Fatalf("%q: %v, %+v", args, err, e)
	}
	return e
}

func file(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "conf.toml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Every setting there is, from every source, the later before the earlier.
func TestSettingsComeFromDefaultsThenTheFileThenTheEnvironmentThenFlags(t *testing.T) {
	values := map[string][3]string{ // other than the default, and than each other
		"hot_file_size": {"32MiB", "48MiB", "1000000"},
		"max_record":    {"1MiB", "2MiB", "3KiB"},
		"max_batch":     {"17MiB", "18MiB", "19MiB"},
		"max_unflushed": {"1MiB", "2MiB", "3MiB"},
		"hot_budget":    {"1GiB", "2GiB", "3GiB"},
		"warm_budget":   {"1GiB", "2GiB", "3GiB"},
		"cold":          {"file:///a/b", "s3://bucket/prefix", "none"},
		"local_age":     {"7d", "1d12h", "none"},
		"deleted_age":   {"7d", "1d12h", "none"},
		"hot_only":      {"true", "true", "true"},
		"when_full":     {"wait", "wait", "wait"},
		"must_exist":    {"true", "true", "true"},

		"retention_age":     {"7d", "1d12h", "none"},
		"retention_bytes":   {"1GiB", "1000", "none"},
		"retention_records": {"1000", "1", "none"},
		"retention_share":   {"0.25", "1", "0.001"},

		"close_timeout": {"1s", "2m0s", "300ms"},
		"key_age":       {"7d", "1d12h", "2d"},
		"max_keys":      {"1000", "1", "5"},
	}
	for _, s := range All {
		if s.OfServer {
			continue
		}
		t.Run(s.Key, func(t *testing.T) {
			v, ok := values[s.Key]
			if !ok {
				t.Fatal("no values for this setting; add some")
			}
			if row := loaded(t).Row(s); row.From != "default" {
				t.Errorf("nothing is set, and it comes from %s", row.From)
			}
			text := "# a comment\n\n" + s.Key + " = \"" + v[0] + "\"\n"
			if s.Key == "local_age" {
				text += "cold = \"file:///a/b\"\n" // without a bucket it is refused
			}
			want := func(value, from string, args ...string) {
				t.Helper()
				if row := loaded(t, args...).Row(s); row.Value != value || row.From != from {
					t.Errorf("got %s from %s, want %s from %s", row.Value, row.From, value, from)
				}
			}
			path := file(t, text)
			want(v[0], path+", line 3", "--config", path)
			t.Setenv(FileVariable, path)
			want(v[0], path+", line 3")
			t.Setenv(s.Variable(), v[1])
			want(v[1], s.Variable())
			want(v[2], "--"+s.Flag(), "--"+s.Flag()+"="+v[2])
		})
	}
}

func TestMistakesInTheFileAreNamedWithTheirLines(t *testing.T) {
	for _, row := range []struct {
		name, text string
		want       []string
	}{
		{"an unknown key, with the nearest", "\nhot_file_sise = 1\n", []string{
			`line 2: unknown key "hot_file_sise" (did you mean hot_file_size?)`,
		}},
		{"an unknown key, with none near", "colour = 1", []string{`line 1: unknown key "colour"`}},
		{"two of them", "maxrecord = 1\n\nmax_bath = 2", []string{
			`line 1: unknown key "maxrecord" (did you mean max_record?); line 3: unknown key "max_bath" (did ` +
				`you mean max_batch?)`,
		}},
		{"one of a server in the wrong place", "tls_cert = \"cert.pem\"", []string{
			"line 1: tls_cert is a server setting: move it below the line [serve]",
		}},
		{"a table", "[limits]\nmax_record = 1", []string{
			`line 1: unknown key "limits": the only table allowed is [serve]`,
		}},
		{"a key with dots", "store.max_record = 1", []string{`line 1: unknown key "store"`}},
		{"the directory", "dir = \"x\"", []string{"line 1: dir cannot be set in a file: use --dir or AOF_DIR"}},
		{"a boolean", "max_record = true", []string{"line 1: max_record is the boolean true: it must be a size such as"}},
		{"a fraction", "max_record = 1.5", []string{"max_record is the fraction 1.5: it must be a size"}},
		{"an array", "max_record = [1]", []string{"max_record is an array: it must be a size"}},
		{"a table for a value", "[max_record]", []string{"line 1: max_record is a table"}},
		{"a date", "max_record = 2020-01-01", []string{"max_record is a date or time"}},
		{"a negative number", "max_record = -1", []string{"max_record is the number -1: it must be a size"}},
		{"a wrong unit", `max_record = "64MX"`, []string{`max_record is "64MX": it must be a size in B, KB`, `not in "MX"`}},
		{"a duration without unit", "close_timeout = 10", []string{
			"close_timeout is the number 10: it must be a duration with its unit",
		}},
		{"a duration below nothing", `close_timeout = "-1s"`, []string{`close_timeout is "-1s": it must be a duration`}},
		{"a word for true or false", `hot_only = "yes"`, []string{`hot_only is "yes": it must be "true" or "false"`}},
		{"no URL", `cold = "bucket"`, []string{
			`cold is "bucket": it must be the URL of a bucket, or none: the URL begins with neither file:// nor ` +
				`s3://; want file:///directory or s3://bucket/prefix`,
		}},
		{"an unknown setting of a URL", `cold = "s3://b/p?endpont=x"`, []string{
			`unknown setting "endpont": did you mean "endpoint"?`,
		}},
		{"a URL with a secret", `cold = "s3://key:hush@b/p"`, []string{`cold is "s3://...@b/p": it must be`}},
		{"a number for true or false", "hot_only = 1", []string{
			`hot_only is the number 1: it must be "true" or "false"`,
		}},
		{"a boolean for a choice", "when_full = true", []string{
			`when_full is the boolean true: it must be "fail" or "wait"`,
		}},
		{"too little for packs", "warm_budget = 1", []string{
			"warm_budget 1 is below 100KiB, the minimum for packs made from journal files of 16KiB",
			"lower hot_file_size, or set hot_only",
		}},
		{"an age on the disk without a bucket", `local_age = "7d"`, []string{
			"local_age 168h0m0s removes records that are also in a bucket, but there is no bucket",
			"cold, or leave local_age 0",
		}},
		{"a size for a duration", `close_timeout = "64MiB"`, []string{"it must be a duration with its unit"}},
		{"the same key twice", "max_record = 1\nmax_record = 2", []string{"line 2, column 1 is not TOML", "already defined"}},
		{"no TOML", "max_record: 1\n", []string{"line 1, column ", "is not TOML"}},
		{"no text", "\x80\xfe\x00", []string{"is not TOML"}},
		{"what does not fit together", "hot_file_size = \"64KiB\"\nmax_batch = \"1MiB\"", []string{
			"max_batch 1MiB does not fit into a journal file of 64KiB, which holds batches of",
		}},
		{"too much", strings.Repeat("# no settings\n", 80_000), []string{"is over 1 MiB"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			var said string
			switch e, err := load(t, "--config", file(t, row.text)); {
			case errors.As(err, new(*Mistake)):
				said = err.Error()
			case err == nil && e.Misfit != nil:
				said = WithKeys(e.Misfit.Error())
			}
			for _, want := range row.want {
				if !strings.Contains(said, want) {
					t.Errorf("%q lacks %q", said, want)
				}
			}
		})
	}
}

// The table knows every limit of aof.Options by its name, so that no error speaks
// of a name the user never wrote.
func TestErrorsOfOptionsSpeakOfSettings(t *testing.T) {
	for _, s := range All {
		if s.OfServer {
			continue
		}
		var o Values
		switch v := s.value.(type) {
		case sizeOf:
			*v(&o) = -1
		case durationOf:
			*v(&o) = -1
		case finiteAge:
			*v.ageOf(&o) = -1
		case finiteCount:
			*v.countOf(&o) = -1
		case ageOf:
			*v(&o) = -1
		case untilOf:
			*v(&o) = -1
		case keptOf:
			*v(&o) = -1
		case countOf:
			*v(&o) = -1
		case choiceOf, switchOf, urlOf, shareOf:
			continue // a word that is none is refused before
		}
		_, err := o.Effective()
		text := strings.TrimPrefix(fmt.Sprint(err), "aof: ")
		if !errors.Is(err, aof.ErrInvalid) || !strings.HasPrefix(WithKeys(text), s.Key+" is negative") {
			t.Errorf("%s: %q", s.Key, WithKeys(text))
		}
	}
}

func TestTheDocumentHasEverySetting(t *testing.T) {
	doc, err := os.ReadFile(filepath.Join("..", "..", "docs", "reference/settings.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range All {
		line := "| `" + s.Key + "` | `" + s.Variable() + "` | `--" + s.Flag() + "` | " + s.Help + " |\n"
		if !strings.Contains(string(doc), line) {
			t.Errorf("docs/reference/settings.md has no line %s", line)
		}
	}
}

// A default that a description names is the one that applies.
func TestDescriptionsNameTheRealDefaults(t *testing.T) {
	e := loaded(t)
	for _, s := range All {
		_, named, found := strings.Cut(s.Help, "(default ")
		if actual := e.Row(s).Value; found && named != actual+")" {
			t.Errorf("%s is %s by default, but its description is %q", s.Key, actual, s.Help)
		}
	}
}

func TestTheDefaultsOfAServerAreThoseOfItsPackages(t *testing.T) {
	s := Server{}.withDefaults(".")
	if s.Tokens != tokenfile.Name || s.MaxFollowers != aofhttp.DefaultMaxLive ||
		s.LockWait != serve.EndWait+serve.Closings*aof.DefaultCloseTimeout {
		t.Errorf("the defaults are %+v", s)
	}
}

// The next server waits for longer than the one before it may take to end.
func TestAServerWaitsUntilTheOneBeforeItHasEnded(t *testing.T) {
	const drain = time.Hour
	most := drain + serve.EndWait + 2*aof.DefaultCloseTimeout
	if wait := loaded(t, "--drain", drain.String()).Applied.Server.LockWait; wait <= most {
		t.Errorf("it waits for %s, and the one before it may take %s", wait, most)
	}
}

// A store that is open keeps its settings, but for the limits.
func TestOnlyLimitsOverrideTheSettingsOfAnOpenStore(t *testing.T) {
	var v Values
	if parsed(t, "--hot-only").OverrideLimits(&v) || v.HotOnly {
		t.Errorf("got %+v", v)
	}
	v.Retention.MaxRecords = 7
	named := parsed(t, "--retention-age", "1d").OverrideLimits(&v)
	if !named || v.Retention.MaxAge != 24*time.Hour || v.Retention.MaxRecords != 7 {
		t.Errorf("got %+v", v.Retention)
	}
}

func TestTheLimitsOfKeysCannotBeSwitchedOff(t *testing.T) {
	for _, key := range []string{"key_age", "max_keys"} {
		if _, err := load(t, "--config", file(t, key+` = "none"`)); err == nil || !strings.Contains(err.Error(), "above 0") {
			t.Errorf("%s: %v", key, err)
		}
	}
}
