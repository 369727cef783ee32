package aofcmd

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/records"
	"github.com/aof2/aof/test/kit"
)

func TestAppendAndCatKeepToTheBucket(t *testing.T) {
	t.Parallel()
	for _, served := range []bool{false, true} {
		c := newCLI(t)
		cold := []string{"--cold", fileURL(t.TempDir())}
		with := func(args ...string) []string { return append(args, cold...) }
		c.wantText(c.okPipe("1\n2\n", with("append", "s", "--ack", "Bucket")...), "2 records are durable and in the bucket")
		if served {
			c.serve(with("--upload-every", "none")...)
			cold = nil
		}
		c.okPipe("3\n", with("append", "s")...)
		for args, want := range map[string]string{
			"s": "1\n2\n", "s --last 1": "2\n", "s --from 3": "", "s --from 4": "", "s --to 3": "1\n2\n", "*": "s\t1\ns\t2\n",
		} {
			if got := c.ok(with(strings.Fields("cat --in-bucket " + args)...)...); got != want {
				t.Errorf("served %v, cat %s: %q", served, args, got)
			}
		}
		if !served {
			c.fails(exitUsage, []string{"needs a running server"}, with("cat", "s", "--in-bucket", "-f")...)
			continue
		}
		if info := c.ok("info"); !strings.HasPrefix(info, "the bucket has everything up to ") {
			t.Errorf("info begins otherwise: %s", info)
		}
		c.wantText(c.ok("top"), "\nthe bucket has everything up to ")
		c.okPipe("4\n5\n", "append", "s", "--ack", "bucket")
		c.wantText(c.ok("info"), "the bucket has everything\n")
	}
}

func TestTheServerUploadsAsOftenAsItIsTold(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.serve("--cold", fileURL(t.TempDir()), "--upload-every", "1us")
	follower := c.start("cat", "*", "--in-bucket", "-f")
	c.okPipe("1\n", "append", "s")
	c.wantText(follower.line(), "s\t1")
}

func TestInfoDoesNotCountWhatTheTailHasAsOnlyHere(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.serve("--cold", fileURL(t.TempDir()))
	for range 3 { // the first upload is one of packs
		c.okPipe("1\n", "append", "s", "--ack", "bucket")
	}
	c.wantText(c.ok("info"), "the bucket has everything\n", "backlog    none")
}

func TestAckBucketIsRefusedWithoutABucket(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.wantFailure(c.pipe("1\n", "append", "s", "--ack", "bucket"), exitUsage, "needs a bucket")
	c.fails(exitUsage, []string{"--follow never reaches"}, "append", "s", "log", "--ack", "bucket", "--follow")
	c.serve()
	c.wantFailure(c.pipe("1\n", "append", "s", "--ack", "bucket"), exitUsage, "needs a bucket")
	c.fails(exitNotFound, []string{"no stream"}, "cat", "s")
}

// Each input is a batch of its own. They share one upload, or one message if the bucket is away.
func TestAnAppendWaitsForTheBucketAtItsEnd(t *testing.T) {
	t.Parallel()
	for _, away := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			if away {
				bucket.SetScript(kit.Away)
			}
			store := aoftest.Memory(t, o)
			ap := &appender{
				to: &nearTarget{store: store, name: "s", waits: func() {}}, bucket: true,
				progress: (&app{}).newProgress(), note: t.Logf,
			}
			var ins inputs
			for range 20 {
				ins = append(ins, input{"in", strings.NewReader("r\n")})
			}
			limit := 900 * time.Millisecond
			if away {
				limit = time.Minute // so that an upload has failed
			}
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			var stopped *stoppedError
			switch err := ap.explain(ap.run(ctx, ins, records.Format{Delimiter: []byte("\n")})); {
			case !away && (err != nil || store.Stats().OnlyHere != aof.OnlyHere{}):
				t.Errorf("%v, and only here is %+v", err, store.Stats().OnlyHere)
			case away && (!errors.As(err, &stopped) || !strings.HasPrefix(stopped.do, "do not append them again") ||
				!strings.Contains(stopped.far, "20 records are durable")):
				t.Errorf("got %v", err)
			}
		})
	}
}

// The restored store has given the seq of the lost record to a record of somebody else.
func TestAnAppendIsNotAcknowledgedByARestoredServer(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	bucket := fileURL(t.TempDir())
	c.okPipe("1\n", "append", "orders", "--ack", "bucket", "--cold", bucket)
	s := c.serve("--listen", "none", "--cold", bucket, "--upload-every", "none")
	writer := c.start("append", "orders", "--ack", "bucket")
	_, err := io.WriteString(writer.stdin, "lost\n")
	c.must(err)
	for c.run("cat", "orders").stdout != "1\nlost\n" {
		continue
	}
	s.stop()
	c.must(os.RemoveAll(c.dir))
	c.ok("restore", "--from", bucket)
	c.okPipe("another\n", "append", "orders", "--cold", bucket)
	c.serve("--listen", "none", "--cold", bucket)
	c.must(writer.stdin.Close())
	if r := writer.wait(); r.code != exitDamage || !strings.Contains(r.stderr, "was restored") {
		t.Errorf("%+v, and the stream has %q", r, c.ok("cat", "orders"))
	}
}

// The bucket is away. The wait says why, and its end with the store allows for a restore.
func TestAWaitForTheBucketSaysWhyItLastsAndWhatARestoreDrops(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		bucket.SetScript(kit.Away)
		store := aoftest.Memory(t, o)
		var notes strings.Builder
		ap := &appender{
			to: &nearTarget{store: store, name: "s", waits: func() {}}, bucket: true,
			progress: (&app{}).newProgress(), note: (&app{err: &notes}).note,
		}
		time.AfterFunc(4*time.Second, func() { _ = store.Close() })
		ins := inputs{{"in", strings.NewReader("r\n")}}
		do := classify(ap.explain(ap.run(t.Context(), ins, records.Format{Delimiter: []byte("\n")}))).do
		if !strings.Contains(notes.String(), "The last upload failed") || !strings.Contains(do, "read from seq 1 on") {
			t.Errorf("the notes are %q, and the advice is %q", notes.String(), do)
		}
	})
}
