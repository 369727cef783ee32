package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
)

const mendHelp = `Without BACKUP, or with --dry-run, verify the store, list the records that no copy has any more,
neither on the disk nor in the bucket, and change nothing. All others are safe, and go on into
packs and the bucket. The bucket is only listed; --tier all reads its objects too.

With BACKUP, the directory of a backup, verify the store, and replace each damaged file by the
copy there. Files that are complete never change, so every backup made since has the same
bytes; a copy that is damaged itself is not taken. Where the backup is older than that, missing
records are taken from it one by one. The backup stays as it is. With --tier all, damaged
objects are mended too. mend waits until the bucket has what was mended. Packs and objects that
are gone count as lost: if they were moved, or the bucket keeps versions, put them back first.

With --give-up, say that nobody looks any more for what is still missing. From then on it is no
damage for verify, restore, the page of a server and its alerts, and the damaged files may go.
Reading these records is an error, unless a backup mends them after all. On a terminal, mend
lists them and asks first; --yes is the answer for those who know. It waits until the bucket
knows what was given up.

Both first undo a single changed byte in a pack, with --tier all also in an object, and rebuild
the seek table of a pack on the disk. Such records are listed as missing until then. A pack
with more damage is replaced by one that has its readable records.

The exit code is 1 as long as records are missing that were not given up. With BACKUP or
--give-up, it is also 1 if something stays damaged.

With --json, mended are the files that were replaced, damaged those of which the backup has no
intact copy, and found is how many missing records are back. uploaded are damaged objects whose
records the bucket has again, and upload_error is there if it may lack what was mended:
  {"mended":["journal/..."],"damaged":[],"found":1,"uploaded":[],
   "lacks":[{"stream":"s","id":1,"first":4,"last":5,"file":"journal/...","given_up":false}]}`

func (a *app) mendCommand() *cobra.Command {
	giveUp, dry, yes, most := false, false, false, number{}
	tier := oneOf{value: "local", choices: []string{"local", "all"}}
	cmd := &cobra.Command{
		Use:     "mend [BACKUP]",
		Short:   "Repair damaged files from a backup, or give up what nobody has",
		Long:    mendHelp,
		Example: "  aof mend\n  aof mend /mnt/backup/2026-05-31\n  aof mend --give-up",
		Args:    arguments(0, 1, "[BACKUP]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, o := cmd.Context(), aof.VerifyOptions{Cold: tier.value == "all"}
			switch {
			case len(args) > 0 && giveUp:
				return usagef("mend from the backup first, then see what is left", "--give-up goes without BACKUP")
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
	cmd.Flags().BoolVar(&giveUp, "give-up", false, "say that nobody looks any more for what is missing")
	cmd.Flags().Var(&most, "at-most", "with --give-up: give up nothing if more records than this are missing")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only list what is missing")
	cmd.Flags().Var(&tier, "tier", "what to verify: only the disk, or the bucket as well")
	yesFlag(cmd, &yes)
	return a.jsonFlag(a.changeFlags(cmd))
}

// giveUp gives up what is missing, and no more than somebody at a terminal has agreed to.
func (a *app) giveUp(ctx context.Context, o aof.VerifyOptions, yes bool, most number) error {
	if most.set && o.Cold { // Mend replaces damaged objects, so a later refusal would keep them from being put back
		err := a.withRecords(ctx, func(v *aof.View) error {
			missing, _, err := findMissing(ctx, a, v, o)
			if err != nil || len(missing) == len(v.Missing()) {
				return err
			}
			return atMost(missing, most)
		})
		if err != nil {
			return err
		}
	}
	if !yes {
		err := a.agree(ctx, func(*aof.View) error {
			open, err := a.listMissing(ctx, o, nil)
			if !most.set {
				most = number{value: open, set: true}
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	if most.set && a.open == nil { // for another program that does it
		a.args = slices.Insert(slices.Clone(a.args), endOfFlags(a.args), "--at-most="+most.String())
	}
	a.writes = true
	return a.withStore(ctx, false, func(s *aof.Store) error {
		missing, err := a.missingRecords(ctx, s)
		if err == nil && len(missing) > len(s.Missing()) { // Mend would count the objects that are gone as lost
			err = atMost(missing, most)
		}
		if err != nil {
			return err
		}
		found, err := s.Mend(ctx, nil, o) // or damage in the open file would be found later
		if err != nil {
			return ifIncomplete(err)
		}
		missing = s.Missing()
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
		return a.mended(afterGivingUp(ctx, s, found.Damaged), s.Missing())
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
			code: exitDamage, what: fmt.Sprintf("nothing was given up: %s missing, which is more than %d", isAre(open, "record"), most.value),
			do: "`aof mend` lists them",
		}
	}
	return nil
}

// listMissing verifies the store, and lists the records that no copy has. It changes nothing, and returns how many of
// them are looked for. A backup that is named has to be one of this store.
func (a *app) listMissing(ctx context.Context, o aof.VerifyOptions, backups []string) (open uint64, err error) {
	err = a.withRecords(ctx, func(v *aof.View) error {
		if why := v.Recovery().ReadOnly; why != nil {
			return why // more may be missing than anybody knows
		}
		for _, backup := range backups {
			if err := withBackup(ctx, a.dir, backup, v.End(), func(*aof.View) error { return nil }); err != nil {
				return err
			}
		}
		missing, found, err := findMissing(ctx, a, v, o)
		if err != nil {
			return err
		}
		open, err = a.reportMended(&aof.MendReport{}, missing)
		if open == 0 && len(found.Damage) > 0 {
			a.note("%s all the same: `aof verify --tier all` says what to do", isDamaged(len(found.Damage)))
		}
		return err
	})
	return open, err
}

// findMissing verifies the store. It returns the records that no copy has, and the report of the verification.
func findMissing(
	ctx context.Context, a *app, v *aof.View, o aof.VerifyOptions,
) (missing []aof.MissingRecords, found *aof.Report, err error) {
	if missing, err = a.missingRecords(ctx, v); err != nil {
		return nil, nil, err
	}
	if found, err = v.Verify(ctx, o); err != nil {
		return nil, nil, err
	}
	for _, d := range found.Damage {
		lost, err := unreadable(ctx, v, d)
		if err != nil {
			return nil, nil, err
		}
		missing = append(missing, beyond(lost, missing)...)
	}
	return missing, found, nil
}

// unreadable returns the damaged records that no other copy has either. Of a bucket that cannot be asked nothing is
// known.
func unreadable(ctx context.Context, v *aof.View, d aof.Damage) (lost []aof.MissingRecords, err error) {
	if d.Stream == "" || d.First == 0 {
		return nil, nil
	}
	info, err := v.Stream(d.Stream)
	if err != nil {
		return nil, err
	}
	r, err := v.Reader(d.Stream, aof.ReaderOptions{From: max(d.First, info.Bounds.First), To: d.Last})
	if err != nil {
		return nil, err
	}
	for err == nil {
		_, err = r.Next(ctx)
		if c, is := errors.AsType[*aof.CorruptError](err); is && c.First != 0 {
			lost, err = append(lost, aof.MissingRecords{Stream: d.Stream, ID: info.ID, First: c.First, Last: c.Last, File: d.File}), nil
		}
	}
	if errors.Is(err, io.EOF) || errors.Is(err, aof.ErrUnavailable) {
		err = nil
	}
	return lost, errors.Join(err, r.Close())
}

// beyond returns those of some records that are not among others.
func beyond(records, others []aof.MissingRecords) []aof.MissingRecords {
	for _, o := range others {
		var rest []aof.MissingRecords
		for _, m := range records {
			if m.ID != o.ID {
				rest = append(rest, m)
				continue
			}
			before, behind := m, m
			if before.Last = min(m.Last, o.First-1); before.First <= before.Last {
				rest = append(rest, before)
			}
			if behind.First = max(m.First, o.Last+1); behind.First <= behind.Last {
				rest = append(rest, behind)
			}
		}
		records = rest
	}
	return records
}

// inventory is what a store and a view have in common for missingRecords.
type inventory interface {
	Missing() []aof.MissingRecords
	MissingObjects(context.Context) ([]aof.MissingObject, error)
	Streams() iter.Seq2[string, aof.StreamInfo]
	Packs() []aof.PackInfo
	Files() []aof.FileInfo
}

// missingRecords lists the records that are missing, with those whose only object is gone from the bucket. Of one that
// cannot be asked nothing is known.
func (a *app) missingRecords(ctx context.Context, v inventory) ([]aof.MissingRecords, error) {
	missing := v.Missing()
	objects, err := v.MissingObjects(ctx)
	if errors.Is(err, aof.ErrUnavailable) {
		if a.settings.Given.Bucket != "" {
			a.note("the bucket cannot be asked for what it lacks: %v", err)
		}
		return missing, nil
	} else if err != nil {
		return nil, err
	}
	began := map[uint32]aof.Seq{}
	for _, info := range v.Streams() {
		began[info.ID] = info.Bounds.First
	}
	for _, p := range v.Packs() {
		isHot := func(f aof.FileInfo) bool { return f.ID == p.File }
		if p.Local || slices.ContainsFunc(v.Files(), isHot) || !slices.ContainsFunc(objects, func(o aof.MissingObject) bool { return o.Key == p.Key }) {
			continue
		}
		for _, r := range p.Runs {
			if first, there := began[r.ID]; there && first <= r.Last {
				first = max(first, r.First)
				m := aof.MissingRecords{Stream: r.Stream, ID: r.ID, First: first, Last: r.Last, File: p.Key}
				missing = append(missing, beyond([]aof.MissingRecords{m}, missing)...)
			}
		}
	}
	return missing, nil
}

// ofMend keeps whoever is on another machine from having files of this one read.
func ofMend(args []string) (aofhttp.Right, string, error) {
	if len(args) > 0 {
		return 0, "", usagef("type the command on the machine that has the store", "a backup is not read for somebody on another machine")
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
	if a.open == nil { // another program may do it, which has another working directory
		path, err := filepath.Abs(backup)
		if err != nil {
			return err
		}
		if at := slices.Index(a.args, backup); at >= 0 {
			a.args = slices.Clone(a.args)
			a.args[at] = path
		}
		backup = path
	}
	a.writes = true
	return a.withStore(ctx, false, func(s *aof.Store) error {
		return withBackup(ctx, a.dir, backup, s.End(), func(v *aof.View) error {
			rep, err := s.Mend(ctx, v, o)
			if err != nil {
				return ifIncomplete(err)
			}
			return a.mended(rep, s.Missing())
		})
	})
}

// withBackup inspects a backup of the store that ends there, runs use and closes it.
func withBackup(ctx context.Context, dir string, backup string, end aof.Position, use func(*aof.View) error) error {
	if info, err := os.Stat(backup); err == nil && !info.IsDir() {
		return usagef("if it is the archive of a backup, extract it with `tar -xf`, and name that directory", "%s is not a directory", backup)
	}
	v, err := aof.Inspect(ctx, backup, nil)
	switch {
	case errors.Is(err, aof.ErrNotFound):
		return &failure{code: exitNotFound, what: "there is no backup in " + backup, do: "name the directory that `aof backup` made, or into which its archive was extracted", err: err}
	case err != nil:
		return fmt.Errorf("open the backup in %s: %w", backup, err)
	case v.End().Store != end.Store:
		err = usagef("name a backup of the store in "+dir, "%s has a backup of another store", backup)
	default:
		err = use(v)
	}
	return errors.Join(err, v.Close())
}

// mended reports what was mended and what is missing. It fails as long as records are looked for, or something is
// damaged.
func (a *app) mended(rep *aof.MendReport, missing []aof.MissingRecords) error {
	open, err := a.reportMended(rep, missing)
	switch {
	case err != nil:
		return err
	case open == 0 && len(rep.Damaged) > 0:
		return &failure{
			code: exitDamage, what: plural(len(rep.Damaged), "file or object is still damaged", "files or objects are still damaged"),
			do: "`aof verify --tier all` says what to do. If the disk or the bucket failed, run the same command again",
		}
	}
	return stillMissing(open)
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
		fmt.Fprintf(w, "%s back\n", plural(r.Found, "record is", "records are"))
	}
	for _, key := range r.Uploaded {
		fmt.Fprintf(w, "%s: was damaged, and is replaced in the bucket\n", key)
	}
	for _, f := range r.Damaged {
		fmt.Fprintf(w, "%s: still damaged\n", f)
	}
	lackedText(w, r.Lacks)
	if len(r.Lacks)+len(r.Damaged) == 0 {
		fmt.Fprintln(w, "no record is known to be missing")
	}
	if r.UploadErr != "" {
		fmt.Fprintf(w, "the bucket may lack what was mended or given up until `aof upload` succeeds: %s\n", r.UploadErr)
	}
}

// stillMissing is the failure that records are looked for, nil for none.
func stillMissing(open uint64) error {
	if open == 0 {
		return nil
	}
	return &failure{
		code: exitDamage, what: plural(open, "record is missing, which no copy has", "records are missing, which no copy has"),
		do: "`aof mend BACKUP` takes damaged files from a backup. " +
			"If none has them, `aof mend --give-up` ends the warnings. " +
			"For a damaged object, add `--tier all`. Both first undo a single changed byte in a pack or object",
	}
}
