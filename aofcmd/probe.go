package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/location"
)

func (a *app) probeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "probe URL",
		Short: "Test a bucket before a store relies on it",
		Long: `Test every bucket operation that a store needs: plain and conditional uploads, reads, listings,
checksums and deletes. The test uses a small object, and is safe in a bucket that is in use. A
store runs the same test before it first writes to its bucket. The result is one of:

  usable                    exit code 0
  usable, with limitations  exit code 0, and a warning for each limitation
  not usable                exit code 4, with the step that failed and what to do about it
  unavailable               exit code 4: requests still failed after retries, so try again

URL is the value that you would give --cold: file:///directory or s3://bucket/prefix. A missing
directory is created. Run probe as the same user as the server, because root has more permissions.

With --json, usable is the verdict. ok is false if any step failed, even an optional one; step
then names the first, and problem is the bucket's response. stale is set if a replaced object was
still returned, as by a cache. marks_count is set if a delete marker blocks a conditional create:
  {"url":"s3://b/p","usable":true,"limitations":["what"],"ok":false,"write":true,
   "read":true,"if_absent":true,"if_match":true,"stale":true,"checksum":true,
   "delete":false,"marks_count":true,"step":"delete","advice":"why","problem":"why"}`,
		Example: "  aof probe s3://backups/orders\n  aof probe 's3://b/p?endpoint=http://localhost:9000' --json\n  aof probe file:///mnt/bucket",
		Args:    arguments(1, 1, "URL"),
		RunE:    func(cmd *cobra.Command, args []string) error { return a.probe(cmd.Context(), args[0]) },
	}
	return a.jsonFlag(cmd)
}

type probeReport struct {
	URL      string `json:"url"`
	OK       bool   `json:"ok"`
	Write    bool   `json:"write"`
	Read     bool   `json:"read"`
	IfAbsent bool   `json:"if_absent"`
	IfMatch  bool   `json:"if_match"`
	Checksum bool   `json:"checksum"`
	Delete   bool   `json:"delete"`
	Marks    bool   `json:"marks_count,omitempty"`
	Stale    bool   `json:"stale,omitempty"`
	Step     string `json:"step,omitempty"`
	Advice   string `json:"advice,omitempty"`
	Problem  string `json:"problem,omitempty"`

	Usable      bool     `json:"usable"`
	Limitations []string `json:"limitations,omitempty"`
}

// probePrefix is where a probe has its objects, beside those of a store.
const probePrefix = "probe"

func (a *app) probe(ctx context.Context, url string) error {
	if err := location.Check(url); err != nil {
		return usagef("the URL must be file:///directory or s3://bucket/prefix", "%v", err)
	}
	tidy := func() {}
	defer func() { tidy() }()
	return withBucket(ctx, url, func(bucket object.Store) error {
		if dir, isDir := strings.CutPrefix(bucket.Address(), "file://"); isDir {
			tidy = tidies(a.note, filepath.FromSlash(dir))
		}
		return probeBucket(ctx, a, url, bucket)
	})
}

// probeBucket runs the test that a store runs, with the same retries.
func probeBucket(ctx context.Context, a *app, url string, bucket object.Store) error {
	tier := cold.Open(cold.Config{Store: bucket})
	defer func() { _ = tier.Close() }() // it has read no pack
	found, err := tier.Examine(ctx)
	if failed, ok := errors.AsType[*object.Error](err); ok && failed.Code != "" {
		return bucketFailure("the bucket is temporarily unavailable, so the probe has no result", failed,
			"try again later")
	}
	if err != nil {
		return bucketFailure("the bucket does not respond", bucketCause(err),
			"check the scheme, host and port in the URL, and that this machine can reach them")
	}
	return a.probed(url, found)
}

// bucketCause returns the bucket's own error, without the context that the retries have added.
func bucketCause(err error) error {
	if cause, ok := errors.AsType[*object.Error](err); ok {
		return cause
	}
	return err
}

// tidies returns what removes from a directory all that a probe makes there besides its object: made by root, it would keep out the program that
// is to use the bucket.
func tidies(note noter, dir string) func() {
	var made []string
	for _, name := range []string{probePrefix, ".tmp", ".lock"} { // see object.Directory
		if _, err := os.Lstat(filepath.Join(dir, name)); errors.Is(err, fs.ErrNotExist) {
			made = append(made, filepath.Join(dir, name))
		}
	}
	return func() {
		for _, path := range made {
			_ = os.Remove(path) // a directory that somebody uses meanwhile is not empty, and stays; whoever takes the lock notices that it has gone
		}
		if info, err := os.Stat(dir); err == nil && isRoots(info) {
			note("the probe ran as root, and root owns %s. If the store runs as another user, "+
				"give that user the directory and run `sudo -u USER aof probe ...`", dir)
		}
	}
}

// probed reports what a probe has found.
func (a *app) probed(url string, found object.Probe) error {
	report := probeReport{
		URL: url, OK: found.OK(), Write: found.Write, Read: found.Read, IfAbsent: found.IfAbsent, IfMatch: found.IfMatch,
		Checksum: found.Checksum, Delete: found.Delete, Marks: found.MarksCount, Step: found.Step, Advice: found.Advice,
		Stale: found.Stale, Usable: found.Usable(), Limitations: found.Limitations(),
	}
	if found.Err != nil {
		report.Problem = plain(bucketCause(found.Err))
	}
	for _, limitation := range report.Limitations {
		fmt.Fprintf(a.err, "aof: warning: %s\n", limitation)
	}
	return errors.Join(report.verdict(), a.report(report, report.text))
}

func (r *probeReport) text(w io.Writer) {
	rows, no := []string{"STEP\tWORKS"}, "no"
	for _, s := range []struct {
		name string
		does bool
	}{
		{"write", r.Write},
		{"read", r.Read},
		{"if absent", r.IfAbsent},
		{"if match", r.IfMatch},
		{"fresh", r.Read && r.IfMatch && !r.Stale && r.Step != "fresh"},
		{"checksum", r.Checksum},
		{"delete", r.Delete},
	} {
		if s.does {
			rows = append(rows, s.name+"\tyes")
			continue
		}
		rows = append(rows, s.name+"\t"+no)
		if s.name == "write" { // which ended the probe
			no = "not tried"
		}
	}
	table(w, rows...)
	switch {
	case !r.Usable:
		fmt.Fprintln(w, "\nA store cannot use this bucket.")
	case len(r.Limitations) > 0:
		fmt.Fprintln(w, "\nThe bucket is usable, with limitations.")
	}
}

// verdict returns the failure for a bucket that is not usable.
func (r *probeReport) verdict() error {
	if r.Usable {
		return nil
	}
	if len(r.Limitations) > 0 { // the essential steps have passed: see object.Probe.Usable
		return &failure{
			code: exitUnavailable, what: "the bucket does not report whether an object is absent",
			do: "allow s3:ListBucket for the bucket",
		}
	}
	f := &failure{code: exitUnavailable, what: "step " + r.Step + " failed", do: r.Advice}
	if r.Problem != "" {
		f.what += ": " + r.Problem
	}
	if f.do == "" {
		f.do = "check the URL, the credentials and their permissions"
	}
	return f
}
