package aofcmd

import (
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof"
)

// sealed is a store with ten records in each of three sealed files.
func sealed(t *testing.T) *cli {
	c := newCLI(t)
	for range 3 {
		c.okPipe("1\n2\n3\n4\n5\n6\n7\n8\n9\n10\n", "append", "orders")
		c.ok("seal")
	}
	return c
}

func TestRetentionIsSetShownPlannedAndRun(t *testing.T) {
	t.Parallel()
	c := sealed(t)
	show := func(args ...string) string {
		return strings.Join(strings.Fields(c.ok(append([]string{"retention"}, args...)...)), " ")
	}
	const head = "STREAM LIMITS AGE BYTES RECORDS "
	if got := show("show"); got != head+"orders settings none none none" {
		t.Errorf("at first: %s", got)
	}
	if got := show("show", "orders", "--retention-age", "7d", "--retention-bytes", "1GiB"); got != head+"orders settings 7d 1GiB none" {
		t.Errorf("by the settings: %s", got)
	}
	if got := c.ok("retention", "plan"); !strings.HasPrefix(got,
		"nothing is due under the limits that `aof retention show` prints") {
		t.Errorf("without limits: %s", got)
	}
	if got := show("set", "orders", "--max-records", "15", "--max-age", "30d"); got != head+"orders its own 30d none 15" {
		t.Errorf("set: %s", got)
	}
	if got := show("show", "--retention-age", "7d"); got != head+"orders its own 30d none 15" {
		t.Errorf("shown: %s", got)
	}
	plan := show("plan")
	if !strings.HasPrefix(plan, "STREAM FIRST LAST RECORDS BYTES NEWEST REASON WHAT orders 1 10 10 ") || !strings.Contains(plan, "records would be trimmed 10 records,") {
		t.Errorf("planned: %s", plan)
	}
	c.ok("cat", "orders") // opens the store, and trims nothing
	c.ok("seal")
	want := decode[retentionReport](t, c.ok("retention", "plan", "--json"))
	if len(want.Expiries) != 1 || want.Records != 10 || want.Held != nil || want.Bytes == 0 {
		t.Fatalf("planned: %+v", want)
	}
	if x := want.Expiries[0]; x.Stream != "orders" || x.First != 1 || x.Last != 10 || x.Records != 10 || x.Reason != "records" || x.Held || x.Bytes != want.Bytes {
		t.Errorf("planned: %+v", x)
	}
	dry := decode[retentionReport](t, c.ok("retention", "run", "--dry-run", "--json"))
	if dry.Time = want.Time; !reflect.DeepEqual(dry, want) {
		t.Errorf("a dry run: %+v, planned: %+v", dry, want)
	}
	got := decode[retentionReport](t, c.ok("retention", "run", "--json"))
	if got.Time = want.Time; len(got.Expiries) != 1 || got.Expiries[0] != want.Expiries[0] || got.Records != want.Records {
		t.Errorf("run: %+v, planned: %+v", got, want)
	}
	if got := c.ok("retention", "run"); !strings.HasPrefix(got,
		"nothing is due under the limits that `aof retention show` prints") {
		t.Errorf("again: %s", got)
	}
	if info := decode[infoReport](t, c.ok("info", "orders", "--json")); info.First != 11 {
		t.Errorf("the stream begins at %d", info.First)
	}
	if got := show("set", "orders", "--keep-all"); got != head+"orders its own none none none" {
		t.Errorf("keep all: %s", got)
	}
	c.ok("retention", "run", "--retention-records", "1")
	if got := show("set", "orders", "--default", "--retention-records", "1"); got != head+"orders settings none none 1" {
		t.Errorf("as the settings: %s", got)
	}
	c.ok("retention", "run", "--retention-records", "1")
	if info := decode[infoReport](t, c.ok("info", "orders", "--json")); info.First != 21 {
		t.Errorf("by the settings the stream begins at %d", info.First)
	}
	if got := decode[limitsReport](t, c.ok("retention", "set", "orders", "--max-age", "36h", "--json")); got.MaxAge != 129600 || !got.Own || got.Stream != "orders" {
		t.Errorf("in JSON: %+v", got)
	}
	if got := decode[retentionShown](t, c.ok("retention", "show", "--json")); len(got.Streams) != 1 || got.Streams[0].MaxAge != 129600 {
		t.Errorf("in JSON: %+v", got)
	}
}

// What is due at once is held, and trimmed when it is confirmed.
func TestRetentionThatIsHeldIsSaidToBe(t *testing.T) {
	t.Parallel()
	c := sealed(t)
	const age = "--retention-age=1ms"
	if got := strings.Join(strings.Fields(c.ok("retention", "plan", age)), " "); !strings.Contains(got, " age held 0 records, 0 B, would be trimmed held: 30 of 30 records,") {
		t.Errorf("planned: %s", got)
	}
	r := c.run("retention", "run", age)
	c.wantFailure(r, exitDamage, "retention is held", "aof retention run --confirm")
	c.wantText(r.stdout, "held: 30 of 30 records", "more than a share of 0.5")
	if got := decode[retentionReport](t, c.ok("retention", "plan", age, "--json")); got.Held == nil || got.Held.Records != 30 || got.Held.OfRecords != 30 || !got.Expiries[0].Held {
		t.Errorf("in JSON: %+v", got)
	}
	if got := c.ok("retention", "run", "--confirm", age); !strings.Contains(got, "30 records, ") || strings.Contains(got, "held") {
		t.Errorf("confirmed: %s", got)
	}
	if info := decode[infoReport](t, c.ok("info", "orders", "--json")); info.First != 31 || info.Records != 0 {
		t.Errorf("left: %+v", info)
	}
}

func TestRetentionIsRefusedWithAdvice(t *testing.T) {
	t.Parallel()
	c := sealed(t)
	for _, tt := range []struct {
		code int
		text string
		args []string
	}{
		{exitUsage, "aof retention requires show|plan|run|set [STREAM]", nil},
		{exitUsage, "retention has no action plna", []string{"plna"}},
		{exitUsage, "`aof retention plan`", []string{"plna"}},
		{exitUsage, "requires a stream name", []string{"set", "--keep-all"}},
		{exitUsage, "requires a limit", []string{"set", "orders"}},
		{exitUsage, "contradict", []string{"set", "orders", "--keep-all", "--max-age", "7d"}},
		{exitUsage, "contradict", []string{"set", "orders", "--keep-all", "--default"}},
		{exitUsage, "contradict", []string{"set", "orders", "--default", "--max-records", "7"}},
		{exitUsage, "unexpected argument orders", []string{"run", "orders"}},
		{exitUsage, "unexpected argument orders", []string{"plan", "orders"}},
		{exitUsage, "work only with aof retention set", []string{"run", "--max-age", "7d"}},
		{exitUsage, "--confirm works only with aof retention run", []string{"plan", "--confirm"}},
		{exitUsage, "--dry-run works only with aof retention run and set", []string{"show", "--dry-run"}},
		{exitUsage, "--dry-run and --confirm cannot be used together", []string{"run", "--confirm", "--dry-run"}},
		{exitUsage, "must be an age with its unit", []string{"set", "orders", "--max-age", "7"}},
		{exitUsage, "must be an age with its unit", []string{"set", "orders", "--max-age=-7d"}},
		{exitUsage, "below 292 years", []string{"set", "orders", "--max-age", "300000d"}},
		{exitUsage, "must be a size", []string{"set", "orders", "--max-bytes=-1"}},
		{exitUsage, "below 8 EiB", []string{"set", "orders", "--max-bytes", "99999999TiB"}},
		{exitUsage, "must be a whole number", []string{"set", "orders", "--max-records", "1.5"}},
		{exitUsage, "must be a whole number", []string{"set", "orders", "--max-records", "99999999999999999999"}},
		{exitUsage, "must be an age with its unit", []string{"plan", "--retention-age", "week"}},
		{exitUsage, "must be a share up to 1", []string{"plan", "--retention-share", "2"}},
		{exitUsage, "the stream name is empty", []string{"set", "", "--keep-all"}},
		{exitNotFound, "there is no stream nobody", []string{"set", "nobody", "--keep-all"}},
		{exitNotFound, "there is no stream nobody", []string{"show", "nobody"}},
	} {
		c.fails(tt.code, []string{tt.text}, append([]string{"retention"}, tt.args...)...)
	}
	c.dir += "x"
	for _, args := range [][]string{{"show"}, {"plan"}, {"run"}, {"set", "s", "--keep-all"}} {
		c.fails(exitNotFound, []string{"there is no store in"}, append([]string{"retention"}, args...)...)
	}
}

// Limits on the command line take what a dry run says, for once: also beside a program that has others.
func TestARunTakesWhatItsDryRunSays(t *testing.T) {
	t.Parallel()
	everywhere(t, sealed, func(t *testing.T, c *cli) {
		args := []string{"retention", "run", "--json", "--retention-records", "12"}
		want, got := decode[retentionReport](t, c.dry(args...)), decode[retentionReport](t, c.ok(args...))
		if got.Records != 10 || len(got.Expiries) != 1 || len(want.Expiries) != 1 || got.Expiries[0] != want.Expiries[0] {
			t.Errorf("planned: %+v, done: %+v", want, got)
		}
		if info := decode[infoReport](t, c.ok("info", "orders", "--json")); info.First != 11 {
			t.Errorf("the stream begins at %d", info.First)
		}
		r := c.run("retention", "run", "--retention-age", "1ms")
		c.wantFailure(r, exitDamage, "retention is held", "`aof retention run --confirm` with the same flags")
		if got := c.ok("retention", "run", "--retention-age", "1ms", "--confirm"); !strings.Contains(got, "20 records, ") {
			t.Errorf("confirmed: %s", got)
		}
	})
}

// A server says by itself what it was started with.
func TestTheLimitsOfAServerAreShown(t *testing.T) {
	t.Parallel()
	c := sealed(t)
	c.serve("--listen", "none", "--retention-records", "21")
	if got := strings.Join(strings.Fields(c.ok("retention", "show", "orders")), " "); !strings.HasSuffix(got, "orders settings none none 21") {
		t.Errorf("shown: %s", got)
	}
}

// The limits that a program was opened with are in its memory alone.
func TestBesideAProgramItIsSaidWhoseLimitsAreShown(t *testing.T) {
	t.Parallel()
	c := ten(t)
	s, err := aof.Open(t.Context(), c.dir, &aof.Options{Retention: aof.Retention{MaxRecords: 1}})
	if err != nil {
		t.Fatal(err)
	}
	for _, action := range []string{"show", "plan"} {
		if r := c.run("retention", action); r.code != exitDone || !strings.Contains(r.stderr,
			"may have other default limits ") {
			t.Errorf("%s: %+v", action, r)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// Whoever types 0 may mean that nothing is to be kept.
func TestALimitOfNothingIsSaidToKeepEverything(t *testing.T) {
	t.Parallel()
	c := ten(t)
	for _, args := range [][]string{{"--dry-run"}, nil} {
		if r := c.run(append([]string{"retention", "set", "orders", "--max-age", "0"},
			args...)...); r.code != exitDone || !strings.Contains(r.stderr, "0 means no limit: the stream keeps everything") {
			t.Errorf("%q: %+v", args, r)
		}
	}
	c.ok("retention", "set", "orders", "--keep-all")
}

// cameLine is the line that says when records came.
var cameLine = regexp.MustCompile(`they were accepted from [-\d]+ [:\d]+ UTC to [-\d]+ [:\d]+ UTC\n`)

// Whoever asks first what would go is told, and nothing goes.
func TestADryRunRemovesNothing(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("one\ntwo\nthree\n", "append", "orders")
	for _, row := range []struct{ args, want string }{
		{"trim orders --before 3 --dry-run", "orders: 2 records would be removed (seq 1 to 2), leaving seq 3\n"},
		{"trim orders --before 4 --dry-run --json", `{"stream":"orders","removed":3,"first":4,"next":4,"freed":0,"dry_run":true}` + "\n"},
		{"rm orders --dry-run", "orders: would be deleted with 3 records\n"},
		{"rm orders --dry-run --json", `{"stream":"orders","id":1,"removed":3,"freed":0,"dry_run":true}` + "\n"},
		{"cat orders", "one\ntwo\nthree\n"},
	} {
		if got := c.pipe("", strings.Fields(row.args)...); got.code != exitDone || cameLine.ReplaceAllString(got.stdout, "") != row.want {
			t.Errorf("aof %s: %+v", row.args, got)
		}
	}
	if got := c.pipe("", "trim", "orders", "--before", "5", "--dry-run"); got.code != exitUsage {
		t.Errorf("%+v", got)
	}
	if got := c.pipe("", "rm", "missing", "--dry-run"); got.code != exitNotFound {
		t.Errorf("%+v", got)
	}
}

// Whoever sets an age that would take most of a stream is told so, and nothing is gone: in a store that nobody has open, and beside a server.
func TestAnAgeThatWouldTakeMostTakesNothing(t *testing.T) {
	t.Parallel()
	for name, served := range map[string]bool{"alone": false, "served": true} {
		t.Run(name, func(t *testing.T) {
			c := newCLI(t)
			c.writing(&aof.Options{Now: func() time.Time { return time.Now().Add(-48 * time.Hour) }}, func(st *aof.Stream) {
				if _, err := st.Append(t.Context(), []byte("one"), []byte("two")); err != nil {
					t.Error(err)
				}
			})
			c.ok("seal")
			if served {
				c.serve("--listen", "none")
			}
			if r := c.run("retention", "set", "orders", "--max-age", "1d"); r.code != 0 || !strings.Contains(r.stderr, "2 records are older than that") {
				t.Errorf("set: %+v", r)
			}
			if r := c.run("retention", "run"); r.code != 1 || !strings.Contains(r.stdout, "held: 2 of 2 records") {
				t.Errorf("run: %+v", r)
			}
			if got := c.ok("cat", "orders"); got != "one\ntwo\n" {
				t.Errorf("there is %q", got)
			}
			if got := c.ok("retention", "run", "--confirm"); !strings.Contains(got, "2 records") {
				t.Errorf("confirmed: %s", got)
			}
		})
	}
}
