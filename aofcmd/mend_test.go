package aofcmd

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/settings"
)

// One damaged record is listed, taken from a backup, and given up where none has it; all others are in the bucket meanwhile.
func TestMendRepairsOrGivesUp(t *testing.T) {
	t.Parallel()
	c := layered(t)
	backup, bucket := filepath.Join(t.TempDir(), "backup"), fileURL(t.TempDir())
	c.ok("backup", backup)
	sealed := c.takeApart(aof.FileSealed)
	harm := func() { c.flip(sealed.path, sealed.ofKind(1)[2].off+frameHeaderBytes+5*recordHeaderBytes) }
	harm()
	c.fails(exitDamage, []string{"records 6..6"}, "upload", "--cold", bucket)
	r := c.run("mend")
	c.wantFailure(r, exitDamage, "1 record is missing", "`aof repair --give-up` marks the records as lost")
	c.wantText(r.stdout, "record 6 is missing, formerly in "+sealed.path)
	c.wantText(c.run("ls").stdout, "is missing 1 record with no intact copy")
	c.fails(exitDamage, []string{"damaged"}, "backup", filepath.Join(t.TempDir(), "lacking"))

	c.fails(exitNotFound, []string{"there is no backup in"}, "mend", filepath.Join(backup, "none"))
	c.fails(exitUsage, []string{"backup of another store"}, "mend", layered(t).dir)
	c.fails(exitUsage, []string{"--give-up cannot be used with BACKUP"}, "mend", backup, "--give-up")

	restored := newCLI(t)
	restored.dir = filepath.Join(t.TempDir(), "restored")
	r = restored.run("restore", "--from", bucket)
	restored.wantFailure(r, exitDamage, "1 record is missing from the bucket")
	restored.wantText(r.stdout, "record 6 is missing", "restored into")
	if r = restored.run("mend", "--give-up"); r.code != exitDone { // its first upload notes that the store has moved
		t.Errorf("%+v", r)
	}
	restored.wantText(r.stdout, "record 6 is missing, marked as lost")
	restored.ok("verify", "--tier", "all")

	r = c.run("mend", backup, "--json", "--cold", bucket) // which the restored store has taken
	if report := decode[mendReport](t, r.stdout); r.code != exitDone || len(report.Mended) != 1 || len(report.Lacks)+len(report.Damaged) > 0 || report.UploadErr == "" {
		t.Errorf("%+v", r)
	}
	c.ok("verify")
	c.ok("upload", "--cold", bucket, "--adopt")
	if _, err := os.Stat(filepath.Join(backup, sealed.path)); err != nil {
		t.Errorf("the backup has changed: %v", err)
	}
}

func TestTheBucketAndReadersKnowWhatWasGivenUp(t *testing.T) {
	t.Parallel()
	c, bucket := layered(t), fileURL(t.TempDir())
	sealed := c.takeApart(aof.FileSealed)
	c.flip(sealed.path, sealed.ofKind(1)[2].off+frameHeaderBytes+5*recordHeaderBytes)
	c.fails(exitDamage, []string{"records 6..6"}, "upload", "--cold", bucket)
	report := decode[mendReport](t, c.ok("mend", "--give-up", "--json", "--cold", bucket))
	c.wantText(newCLI(t).ok("restore", "--from", bucket, "--dry-run"), "marked as lost")
	c.wantFailure(c.run("cat", report.Lacks[0].Stream), exitDamage, "they were given up")
}

func TestMendFailsWhileASnapshotIsDamaged(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("a\n", "append", "s")
	c.ok("seal")
	backup := c.backedUp()
	names, err := filepath.Glob(filepath.Join(c.dir, "snapshot", "0*"))
	c.must(err)
	c.flip("snapshot/"+filepath.Base(names[0]), 100)
	if mend, verify := c.run("mend", backup), c.run("verify"); mend.code == exitDone && verify.code != exitDone {
		t.Errorf("mend: %+v\nverify: %+v", mend, verify)
	}
}

// Records whose only object is gone are listed as well, taken from a backup, and given up where none has them.
func TestMendLooksIntoTheBucket(t *testing.T) {
	t.Parallel()
	for _, mended := range []bool{true, false} {
		c := layered(t)
		backup, dir := filepath.Join(t.TempDir(), "backup"), t.TempDir()
		bucket := fileURL(dir)
		c.ok("backup", backup)
		c.ok("upload", "--cold", bucket)
		restored := newCLI(t)
		restored.dir = filepath.Join(t.TempDir(), "restored")
		restored.ok("restore", "--from", bucket)
		restored.ok("upload", "--adopt", "--cold", bucket)
		objects, err := filepath.Glob(filepath.Join(dir, "packs", "[0-9a-f]*"))
		if err != nil || len(objects) < 2 {
			t.Fatalf("%q, %v", objects, err)
		}
		if err := os.Remove(objects[0]); err != nil {
			t.Fatal(err)
		}
		r := restored.run("mend", "--cold", bucket)
		restored.wantFailure(r, exitDamage, "missing", "`aof repair BACKUP`")
		restored.wantText(r.stdout, "formerly in packs/"+filepath.Base(objects[0]))
		restored.wantText(restored.run("mend", "--cold", fileURL(filepath.Join(dir, "elsewhere"))).stderr,
			"the bucket cannot be checked")
		if mended {
			restored.wantText(restored.ok("mend", backup, "--cold", bucket), "recovered\n")
		} else {
			restored.wantText(restored.ok("mend", "--give-up", "--cold", bucket), "marked as lost")
		}
		restored.ok("verify", "--tier", "all", "--cold", bucket)
	}
}

// annAndBob returns a store with a bucket and two streams, and the 200 records of bob, which hardly compress.
func annAndBob(t *testing.T) (c *cli, bucket, records string) {
	c, bucket = newCLI(t), t.TempDir()
	for range 200 {
		records += rand.Text() + "\n"
	}
	c.okPipe("hers\n", "append", "ann")
	c.okPipe(records, "append", "bob")
	c.must(os.WriteFile(filepath.Join(c.dir, settings.FileName), []byte(`cold = "`+fileURL(bucket)+`"`), 0o600))
	return c, bucket, records
}

// backedUp makes a backup with all records.
func (c *cli) backedUp() (backup string) {
	backup = filepath.Join(c.t.TempDir(), "backup")
	c.ok("backup", backup, "--all")
	return backup
}

// harmPack changes two bytes in the middle of the first pack in a directory, and returns its path.
func (c *cli) harmPack(dir string) string {
	c.t.Helper()
	packs, err := filepath.Glob(filepath.Join(dir, "*.zst"))
	c.must(err)
	b, err := os.ReadFile(packs[0])
	c.must(err)
	b[len(b)/2] ^= 1
	b[len(b)/2+1] ^= 1
	c.must(os.Chmod(packs[0], 0o600))
	c.must(os.WriteFile(packs[0], b, 0o600))
	return packs[0]
}

// Whatever only lists finds the damage that nobody has noted yet, and changes nothing. No more is given up than was agreed to.
func TestMendSaysFirstWhatIsMissing(t *testing.T) {
	t.Parallel()
	c, _, records := annAndBob(t)
	backup := c.backedUp()
	c.okPipe("more\n", "append", "bob", "--hot-only") // or a pack may have the record
	c.harm(strings.Fields(records)[99])
	for _, args := range [][]string{{"mend"}, {"mend", backup, "--dry-run"}, {"mend"}} {
		r := c.run(args...)
		c.wantFailure(r, exitDamage, "1 record is missing")
		c.wantText(r.stdout, "bob: record 100 is missing")
	}
	c.wantText(c.ok2("mend", "--give-up", "--dry-run"), "bob: record 100 is missing, formerly in")
	c.fails(exitDamage, []string{"nothing was marked as lost"}, "mend", "--give-up", "--at-most", "0")
	c.fails(exitUsage, []string{"extract it"}, "mend", filepath.Join(c.dir, settings.FileName))
	c.wantText(c.ok2("mend", "--give-up", "--at-most", "1"), "bob: record 100 is missing, marked as lost")
	c.wantText(c.ok2("mend", backup), "1 record was recovered")
	c.ok("verify", "--tier", "all")
}

// A pack that is younger than the backup, and damaged both on the disk and in the bucket, is made again of the backup's records.
func TestMendRefillsAPackWithoutAnIntactCopy(t *testing.T) {
	t.Parallel()
	for _, tier := range []string{"local", "all"} {
		c, bucket, records := annAndBob(t)
		c.ok("upload")
		backup := c.backedUp()
		c.ok("forget", "ann")
		c.harmPack(filepath.Join(c.dir, "warm"))
		c.harmPack(filepath.Join(bucket, "packs"))
		c.wantText(c.ok2("mend", backup, "--tier", tier), "200 records were recovered")
		c.ok("verify", "--tier", "all")
		restored := newCLI(t)
		restored.ok("restore", "--from", fileURL(bucket))
		if c.ok("cat", "bob") != records || restored.ok("cat", "bob") != records {
			t.Errorf("%s: records are lost", tier)
		}
	}
}

// The verb ends when a damaged object is whole again, and says so.
func TestMendWaitsForTheBucket(t *testing.T) {
	t.Parallel()
	c, bucket, _ := annAndBob(t)
	c.ok("upload")
	backup := c.backedUp()
	object := c.harmPack(filepath.Join(bucket, "packs"))
	c.wantText(c.ok2("mend", backup, "--tier", "all"),
		filepath.Base(object)+": was damaged, and has been replaced in the bucket")
	c.ok("verify", "--tier", "all")
}

// Forgetting says which records of others it gives up, before and afterwards, and a backup still mends them.
func TestForgetNamesWhatItGivesUp(t *testing.T) {
	t.Parallel()
	c, _, records := annAndBob(t)
	backup := c.backedUp()
	c.okPipe("more\n", "append", "bob", "--hot-only") // or a pack may have the record
	c.harm(strings.Fields(records)[99])
	c.fails(exitDamage, nil, "upload")
	c.wantText(c.ok2("info"), "1 record: `aof repair` lists them")
	c.wantText(c.ok2("forget", "ann", "--dry-run"), "would be marked as lost", "bob: record 100 is missing")
	if plan := decode[forgetPlan](t, c.dry("forget", "bob", "--json")); len(plan.GivenUp) > 0 {
		t.Errorf("what is forgotten is given up: %+v", plan)
	}
	if got := decode[forgetReport](t, c.ok("forget", "ann", "--json")).GivenUp; len(got) != 1 || got[0].Stream != "bob" || got[0].First != 100 {
		t.Errorf("given up: %+v", got)
	}
	c.wantText(c.ok2("mend", backup), "1 record was recovered")
	if c.ok("cat", "bob") != records+"more\n" {
		t.Error("records are lost")
	}
}

// An incomplete restore names the records of an object that is gone, and does not count them.
func TestAnIncompleteRestoreNamesWhatIsLost(t *testing.T) {
	t.Parallel()
	c, bucket, _ := annAndBob(t)
	c.ok("upload")
	c.okPipe("more\n", "append", "bob")
	c.ok("upload")
	c.must(os.Remove(c.harmPack(filepath.Join(bucket, "packs"))))
	restore := []string{"restore", "--from", fileURL(bucket), "--incomplete"}
	c.wantText(newCLI(t).dry(restore...), "ann: record 1 is missing",
		"bob: records 1 to 200 are missing, formerly in packs/")
	if r := decode[restoreReport](t, newCLI(t).ok(append(restore, "--json")...)); len(r.Lacks) != 2 || r.Streams[1].Records != 1 {
		t.Errorf("%+v", r)
	}
}

// An object that is still gone stays the store's until its records are given up, so it can be put back later.
func TestMendKeepsAnObjectThatIsStillGone(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]bool{"gone before the restore": true, "gone after it": false} {
		t.Run(name, func(t *testing.T) {
			c, bucket, records := annAndBob(t)
			c.ok("upload")
			old := c.backedUp()
			c.okPipe("more\n", "append", "bob")
			c.ok("upload")
			c = newCLI(t)
			if !before {
				c.ok("restore", "--from", fileURL(bucket)) // so the disk has no copy
			}
			objects, err := filepath.Glob(filepath.Join(bucket, "packs", "*.zst"))
			c.must(err)
			a, b := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")
			c.must(errors.Join(os.Rename(objects[0], a), os.Rename(objects[1], b)))
			if before {
				c.ok("restore", "--from", fileURL(bucket), "--incomplete")
			}
			c.must(os.Rename(a, objects[0]))
			c.fails(exitDamage, []string{"nothing was marked as lost: 1 record is"}, "mend", "--give-up", "--at-most", "0")
			if before {
				c.fails(exitDamage, []string{"1 record is missing"}, "mend", old)
			}
			c.must(os.Rename(b, objects[1]))
			c.wantText(c.ok2("mend", "--give-up", "--at-most", "0"), "no record is known to be missing")
			if c.ok2("cat", "bob") != records+"more\n" {
				t.Error("records are missing")
			}
		})
	}
}

// The restored store counts the records of an object that is gone as missing. Each way out ends that.
func TestAStoreKnowsWhatAnIncompleteRestoreLacked(t *testing.T) {
	t.Parallel()
	type scene struct {
		*cli
		bucket, backup string
		putBack        func()
	}
	for name, way := range map[string]func(s scene) (whole *cli){
		"a backup": func(s scene) *cli {
			s.wantText(s.ok2("mend", s.backup), "201 records were recovered")
			return s.cli
		},
		"the object is put back": func(s scene) *cli {
			s.putBack()
			s.ok("cat", "bob")
			s.wantText(s.ok2("mend", "--give-up", "--at-most", "0"), "no record is known to be missing")
			return s.cli
		},
		"another restore": func(s scene) *cli {
			report := newCLI(s.t).ok("restore", "--from", s.bucket, "--incomplete")
			s.wantText(report, "200 are missing, formerly in packs/")
			s.putBack()
			again := newCLI(s.t)
			again.ok("restore", "--from", s.bucket)
			return again
		},
		"they are given up": func(s scene) *cli {
			s.wantText(s.ok2("mend", "--give-up"), "bob: records 1 to 200 are missing, marked as lost")
			s.wantText(s.ok2("ls"), "bob is missing 200 records")
			s.ok("verify", "--tier", "all")
			s.ok2("upload")
			newCLI(s.t).ok("restore", "--from", s.bucket, "--dry-run")
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, bucket, records := annAndBob(t)
			c.ok("upload")
			c.okPipe("more\n", "append", "bob")
			c.ok("upload")
			objects, err := filepath.Glob(filepath.Join(bucket, "packs", "*.zst"))
			c.must(err)
			aside := filepath.Join(t.TempDir(), "object")
			s := scene{newCLI(t), fileURL(bucket), c.backedUp(), func() { c.must(os.Rename(aside, objects[0])) }}
			c.must(os.Rename(objects[0], aside))
			s.ok("restore", "--from", s.bucket, "--incomplete")
			bob := decode[lsReport](t, s.ok("ls", "bob", "--json")).Streams[0]
			if bob.Records != 1 || bob.Missing != 200 {
				t.Fatalf("%+v", bob)
			}
			s.wantText(s.ok2("ls"), "ann is missing 1 record", "bob is missing 200 records")
			s.fails(exitDamage, []string{"201 records are missing"}, "mend")
			whole := way(s)
			if whole == nil {
				return
			}
			if ls := whole.ok2("ls"); strings.Contains(ls, "is missing") || whole.ok2("cat", "bob") != records+"more\n" {
				t.Errorf("records are missing: %s", ls)
			}
			whole.ok("verify", "--tier", "all")
		})
	}
}

func TestGivingUpLeavesNoDamagedObjectUnmentioned(t *testing.T) {
	t.Parallel()
	c, bucket, _ := annAndBob(t)
	c.ok("upload")
	c.harmPack(filepath.Join(bucket, "packs"))
	c.wantText(c.run("mend", "--tier", "all").stderr, "damaged nevertheless")
	c.ok2("mend", "--give-up", "--tier", "all")
	c.ok("verify", "--tier", "all")
}

func TestGivingUpFailsIfAPackCannotBeRepaired(t *testing.T) {
	t.Parallel()
	c, _, _ := annAndBob(t)
	c.must(os.Remove(filepath.Join(c.dir, settings.FileName))) // the store gets no bucket
	c.ok("forget", "ann")                                      // the journal files go
	pack := c.harmPack(filepath.Join(c.dir, "warm"))
	c.must(os.MkdirAll(filepath.Join(pack+".tmp", "in the way"), 0o700))
	r := c.run("mend", "--give-up")
	c.wantFailure(r, exitDamage, "still damaged")
	c.wantText(r.stdout, filepath.Base(pack))
}

func TestARefusalToGiveUpLetsAnObjectBePutBack(t *testing.T) {
	t.Parallel()
	first, bucket, records := annAndBob(t)
	first.ok("upload")
	c := newCLI(t)
	c.ok("restore", "--from", fileURL(bucket))
	putBack := c.harmObject(bucket)
	c.fails(exitDamage, []string{"nothing was marked as lost"}, "mend", "--give-up", "--tier", "all", "--at-most", "0")
	putBack()
	if c.ok("cat", "bob") != records {
		t.Error("records are lost")
	}
}

// withDamagedObject returns a restored store whose only object is damaged, and what puts the intact object back.
func withDamagedObject(t *testing.T) (c *cli, putBack func()) {
	first, bucket, _ := annAndBob(t)
	first.ok("upload")
	c = newCLI(t)
	c.ok("restore", "--from", fileURL(bucket))
	return c, c.harmObject(bucket)
}

// harmObject damages the first object of a bucket, and returns what puts the intact object back.
func (c *cli) harmObject(bucket string) (putBack func()) {
	intact := copyDir(c.t, filepath.Join(bucket, "packs"))
	object := c.harmPack(filepath.Join(bucket, "packs"))
	return func() { c.must(os.Rename(filepath.Join(intact, filepath.Base(object)), object)) }
}

// withDamagedPack returns a store whose pack is damaged on the disk, and has its only other copy in the bucket.
func withDamagedPack(t *testing.T) (c *cli, bucket, records string) {
	c, bucket, records = annAndBob(t)
	c.ok("upload")
	c.ok("forget", "ann") // the journal files go
	c.harmPack(filepath.Join(c.dir, "warm"))
	return c, bucket, records
}

func TestMendListsAndSparesAnObjectThatTheServerHasMet(t *testing.T) {
	t.Parallel()
	c, putBack := withDamagedObject(t)
	c.serve("--listen", "none")
	c.fails(exitDamage, []string{"corrupt"}, "cat", "ann") // nobody reads bob
	r := c.run("mend")
	c.wantFailure(r, exitDamage, "201 records are missing")
	c.wantText(r.stdout, "bob: records 1 to 200 are missing, formerly in packs/")
	c.fails(exitDamage, []string{"nothing was marked as lost"}, "mend", "--give-up", "--at-most", "200")
	putBack()
	c.ok("cat", "bob")
}

func TestARefusalToGiveUpSparesTheObjectOfADamagedPack(t *testing.T) {
	t.Parallel()
	c, bucket, records := withDamagedPack(t)
	putBack := c.harmObject(bucket)
	c.fails(exitDamage, []string{"nothing was marked as lost"}, "mend", "--give-up", "--at-most", "0")
	putBack()
	if c.ok2("cat", "bob") != records {
		t.Error("records are lost")
	}
}

func TestMendFailsIfADamagedPackNeedsABucketThatIsAway(t *testing.T) {
	t.Parallel()
	c, bucket, _ := withDamagedPack(t)
	for _, cold := range []string{"none", fileURL(filepath.Join(bucket, "away"))} {
		for _, args := range []string{"mend", "mend --give-up", "mend --give-up --at-most 0"} {
			r := c.run(append(strings.Fields(args), "--cold", cold)...)
			c.wantFailure(r, exitDamage, "warm/", "not known whether the bucket has its records")
			if strings.Contains(r.stdout, "no record is known to be missing") {
				t.Errorf("%s with --cold %s reports that all is well", args, cold)
			}
		}
	}
	c.wantText(c.ok2("mend"), "no record is known to be missing")
}

func TestMendListsADamagedPackWhoseObjectIsGoneBesideAServer(t *testing.T) {
	t.Parallel()
	c, bucket, _ := withDamagedPack(t)
	c.must(os.Remove(c.harmPack(filepath.Join(bucket, "packs"))))
	c.serve("--listen", "none")
	c.wantFailure(c.run("mend"), exitDamage, "200 records are missing")
}

func TestRepairExplainsTheLossOfState(t *testing.T) {
	t.Parallel()
	for stream, explained := range map[string]bool{"orders": false, catalog.KafkaStream: true} {
		var out strings.Builder
		mendReport{Lacks: []lackedRecords{{Stream: stream, First: 1, Last: 1}}}.text(&out)
		if strings.Contains(out.String(), "the store's own state") != explained {
			t.Errorf("for %q, repair prints %s", stream, &out)
		}
	}
}
