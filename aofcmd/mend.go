package aofcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
)

const mendHelp = `Without BACKUP, or with --dry-run, verify the store and list the records that have no intact copy
on the disk or in the bucket. This changes nothing. Objects are only listed, unless a running
program knows that they are damaged or you use --tier all.

With BACKUP, a backup directory, replace each damaged file with its intact copy from the backup,
or recover individual records if the backup is older than the file. With --tier all, damaged
objects are repaired too. The backup is not modified, and repair waits until the result is
uploaded. A missing object is replaced only if the backup has all its records, because its disk
may just be unmounted. If it is lost, use --give-up and then repair from the backup again.

With --give-up, mark the remaining missing records as lost. Missing packs and objects count as
lost too, so first put back any that were moved or have older versions. verify, restore and the
health checks then stop reporting these records, and the damaged files can be removed. Reading
them still fails, unless a backup repairs them later. On a terminal, repair asks for confirmation
unless you use --yes. It waits until the change is recorded in the bucket.

Both modes first correct single-byte errors in packs (and in objects, with --tier all) and rebuild
damaged seek tables. A pack with more damage is rewritten with its readable records.

The exit code is 1 if missing records are not marked as lost, or if a pack is damaged and the
bucket cannot be read. With BACKUP or --give-up, it is also 1 if damage remains. It is never 0
while the store is read-only.

With --json, mended lists the replaced files, damaged those without an intact copy, and uploaded
the repaired objects. found counts the recovered records, and lacks lists the missing ones.
upload_error is present if the repairs may not be in the bucket yet:
  {"mended":["journal/..."],"damaged":[],"found":1,"uploaded":[],
   "lacks":[{"stream":"s","id":1,"first":4,"last":5,"file":"journal/...","given_up":false}]}`

func (a *app) mendCommand() *cobra.Command {
	giveUp, dry, yes, most := false, false, false, number{}
	tier := oneOf{value: "local", choices: []string{"local", "all"}}
	cmd := &cobra.Command{
		Use:     "repair [BACKUP]",
		Short:   "Repair damage from a backup, or mark unrecoverable records as lost",
		Long:    mendHelp,
		Example: "  aof repair\n  aof repair /mnt/backup/2026-05-31\n  aof repair --give-up",
		Args:    arguments(0, 1, "[BACKUP]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, o := cmd.Context(), aof.VerifyOptions{Cold: tier.value == "all"}
			if len(args) > 0 && a.open == nil { // another program may do it, which has another working directory
				backup := absolutePath(args[0])
				if at := 1 + slices.Index(a.args[1:], args[0]); at > 0 { // the first is the command's name
					a.args = slices.Replace(slices.Clone(a.args), at, at+1, backup)
				}
				args = []string{backup}
			}
			switch {
			case len(args) > 0 && giveUp:
				return usagef("repair from the backup first, then check what is still missing",
					"--give-up cannot be used with BACKUP")
			case len(args) > 0 && !dry:
				return a.mendFrom(ctx, args[0], o)
			case giveUp && !dry:
				return a.giveUp(ctx, o, yes, most)
			}
			open, err := a.listMissing(ctx, o, args)
			if err != nil || giveUp { // that something is missing is why it is given up
				return err
			}
			return stillMissing(open)
		},
	}
	cmd.Flags().BoolVar(&giveUp, "give-up", false, "mark the missing records as lost")
	cmd.Flags().Var(&most, "at-most", "with --give-up: do nothing if more records than this are missing")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only list what is missing")
	cmd.Flags().Var(&tier, "tier", "what to verify: only the disk, or the bucket as well")
	yesFlag(cmd, &yes)
	return a.jsonFlag(a.changeFlags(cmd))
}

// giveUp gives up what is missing, and no more than somebody at a terminal has agreed to.
func (a *app) giveUp(ctx context.Context, o aof.VerifyOptions, yes bool, most number) error {
	if !yes && a.isAsked() {
		shown, err := agreeToGiveUp(ctx, a, o)
		if err != nil {
			return err
		}
		if !most.set || shown < most.value {
			most = number{value: shown, set: true}
		}
	}
	if most.set { // for another program that does it
		a.args = slices.Insert(slices.Clone(a.args), endOfFlags(a.args), "--at-most="+most.String())
	}
	return a.withStore(ctx, false, func(s *aof.Store) error {
		if err := spareObjects(ctx, a, s, o, most); err != nil {
			return err
		}
		found, err := s.Mend(ctx, nil, o) // or damage in the open file would be found later
		if err != nil {
			return ifIncomplete(err)
		}
		missing := s.Missing()
		if err := atMost(missing, most); err != nil {
			return err
		}
		if err := s.GiveUp(ctx, missing); err != nil {
			return err
		}
		if gone, _ := s.MissingObjects(ctx); len(gone) > 0 { // their packs are replaced only now
			if _, err := s.Mend(ctx, nil, aof.VerifyOptions{}); err != nil {
				return err
			}
		}
		return a.mended(ctx, s, afterGivingUp(ctx, s, found.Damaged))
	})
}

// agreeToGiveUp shows what is missing at the terminal, and asks. It returns how many records the answer covers.
func agreeToGiveUp(ctx context.Context, a *app, o aof.VerifyOptions) (shown uint64, err error) {
	printed, err := rehearse(a, true, func() error {
		_, err := a.listMissing(ctx, o, nil)
		return err
	})
	if err != nil {
		return 0, err
	}
	var report mendReport
	if err := json.Unmarshal(printed, &report); err != nil {
		return 0, fmt.Errorf("read the list of missing records: %w", err)
	}
	for _, m := range report.Lacks {
		if !m.GivenUp {
			shown += uint64(m.Last + 1 - m.First)
		}
	}
	report.text(a.err)
	return shown, askToGoOn(ctx, a)
}

// spareObjects applies the limit before Mend if Mend would replace an object. A refusal after that would come too late
// to put an intact version of the object back.
func spareObjects(ctx context.Context, a *app, s *aof.Store, o aof.VerifyOptions, most number) error {
	if !most.set || s.Options().Cold == nil {
		return nil
	}
	a.looked = true // the recovery was told when the store was opened
	return a.view(ctx, s.Options().Cold, func(v *aof.View) error {
		l, err := findLosses(ctx, a, v, o)
		switch {
		case err != nil:
			return err
		case l.unknown != nil:
			return l.unknown
		case l.inObject:
			return atMost(l.missing, most)
		}
		return nil
	})
}

// afterGivingUp updates the bucket, and reports which of the damaged files and objects are left.
func afterGivingUp(ctx context.Context, s *aof.Store, damaged []string) *aof.MendReport {
	rep := &aof.MendReport{}
	if len(s.Missing())+len(damaged) > 0 { // until the bucket knows, a restore ends with 1
		uploaded := slices.ContainsFunc(s.Packs(), func(p aof.PackInfo) bool { return p.Key != "" })
		if err := s.Upload(ctx); uploaded || !errors.Is(err, aof.ErrInvalid) { // ErrInvalid: no bucket is set
			rep.UploadErr = err
		}
	}
	known := s.Damaged()
	rep.Damaged = slices.DeleteFunc(damaged, func(file string) bool {
		return strings.HasPrefix(file, "journal/") || // the store removes these by itself
			!slices.ContainsFunc(known, func(k aof.KnownDamage) bool { return k.File == file })
	})
	return rep
}

// atMost fails if more records are looked for than may be given up.
func atMost(missing []aof.MissingRecords, most number) error {
	if _, open := reportLacked(missing); most.set && open > most.value {
		return &failure{
			code: exitDamage, what: fmt.Sprintf("nothing was marked as lost: %s missing, which is more than %d",
				isAre(open, "record"), most.value),
			do: "`aof repair` lists them. The number includes records that single-byte correction can recover: " +
				"for a damaged object, try `aof hydrate STREAM` first",
		}
	}
	return nil
}

// ofMend keeps whoever is on another machine from having files of this one read.
func ofMend(args []string) (aofhttp.Right, string, error) {
	if len(args) > 0 {
		return 0, "", usagef("run the command on the store's machine", "a remote client cannot make the server read a backup")
	}
	return aofhttp.Admin, "", nil
}

type mendReport struct {
	Mended    []string        `json:"mended"`
	Damaged   []string        `json:"damaged"`
	Found     uint64          `json:"found"`
	Uploaded  []string        `json:"uploaded"`
	UploadErr string          `json:"upload_error,omitempty"`
	Lacks     []lackedRecords `json:"lacks"`
}

func (a *app) mendFrom(ctx context.Context, backup string, o aof.VerifyOptions) error {
	return a.withStore(ctx, false, func(s *aof.Store) error {
		return withBackup(ctx, a.dir, backup, s.End(), func(v *aof.View) error {
			rep, err := s.Mend(ctx, v, o)
			if err != nil {
				return ifIncomplete(err)
			}
			return a.mended(ctx, s, rep)
		})
	})
}

// withBackup inspects a backup of the store that ends there, runs use and closes it.
func withBackup(ctx context.Context, dir string, backup string, end aof.Position, use func(*aof.View) error) error {
	if info, err := os.Stat(backup); err == nil && !info.IsDir() {
		return usagef("if it is a backup archive, extract it with `tar -xf` and use that directory",
			"%s is not a directory", backup)
	}
	v, err := aof.Inspect(ctx, backup, nil)
	switch {
	case errors.Is(err, aof.ErrNotFound):
		return &failure{
			code: exitNotFound, what: "there is no backup in " + backup,
			do: "use the directory that `aof backup` created, or into which its archive was extracted", err: err,
		}
	case err != nil:
		return fmt.Errorf("open the backup in %s: %w", backup, err)
	case v.End().Store != end.Store:
		err = usagef("use a backup of the store in "+dir, "%s is a backup of another store", backup)
	default:
		err = use(v)
	}
	return errors.Join(err, v.Close())
}

// mended reports what was mended and what is missing. It fails as long as records are looked for, or something is
// damaged.
func (a *app) mended(ctx context.Context, s *aof.Store, rep *aof.MendReport) error {
	file, away := unrepaired(ctx, s)
	if away != nil && !slices.Contains(rep.Damaged, file) {
		rep.Damaged = append(rep.Damaged, file)
	}
	open, err := a.reportMended(rep, s.Missing())
	switch {
	case err != nil:
		return err
	case open > 0:
		return stillMissing(open)
	case away != nil:
		return away
	case len(rep.Damaged) > 0:
		return &failure{
			code: exitDamage, what: plural(len(rep.Damaged), "file or object is still damaged", "files or objects are still damaged"),
			do: "run `aof verify --tier all` for advice. If the disk or the bucket failed, run the same command again. " +
				"If an object is missing, mount its disk or put it back. If it is lost, run `aof repair --give-up` first",
		}
	}
	return nil
}

// unrepaired returns a damaged pack that the store cannot repair because its bucket does not answer, and the failure
// for it. Mend leaves a pack that has an object out of its report.
func unrepaired(ctx context.Context, s *aof.Store) (file string, why error) {
	known, uploaded := s.Damaged(), uploadedPacks(s.Packs(), s.Files())
	if i := slices.IndexFunc(known, func(d aof.KnownDamage) bool { return uploaded[d.File] != nil }); i >= 0 {
		if _, err := s.MissingObjects(ctx); err != nil {
			return known[i].File, needsBucket(known[i].File, err)
		}
	}
	return "", nil
}

// reportMended returns how many of the missing records are looked for.
func (a *app) reportMended(rep *aof.MendReport, missing []aof.MissingRecords) (open uint64, err error) {
	report := mendReport{Mended: append([]string{}, rep.Mended...), Damaged: append([]string{}, rep.Damaged...), Found: rep.Found, Uploaded: append([]string{}, rep.Uploaded...)}
	report.Lacks, open = reportLacked(missing)
	if rep.UploadErr != nil {
		report.UploadErr = plain(rep.UploadErr)
	}
	return open, a.report(report, report.text)
}

func (r mendReport) text(w io.Writer) {
	for _, f := range r.Mended {
		fmt.Fprintf(w, "%s: replaced by the copy in the backup\n", f)
	}
	if r.Found > 0 {
		fmt.Fprintf(w, "%s recovered\n", plural(r.Found, "record was", "records were"))
	}
	for _, key := range r.Uploaded {
		fmt.Fprintf(w, "%s: was damaged, and has been replaced in the bucket\n", key)
	}
	for _, f := range r.Damaged {
		fmt.Fprintf(w, "%s: still damaged\n", f)
	}
	lackedText(w, r.Lacks)
	if slices.ContainsFunc(r.Lacks, func(m lackedRecords) bool { return aof.IsReservedStream(m.Stream) }) {
		fmt.Fprintln(w, "some of these records are the store's own state. Without them, consumers may restart or repeat "+
			"records, retries may be stored twice, and Kafka topics may lose their settings and extra partitions")
	}
	if len(r.Lacks)+len(r.Damaged) == 0 {
		fmt.Fprintln(w, "no record is known to be missing")
	}
	if r.UploadErr != "" {
		fmt.Fprintf(w, "these changes may not be in the bucket until `aof upload` succeeds: %s\n", r.UploadErr)
	}
}

// stillMissing is the failure that records are looked for, nil for none.
func stillMissing(open uint64) error {
	if open == 0 {
		return nil
	}
	return &failure{
		code: exitDamage,
		what: plural(open, "record is missing and has no intact copy", "records are missing and have no intact copy"),
		do: "`aof repair BACKUP` replaces damaged files from a backup. " +
			"If no backup has them, `aof repair --give-up` marks the records as lost. " +
			"For a damaged object, add `--tier all`. Both first correct single-byte errors in packs and objects",
	}
}
