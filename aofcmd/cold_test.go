package aofcmd

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/settings"
	"github.com/aof2/aof/object"
)

// coldOptions are those of stores whose packs do not all fit on the disk.
func coldOptions(bucket object.Store) *aof.Options {
	return &aof.Options{HotFileSize: aof.MinHotFileSize, HotBudget: warmBudget, WarmBudget: 128 << 10, WhenFull: aof.WaitWhenFull, Cold: bucket, UploadEvery: aof.Forever}
}

// coldFlags are coldOptions for the command.
var coldFlags = []string{"--hot-file-size", "16KiB", "--hot-budget", "1MiB", "--warm-budget", "128KiB", "--when-full", "wait"}

// frozen is a store with records in all three tiers and the directory of its bucket,
// which a file of settings names. Record n of either stream is warmRecord(stream, n).
func frozen(t *testing.T) (c *cli, bucket string) {
	t.Helper()
	c = newCLI(t)
	bucket = filepath.Join(filepath.Dir(c.dir), "bucket")
	ctx := t.Context()
	err := withBucket(ctx, fileURL(bucket), func(b object.Store) error {
		o := coldOptions(b)
		o.HotBudget = 384 << 10 // so there are few packs, and none are merged
		s, err := aof.Open(ctx, c.dir, o)
		if err != nil {
			return err
		}
		var streams []*aof.Stream
		for _, name := range []string{"orders", "trickle"} {
			st, err := s.CreateStream(ctx, name, nil)
			if err != nil {
				return err
			}
			streams = append(streams, st)
		}
		for n := 1; s.Stats().Evicted < 5 || s.Stats().Recycled < 8; n++ {
			if n == 100_000 {
				t.Fatalf("nothing is given up: %+v", s.Stats())
			}
			for i, st := range streams {
				if i == 0 || n%20 == 1 {
					if _, err := st.Append(ctx, []byte(warmRecord(st.Name(), int(st.Bounds().Next)))); err != nil {
						return err
					}
				}
			}
			if n%100 == 0 { // appends that ran far ahead of the store would leave enough packs for a merge
				if err := s.Upload(ctx); err != nil {
					return err
				}
			}
		}
		// The last record of trickle may have begun a file. With one more, every pack has records of orders.
		_, err = streams[0].Append(ctx, []byte(warmRecord("orders", int(streams[0].Bounds().Next))))
		return errors.Join(err, s.Upload(ctx), s.Close())
	})
	if err == nil {
		err = os.WriteFile(filepath.Join(c.dir, settings.FileName), fmt.Appendf(nil, "cold = %q\n", fileURL(bucket)), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c, bucket
}

// records is what cat prints of a stream of a frozen store.
func (c *cli) records(stream string) string {
	c.t.Helper()
	var want bytes.Buffer
	for n := range decode[infoReport](c.t, c.ok2("info", stream, "--json")).Durable {
		want.WriteString(warmRecord(stream, int(n)+1) + "\n")
	}
	return want.String()
}

// copyDir copies a directory as somebody would who does not know what is in it.
func copyDir(t *testing.T, from string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return to
}

// The bucket is in the settings, and every verb that reads records reads there too;
// those that only look show what is there without asking it.
func TestRecordsAreShownAndPrintedFromTheBucket(t *testing.T) {
	t.Parallel()
	c, bucket := frozen(t)
	for _, name := range []string{"orders", "trickle"} {
		for _, args := range [][]string{{"cat", name}, {"cat", name, "--read-only"}} {
			if got, want := c.ok(args...), c.records(name); got != want || want == "" {
				t.Errorf("aof %q: %d bytes, want %d", args, len(got), len(want))
			}
		}
		info := decode[infoReport](t, c.ok("info", name, "--json"))
		if info.Cold == 0 || info.Cold >= info.Warm || info.FirstTime != nil || info.LastTime == nil || info.Problem == "" {
			t.Errorf("%+v", info)
		}
		c.wantText(c.ok("info", name), "\ncold      ", " in the bucket only; the oldest is packs/",
			"not all known: records that are only in the bucket are not read")
	}
	local, all := decode[verifyReport](t, c.ok("verify", "--json")), decode[verifyReport](t, c.ok("verify", "--tier", "all", "--json"))
	if !local.OK || !all.OK || local.NotRead < 5 || all.NotRead != 0 || all.Records <= local.Records {
		t.Errorf("of the disk: %+v; of all: %+v", local, all)
	}
	c.wantText(c.ok("verify"), fmt.Sprintf("\n%d packs are in the bucket only and not read: `aof verify --tier all`", local.NotRead))

	report := decode[segmentsReport](t, c.ok("segments", "--json"))
	far := 0
	for _, p := range report.Packs {
		_, err := os.Stat(filepath.Join(bucket, filepath.FromSlash(p.Key)))
		cold := p.Tier == tierCold && p.State == "evicted" && p.Path == "" && p.DiskBytes == 0
		warm := p.Tier == tierWarm && p.Path != "" && p.DiskBytes > 0
		if err != nil || p.Key == "" || p.Bytes == 0 || cold == warm {
			t.Errorf("%+v, %v", p, err)
		}
		if cold {
			far++
		}
	}
	if far != local.NotRead {
		t.Errorf("%d packs are cold, and %d were not read", far, local.NotRead)
	}
	if packs := len(report.Packs); local.Packs != packs-far || all.Packs != packs || all.Files != local.Files || all.Files > len(report.Files) {
		t.Errorf("there are %d packs, %d of them cold, and %d files of the journal; of the disk: %+v; of all: %+v", packs, far, len(report.Files), local, all)
	}
	c.wantText(c.ok("segments"), "OBJECT\n-  ", "  cold  evicted ", fmt.Sprintf("; %d of them, ", far), ", in the bucket only\n")
	c.wantText(c.ok("segments", "trickle"), "\n"+report.Packs[0].Key+"  cold  evicted      1")
	c.wantText(c.ok("ls"), "COLD (UNPACKED)  NEWEST")
	if ls := decode[lsReport](t, c.ok("ls", "--json")).Streams; len(ls) != 2 || ls[0].Cold == 0 {
		t.Errorf("%+v", ls)
	}

	// Where nobody wants the bucket to be read, what is only there is named.
	for _, args := range [][]string{{"cat", "orders", "--local"}, {"cat", "orders", "--local", "--read-only"}} {
		c.fails(exitUnavailable,
			[]string{`stream "orders": records 1..`, "are not on the local disk", "omit --local", "continue after them " +
				"with --from "}, args...)
	}
	n := strings.Count(c.records("orders"), "\n")
	if got := c.ok("cat", "orders", "--local", "--last", "1"); got != warmRecord("orders", n)+"\n" {
		t.Errorf("the last record: %q", got)
	}
	// Without the bucket, what is only there is not lost, and it is said how to get at it.
	c.fails(exitUnavailable, []string{"the store was opened without one", "name the bucket with --cold URL"}, "cat", "orders", "--cold", "none")
	c.fails(exitUsage, []string{"the bucket cannot be read, because no bucket is configured", "--cold URL"}, "verify",
		"--tier", "all", "--cold", "none")
}

// What was appended is in the bucket when upload ends, and a restore from it alone has
// every record, up to the seq and the time it says.
func TestUploadThenRestoreHasEveryRecord(t *testing.T) {
	t.Parallel()
	c, bucket := frozen(t)
	var more strings.Builder
	n := strings.Count(c.records("orders"), "\n")
	for i := range 100 {
		more.WriteString(warmRecord("orders", n+i+1) + "\n")
	}
	c.okPipe(more.String(), append([]string{"append", "orders"}, coldFlags...)...)
	up := decode[uploadReport](t, c.ok(append([]string{"upload", "--json"}, coldFlags...)...))
	if up.BucketPacks < up.Packs || up.BucketPacks == 0 || up.BucketBytes < up.Bytes {
		t.Errorf("%+v", up)
	}
	if again := c.ok("upload"); !strings.HasPrefix(again, "nothing to upload: the bucket has everything, ") {
		t.Errorf("a second upload: %s", again)
	}
	packs, bytes := 0, int64(0) // now: where there were many, some have been merged since
	for _, p := range decode[segmentsReport](t, c.ok("segments", "--json")).Packs {
		if p.Key != "" {
			packs, bytes = packs+1, bytes+p.Bytes
		}
	}
	want := map[string]string{"orders": c.records("orders"), "trickle": c.records("trickle")}

	other := &cli{t: t, dir: filepath.Join(t.TempDir(), "restored")}
	r := decode[restoreReport](t, other.ok("restore", "--from", fileURL(bucket), "--json"))
	if len(r.Streams) != 2 || r.Packs != packs || r.Bytes != bytes || len(r.Missing) > 0 || r.Unknown > 0 {
		t.Errorf("%+v", r)
	}
	for _, st := range r.Streams {
		if got := other.ok("cat", st.Name, "--cold", fileURL(bucket)); got != want[st.Name] || int(st.Last) != strings.Count(got, "\n") || st.Newest.IsZero() {
			t.Errorf("%+v: %d bytes, want %d", st, len(got), len(want[st.Name]))
		}
	}
	if all := decode[verifyReport](t, other.ok("verify", "--tier", "all", "--json", "--cold", fileURL(bucket))); !all.OK || all.NotRead > 0 {
		t.Errorf("%+v", all)
	}

	// The former owner notices, says so once, and goes on with what it has.
	r2 := c.pipe("one more\n", "append", "orders")
	if r2.code != exitDone {
		t.Errorf("an append of the former owner: %+v", r2)
	}
	c.fails(exitUnavailable,
		[]string{"the bucket is not this store's", "nothing more is uploaded", "that --cold is correct"}, "upload")
	if got := c.ok2("cat", "orders"); got != want["orders"]+"one more\n" {
		t.Errorf("the former owner has %d bytes, want %d", len(got), len(want["orders"]))
	}
}

// What a bucket can be instead of the one a store left: whatever was done to it, the
// message says what is the matter and what to do, and nothing there or here is lost.
func TestABucketThatIsNotWhatItWas(t *testing.T) {
	t.Parallel()
	c, bucket := frozen(t)
	elsewhere := func(t *testing.T) (*cli, string) {
		return &cli{t: t, dir: copyDir(t, c.dir)}, copyDir(t, bucket)
	}
	appendOne := func(c *cli, url string) {
		c.t.Helper()
		if r := c.pipe("one more\n", "append", "orders", "--cold", url); r.code != exitDone {
			c.t.Fatalf("%+v", r)
		}
	}
	t.Run("it is missing", func(t *testing.T) {
		c, _ := elsewhere(t)
		none := filepath.Join(t.TempDir(), "none")
		appendOne(c, fileURL(none))
		c.fails(exitUnavailable, []string{"packs of this store were uploaded, but the bucket is not there", none, "check its name"}, "upload", "--cold", fileURL(none))
		c.fails(exitUnavailable, []string{"packs/", "check that the bucket is the right one, and mounted"}, "cat", "orders", "--cold", fileURL(none))
		c.fails(exitUnavailable, []string{"check that the bucket is the right one, and mounted"}, "verify", "--tier", "all", "--cold", fileURL(none))
		if _, err := os.Stat(none); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a directory was made in its place: %v", err)
		}
		if got := c.ok("cat", "orders"); got != c.records("orders")[:len(got)-len("one more\n")]+"one more\n" {
			t.Error("with its own bucket it does not read as before")
		}
	})
	t.Run("it is empty", func(t *testing.T) {
		c, _ := elsewhere(t)
		none := t.TempDir()
		appendOne(c, fileURL(none))
		c.fails(exitUnavailable,
			[]string{"packs of this store were uploaded, but the bucket has no manifest", "check its name and prefix"},
			"upload", "--cold", fileURL(none))
		if left := objects(t, none); len(left) > 0 {
			t.Errorf("something was put there: %v", left)
		}
	})
	t.Run("it is another store's", func(t *testing.T) {
		_, theirs := elsewhere(t)
		before := objects(t, theirs)
		c := newCLI(t)
		c.okPipe("one\n", "append", "s")
		c.fails(exitUnavailable, []string{"the bucket belongs to another store", "give each store its own bucket or prefix"},
			"upload", "--cold", fileURL(theirs))
		if got := objects(t, theirs); fmt.Sprint(got) != fmt.Sprint(before) {
			t.Error("it was changed")
		}
		if got := c.ok("cat", "s", "--cold", fileURL(theirs)); got != "one\n" {
			t.Errorf("got %q", got)
		}
	})
	t.Run("it is a copy, and the store goes on with it", func(t *testing.T) {
		c, copied := elsewhere(t)
		appendOne(c, fileURL(copied))
		if up := decode[uploadReport](t, c.ok2("upload", "--json", "--cold", fileURL(copied))); up.Packs == 0 {
			t.Errorf("%+v", up)
		}
		if all := decode[verifyReport](t, c.ok("verify", "--tier", "all", "--json", "--cold", fileURL(copied))); !all.OK {
			t.Errorf("%+v", all)
		}
	})
	t.Run("it is half a copy", func(t *testing.T) {
		c, copied := elsewhere(t)
		first := decode[segmentsReport](t, c.ok("segments", "--json")).Packs[0] // in the bucket only
		path := filepath.Join(copied, filepath.FromSlash(first.Key))
		aside := filepath.Join(t.TempDir(), "aside")
		if err := os.Rename(path, aside); err != nil {
			t.Fatal(err)
		}
		url := fileURL(copied)
		for range 2 {
			c.fails(exitDamage, []string{"1 required object is missing", first.Key, "copy the rest from the store's " +
				"previous bucket", "--new-bucket"}, "upload", "--cold", url)
		}
		r := c.run("verify", "--objects", "--json", "--cold", url)
		c.wantFailure(r, exitDamage, "1 object is missing", "aof upload")
		if found := decode[objectsReport](t, r.stdout); len(found.Missing) != 1 || found.Missing[0].Key != first.Key || found.Objects < 2 || found.Bytes == 0 {
			t.Errorf("%+v", found)
		}
		if err := os.Rename(aside, path); err != nil {
			t.Fatal(err)
		}
		c.ok("upload", "--cold", url)
		c.wantText(c.ok("verify", "--objects", "--cold", url), "all are present")
		c.fails(exitUsage, []string{"cannot be used with STREAM or --tier"}, "verify", "orders", "--objects", "--cold", url)
		c.fails(exitUsage, []string{"no bucket is configured"}, "verify", "--objects", "--cold", "none")
	})
	t.Run("it is a file", func(t *testing.T) {
		c, _ := elsewhere(t)
		c.fails(exitUnavailable, []string{"the bucket cannot be opened", "correct that problem"}, "cat", "orders", "--cold",
			fileURL(c.file("bucket", "no directory")))
	})
	for what, harm := range map[string]func(path string) error{
		"deleted":   os.Remove,
		"truncated": func(path string) error { return os.Truncate(path, 100) },
		"flipped":   flipMiddle,
	} {
		t.Run("an object is "+what, func(t *testing.T) {
			c, copied := elsewhere(t)
			p := decode[segmentsReport](t, c.ok("segments", "--json")).Packs[1]
			if err := harm(filepath.Join(copied, filepath.FromSlash(p.Key))); err != nil {
				t.Fatal(err)
			}
			url := fileURL(copied)
			r := c.run("verify", "--tier", "all", "--json", "--cold", url)
			c.wantFailure(r, exitDamage, "damaged", "all other records can be read",
				"`aof repair BACKUP --tier all` recovers the rest from a backup")
			lost := map[string]aof.Seq{}
			for _, d := range decode[verifyReport](t, r.stdout).Damage {
				if d.File != p.Key || d.Stream == "" || d.First == 0 {
					t.Errorf("%+v", d)
				}
				lost[d.Stream] = max(lost[d.Stream], d.Last)
			}
			r = c.run("cat", "orders", "--read-only", "--cold", url)
			c.wantFailure(r, exitDamage, p.Key, "continue after the damage with --from ")
			if what == "deleted" {
				c.wantText(r.stderr, "there is no such object")
			}
			behind := c.ok("cat", "orders", "--read-only", "--cold", url, "--from", fmt.Sprint(lost["orders"]+1), "--limit", "1")
			if behind != warmRecord("orders", int(lost["orders"])+1)+"\n" || !strings.HasPrefix(c.records("orders"), r.stdout) {
				t.Errorf("%d bytes before the damage, behind it %q", len(r.stdout), behind)
			}
			// Without that bucket nothing is amiss as far as can be seen.
			c.ok("verify")

			// A restore names what is missing, or is what it was told to be: incomplete.
			into := newCLI(t)
			if what == "flipped" { // has its size: whoever reads it finds out
				into.ok("restore", "--from", url)
			} else {
				into.fails(exitDamage,
					[]string{"1 required object is missing from the bucket or has the wrong size", p.Key, "put them back from a " +
						"copy of the bucket, or restore the rest with --incomplete"}, "restore", "--from", url)
				left := decode[restoreReport](t, into.ok("restore", "--from", url, "--incomplete", "--json"))
				if len(left.Missing) != 1 || left.Missing[0].Key != p.Key {
					t.Errorf("%+v", left)
				}
			}
			into.wantFailure(into.run("verify", "--tier", "all", "--cold", url), exitDamage, "damaged")
		})
	}
}

// The head of a bucket that does not verify is damage of the bucket, not of a disk.
func TestADamagedHeadOfABucket(t *testing.T) {
	t.Parallel()
	c, bucket := frozen(t)
	if err := flipMiddle(filepath.Join(bucket, "owner")); err != nil {
		t.Fatal(err)
	}
	c.okPipe("one more\n", "append", "orders", "--hot-only")
	c.fails(exitDamage, []string{"owner", "damaged"}, "upload")
	c.fails(exitDamage, []string{"owner"}, "restore", "--from", fileURL(bucket), "--dir", filepath.Join(t.TempDir(), "r"))
	if got := c.ok2("cat", "orders"); !strings.HasSuffix(got, "one more\n") {
		t.Error("records cannot be read any more")
	}
}

// Where somebody restores what is still in use, or into what is, nothing is mixed.
func TestARestoreBesideTheOwnerAndOverAStore(t *testing.T) {
	t.Parallel()
	c, bucket := frozen(t)
	c.fails(exitUsage, []string{"not empty", "choose the directory to restore into with --dir"}, "restore", "--from",
		fileURL(bucket))
	c.fails(exitNotFound, []string{"no object", "--from must include the prefix"}, "restore", "--from",
		fileURL(bucket)+"/packs", "--dir", filepath.Join(t.TempDir(), "r"))
	holder := c.hold()
	other := newCLI(t)
	other.ok("restore", "--from", fileURL(bucket))
	if r := holder.signal(os.Interrupt); r.code != interrupted {
		t.Errorf("the owner: %+v", r)
	}
	if got, want := other.ok("cat", "orders", "--cold", fileURL(bucket)), c.records("orders"); got != want {
		t.Errorf("%d bytes, want %d", len(got), len(want))
	}
}

// Nothing can be uploaded where no setting names a bucket, or nothing is cut.
func TestUploadNeedsABucket(t *testing.T) {
	t.Parallel()
	c := ten(t)
	c.fails(exitUsage, []string{"nothing can be uploaded, because no bucket is configured", "--cold URL", "AOF_COLD"},
		"upload")
	c.fails(exitUsage, []string{"hot_only prevents compression", "turn off hot_only"}, "upload", "--cold",
		fileURL(t.TempDir()), "--hot-only")
	c.fails(exitUsage, []string{`invalid argument "s3://...@b/p" for "--cold" flag`, "must be the URL of a bucket"},
		"upload", "--cold", "s3://key:hush@b/p")
	c.fails(exitUsage, []string{`unknown setting "endpont": did you mean "endpoint"?`}, "upload", "--cold", "s3://b/p?endpont=x")
}

// flipMiddle flips a bit in the middle of a file.
func flipMiddle(path string) error {
	b, err := os.ReadFile(path)
	if err == nil {
		b[len(b)/2] ^= 0x10
		err = os.WriteFile(path, b, 0o600)
	}
	return err
}

// objects lists what is in a bucket, with sizes.
func objects(t *testing.T, dir string) (names []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() && e.Name() != ".lock" {
			info, statErr := e.Info()
			if statErr != nil {
				return statErr
			}
			names = append(names, fmt.Sprintf("%s %d", path, info.Size()))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// A verb that changes the store and has done its work says on stderr that nothing of it
// reaches the bucket; one that failed for that says it once. A verb that reads does not, nor one that took the bucket.
func TestAFencedStoreIsToldOfInANote(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		writes, adopt bool
		failed        error
		want          string
	}{
		{true, false, nil, "aof: note: uploads are failing: the bucket is not this store's: taken\n"},
		{true, false, fmt.Errorf("%w: taken", aof.ErrFenced), ""},
		{false, false, nil, ""},
		{true, true, nil, ""},
	} {
		var stderr strings.Builder
		a, w := &app{err: &stderr, writes: row.writes, adopt: row.adopt}, &storeWatch{}
		a.noteBucket(w, row.failed)
		w.event(aof.Event{Kind: aof.EventFenced, Err: fmt.Errorf("%w: taken", aof.ErrFenced)})
		a.noteBucket(w, row.failed)
		if stderr.String() != row.want {
			t.Errorf("%+v: %q", row, stderr.String())
		}
	}
}
