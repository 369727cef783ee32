package aofcmd

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/checkup"
	"github.com/aof2/aof/internal/wire"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// bucketWithALog returns the directory of a bucket whose stream orders has the record "1".
func bucketWithALog(t *testing.T) string {
	t.Helper()
	c, dir := newCLI(t), t.TempDir()
	c.okPipe("1\n", "append", "orders")
	c.ok("upload", "--cold", fileURL(dir))
	return dir
}

// refusingBucket returns the URL of an S3 bucket that responds to every request with this error.
func refusingBucket(t *testing.T, status int, code string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/xml")
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	}))
	t.Cleanup(server.Close)
	return "s3://bucket/prefix?region=us-east-1&endpoint=" + server.URL
}

func TestAStoppedServerUploadsItsBacklog(t *testing.T) {
	t.Parallel()
	needSignals(t)
	c, bucket := newCLI(t), fileURL(t.TempDir())
	s := c.serve("--cold", bucket, "--upload-every", "1h")
	c.okPipe("1\n", "append", "orders", "--ack", "bucket")
	c.okPipe("2\n3\n", "append", "orders")
	code := s.stop()
	if got := newCLI(t).ok("cat", "orders", "--bucket", bucket); code != exitDone || got != "1\n2\n3\n" {
		t.Errorf("exit code %d, and the bucket has %q:\n%s", code, got, &s.stderr)
	}
}

func TestAnEmptyVolumeIsRefusedUntilItIsRestored(t *testing.T) {
	t.Parallel()
	c, bucket := newCLI(t), fileURL(bucketWithALog(t))
	for _, lease := range [][]string{nil, {"--lease", "none"}} {
		args := append([]string{"serve", "--listen", "none", "--cold", bucket}, lease...)
		c.fails(exitUnavailable, []string{"already holds a log", "`aof restore --from"}, args...)
	}
	c.ok("restore", "--from", bucket, "--if-needed")
	c.serve()
	c.okPipe("2\n", "append", "orders", "--ack", "bucket") // the first append after a restore makes the places jump
	if got := c.ok("cat", "orders"); got != "1\n2\n" {
		t.Errorf("the log has %q", got)
	}
}

func TestAServerStartsOnAnEmptyVolumeWithoutItsBucket(t *testing.T) {
	t.Parallel()
	needSignals(t)
	for _, appends := range []bool{false, true} {
		c, away := newCLI(t), refusingBucket(t, http.StatusForbidden, "AccessDenied")
		s := c.serveBy(c.keyed("serve", "--json", "--listen", "none", "--cold", away))
		findings := decode[wire.Now](t, c.run("top", "--json").stdout).Findings
		if !slices.ContainsFunc(findings, func(f wire.Finding) bool { return f.Kind == "unchecked" && f.Urgent }) {
			t.Errorf("no urgent problem is reported: %+v", findings)
		}
		bucket := fileURL(bucketWithALog(t))
		if !appends {
			s.kill()
			c.ok("restore", "--from", bucket)
			continue
		}
		c.okPipe("a\nb\n", "append", "orders")
		if s.stop() != exitDone {
			t.Errorf("the server did not stop cleanly:\n%s", &s.stderr)
		}
		c.wantText(s.stderr.String(), "records that remain only on this disk: 2")
		r := c.run("serve", "--listen", "none", "--cold", bucket)
		if c.wantText(r.stderr, "a second log with 2 records", "`aof restore --from"); r.code != exitUnavailable {
			t.Errorf("the restart: %+v", r)
		}
	}
}

// guarded opens the store in dir and runs a server that does nothing. The channel has the result.
func guarded(t *testing.T, ctx context.Context, dir string, bucket object.Store) (*aof.Store, <-chan error) {
	s, ended := kit.OpenAt(t, dir, &aof.Options{Cold: bucket, HotFileSize: aof.MinHotFileSize}), make(chan error, 1)
	t.Cleanup(func() { s.Close() })
	serving := make(chan struct{})
	go func() {
		guard := volumeGuard{store: s, dir: dir, log: slog.New(slog.DiscardHandler)}
		ended <- guard.run(ctx, func(ctx context.Context) error { close(serving); <-ctx.Done(); return nil })
	}()
	select {
	case <-serving:
	case <-time.After(bucketCheckWait + time.Millisecond):
		t.Fatal("the server has not started in time")
	}
	return s, ended
}

func TestABucketThatAnswersLaterIsChecked(t *testing.T) {
	t.Parallel()
	for name, outage := range map[string]objecttest.Script{"refuses": kit.Away, "hangs": kit.Slow(time.Hour)} {
		for _, hasLog := range []bool{false, true} {
			kit.Run(t, fmt.Sprint(name, " ", hasLog), func(t *testing.T) {
				bucket, o := kit.WithBucket()
				if hasLog {
					kit.Uploaded(t, o)
				}
				bucket.SetScript(outage)
				ctx, stop := context.WithCancel(t.Context())
				defer stop()
				dir := t.TempDir()
				s, ended := guarded(t, ctx, dir, bucket)
				kit.Fill(t, kit.Create(t, s, "s"), 1, 0)
				kit.PassTime(time.Minute)
				bucket.SetScript(nil)
				kit.PassTime(2 * bucketCheckWait)
				_, unmarked := os.Stat(filepath.Join(dir, checkup.UncheckedFile))
				if stopped := len(ended) > 0; stopped != hasLog || (unmarked == nil) != hasLog {
					t.Errorf("stopped: %t; the file: %v", stopped, unmarked)
				}
				if stop(); (<-ended != nil) != hasLog {
					t.Error("the server ends with the wrong result")
				}
			})
		}
	}
}

// The store may have taken the bucket before the server has noticed that it answers.
func TestAnUncheckedStoreRecognizesItsOwnLog(t *testing.T) {
	t.Parallel()
	c, bucket := newCLI(t), fileURL(t.TempDir())
	c.okPipe("1\n", "append", "orders")
	c.ok("upload", "--cold", bucket)
	path := filepath.Join(c.dir, checkup.UncheckedFile)
	c.must(os.WriteFile(path, nil, 0o600))
	c.serve("--cold", bucket)
	if _, err := os.Stat(path); err == nil {
		t.Error("the store is still marked")
	}
}

func TestABucketThatIsMountedLaterIsChecked(t *testing.T) {
	t.Parallel()
	disk, mountPoint := bucketWithALog(t), t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		bucket, err := object.OpenDirectory(mountPoint)
		kit.Expect(t, "open the bucket", err, nil)
		t.Cleanup(func() { bucket.Close() })
		_, ended := guarded(t, t.Context(), t.TempDir(), bucket)
		kit.Expect(t, "remove the mount point", os.Remove(mountPoint), nil)
		kit.Expect(t, "mount", os.Rename(disk, mountPoint), nil)
		if kit.PassTime(2 * bucketCheckPause); len(ended) == 0 || <-ended == nil {
			t.Error("the server goes on beside the log in the bucket")
		}
	})
}

func TestRestoreIfNeeded(t *testing.T) {
	t.Parallel()
	c, full := newCLI(t), fileURL(bucketWithALog(t))
	skips := func(from, why string) {
		t.Helper()
		c.wantText(decode[restoreReport](t, c.ok("restore", "--if-needed", "--json", "--from", from)).Skipped, why)
	}
	skips(fileURL(t.TempDir()), "empty")
	unmounted := fileURL(filepath.Join(t.TempDir(), "orders"))
	c.fails(exitUnavailable, []string{"mount its disk"}, "restore", "--if-needed", "--from", unmounted)
	refusals := map[int]string{http.StatusForbidden: "AccessDenied", http.StatusNotFound: "NoSuchBucket"}
	for status, code := range refusals {
		r := c.withKeys("restore", "--if-needed", "--from", refusingBucket(t, status, code))
		c.wantFailure(r, exitUnavailable, "not known whether", code)
	}
	c.fails(exitUsage, nil, "restore", "--if-needed", "--force", "--from", full)
	if _, err := os.Stat(c.dir); err == nil {
		t.Error("the directory was created")
	}
	c.must(os.Mkdir(c.dir, 0o700))
	c.must(os.WriteFile(filepath.Join(c.dir, "RESTORING"), nil, 0o600)) // an interrupted restore is no store
	c.wantText(c.ok("restore", "--if-needed", "--from", full), "restored into")
	skips(unmounted, "holds a store")
}

func TestMendFromABackupWaitsForPacksThatAreNotMounted(t *testing.T) {
	t.Parallel()
	first, dir := newCLI(t), t.TempDir()
	first.okPipe("1\n", "append", "orders")
	backup := first.backedUp()
	first.okPipe("2\n", "append", "orders")
	first.ok("upload", "--cold", fileURL(dir))
	for _, lost := range []bool{false, true} {
		c, bucket := newCLI(t), copyDir(t, dir)
		c.ok("restore", "--from", fileURL(bucket))
		packs := filepath.Join(bucket, "packs")
		c.must(os.Rename(packs, packs+".away"))
		c.fails(exitDamage, []string{"mount its disk", "`aof repair --give-up`"}, "mend", backup)
		want := "1\n2\n"
		if lost {
			c.ok2("mend", "--give-up")
			c.ok2("mend", backup)
			want = "1\n"
		} else {
			c.must(os.RemoveAll(packs))
			c.must(os.Rename(packs+".away", packs))
		}
		if r := c.run("cat", "orders", "--keep-going"); r.stdout != want {
			t.Errorf("lost: %t; %+v", lost, r)
		}
	}
}
