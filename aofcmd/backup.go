package aofcmd

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp/tokenfile"
	"github.com/aof2/aof/internal/wire"
)

func (a *app) backupCommand() *cobra.Command {
	o := &aof.BackupOptions{}
	cmd := &cobra.Command{
		Use:   "backup DIRECTORY|-",
		Short: "Copy a store, even while it is in use",
		Long: `Copy the store into DIRECTORY, which must be empty or not exist. The copy is itself a store.
With -, write a tar archive to stdout instead. The backup contains every record that was
acknowledged before the command started, and tokens.toml, but not aof.toml. It takes no lock.

Without --all, packs that are only in the bucket are not copied. The backup is then complete
only until a merge, trim or deletion removes those objects from the bucket. Use --all for a
backup that can undo a mistake.

The data is verified as it is copied. Damaged bytes are copied unchanged and reported, and the
exit code is 1. An interrupted backup is unusable: run the same command again.

With --json, not_copied counts packs that are only in the bucket:
  {"dir":"d","to":"b","streams":2,"files":1,"packs":3,"bytes":90000,"not_copied":0,
   "not_copied_bytes":0,"damage":[]}`,
		Example: "  aof backup /mnt/backup/orders\n  aof backup - | ssh host 'cat > orders.tar'\n  mkdir orders && tar -xf orders.tar -C orders",
		Args:    arguments(1, 1, "DIRECTORY, or - for an archive on stdout"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "-" {
				if err := checkArchive(a.json, a.out); err != nil {
					return err
				}
			}
			kind := ofFiles
			if o.All {
				kind = ofRecords
			}
			a.checks, a.archive = true, args[0] == "-"
			err := a.at.useView(cmd.Context(), kind, func(v *aof.View) error { return a.backup(cmd.Context(), v, args[0], o) })
			if a.server != nil { // what broke off came from there
				return backupFailure(err)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&o.All, "all", false, "also copy packs that are only in the bucket")
	return a.jsonFlag(a.settingFlags(cmd, bucketSetting))
}

// checkArchive refuses an output that is not for an archive alone.
func checkArchive(asJSON bool, out io.Writer) error {
	if f, isFile := out.(*os.File); isFile && term.IsTerminal(int(f.Fd())) {
		return usagef("for example: aof backup - > store.tar", "refusing to write an archive to a terminal")
	}
	if asJSON {
		return usagef("omit --json, or specify a directory", "--json and - both write to stdout")
	}
	return nil
}

type backupReport struct {
	Dir            string        `json:"dir"`
	To             string        `json:"to"`
	Streams        int           `json:"streams"`
	Files          int           `json:"files"` // of the journal
	Packs          int           `json:"packs"`
	Bytes          int64         `json:"bytes"`
	NotCopied      int           `json:"not_copied"` // packs that are in the bucket only
	NotCopiedBytes int64         `json:"not_copied_bytes"`
	Damage         []wire.Damage `json:"damage"`
	all            bool          // it was to have these packs too
}

func (a *app) backup(ctx context.Context, v *aof.View, to string, o *aof.BackupOptions) error {
	lacksBucket := o.All && a.settings.Given.Bucket == ""
	if lacksBucket {
		if slices.ContainsFunc(v.Packs(), func(p aof.PackInfo) bool { return !p.Local }) {
			return noBucket("some records are only in a bucket, and cannot be fetched")
		}
		o.All = false // all is on the disk
	}
	p := a.newProgress()
	o.Progress = func(done, total int64) { p.show("backup: %s of %s", sizeText(done), sizeText(total)) }
	var r *aof.BackupReport
	var err error
	if to == "-" {
		if err = a.copyTokens(to); err == nil {
			r, err = v.BackupArchive(ctx, archiveOutput{a.out}, o)
		}
	} else if r, err = v.Backup(ctx, to, o); err == nil {
		err = a.copyTokens(to)
	}
	p.done()
	if err != nil {
		return backupFailure(err)
	}
	report := backupReport{
		Dir: a.dir, To: to, Streams: r.Streams, Files: r.Files, Packs: r.Packs, Bytes: r.Bytes,
		NotCopied: r.RemotePacks, NotCopiedBytes: r.RemoteBytes, Damage: []wire.Damage{}, all: o.All,
	}
	for _, d := range r.Damage {
		report.Damage = append(report.Damage, wire.Damage(d))
	}
	if to == "-" {
		report.To = "the archive"
		report.text(a.err)
	} else if err := a.report(report, report.text); err != nil {
		return err
	}
	if lacksBucket && report.NotCopied > 0 {
		return noBucket("the backup lacks uploaded records that a running program has just evicted from the disk")
	}
	if n := len(report.Damage); n > 0 {
		return &failure{
			code: exitDamage, what: isDamaged(n) + ", and copied unchanged",
			do: "keep an older backup until this is repaired. Run `aof verify` for details",
		}
	}
	return nil
}

// copyTokens gives a backup the file by which a server knows its clients, if there is one. to is a directory, or - for the archive.
func (a *app) copyTokens(to string) error {
	from := filepath.Join(a.at.localDir(), tokenfile.Name)
	content, err := os.ReadFile(from)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil: // who makes backups may be allowed to read the records, and not this
		a.note("the backup has no tokens, so a server started on it rejects every client: %s", plain(err))
		return nil
	case to == "-":
		return archiveFile(a.out, from, content)
	}
	if err := tokenfile.Keep(filepath.Join(to, tokenfile.Name), content); err != nil {
		return fmt.Errorf("the records were backed up, but the tokens were not: %w", err)
	}
	return nil
}

// archiveFile begins an archive with a file. Whatever stands in front of an archive without its end belongs to it.
func archiveFile(out io.Writer, path string, content []byte) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	header, err := tar.FileInfoHeader(info, "")
	if err != nil {
		return err
	}
	header.Size, header.ModTime = int64(len(content)), info.ModTime().Truncate(time.Second) // package tar would round it, and it may be from the future
	w := tar.NewWriter(archiveOutput{out})
	if err := w.WriteHeader(header); err != nil {
		return err
	}
	_, err = w.Write(content)
	return errors.Join(err, w.Flush())
}

// archiveOutput is stdout: what fails there is a failure of the output.
type archiveOutput struct{ io.Writer }

// Write implements io.Writer.
func (o archiveOutput) Write(b []byte) (int, error) {
	n, err := o.Writer.Write(b)
	return n, outputError(err)
}

// backupFailure gives advice where a backup came to nothing.
func backupFailure(err error) error {
	advise := func(code int, do string) error { return &failure{code: code, what: plain(err), do: do, err: err} }
	var out *outputFailure
	switch {
	case readerLeft(err): // who reads a report may leave, and who stores an archive has lost it
		return &failure{
			code: exitIO, what: "the reader of the archive has exited, so there is no backup",
			do: "find out why the other program exited" + runAgain,
		}
	case errors.As(err, &out), errors.Is(err, context.Canceled):
		return &stoppedError{far: "there is no backup", do: "run the same command again", err: err}
	case errors.Is(err, aof.ErrInvalid):
		return advise(exitUsage, "choose an empty directory, or one that does not exist")
	case errors.Is(err, aof.ErrLocked):
		return advise(exitUnavailable, "another backup is being written there: wait for it, or choose another directory")
	case errors.Is(err, syscall.ENOSPC):
		return advise(exitIO, "free space on that disk or choose a directory on another one, then run the same command again")
	case errors.Is(err, aof.ErrStale):
		return advise(exitUnavailable, "run the same command again under a lighter load, or back up to a faster disk")
	}
	return err
}

func (r backupReport) text(w io.Writer) {
	for _, d := range r.Damage {
		fmt.Fprintf(w, "damage: %s\n", damageText(d))
	}
	fmt.Fprintf(w, "backed up into %s: %s, %s in %s and %s\n", r.To, plural(r.Streams, "stream"), sizeText(r.Bytes), plural(r.Files, "journal file"), plural(r.Packs, "pack"))
	if r.NotCopied == 0 {
		return
	}
	fmt.Fprintf(w, "%s in the bucket only and not copied, %s\n", isAre(uint64(r.NotCopied), "pack"), sizeText(r.NotCopiedBytes))
	if !r.all {
		fmt.Fprint(w, "the backup is complete only until a merge, trim or deletion removes those objects from the bucket\n",
			"for a backup that can undo a mistake, use `aof backup --all`\n")
	}
}
