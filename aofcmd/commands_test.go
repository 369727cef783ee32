package aofcmd

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
)

func TestEachRowAgreesWithItsCommand(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	refusal := c.fails(exitUsage, nil, "seal", "--bucket", fileURL(t.TempDir())).stderr
	_, list, _ := strings.Cut(refusal, "works only with ")
	list, _, _ = strings.Cut(list, "\n")
	named := strings.FieldsFunc(list, func(r rune) bool { return r < 'a' || r > 'z' })
	for _, row := range commands() {
		if (row.needs != nil) != (row.runs&onLeader != 0) {
			t.Errorf("%s must have a permission if and only if it runs in a server", row.name)
		}
		if slices.Contains(named, row.name) != (row.runs&onBucket != 0) {
			t.Errorf("the refusal of --bucket is wrong about %s: %s", row.name, refusal)
		}
		if row.build == nil {
			continue
		}
		cmd := row.build(&app{})
		if cmd.Name() != row.name {
			t.Errorf("the row of %s builds %s", row.name, cmd.Name())
		}
		for name := range strings.FieldsSeq(row.texts) {
			if cmd.Flags().Lookup(name) == nil {
				t.Errorf("%s has no flag --%s", row.name, name)
			}
		}
	}
}

func TestWhichCommandLinesWrite(t *testing.T) {
	t.Parallel()
	for want, lines := range map[bool]string{
		true: "append s, commit f, send u --stop, token create n, token revoke n, promote, kept append, backup d, " +
			"restore, repair d, repair --give-up, retention run, retention set s, trim s, rm s --dry-run=false, " +
			"forget s, upload, hydrate s, evict s, seal",
		false: "cat s, ls, send u, serve, token list, kept, kept print, restore --dry-run, verify, repair, " +
			"repair d --dry-run, repair --give-up --dry-run, retention show, retention plan, " +
			"retention run --dry-run, trim s --dry-run, rm s --dry-run, forget s --dry-run",
	} {
		for line := range strings.SplitSeq(lines, ", ") {
			cmd, rest, err := (&app{}).rootCommand().Find(strings.Fields(line))
			if err = errors.Join(err, cmd.ParseFlags(rest)); err != nil {
				t.Fatalf("aof %s: %v", line, err)
			}
			if got := rowOf(cmd.Name()).writes(cmd.Flags(), cmd.Flags().Args()); got != want {
				t.Errorf("aof %s writes: %t, want %t", line, got, want)
			}
		}
	}
}

// The server has another working directory, so the backup's path is made absolute. The command's name must not be.
func TestABackupMayHaveTheNameOfTheCommand(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	store, err := aof.Open(t.Context(), c.dir, nil)
	c.must(err)
	t.Cleanup(func() { c.must(store.Close()) })
	sent := make(chan []string, 1)
	record := func(_ context.Context, c *aofhttp.Command) int {
		sent <- c.Args
		return exitDone
	}
	h, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody, Command: record})
	c.must(err)
	local, err := aofhttp.ServeLocal(c.dir, h)
	c.must(err)
	t.Cleanup(func() { c.must(local.Close()) })
	for typed, want := range map[string][]string{
		"mend mend":            {"mend", absolutePath("mend")},
		"repair mend":          {"mend", absolutePath("mend")},
		"repair repair":        {"mend", absolutePath("repair")},
		"--tier all mend mend": {"mend", "--tier", "all", absolutePath("mend")},
	} {
		c.ok(strings.Fields(typed)...)
		if got := <-sent; !slices.Equal(got, want) {
			t.Errorf("aof %s is sent as %q, want %q", typed, got, want)
		}
	}
}
