package aofcmd

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aof2/aof/aofhttp"
)

func TestTheRootHelpHasEveryCommandInOneGroup(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	help := c.ok("help")
	root := (&app{}).rootCommand()
	root.InitDefaultHelpCmd()
	for _, cmd := range visible(root) {
		if strings.Count(help, " "+cmd.Short+"\n") != 1 {
			t.Errorf("%s is not listed exactly once:\n%s", cmd.Name(), help)
		}
	}
	c.wantText(help, "\nRecords:\n  append ", "\nFailover:\n  promote ", "\nBackup and recovery:\n  backup ")
}

func TestHelpListsTheUsualSettings(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	for _, row := range commands() {
		for name := range strings.FieldsSeq(row.settings) {
			c.wantText(c.ok(row.name, "-h"), "\n      --"+name+" ")
		}
	}
	c.wantText(c.ok("serve", "-h"), "\n      --cold ", "\n      --config ")
}

func TestTheFormerNamesHaveHelpPagesAndCompletion(t *testing.T) {
	t.Parallel()
	c, pages := newCLI(t), t.TempDir()
	c.ok("man", pages)
	for old, name := range map[string]string{"mend": "repair", "take": "promote"} {
		if help := c.ok("help", old); help != c.ok(name, "--help") || !strings.Contains(help, "aof "+old) {
			t.Errorf("aof help %s:\n%s", old, help)
		}
		if got := c.offered(old, "--js"); !slices.Equal(got, []string{"--json"}) {
			t.Errorf("aof %s --js is completed to %q", old, got)
		}
		_, err := os.Stat(filepath.Join(pages, "aof-"+old+".1"))
		c.must(err)
	}
}

// Released servers know only the former names, and write the command line to their audit log.
func TestServersAreSentTheFormerNames(t *testing.T) {
	t.Parallel()
	sent := make(chan string, 1)
	f := newFar(t, func(_ context.Context, c *aofhttp.Command) int {
		sent <- strings.Join(c.Args, " ")
		return exitDone
	})
	c := &cli{t: t, server: f.url.String(), token: "all"}
	for typed, want := range map[string]string{
		"promote --json": "take --json", "take": "take", "mend --give-up": "mend --give-up",
		"repair --give-up": "mend --give-up", "--tier all repair --give-up": "mend --tier all --give-up",
	} {
		c.ok(strings.Fields(typed)...)
		if got := <-sent; got != want {
			t.Errorf("aof %s is sent as %q, want %q", typed, got, want)
		}
	}
}
