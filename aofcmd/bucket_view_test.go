package aofcmd

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/location"
)

// bucketOwner is a store in memory with a bucket in a directory. The command finds no store but the bucket.
type bucketOwner struct {
	*cli
	store     *aof.Store
	url, path string
}

func newBucketOwner(t *testing.T) *bucketOwner {
	t.Helper()
	o := &bucketOwner{cli: newCLI(t), path: filepath.Join(t.TempDir(), "bucket")}
	o.url = fileURL(o.path)
	bucket, err := location.Open(t.Context(), o.url)
	o.must(err)
	t.Cleanup(func() { o.must(bucket.Close()) })
	o.store = aoftest.Memory(t, &aof.Options{HotFileSize: 256 << 10, Cold: bucket, UploadEvery: aof.Forever})
	return o
}

// add appends to a stream, which it creates if need be, and returns the cursor after the record.
func (o *bucketOwner) add(name, record string) aof.Cursor {
	o.t.Helper()
	st, err := o.store.Stream(o.t.Context(), name)
	if err != nil {
		st, err = o.store.CreateStream(o.t.Context(), name, nil)
	}
	o.must(err)
	seq, err := st.Append(o.t.Context(), []byte(record))
	o.must(err)
	c, err := st.CursorAfter(o.t.Context(), seq)
	o.must(err)
	return c
}

func (o *bucketOwner) upload() { o.must(o.store.Upload(o.t.Context())) }

func (o *bucketOwner) packs() []string {
	packs, err := filepath.Glob(filepath.Join(o.path, "packs", "[^.]*.pack.zst"))
	o.must(err)
	return packs
}

func TestVerbsThatReadABucket(t *testing.T) {
	t.Parallel()
	o := newBucketOwner(t)
	first := o.add("orders", "one")
	o.add("other", "two")
	o.add("orders", "three")
	o.upload()
	ahead := o.add("orders", "not uploaded")
	for command, want := range map[string]string{
		"cat orders":                           "one\nthree\n",
		"cat orders --after " + first.String(): "three\n",
		"cat o*":                               "orders\tone\nother\ttwo\norders\tthree\n",
		"ls --json":                            `"name":"orders","id":1`,
		"info":                                 "in 1 pack in the bucket\nto erase",
		"info orders --json":                   `"first_time"`,
		"segments":                             "packs/",
		"verify":                               "3 records",
		"verify --objects":                     "all are present",
	} {
		got := o.ok(append(strings.Fields(command), "--bucket", o.url)...)
		exact := strings.HasPrefix(command, "cat")
		if !strings.Contains(got, want) || exact && got != want || strings.Contains(got, "backlog") {
			t.Errorf("aof %s prints:\n%s", command, got)
		}
	}
	o.fails(exitUnavailable, []string{"does not have the records up to the cursor yet"},
		"cat", "orders", "--after", ahead.String(), "--bucket", o.url)
	o.must(os.Remove(o.packs()[0]))
	o.fails(exitDamage, []string{"packs/", "1..2"}, "cat", "orders", "--bucket", o.url)
	if _, err := os.Stat(o.dir); err == nil {
		t.Error("a directory was made")
	}
}

func TestBucketFlagIsRefused(t *testing.T) {
	t.Parallel()
	c, empty := newCLI(t), fileURL(t.TempDir())
	for command, want := range map[string]string{
		"append orders":                  "aof append does not work with --bucket",
		"append o":                       "--ack bucket waits for it",
		"restore":                        "specify the bucket with --from",
		"retention run":                  "aof retention does not work with --bucket",
		"ls --dir d":                     "--bucket and --dir cannot be used together",
		"ls --server http://localhost:1": "--bucket and --server cannot be used together",
		"cat orders --local":             "--local applies to a store's directory",
		"cat orders --cold none":         "--cold applies to a store's directory",
	} {
		c.fails(exitUsage, []string{want}, append(strings.Fields(command), "--bucket", empty)...)
	}
	c.fails(exitUsage, []string{"s3://bucket/prefix"}, "ls", "--bucket", "")
	for _, url := range []string{empty, empty + "/wrong"} {
		c.fails(exitNotFound, []string{"there is no store at " + url, "unmounted"}, "ls", "--bucket", url)
	}
}

func TestAServerReadsNoBucketForItsCallers(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	a := &app{out: &out, err: &out, open: aoftest.Memory(t, nil)}
	code := a.execute(t.Context(), []string{"ls", "--bucket", fileURL(t.TempDir())})
	if code != exitUsage || !strings.Contains(out.String(), "--bucket cannot be used through a server") {
		t.Errorf("exit code %d: %s", code, &out)
	}
}

// The command waits for its full pipe while each object that it knows of is replaced. It reads by a prefix, because a
// reader of one stream would fetch all of so small a bucket ahead.
func TestCatOfABucketGoesOnWhileEverythingIsMergedThreeTimes(t *testing.T) {
	t.Parallel()
	const packs = 16
	o := newBucketOwner(t)
	record := func(n int) string { return fmt.Sprint(n, strings.Repeat(".", 150_000)) }
	for n := range packs {
		o.add("orders", record(n))
		for round := range 3 {
			o.add(fmt.Sprint("gone", round), "so that each pack is written again")
		}
		o.upload()
	}
	cat, n := o.start("cat", "order*", "--bucket", o.url), 0
	read := func(records int) {
		for range records {
			if got := cat.line(); got != "orders\t"+record(n) {
				t.Fatalf("got %.20q for record %d", got, n)
			}
			n++
		}
	}
	for round := range 3 {
		read(3)
		old := o.packs()
		o.must(o.store.Forget(t.Context(), fmt.Sprint("gone", round), aof.ForgetOptions{}))
		for _, path := range old {
			if _, err := os.Stat(path); err == nil {
				t.Fatalf("%s is still there", path)
			}
		}
	}
	read(packs - n)
	rest, _ := io.ReadAll(cat.stdout)
	if r := cat.wait(); r.code != exitDone || len(rest) > 0 || r.stderr != "" {
		t.Errorf("exit code %d, %d more bytes, stderr:\n%s", r.code, len(rest), r.stderr)
	}
}

func TestABucketIsFollowed(t *testing.T) {
	needSignals(t)
	t.Parallel() // it waits for a second
	o := newBucketOwner(t)
	o.add("orders", "one")
	o.upload()
	two := o.add("orders", "two")
	ahead := o.start("cat", "orders", "-f", "--after", two.String(), "--limit", "1", "--bucket", o.url)
	one := o.start("cat", "orders", "-f", "--bucket", o.url)
	many := o.start("cat", "*", "-f", "--limit", "4", "--bucket", o.url)
	got := []string{one.line(), many.line()}
	o.add("new", "three")
	o.add("orders", "four")
	o.upload()
	got = append(got, one.line(), one.line(), many.line(), many.line(), many.line(), ahead.line())
	if got := strings.Join(got, ","); got != "one,orders\tone,two,four,orders\ttwo,new\tthree,orders\tfour,four" {
		t.Errorf("got %q", got)
	}
	o.wantFailure(one.signal(syscall.SIGINT), interrupted, "3 records printed", "continue with --from 4")
}
