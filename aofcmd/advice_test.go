package aofcmd

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// What a user is told to do depends on what the damage took with it.
func TestTheAdviceAfterDamageFitsTheDamage(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name string
		harm func(c *cli, sealed, open hotFile)
		want []string
		not  string
	}{
		{"a record", func(c *cli, sealed, _ hotFile) {
			path, at := c.find("one of orders")
			if path != filepath.Join(c.dir, sealed.path) {
				c.t.Fatalf("the needle is in %s", path)
			}
			c.write(path, at, []byte("O"))
		}, []string{"1 range is damaged\n", "all other records can be read: `aof cat orders --keep-going` skips the " +
			"damage. `aof repair BACKUP` recovers the rest from a backup"}, "may hide"},
		{
			"an index", func(c *cli, sealed, _ hotFile) { c.flip(sealed.path, sealed.end+60) },
			[]string{"1 range is damaged\n", "no record is damaged, and the store can stay in use", "`aof repair BACKUP`"},
			"may hide",
		},
		{
			"the header of the open file", func(c *cli, _, open hotFile) { c.garble(open.path, 100) },
			[]string{"and the damage may hide an unknown number of records of any stream", "restore the store " +
				"from a backup", "aof ls"},
			"all other records",
		},
		{
			"a decision", func(c *cli, _, open hotFile) { c.flip(open.path, open.ofKind(2)[0].off+30) },
			[]string{"and the damage may hide", "`aof cat --file` reads a single file"},
			"all other records",
		},
		{"the open file is missing", func(c *cli, _, open hotFile) {
			if err := os.Remove(filepath.Join(c.dir, open.path)); err != nil {
				c.t.Fatal(err)
			}
		}, []string{"and the damage may hide", "restore the store from a backup"}, "all other records"},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := layered(t)
			row.harm(c, c.takeApart(aof.FileSealed), c.takeApart(aof.FileOpen))
			r := c.run("verify")
			c.wantFailure(r, exitDamage, row.want...)
			if strings.Contains(r.stderr, row.not) {
				t.Errorf("it says %q:\n%s", row.not, r.stderr)
			}
			report := decode[verifyReport](t, c.run("verify", "--json").stdout)
			if report.Hidden != (row.not != "may hide") || report.Hidden != (report.ReadOnly != "") || report.OK {
				t.Errorf("got %+v", report)
			}
		})
	}
}

// A stream that nothing is wrong with as far as anybody knows does not pass where
// its end is not known: that would be a promise.
func TestAStreamWhoseEndIsNotKnownDoesNotVerify(t *testing.T) {
	t.Parallel()
	c := layered(t)
	c.garble(c.takeApart(aof.FileOpen).path, 100)
	r := c.run("verify", "other", "--json")
	c.wantFailure(r, exitDamage, "the known records of stream other are intact, but damage elsewhere may hide others",
		"`aof verify` shows what is damaged")
	if report := decode[verifyReport](t, r.stdout); report.OK || len(report.Damage) > 0 || !report.Hidden {
		t.Errorf("got %+v", report)
	}
}

// Why a store takes no appends is said once, and not in two wordings.
func TestWhyAStoreIsReadOnlyIsSaidOnce(t *testing.T) {
	t.Parallel()
	c := layered(t)
	open := c.takeApart(aof.FileOpen)
	c.garble(open.path, 100)
	for _, args := range [][]string{
		{"verify"},
		{"verify", "orders"},
		{"ls"},
		{"info", "orders"},
		{"segments"},
		{"cat", "orders"},
		{"cat", "orders", "--read-only"},
		{"append", "orders"},
		{"append", "new"},
		{"seal"},
		{"trim", "orders", "--before", "2"},
		{"rm", "orders"},
	} {
		r := c.pipe("41\n", args...)
		said := strings.Count(r.stderr+r.stdout, "was in use and cannot be read")
		if said != 1 || strings.Count(r.stderr+r.stdout, "read-only") > 1 || strings.Contains(r.stderr+r.stdout,
			"is read-only: read-only") {
			t.Errorf("aof %q says it %d times:\n%s%s", args, said, r.stdout, r.stderr)
		}
	}
}

func TestDamageHidesRecordsOnlyWhereItIsNotKnownWhoseItWas(t *testing.T) {
	t.Parallel()
	readOnly := errors.New("why")
	ours, nobodys := aof.Damage{Stream: "s", First: 1, Last: 2}, aof.Damage{File: "f"}
	for _, row := range []struct {
		r    aof.Recovery
		want bool
	}{
		{aof.Recovery{}, false},
		{aof.Recovery{ReadOnly: readOnly}, false},
		{aof.Recovery{Damage: []aof.Damage{nobodys}}, false},
		{aof.Recovery{Damage: []aof.Damage{ours}, ReadOnly: readOnly}, false},
		{aof.Recovery{Damage: []aof.Damage{ours, nobodys}, ReadOnly: readOnly}, true},
	} {
		if got := hides(row.r); got != row.want {
			t.Errorf("%+v: %v", row.r, got)
		}
	}
}

// Nobody is sent to a backup for what the store can mend itself, nor to a copy that is damaged too.
func TestTheAdviceNamesTheCopyThatIsWhole(t *testing.T) {
	t.Parallel()
	packs := []aof.PackInfo{{Path: "warm/1", Key: "packs/1", Local: true, Runs: []aof.RunInfo{{Stream: "s"}}}}
	for _, row := range []struct {
		files     []string
		want, not string
	}{
		{[]string{"warm/1"}, "`aof hydrate s`", "backup"},
		{[]string{"packs/1"}, "`aof upload`", "backup"},
		{[]string{"warm/1", "packs/1"}, "`aof repair BACKUP --tier all`", "hydrate"},
		{[]string{"snapshot/1"}, "replaces it", "backup"},
		{[]string{"snapshots/1"}, "`aof upload`", "backup"},
		{[]string{"owner"}, "`aof upload --adopt`", "backup"},
	} {
		var r verifyReport
		for _, file := range row.files {
			r.Damage = append(r.Damage, wire.Damage{File: file})
		}
		r.advise(packs)
		if do := classify(r.verdict()).do; !strings.Contains(do, row.want) || strings.Contains(do, row.not) {
			t.Errorf("%q: %s", row.files, do)
		}
	}
}
