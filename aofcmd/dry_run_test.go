package aofcmd

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof"
)

// everywhere runs a test on a store that nobody has open, beside a server, and from another machine. The store is made by begin, and c is the
// command as it is typed there.
func everywhere(t *testing.T, begin func(t *testing.T) *cli, test func(t *testing.T, c *cli)) {
	t.Helper()
	t.Run("alone", func(t *testing.T) { test(t, begin(t)) })
	t.Run("beside a server", func(t *testing.T) {
		c := begin(t)
		c.serve()
		test(t, c)
	})
	t.Run("from another machine", func(t *testing.T) { test(t, begin(t).serve("--remote-admin").away()) })
}

// dry is what a verb prints with --dry-run.
func (c *cli) dry(args ...string) string {
	c.t.Helper()
	return c.ok(append(args, "--dry-run")...)
}

// What forget would remove is said with where it is, and all of it is still there afterwards.
func TestForgetSaysFirstWhatWouldGo(t *testing.T) {
	t.Parallel()
	bucket := ""
	everywhere(t, func(t *testing.T) *cli {
		c := newCLI(t)
		bucket = filepath.Join(t.TempDir(), "bucket")
		c.okPipe("1\n2\n3\n", "append", "orders")
		if err := os.WriteFile(filepath.Join(c.dir, "aof.toml"), []byte(`cold = "`+fileURL(bucket)+`"`), 0o600); err != nil {
			t.Fatal(err)
		}
		c.okPipe("a\nb\nc\n", "append", "user-7")
		c.ok("upload")
		c.okPipe("d\n", "append", "user-7")
		return c
	}, func(t *testing.T, c *cli) {
		plan := decode[forgetPlan](t, c.dry("forget", "user-7", "--json"))
		if plan.Stream != "user-7" || plan.ID != 2 || plan.Removed != 4 || !plan.DryRun || plan.Others == 0 {
			t.Errorf("planned: %+v", plan)
		}
		isPack := func(name string) bool { return strings.HasPrefix(name, "warm/") }
		if !slices.ContainsFunc(plan.Files, isPack) || !slices.ContainsFunc(plan.Files, func(name string) bool { return strings.HasPrefix(name, "journal/") }) || len(plan.Objects) != 1 {
			t.Errorf("planned: %+v", plan)
		}
		for _, key := range plan.Objects {
			if _, err := os.Stat(filepath.Join(bucket, key)); err != nil {
				t.Error(err)
			}
		}
		got := c.dry("forget", "user-7")
		for _, text := range append(slices.Clone(plan.Files), "user-7: would be erased, with 4 records",
			plan.Objects[0]+" in the bucket", "not covered: disk snapshots") {
			if !strings.Contains(got, text) {
				t.Errorf("no %q in %s", text, got)
			}
		}
		if plan := decode[forgetPlan](t, c.dry("forget", "user-7", "--before", "3", "--json")); plan.Removed != 2 {
			t.Errorf("before 3: %+v", plan)
		}
		c.fails(exitUsage, []string{"beyond the end"}, "forget", "user-7", "--before", "9", "--dry-run")
		c.fails(exitNotFound, []string{"no complete file has records", "`aof forget nobody` removes those too"}, "forget", "nobody", "--dry-run")
		if got := c.ok("cat", "user-7"); got != "a\nb\nc\nd\n" {
			t.Errorf("left: %q", got)
		}
		c.ok("rm", "user-7")
		for gone := plan; gone.Removed > 0; { // a view shows what is known to be durable
			if gone = decode[forgetPlan](t, c.dry("forget", "user-7", "--json")); gone.ID != 2 || len(gone.Files) == 0 {
				t.Fatalf("of the deleted stream: %+v", gone)
			}
		}
		c.ok("forget", "user-7")
		for _, key := range plan.Objects {
			if _, err := os.Stat(filepath.Join(bucket, key)); !os.IsNotExist(err) {
				t.Errorf("%s was planned to go, and is there: %v", key, err)
			}
		}
		for r := c.run("forget", "user-7", "--dry-run"); r.code != exitNotFound; r = c.run("forget", "user-7", "--dry-run") {
			if r.code != exitDone {
				t.Fatalf("afterwards: %+v", r)
			}
		}
	})
}

// What a limit would take is said before it is set: a small part goes at once, and what is too much to be right is held. That is what happens then.
func TestALimitSaysFirstWhatItWouldTake(t *testing.T) {
	t.Parallel()
	begin := func(t *testing.T) *cli {
		c := newCLI(t)
		for age, records := range []int{2, 6, 1} { // of the third, the second and the first day before
			c.writing(&aof.Options{Now: func() time.Time { return time.Now().Add(-time.Duration(3-age) * 25 * time.Hour) }}, func(st *aof.Stream) {
				for range records {
					if _, err := st.Append(t.Context(), []byte("record")); err != nil {
						t.Error(err)
					}
				}
			})
			if age < 2 {
				c.ok("seal")
			}
		}
		return c
	}
	everywhere(t, begin, func(t *testing.T, c *cli) {
		ask := func(limits ...string) retentionReport {
			return decode[retentionReport](t, c.dry(slices.Concat([]string{"retention", "set", "orders", "--json"}, limits)...))
		}
		if r := ask("--max-age", "1d"); r.Records != 0 || r.Held == nil || r.Held.Records != 9 {
			t.Errorf("a day: %+v", r)
		}
		if r := ask("--max-age", "30d"); len(r.Expiries) != 0 || r.Held != nil {
			t.Errorf("a month: %+v", r)
		}
		if r := ask("--max-age", "60h"); r.Records != 2 || len(r.Expiries) != 1 || r.Held != nil {
			t.Errorf("60 hours: %+v", r)
		}
		if r := ask("--max-records", "3"); r.Records != 2 || len(r.Expiries) != 1 || r.Held != nil {
			t.Errorf("three records: %+v", r)
		}
		if got := c.dry("retention", "set", "orders", "--max-age", "30d"); !strings.HasPrefix(got,
			"nothing is due under these limits") {
			t.Errorf("a month: %s", got)
		}
		if got := c.dry("retention", "set", "orders", "--max-age", "1d"); !strings.Contains(got, "held: 9 of 9 records") {
			t.Errorf("a day: %s", got)
		}
		c.fails(exitNotFound, []string{"there is no stream nobody"}, "retention", "set", "nobody", "--keep-all", "--dry-run")
		if got := strings.Join(strings.Fields(c.run("retention", "show").stdout), " "); !strings.HasSuffix(got, "orders settings none none none") {
			t.Errorf("it was set: %s", got)
		}
		c.ok("retention", "set", "orders", "--max-age", "60h")
		c.run("retention", "run")
		if got := c.ok("cat", "orders", "--limit", "1", "--format", "json"); !strings.Contains(got, `"seq":3,`) {
			t.Errorf("the oldest record is %s", got)
		}
	})
}
