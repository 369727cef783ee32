package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/pelletier/go-toml/v2"
	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp/tokenfile"
	"github.com/aof2/aof/internal/settings"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/location"
)

func (a *app) restoreCommand() *cobra.Command {
	var from string
	var force, ifNeeded bool
	o := &aof.RestoreOptions{}
	cmd := &cobra.Command{
		Use:   "restore --from URL",
		Short: "Restore a store from its bucket",
		Long: `Create a store in an empty directory from its bucket, with each stream up to its last uploaded
record. URL is the old store's --cold setting: file:///directory or s3://bucket/prefix. Packs stay
in the bucket and are read from there. restore writes the URL to aof.toml unless that file exists.
Other settings and tokens are not in the bucket, so restore aof.toml and tokens.toml yourself.

The new store takes ownership of the bucket, and the old one stops uploading. While the old one
is in use, use --dry-run or restore from a copy of the bucket. If the bucket has a lease, restore
waits for it to expire, and exits with 4 if the leader renews it. --force does not wait.

--if-needed is for init containers. It does nothing if the store exists or if the bucket is empty
or has a lease, and it fails if the bucket is unreachable.

If objects are missing, nothing is restored unless you use --incomplete. Records that were damaged
before their upload are listed, and the exit code is 1 unless they are marked as lost. Records that
were never uploaded cannot be listed. If a restore is interrupted, run the same command again.

With --json, last and newest describe a stream's last restored record, and from_tail counts the
records from the journal tail. has is -1 for a missing object. lost counts the metadata changes
(decisions) that were lost with the newest snapshot:
  {"dir":"d","store":"ID","decisions":42,"lost":0,"epoch":65539,"packs":3,"bytes":4096,
   "streams":[{"name":"s","id":1,"first":1,"last":9,"records":9,"bytes":512,"newest":"TIME"}],
   "missing":[{"key":"packs/...","want":4096,"has":-1}],
   "lacks":[{"stream":"s","id":1,"first":4,"last":5,"file":"journal/...","given_up":false}],
   "from_tail":2,"unknown":0,"unknown_bytes":0}
A dry run adds "leader":"logs-1" and "lease_renewed":true if that applies, and --if-needed
adds "skipped":"WHY" if it did nothing.`,
		Example: "  aof restore --from s3://backups/orders --dir ./orders\n  aof restore --from s3://backups/orders --dry-run\n  aof restore --from file:///mnt/bucket --dir ./orders --json",
		Args:    arguments(0, 0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if from == "" {
				return usagef("for example: aof restore --from s3://bucket/prefix", "aof restore requires --from URL")
			}
			if force && ifNeeded {
				return usagef("use only one of them", "--force and --if-needed cannot be used together")
			}
			if o.RespectLease = !force; ifNeeded && location.Check(from) == nil {
				return restoreIfNeeded(cmd.Context(), a, from, o)
			}
			return a.restore(cmd.Context(), from, o)
		},
	}
	cmd.Flags().StringVar(&from, "from", "", "the bucket: file:///directory or s3://bucket/prefix")
	cmd.Flags().BoolVar(&o.Incomplete, "incomplete", false,
		"restore the rest if objects are missing, using the previous snapshot if necessary")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "only show what would be restored")
	cmd.Flags().BoolVar(&force, "force", false, "claim the bucket immediately, even from an active leader")
	cmd.Flags().BoolVar(&ifNeeded, "if-needed", false, "do nothing if the store exists, or the bucket is empty or leased")
	return a.jsonFlag(cmd)
}

type restoreReport struct {
	settings     string           // what to do so that the records are found, or that nothing is to be done
	lacking      string           // what no bucket has and is not there either
	Dir          string           `json:"dir"`
	Store        string           `json:"store"`
	Decisions    uint64           `json:"decisions"`
	Lost         uint64           `json:"lost"`
	Epoch        uint64           `json:"epoch"`
	Packs        int              `json:"packs"`
	Bytes        int64            `json:"bytes"`
	FromTail     uint64           `json:"from_tail"`
	Streams      []restoredStream `json:"streams"`
	Missing      []missingObject  `json:"missing"`
	Lacks        []lackedRecords  `json:"lacks"`
	Unknown      int              `json:"unknown"`
	UnknownBytes int64            `json:"unknown_bytes"`
	Leader       string           `json:"leader,omitempty"`
	LeaseRenewed bool             `json:"lease_renewed,omitempty"`
	Skipped      string           `json:"skipped,omitempty"`
	lease        time.Duration
}

type restoredStream struct {
	Name    string    `json:"name"`
	ID      uint32    `json:"id"`
	First   aof.Seq   `json:"first"`
	Last    aof.Seq   `json:"last"`
	Records uint64    `json:"records"`
	Bytes   int64     `json:"bytes"`
	Newest  time.Time `json:"newest,omitzero"`
}

// lackedRecords are records that no copy has.
type lackedRecords struct {
	Stream  string  `json:"stream"`
	ID      uint32  `json:"id"`
	First   aof.Seq `json:"first"`
	Last    aof.Seq `json:"last"`
	File    string  `json:"file,omitempty"` // the damaged file that stays for them
	GivenUp bool    `json:"given_up"`
}

// reportLacked describes records that are missing, and says how many of them nobody has given up.
func reportLacked(missing []aof.MissingRecords) (all []lackedRecords, open uint64) {
	all = []lackedRecords{}
	for _, m := range missing {
		all = append(all, lackedRecords(m))
		if !m.GivenUp {
			open += uint64(m.Last + 1 - m.First)
		}
	}
	return all, open
}

// lackedText lists records that are missing, twenty ranges at most.
func lackedText(w io.Writer, all []lackedRecords) {
	const most = 20
	for i, m := range all {
		if i == most {
			fmt.Fprintf(w, "and %d more ranges; --json lists all\n", len(all)-most)
			return
		}
		what := fmt.Sprintf("%s: records %d to %d are missing", quoteName(m.Stream), m.First, m.Last)
		if m.First == m.Last {
			what = fmt.Sprintf("%s: record %d is missing", quoteName(m.Stream), m.First)
		}
		switch {
		case m.GivenUp:
			what += ", marked as lost"
		case m.File != "":
			what += ", formerly in " + m.File
		}
		fmt.Fprintln(w, what)
	}
}

type missingObject struct {
	Key  string `json:"key"`
	Want int64  `json:"want"`
	Has  int64  `json:"has"`
}

func (a *app) restore(ctx context.Context, from string, o *aof.RestoreOptions) error {
	if err := location.Check(from); err != nil {
		return usagef("--from must be file:///directory or s3://bucket/prefix. "+backupIsStore, "--from: %v", err)
	}
	if !o.DryRun {
		if err := checkDir(a.dir, true); err != nil {
			return err
		}
	}
	bucket, err := location.OpenExisting(ctx, from)
	if errors.Is(err, fs.ErrNotExist) {
		return &failure{code: exitNotFound, what: "there is nothing at " + from, do: wholeName, err: err}
	}
	if err != nil {
		return notOpened(err)
	}
	noteLease(ctx, a.note, bucket, o)
	r, err := aof.Restore(ctx, a.dir, bucket, o)
	if err = a.afterwards(err == nil, errors.Join(err, bucket.Close())); err != nil {
		return restoreFailure(err)
	}
	report := restoreReport{
		Store: r.Store, Decisions: r.Decisions, Lost: r.Lost, Epoch: r.Epoch, Packs: r.Packs, Bytes: r.Bytes,
		Streams: []restoredStream{}, Missing: []missingObject{}, Unknown: r.Unknown, UnknownBytes: r.UnknownBytes,
		FromTail: r.FromTail, Leader: r.Leader, LeaseRenewed: r.LeaseRenewed, lease: r.Lease,
	}
	if !o.DryRun {
		report.lacking = lackingFiles(a.dir)
		report.Dir, report.settings = a.dir, nameBucketIn(a.dir, from)
	}
	for _, s := range r.Streams {
		report.Streams = append(report.Streams, restoredStream(s))
	}
	for _, m := range r.Missing {
		report.Missing = append(report.Missing, missingObject(m))
	}
	report.Lacks, _ = reportLacked(r.Lacks)
	_, open := reportLacked(slices.DeleteFunc(r.Lacks, func(m aof.MissingRecords) bool { // --incomplete has accepted the loss of these
		return slices.ContainsFunc(r.Missing, func(o aof.MissingObject) bool { return o.Key == m.File })
	}))
	if err := a.report(report, func(w io.Writer) { report.text(a, w) }); err != nil || open == 0 {
		return err
	}
	return &failure{
		code: exitDamage, what: plural(open, "record is missing from the bucket", "records are missing from the bucket"),
		do: "everything else is intact. `aof repair BACKUP` recovers them from a backup. If no backup has them, " +
			"`aof repair --give-up` marks them as lost",
	}
}

// lackingFiles says what a bucket does not bring back, as far as nobody has put it into the directory.
func lackingFiles(dir string) string {
	var lacks []string
	for _, part := range [][2]string{
		{settings.FileName, "the old store's settings. Without them, upload_every, " +
			"retention_age and other limits no longer apply, and a server listens only on this machine"},
		{tokenfile.Name, "its tokens. Without them, a server rejects every client"},
	} {
		if _, err := os.Lstat(filepath.Join(dir, part[0])); errors.Is(err, fs.ErrNotExist) {
			lacks = append(lacks, fmt.Sprintf("not in the bucket: %s, with %s\n", part[0], part[1]))
		}
	}
	return strings.Join(lacks, "")
}

// lockName is the file that whoever uses a store locks.
const lockName = "LOCK"

// nameBucketIn lets the settings in the directory name the bucket, and says whether they do: a file that was there
// stays as it is.
func nameBucketIn(dir string, url string) string {
	path := filepath.Join(dir, settings.FileName)
	line := fmt.Sprintf("%s = %q\n", settings.BucketKey, url)
	lock, err := os.Stat(filepath.Join(dir, lockName)) // it is for those who may use the store
	var f *os.File
	if err == nil {
		f, err = os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, lock.Mode().Perm())
	}
	if err == nil {
		_, err = f.WriteString(line)
		err = errors.Join(err, giveLike(f, lock), f.Close())
	}
	if err != nil && !names(path, url) {
		return fmt.Sprintf("the records stay in the bucket: set it with --cold, AOF_COLD, or %s in %s",
			strings.TrimSpace(line), path)
	}
	return "the records stay in the bucket, which is set in " + path + "; a Go program sets it in Options.Cold"
}

// names reports whether a file of settings names that bucket.
func names(path, url string) bool {
	var said struct{ Cold string }
	text, err := os.ReadFile(path)
	return err == nil && toml.Unmarshal(text, &said) == nil && said.Cold == url
}

func (r restoreReport) text(a *app, w io.Writer) {
	rows := []string{"STREAM\t>RECORDS\t>FIRST\t>LAST\tNEWEST (" + a.clock.clocks() + ")"}
	for _, s := range r.Streams {
		cells := "-\t-\t-"
		if s.Records > 0 {
			cells = fmt.Sprintf("%d\t%d\t%s", s.First, s.Last, a.clock.timeText(s.Newest))
		}
		rows = append(rows, fmt.Sprintf("%s\t%d\t%s", quoteName(s.Name), s.Records, cells))
	}
	if len(r.Streams) > 0 {
		table(w, rows...)
	}
	what := fmt.Sprintf("%s, %s in the bucket in %s", plural(len(r.Streams), "stream", "streams"), sizeCell(r.Bytes), plural(r.Packs, "pack", "packs"))
	if r.FromTail > 0 {
		what += ", and " + plural(r.FromTail, "record") + " in its journal tail"
	}
	if r.Dir == "" {
		fmt.Fprintf(w, "%s would be restored; nothing was changed\n", what)
	} else {
		fmt.Fprintf(w, "restored into %s: %s\n%s\n%s", r.Dir, what, r.settings, r.lacking)
	}
	r.leaseText(w)
	if r.Lost > 0 {
		fmt.Fprintf(w, "the newest snapshot is lost: each stream is as it was before the last %s\n",
			plural(r.Lost, "metadata change"))
	}
	packs := len(r.Missing)
	if at := slices.IndexFunc(r.Missing, func(o missingObject) bool { return isTail(o.Key) }); at >= 0 {
		packs--
		fmt.Fprintf(w, "%s is missing or damaged: its records and all later ones are left out\n", r.Missing[at].Key)
	}
	if packs > 0 {
		fmt.Fprintf(w, "%s cannot be read\n",
			plural(packs, "object is missing: its records", "objects are missing: their records"))
	}
	lackedText(w, r.Lacks)
	if r.Unknown > 0 {
		fmt.Fprintf(w, "%s, %s: they are left untouched\n", plural(r.Unknown, "object is unknown", "objects are unknown"),
			sizeCell(r.UnknownBytes))
	}
}

// isTail reports whether a key is that of an object in the tail of a bucket.
func isTail(key string) bool { return strings.HasPrefix(key, "tail/") }

// missingText names objects that are missing, eight at most.
func missingText(objects []aof.MissingObject) string {
	const most = 8
	s := plural(len(objects), "required object is missing from the bucket or has the wrong size:",
		"required objects are missing from the bucket or have the wrong size:")
	for _, o := range objects[:min(most, len(objects))] {
		s += " " + o.Key
	}
	if len(objects) > most {
		s += " ..."
	}
	return s
}

// wholeName is what to do where nothing is found.
const wholeName = "--from must include the prefix that the store used. " + backupIsStore

const backupIsStore = "A backup needs no restore: it is a store, which you can select with --dir"

// restoreFailure gives advice where a restore came to nothing.
func restoreFailure(err error) error {
	var missing *aof.MissingError
	advise := func(code int, do string) error {
		return &failure{code: code, what: plain(err), do: do, err: err}
	}
	switch {
	case errors.As(err, &missing):
		return &failure{code: exitDamage, what: missingText(missing.Objects), do: "put them back from a copy of the bucket, or restore the rest with --incomplete", err: err}
	case errors.Is(err, aof.ErrFenced):
		return advise(exitUnavailable, "another machine is using the bucket. "+joinInstead)
	case errors.Is(err, aof.ErrNotFound):
		return advise(exitNotFound, wholeName)
	case errors.Is(err, aof.ErrInvalid):
		return advise(exitUsage,
			"choose the directory to restore into with --dir. A directory that does not exist is created")
	case errors.Is(err, aof.ErrCorrupt):
		return advise(exitDamage, "put the object back from a copy of the bucket, then run the same command again. "+
			"If it is a snapshot, --incomplete uses the previous one")
	case errors.Is(err, syscall.ENOSPC):
		return advise(exitIO, "free space on that disk or choose another with --dir, then run the same command again")
	case errors.Is(err, object.ErrDenied):
		return advise(exitUnavailable,
			cmp.Or(object.Advice(err), "check the bucket's name, the credentials and their permissions"))
	case errors.Is(err, object.ErrUnavailable):
		return advise(exitUnavailable, "run the same command again when the bucket is reachable")
	}
	return err
}
