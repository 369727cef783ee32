package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/aof2/aof"
)

// into runs the program with its stdout on a device.
func (c *cli) into(device, stdin string, args ...string) result {
	c.t.Helper()
	if runtime.GOOS != "linux" {
		c.t.Skip("needs " + device)
	}
	out, err := os.OpenFile(device, os.O_WRONLY, 0)
	if err != nil {
		c.t.Fatal(err)
	}
	defer out.Close()
	cmd := c.command(args...)
	cmd.Stdin, cmd.Stdout = strings.NewReader(stdin), out
	return c.finish(cmd)
}

// Whoever is told of a failure repeats the command: so a change is none because its report cannot be written. A new verb
// takes its place here, or among those that change no store.
func TestAChangeIsNoFailureBecauseItsReportCannotBeWritten(t *testing.T) {
	t.Parallel()
	c := ten(t)
	bucket := fileURL(t.TempDir())
	tried := []string{
		"help", "ls", "info", "segments", "verify", "journal", "cat", "probe", "config", "version", "completion", "man", "bench", "demo", "demo-writer", "serve", "top",
		"status", "send", // repeating it doubles nothing
		"promote", "kept", // they need a pair, and repeating them changes nothing
	}
	for _, row := range []struct{ args, report string }{
		{"append orders", "orders: 1 record is durable, seq 11"},
		{"append orders --json", `{"stream":"orders","first":12,"last":12,`},
		{"seal", "1 file"},
		{"retention set orders --max-records 9", "its own"},
		{"retention run", "nothing is due"},
		{"trim orders --before 3", "orders: 2 records removed, leaving seq 3 to 12"},
		{"upload --cold " + bucket, "the bucket now has everything"},
		{"evict orders --cold " + bucket, "evict"},
		{"hydrate orders --cold " + bucket, "hydrate"},
		{"backup " + t.TempDir(), "backed up into"},
		{"repair --give-up", "no record is known to be missing"},
		{"forget orders --before 3 --cold " + bucket, "orders"},
		{"token create reader --allow read:orders", "aof_"},
		{"token revoke reader", "revoked reader"},
		{"commit " + c.file("c.json", `{"append":[{"stream":"c","records":[{"data":""}]}]}`), "c: 1 record appended"},
		{"consumer rm c", "consumer c: removed"},
		{"rm orders", "orders: deleted with 10 records"},
		{"restore --dir " + t.TempDir() + " --from " + bucket, "restored into"},
	} {
		args := strings.Fields(row.args)
		if tried = append(tried, args[0]); args[0] == "consumer" {
			c.run("cat", "c", "--consumer", "c") // it notes the upgrade
		}
		r := c.into("/dev/full", "more\n", args...)
		if r.code != exitDone {
			t.Errorf("%s: exit code %d", row.args, r.code)
		}
		c.wantText(r.stderr, "aof: note: the command succeeded, so do not repeat it", "no space left on device", row.report)
	}
	if r := c.leave("append", "orders"); r.code != exitDone || !strings.Contains(r.stderr, "orders: nothing to append") {
		t.Errorf("without a reader: %+v", r)
	}
	for _, verb := range (&app{}).rootCommand().Commands() {
		if !slices.Contains(tried, verb.Name()) {
			t.Errorf("nobody knows what %s does when its report cannot be written", verb.Name())
		}
	}
}

// An archive that nobody has stored to its end is no backup.
func TestABackupIsNoneIfItsReaderLeaves(t *testing.T) {
	t.Parallel()
	c := ten(t)
	c.wantFailure(c.leave("backup", "-"), exitIO, "there is no backup")
}

// Nor does anybody learn that all is well because the output has gone or is full.
func TestDamageIsToldWhateverBecomesOfTheReport(t *testing.T) {
	t.Parallel()
	c := layered(t)
	path, at := c.find("one of orders")
	c.write(path, at, []byte("?"))
	c.wantFailure(c.leave("verify"), exitDamage, "1 range is damaged")
	c.wantFailure(c.into("/dev/full", "", "verify"), exitDamage, "1 range is damaged")
}

func TestWhatFailsBehindAChangeIsANote(t *testing.T) {
	t.Parallel()
	closing := fmt.Errorf("close: %w", syscall.EIO)
	for _, row := range []struct {
		done, writes bool
		want         error
	}{{true, true, nil}, {false, true, closing}, {true, false, closing}} {
		var stderr strings.Builder
		a := &app{err: &stderr, writes: row.writes}
		if got := a.afterwards(row.done, closing); !errors.Is(got, row.want) || strings.Contains(stderr.String(), "do not repeat the command") != (row.want == nil) {
			t.Errorf("%+v: got %v, and the note %q", row, got, stderr.String())
		}
	}
}

// A signal ends the wait for a change that was accepted, and closing the store waits for it nevertheless.
func TestAChangeThatWasAcceptedIsNotToldToBeNone(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(&signalError{syscall.SIGINT})
	var stderr strings.Builder
	err := settledByClose(&aof.UnsettledError{Err: context.Cause(ctx)})
	if code := (&app{err: &stderr}).complain(ctx, err); code != interrupted {
		t.Errorf("exit code %d", code)
	}
	if got := stderr.String(); !strings.HasPrefix(got, "aof: interrupted: the change had been accepted, and is durable\n") || strings.Contains(got, "again") {
		t.Errorf("it says %q", got)
	}
	if err := settledByClose(context.Canceled); !errors.Is(err, context.Canceled) || errors.As(err, new(*stoppedError)) {
		t.Errorf("what was never accepted is told as %v", err)
	}
}
