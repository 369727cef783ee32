package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/object"
)

func TestEveryErrorHasItsExitCodeAndAdvice(t *testing.T) {
	t.Parallel()
	disk := &fs.PathError{Op: "write", Path: "journal/1.aof", Err: syscall.ENOSPC}
	for _, c := range []struct {
		name string
		err  error
		code int
		do   string
	}{
		{"wrong usage", usagef("do this", "wrong"), exitUsage, "do this"},
		{"a budget stops a repair", fmt.Errorf("compress: %w", fsys.ErrNoSpace), exitIO, "warm_budget"},
		{"no store", noStore("d"), exitNotFound, "--dir"},
		{"a URL for a directory", noStore("file:///d"), exitNotFound, "--bucket URL"},
		{"no stream", streamError("d", "s", aof.Recovery{}, fmt.Errorf("x: %w", aof.ErrNotFound)), exitNotFound, "aof ls"},
		{"a missing file", &fs.PathError{Op: "open", Path: "f", Err: syscall.ENOENT}, exitNotFound, "name"},
		{"locked", &aof.LockedError{Dir: "d", Holder: "pid 1"}, exitUnavailable, "stop that program"},
		{"a newer version", fmt.Errorf("open: %w", aof.ErrVersion), exitUnavailable, "later"},
		{"a bucket that is away", fmt.Errorf("%w: stream s", aof.ErrUnavailable), exitUnavailable, "aof probe"},
		{"a bucket that refuses", fmt.Errorf("%w: %w", aof.ErrUnavailable, &object.Error{Op: "get", Kind: object.ErrDenied, Code: "ExpiredToken"}), exitUnavailable, "renew them"},
		{"no bucket where one is needed", withoutBucket(fmt.Errorf("%w: stream s", aof.ErrUnavailable)), exitUnavailable, "--cold URL"},
		{"a bucket of another store", fmt.Errorf("%w: taken", aof.ErrFenced), exitUnavailable, "that --cold is correct"},
		{"a record that is not here", &aof.NotLocalError{Stream: "s", First: 1, Last: 9}, exitUnavailable, "--local"},
		{"a bucket that cannot be opened", notOpened(errors.New("no region")), exitUnavailable, "correct that problem"},
		{"a bucket of another region", bucketFailure("x", &object.Error{Op: "put", Kind: object.ErrDenied, Code: "PermanentRedirect"}, "else"), exitUnavailable, "region="},
		{"no bucket in the settings", noBucket("x"), exitUsage, "--cold URL"},
		{"a step of a probe", (&probeReport{Step: "write", Advice: "allow it"}).verdict(), exitUnavailable, "allow it"},
		{"a restore of nothing", restoreFailure(fmt.Errorf("%w: no head", aof.ErrNotFound)), exitNotFound, "prefix"},
		{"a restore over something", restoreFailure(fmt.Errorf("%w: not empty", aof.ErrInvalid)), exitUsage, "--dir"},
		{"a restore without some objects", restoreFailure(&aof.MissingError{Objects: make([]aof.MissingObject, 3)}), exitDamage, "--incomplete"},
		{"a restore of damage", restoreFailure(fmt.Errorf("%w: owner", aof.ErrCorrupt)), exitDamage, "from a copy of the bucket"},
		{"a restore without an answer", restoreFailure(&object.Error{Op: "get", Kind: object.ErrUnavailable}), exitUnavailable, "when the bucket is reachable"},
		{"a view that is out of date", fmt.Errorf("%w: f",
			aof.ErrStale), exitUnavailable, "changed the store during the read"},
		{"damage", &aof.CorruptError{File: "f", Offset: 3}, exitDamage, "aof verify"},
		{"a cursor of other records", &aof.DivergedError{Stream: "s", Seq: 3, Why: "lost"}, exitDamage, "start again"},
		{"another next record", &aof.MismatchError{Stream: "s", Expected: 3, Next: 5}, exitDamage, "before you retry"},
		{"a full disk", fmt.Errorf("append: %w", disk), exitIO, "free space"},
		{"a full store", aof.ErrFull, exitIO, "aof trim"},
		{"a disk too small for a new store", &aof.FullError{}, exitIO, "free space"},
		{"full, as the store says it", fmt.Errorf("%w: %w", aof.ErrReadOnly, syscall.ENOSPC), exitIO, "free space"},
		{"a failed sync", fmt.Errorf("%w: %w", aof.ErrReadOnly, syscall.EIO), exitIO, "disk"},
		{"a store that takes nothing", aof.ErrReadOnly, exitUnavailable, "Reading still works"},
		{"a read-only disk", &fs.PathError{Op: "open", Path: "d", Err: syscall.EROFS}, exitUnavailable, "read-only"},
		{"no permission", &fs.PathError{Op: "open", Path: "d", Err: syscall.EACCES}, exitUnavailable, "user"},
		{"no permission to look", lookFailure("d", &fs.PathError{Op: "open", Path: "d", Err: syscall.EACCES}), exitUnavailable, "the user who owns the store"},
		{"too many open files", &fs.PathError{Op: "open", Path: "d", Err: syscall.EMFILE}, exitIO, "ulimit -n"},
		{"a file too large", &fs.PathError{Op: "allocate", Path: "d", Err: syscall.EFBIG}, exitIO, "ulimit -f"},
		{"trimmed", &aof.TrimmedError{First: 5}, exitNotFound, "aof info"},
		{"too large", aof.ErrTooLarge, exitUsage, "max_record"},
		{"invalid", fmt.Errorf("%w: from", aof.ErrInvalid), exitUsage, "help"},
		{"anything else", errors.New("boom"), exitIO, "disk"},
		{"closed", aof.ErrClosed, exitIO, "again"},
		{"with how far it came", &stoppedError{far: "3 records are durable", do: "go on", err: disk}, exitIO, "free space"},
		{"two errors, the first decides", errors.Join(&aof.CorruptError{}, errors.New("close")), exitDamage, "aof verify"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := classify(c.err)
			if f.code != c.code || !strings.Contains(f.do, c.do) || f.what == "" {
				t.Errorf("got %+v, want code %d and advice with %q", f, c.code, c.do)
			}
			if strings.HasPrefix(f.what, "aof:") || strings.Contains(f.what, "\n") {
				t.Errorf("what went wrong is written %q", f.what)
			}
		})
	}
}

func TestAStoppedRunSaysHowFarItCame(t *testing.T) {
	t.Parallel()
	var stderr strings.Builder
	a := &app{err: &stderr}
	err := &stoppedError{
		far: "3 records are durable", do: "continue with record 4", err: fmt.Errorf("append: %w", syscall.ENOSPC),
	}
	if code := a.complain(context.Background(), err); code != exitIO {
		t.Errorf("exit code %d", code)
	}
	want := "aof: append: " + syscall.ENOSPC.Error() + ". 3 records are durable\n" +
		"     free space on that disk, or trim streams with `aof trim`, then continue with record 4\n"
	if stderr.String() != want {
		t.Errorf("got:\n%swant:\n%s", stderr.String(), want)
	}
}

func TestASignalIsToldFromAnError(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(&signalError{syscall.SIGTERM})
	for _, c := range []struct {
		err  error
		code int
		want string
	}{
		{context.Canceled, 143, "aof: interrupted: nothing was changed\n     run the same command again\n"},
		{&stoppedError{far: "2 done", do: "go on", err: context.Canceled}, 143, "aof: interrupted: 2 done\n     go on\n"},
		{fmt.Errorf("open: %w", &signalError{syscall.SIGTERM}), 143, "aof: interrupted: nothing was changed\n     run the same command again\n"},
		{noStream("d", "s"), exitNotFound, "aof: there is no stream s in d\n     `aof ls` lists the streams\n"},
	} {
		var stderr strings.Builder
		a := &app{err: &stderr}
		if code := a.complain(ctx, c.err); code != c.code || stderr.String() != c.want {
			t.Errorf("%v: exit code %d and\n%swant %d and\n%s", c.err, code, stderr.String(), c.code, c.want)
		}
	}
}

func TestAReaderThatLeftIsNoFailure(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("this system has other error numbers")
	}
	var stderr strings.Builder
	a := &app{err: &stderr}
	broken := &fs.PathError{Op: "write", Path: "|1", Err: syscall.EPIPE}
	if code := a.complain(context.Background(), outputError(broken)); code != exitDone || stderr.Len() > 0 {
		t.Errorf("exit code %d, stderr %q", code, stderr.String())
	}
	if code := a.complain(context.Background(), broken); code != exitIO {
		t.Errorf("a broken pipe that is not our output: exit code %d", code)
	}
}

func TestASecondSignalIsNotHeldBack(t *testing.T) {
	needSignals(t)
	ctx, stop := untilSignal(context.Background())
	defer stop()
	self, err := os.FindProcess(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	if err := self.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	<-ctx.Done()
	if s, ok := signalOf(ctx); !ok || s != syscall.SIGTERM {
		t.Errorf("the context ended because of %v", context.Cause(ctx))
	}
	if _, ok := signalOf(context.Background()); ok {
		t.Error("a context without a signal has one")
	}
}

// Where the store has other records than those that were printed, reading on behind these passes over some.
func TestNobodyIsToldToGoOnBehindOtherRecords(t *testing.T) {
	t.Parallel()
	for _, p := range []printer{{records: 3, last: 200}, {records: 3, last: 200, cursors: true}, {}} {
		err := p.explain(&aof.DivergedError{Stream: "s", Seq: 200, Why: "lost"})
		var stopped *stoppedError
		if !errors.As(err, &stopped) || stopped.do != "" || !errors.Is(err, aof.ErrDiverged) {
			t.Errorf("%+v: %+v", p, err)
		}
	}
}
