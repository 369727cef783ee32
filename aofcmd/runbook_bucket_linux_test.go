package aofcmd

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/aof2/aof/aofhttp/tokenfile"
	"github.com/aof2/aof/internal/settings"
)

// The situations of the runbook that are about buckets, backups and copies.

// uploaded gives the store a bucket that has these lines of orders.
func (o *onCall) uploaded(text string) {
	o.t.Helper()
	o.uses("bucket/orders")
	o.appends("orders", text)
	o.ok2("upload")
}

// evicted is uploaded, and only the bucket has the lines.
func (o *onCall) evicted(text string) {
	o.t.Helper()
	o.uploaded(text)
	o.must(os.RemoveAll(o.dir))
	o.ok2("restore", "--from", fileURL(o.bucket))
	if r := o.run("cat", "orders", "--local"); r.code != exitUnavailable {
		o.t.Fatalf("the disk has the records: %+v", r)
	}
}

func (o *onCall) onlyHere(want uint64) {
	o.t.Helper()
	if got := *decode[storeReport](o.t, o.ok2("info", "--json")).OnlyHere; got != want {
		o.t.Fatalf("%d records are only here, want %d", got, want)
	}
}

// restores wants the bucket to be enough for these records of orders. It restores from a copy, as the runbook says for practice.
func (o *onCall) restores(want string) {
	o.t.Helper()
	trial, bucket := &onCall{cli: o.other("trial")}, fileURL(copyDir(o.t, o.bucket))
	trial.ok2("restore", "--from", bucket)
	trial.has("orders", want, "--cold", bucket)
}

func fewAppends(o *onCall) {
	o.uses("bucket/orders")
	o.begin()
	o.appends("orders", "1\n2\n")
	o.quoted(o.types("aof info"), "backlog")
	o.onlyHere(2)
	o.types("aof upload")
	o.onlyHere(0)
	o.restores("1\n2\n")
}

func anUnmountedBucket(o *onCall) {
	o.uploaded("1\n")
	o.must(os.Rename(o.at("bucket"), o.at("elsewhere")))
	o.begin()
	o.appends("orders", "2\n")
	o.quoted(o.ends(exitUnavailable, "aof upload").stderr, "the bucket is not there")
	o.finds("not-uploading")
	o.quoted(o.types("aof info"), "to upload")
	o.must(os.Rename(o.at("elsewhere"), o.at("bucket")))
	o.types("aof probe")
	o.types("aof upload")
	o.onlyHere(0)
	o.over("1\n2\n")
}

func aDeletedObject(o *onCall) {
	o.evicted("1\n2\n")
	o.ok2("backup", o.at("BACKUP"), "--all")
	o.ok2("upload", "--adopt")
	packs, err := filepath.Glob(filepath.Join(o.bucket, "packs", "[0-9a-f]*"))
	o.must(err)
	o.must(os.Remove(packs[0]))
	o.begin()
	o.wantText(o.ends(exitDamage, "aof repair").stdout, "orders")
	o.types("aof repair BACKUP")
	o.types("aof repair")
	o.over("1\n2\n")
}

func aLostDisk(o *onCall) {
	o.uploaded("1\n2\n")
	secret := o.ok2("token", "create", "web", "--allow", "all")
	o.must(os.MkdirAll(o.at("new/directory"), 0o700))
	o.must(os.Rename(filepath.Join(o.dir, tokenfile.Name), o.at("new/directory/"+tokenfile.Name)))
	o.must(os.WriteFile(o.at("new/directory/"+settings.FileName), []byte(`retention_age = "30d"`), 0o600))
	o.must(os.RemoveAll(o.dir))
	before := objects(o.t, o.bucket)
	o.wantText(o.types("aof restore --from $AOF_COLD --dry-run"), "orders")
	if after := objects(o.t, o.bucket); !slices.Equal(after, before) {
		o.t.Errorf("the dry run has changed the bucket: %q", after)
	}
	o.types("aof restore --from $AOF_COLD --dir")
	o.dir = o.at("new/directory")
	o.types("aof verify --tier all")
	o.begin()
	o.sends(secret, 201)
	o.wantText(o.ok2("retention", "show"), "30d")
	o.over("1\n2\nsent\n")
}

// The backup reads from the bucket. Without the bucket nothing is appended, and that is no success.
func deletedWithABackup(o *onCall) {
	o.evicted("1\n2\n")
	o.appends("orders", "3\n")
	o.ok2("backup", o.at("BACKUP"))
	o.ok2("backup", o.at("whole"), "--all")
	o.begin()
	o.types("aof rm", "orders")
	o.wantText(o.types("aof info"), "orders")
	bucket := o.bucket
	o.bucket = ""
	o.ends(exitUnavailable, "aof cat orders --dir")
	o.fails(exitNotFound, nil, "info", "orders")
	o.bucket = bucket
	o.puts("BACKUP", "whole")
	o.types("aof cat orders --dir")
	o.over("1\n2\n3\n")
}

func deletedAndSentAgain(o *onCall) {
	o.appends("orders", "1\n2\n")
	o.ok2("backup", o.at("BACKUP"))
	o.embed(nil)
	o.types("aof rm", "orders")
	o.appends("orders", "3\n")
	o.puts("append orders", "append orders.old")
	o.types("aof cat orders --dir")
	if got := o.types("aof cat orders.old"); got != "1\n2\n3\n" {
		o.t.Errorf("it prints %q", got)
	}
}

// What is in files with other records is found there by the number of the stream.
func deletedWithoutABackup(o *onCall) {
	o.appends("first", "a\n")
	for _, text := range []string{"1\n2\n3\n", "4\n"} {
		o.appends("second", "a\nb\n")
		o.appends("orders", text)
		o.ok2("seal")
	}
	o.appends("orders", "5\n")
	o.wantText(o.types("aof rm", "orders"), "3")
	o.wantText(o.types("cp -r"), "ordinal=3 name=orders")
	o.embed(nil)
	o.types("for f in")
	o.types("aof append orders")
	o.over("1\n2\n3\n4\n5\n")
}

func aWrongAppend(o *onCall) {
	o.embed(nil)
	o.appends("orders", lines(100)+"wrong\n")
	o.types("aof cat orders --to 100")
	o.over(lines(100))
}

// keeps reports whether a file of a store, or an object of a bucket, has records of the stream with a number.
func (o *onCall) keeps(dir, stream string) bool {
	o.t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*", "[0-9a-f]*"))
	o.must(err)
	return slices.ContainsFunc(files, func(file string) bool { return o.run("cat", "--file", file, "--stream", stream).stdout != "" })
}

func peopleToForget(o *onCall) {
	o.uses("bucket/orders")
	for _, name := range []string{"orders", "user-7", "user-9", "user-8"} {
		o.appends(name, "1\n")
	}
	o.ok2("upload")
	o.ok2("backup", o.at("BACKUP"), "--all")
	o.begin()
	o.types("aof forget user-7 --dry-run")
	kept := func(want bool) {
		o.t.Helper()
		for dir, streams := range map[string]string{o.dir: "2 3 4", o.bucket: "2 3 4", o.at("BACKUP"): "2"} {
			for stream := range strings.FieldsSeq(streams) {
				if o.keeps(dir, stream) != want {
					o.t.Errorf("stream %s is in %s: want %t", stream, dir, want)
				}
			}
		}
	}
	kept(true)
	o.types("aof trim", "user-8 --before 2")
	o.types("aof forget user-7 user-8")
	o.ends(exitNotFound, "aof forget user-7 user-8")
	o.types("aof rm", "user-9")
	o.types("aof forget --id 3")
	o.types("aof forget user-7 --dir")
	kept(false)
	o.over("1\n")
}

func forgettingAfterAMove(o *onCall) {
	o.appends("user-7", "1\n")
	o.uploaded("1\n")
	moved := copyDir(o.t, o.dir)
	o.must(os.RemoveAll(o.dir))
	o.must(os.Rename(moved, o.dir))
	o.begin()
	o.ends(exitUnavailable, "aof forget", "user-7")
	o.types("aof upload --adopt")
	o.types("aof forget", "--id 1")
	if o.keeps(o.bucket, "1") {
		o.t.Error("records are left")
	}
	o.over("1\n")
}

func aStartedCopy(o *onCall) {
	o.evicted("1\n")
	clone := &onCall{cli: &cli{t: o.t, dir: copyDir(o.t, o.dir)}}
	clone.appends("orders", "of the copy\n")
	clone.ok2("upload")
	o.begin()
	o.appends("orders", "2\n")
	o.run("upload")
	o.finds("fenced")
	o.types("aof upload --adopt")
	o.types("aof verify --objects")
	o.restores("1\n2\n")
	o.over("1\n2\n")
}

// newOwner has somebody restore from the bucket, and brings back what only that has.
func (o *onCall) newOwner() {
	o.t.Helper()
	o.evicted("1\n2\n")
	o.other("restored").ok2("restore", "--from", fileURL(o.bucket))
	o.begin()
	o.wantText(o.types("aof ls"), "COLD")
	o.types("aof hydrate")
	o.stop()
}

func aNewBucketBeside(o *onCall) {
	o.newOwner()
	o.must(os.RemoveAll(o.bucket))
	o.uses("bucket/orders")
	o.begin()
	o.ends(exitUnavailable, "aof verify --objects")
	o.types("aof upload --adopt")
	o.types("aof verify --objects")
	o.restores("1\n2\n")
	o.over("1\n2\n")
}

func aNewBucketAlone(o *onCall) {
	o.newOwner()
	o.types("aof upload --new-bucket")
	o.uses("bucket/orders-2")
	o.begin()
	o.restores("1\n2\n")
	o.over("1\n2\n")
}

func twoStores(o *onCall) {
	o.dir = o.at("old")
	o.uploaded(numbered(1, 20))
	o.other("new").ok2("restore", "--from", fileURL(o.bucket))
	o.appends("orders", numbered(21, 25))
	o.dir = o.at("new")
	o.begin()
	o.wantText(o.types("aof ls"), " 20 ")
	o.types("aof cat")
	o.ends(exitDamage, "aof cat") // the new store has records behind 20 now
	o.over(numbered(1, 25))
}
