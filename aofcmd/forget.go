package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/human"
)

const forgetHelp = `Erase a stream, or with --before its records below SEQ, and wait until no file in the store and
no object in its bucket contains them. The affected journal files and packs are removed or
rewritten, which can take a long time. Name several streams at once to rewrite each pack only
once. This also works for records that were already deleted or trimmed. If the name has been
reused, select the old stream with --id (aof segments --json shows the IDs).

Stop the writers first: their next append recreates the stream, possibly with records that were
in flight. On a terminal, forget asks for confirmation unless you use --yes.

forget cannot erase other copies: disk snapshots, older object versions, backups, previous
buckets and copies of the directory. The stream's name stays in the store for a while. In a
backup, it erases only the backup's files, so run it on the original store too.

If erasure cannot finish, the records are already unreadable. The error lists where they may
remain and prints a command with --id, which you can repeat until it exits with 0. If nothing is
left of a stream given by name, the exit code is 3, because the name may be mistyped.

With --json, there is one line per stream, and removed counts the records that were readable. A
dry run adds the affected files and objects, the size of the other records to be rewritten, the
temporary space needed and the free space:
  {"stream":"user-7","id":3,"removed":10}
  {"stream":"user-7","id":3,"removed":10,"dry_run":true,"files":["journal/0000000000000002.aof"],
   "objects":["packs/0000000000000001-0000000000000001.pack.zst"],"others_bytes":0,
   "needs_bytes":0,"free_bytes":0}
until is present if objects must stay until then for another copy of the store. given_up lists
other records lost with a damaged file that must be removed, in the format of lacks in aof repair.`

func (a *app) forgetCommand() *cobra.Command {
	before, id, dry, yes := number{least: 1}, number{least: 1}, false, false
	cmd := &cobra.Command{
		Use:     "forget STREAM... [--before SEQ]",
		Short:   "Erase records from every file and object that contains them",
		Long:    forgetHelp,
		Example: "  aof forget user-7 --dry-run\n  aof forget user-7\n  aof forget user-7 user-8 user-9\n  aof forget user-7 --before 1000\n  aof forget --id 3",
		Args:    arguments(0, -1, "STREAM..."),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && !id.set {
				return usagef("for example: aof forget STREAM", "aof forget requires a stream")
			}
			if len(args) > 1 && (id.set || before.set) {
				return usagef("name one stream, or omit --before and --id", "--before and --id work only with one stream")
			}
			for _, name := range args {
				if err := cmp.Or(checkName(name), spareReserved(name, false)); err != nil {
					return err
				}
			}
			if id.value > 1<<32-1 {
				return usagef("`aof info STREAM` shows the ID of a stream", "--id %d is not a valid stream ID", id.value)
			}
			o := aof.ForgetOptions{Before: aof.Seq(before.value), ID: uint32(id.value)}
			name := strings.Join(args[:min(1, len(args))], "")
			plan := func(v *aof.View) error { return a.wouldForget(v, name, o) }
			forget := func(s *aof.Store) error { return a.forget(cmd.Context(), s, name, o) }
			if len(args) > 1 {
				plan = func(v *aof.View) error { return a.wouldForgetMany(v, args) }
				forget = func(s *aof.Store) error { return a.forgetMany(cmd.Context(), s, args) }
			}
			if dry {
				return a.withView(cmd.Context(), plan)
			}
			if err := a.agreeToForget(cmd.Context(), yes, plan); err != nil {
				return err
			}
			a.clears = true
			return a.withStore(cmd.Context(), false, forget)
		},
	}
	cmd.Flags().Var(&before, "before", "the sequence number of the oldest record to keep")
	cmd.Flags().Var(&id, "id", "the stream's ID, instead of or in addition to its name")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only show what would be erased, and from where")
	yesFlag(cmd, &yes)
	return a.jsonFlag(a.changeFlags(cmd))
}

// agreeToForget asks as agree does, unless yes is the answer. Of what was deleted a moment ago, the plan finds nothing,
// and nobody is asked.
func (a *app) agreeToForget(ctx context.Context, yes bool, plan func(*aof.View) error) error {
	err := a.agree(ctx, yes, plan)
	var ran *ranElsewhere
	if errors.Is(err, aof.ErrNotFound) || errors.As(err, &ran) && ran.code == exitNotFound {
		return nil
	}
	return err
}

type forgetReport struct {
	Stream  string          `json:"stream"`
	ID      uint32          `json:"id"`
	Removed uint64          `json:"removed"`
	GivenUp []lackedRecords `json:"given_up,omitempty"` // other records, which were missing in a damaged file that goes

	backup bool // its objects are the original's
}

type forgetPlan struct {
	forgetReport
	DryRun  bool     `json:"dry_run"`
	Files   []string `json:"files"`
	Objects []string `json:"objects"`
	Until   string   `json:"until,omitempty"`
	Others  int64    `json:"others_bytes"`
	Needs   int64    `json:"needs_bytes"` // of the disk, at most, while packs are written again
	Free    int64    `json:"free_bytes"`

	there bool // the stream was not deleted before
}

func (a *app) wouldForget(v *aof.View, name string, o aof.ForgetOptions) error {
	if err := spareReservedByID(v.Streams(), o.ID); err != nil {
		return err
	}
	there := false
	for called, info := range v.Streams() {
		if o.ID == info.ID || o.ID == 0 && called == name {
			there = true
			if err := inReach(called, o.Before, info.Bounds); err != nil {
				return err
			}
		}
	}
	p, err := v.PlanForget(name, o)
	if errors.Is(err, aof.ErrNotFound) && name != "" && !lostThread(v.Recovery()) {
		return &failure{
			code: exitNotFound,
			what: fmt.Sprintf("there is no stream %s in %s, and no complete file has records of a deleted stream "+
				"with that name", quoteName(name), a.dir),
			do: "if it was deleted recently, the open journal file may still have some: `" +
				commandFor("forget", name) + "` removes those too",
			err: err,
		}
	}
	if err != nil {
		return notForgotten(a.dir, name, v.Recovery(), err)
	}
	givesUp, _ := reportLacked(p.GivesUp)
	plan := forgetPlan{forgetReport: forgetReport{p.Stream, p.ID, p.Records, givesUp, v.Recovery().Backup}, DryRun: true, Files: append([]string{}, p.Files...), Objects: append([]string{}, p.Objects...), Others: p.Others, Needs: p.Needs, Free: p.Free, there: there}
	if !p.Until.IsZero() {
		plan.Until = p.Until.UTC().Format(time.RFC3339)
	}
	return a.report(plan, plan.text)
}

func (p forgetPlan) text(w io.Writer) {
	if !p.there && len(p.Files)+len(p.Objects) == 0 {
		fmt.Fprintln(w, p.who()+": no file in this store and no object in its bucket is known to contain its records")
		p.original(w)
		return
	}
	fmt.Fprintf(w, "%s: would be erased, with %s\n", p.who(), plural(p.Removed, "record"))
	if len(p.GivenUp) > 0 {
		fmt.Fprintln(w, "a damaged file would be removed, and other records missing from it would be marked as lost. "+
			"`aof repair BACKUP` recovers them:")
		lackedText(w, p.GivenUp)
	}
	if len(p.Files)+len(p.Objects) > 0 {
		fmt.Fprintln(w, "these may contain the records, and would be removed or rewritten:")
	}
	for _, file := range p.Files {
		fmt.Fprintln(w, "  "+file)
	}
	for _, key := range p.Objects {
		fmt.Fprintln(w, "  "+key+" in the bucket")
	}
	if p.Others > 0 {
		fmt.Fprintf(w, "other records in the same packs, %s before compression, would be rewritten\n", sizeText(p.Others))
	}
	switch {
	case p.Needs > p.Free:
		fmt.Fprintf(w, "that may temporarily need up to %s of disk space, and %s are free: free some first if you can\n",
			sizeText(p.Needs), sizeText(p.Free))
	case p.Needs > 0:
		fmt.Fprintf(w, "that may temporarily need up to %s of disk space, and %s are free\n", sizeText(p.Needs),
			sizeText(p.Free))
	}
	if p.Until != "" {
		fmt.Fprintf(w, "not before %s: another copy of this store may need the objects. If none is in use, "+
			"run `aof upload --adopt`\n", p.Until)
	}
	p.original(w)
	fmt.Fprintln(w, "not covered: "+outOfReach)
}

// outOfReach is what no command of the store can see.
const outOfReach = "disk snapshots, older object versions, backups, previous buckets, and other copies of the directory"

func (a *app) forget(ctx context.Context, s *aof.Store, name string, o aof.ForgetOptions) error {
	if err := spareReservedByID(s.Streams(), o.ID); err != nil {
		return err
	}
	report := forgetReport{Stream: name, ID: o.ID, backup: isBackup(s)}
	for called, info := range s.Streams() {
		if o.ID != 0 && info.ID != o.ID || o.ID == 0 && called != name {
			continue
		}
		report.Stream, report.ID, report.Removed = called, info.ID, info.Records()
		b := info.Bounds
		if err := inReach(called, o.Before, b); err != nil {
			return err
		}
		if o.Before != 0 {
			report.Removed = uint64(min(max(o.Before, b.First), b.Durable+1) - b.First)
		}
	}
	done := unlessSoon(longWait, func() { noteForget(a.note, s) })
	givenUp, err := givingUp(a.err, s, func() error { return s.Forget(ctx, name, o) })
	report.GivenUp = givenUp
	done()
	var left *aof.RemainsError
	switch {
	case errors.As(err, &left):
		return a.remains(report.again(o), report.backup, left)
	case err != nil:
		return notForgotten(a.dir, name, s.Recovery(), err)
	}
	if o.Before == 0 {
		notePartitions(ctx, a.note, s, report.Stream)
	}
	return a.report(report, report.text)
}

// givingUp runs forget, and returns the missing records that were given up meanwhile. After a failure there is no
// report, so it notes them.
func givingUp(stderr io.Writer, s *aof.Store, forget func() error) ([]lackedRecords, error) {
	given := func() []aof.MissingRecords {
		return slices.DeleteFunc(s.Missing(), func(m aof.MissingRecords) bool { return !m.GivenUp })
	}
	before := given()
	err := forget()
	lacks, _ := reportLacked(beyond(given(), before))
	if err != nil {
		lackedText(stderr, lacks)
	}
	return lacks, err
}

// notForgotten is why nothing was found to be forgotten, or another error.
func notForgotten(dir string, name string, r aof.Recovery, err error) error {
	switch {
	case errors.Is(err, aof.ErrFenced) && r.Backup: // where another program has it open with that bucket
		return &failure{
			code: exitUnavailable,
			what: "this store is a backup, and is open with the bucket of the original. Nothing was erased",
			do:   "stop the program that has it open" + runAgain,
			err:  err,
		}
	case errors.Is(err, aof.ErrInvalid):
		return &failure{code: exitUsage, what: plain(err), do: "select the stream with `aof forget --id NUMBER`", err: err}
	case errors.Is(err, aof.ErrNotFound) && name != "" && !lostThread(r):
		return &failure{
			code: exitNotFound,
			what: fmt.Sprintf("there is no stream %s in %s, and nothing is left of a deleted stream with that name",
				quoteName(name), dir),
			do:  "check the name with `aof ls`. If the stream was erased earlier, nothing is left to do",
			err: err,
		}
	case errors.Is(err, aof.ErrNotFound) && name != "":
		return streamError(dir, name, r, err)
	}
	return err
}

// noteForget says why forgetting takes long.
func noteForget(note noter, s *aof.Store) {
	if n := s.Stats().Queues.Erase.Waiting; n > 0 {
		note("%s to be cleared in the bucket first. After a crash, this takes two minutes if the bucket keeps the keys "+
			"of deleted objects, because an upload may still arrive", isAre(uint64(n), "object"))
		return
	}
	note("rewriting the packs that contain these records, which takes as long as copying their other records")
}

// who is the stream, by its name or else by its number.
func (r forgetReport) who() string {
	if r.Stream != "" {
		return quoteName(r.Stream)
	}
	return "stream " + fmt.Sprint(r.ID)
}

func (r forgetReport) text(w io.Writer) {
	r.line(w)
	r.original(w)
	fmt.Fprintln(w, "not covered: "+outOfReach)
}

// line is what became of one stream.
func (r forgetReport) line(w io.Writer) {
	where := "no file of this store and no object in its bucket"
	if r.backup {
		where = "no file of this backup"
	}
	fmt.Fprintf(w, "%s: erased, with %s: %s holds them any more\n", r.who(), plural(r.Removed, "record"), where)
	if len(r.GivenUp) > 0 {
		fmt.Fprintln(w,
			"a damaged file was removed, and other records were missing from it. `aof repair BACKUP` can still recover them:")
		lackedText(w, r.GivenUp)
	}
}

// original says what a backup leaves to the store that it was made of.
func (r forgetReport) original(w io.Writer) {
	if r.backup {
		fmt.Fprintln(w, "the objects in the bucket belong to the original of this backup: run `aof forget` there too, if you have not")
	}
}

// again is the command that continues.
func (r forgetReport) again(o aof.ForgetOptions) string {
	var flags []string
	if o.Before != 0 {
		flags = []string{fmt.Sprintf("--before %d", o.Before)}
	}
	if r.ID != 0 {
		return human.Command("forget --id", []string{fmt.Sprint(r.ID)}, flags...)
	}
	return commandFor("forget", r.Stream, flags...)
}

// remains says where such records may still be, and how to go on.
func (a *app) remains(again string, backup bool, left *aof.RemainsError) error {
	far := "the records cannot be read any more, and may still be in " + holders(left)
	if !left.Until.IsZero() {
		return &failure{
			code: exitUnavailable,
			what: fmt.Sprintf("%s. Another copy of this store may need some of these objects, so they stay at least until %s",
				far, left.Until.UTC().Format(time.RFC3339)),
			do:  "if no other copy is in use, run `aof upload --adopt`. Then continue with `" + again + "`",
			err: left,
		}
	}
	if backup && errors.Is(left, aof.ErrUnavailable) {
		return &failure{
			code: exitUnavailable,
			what: "these files of the backup also hold other records, " +
				"whose only other copy is in the bucket of the original. " + sentence(far),
			do:  "run `aof forget` in the original, make a new backup with --all, and remove this one",
			err: left,
		}
	}
	if a.settings.Given.HotOnly && errors.Is(left, aof.ErrInvalid) {
		return &failure{
			code: exitUsage,
			what: "hot_only prevents compression into packs, and the same files hold other records. " + sentence(far),
			do:   "turn off hot_only, then continue with `" + again + "`. `aof config` shows where it is set",
			err:  left,
		}
	}
	return &stoppedError{far: far, do: "continue with `" + again + "`", err: left.Err}
}

// holders names the files and objects that may hold records. Of many it names a few: a dry run lists them all.
func holders(left *aof.RemainsError) string {
	const few = 3
	all := slices.Concat(left.Files, left.Objects)
	if len(all) <= few {
		return strings.Join(all, ", ")
	}
	var counts []string
	if n := len(left.Files); n > 0 {
		counts = append(counts, plural(n, "file"))
	}
	if n := len(left.Objects); n > 0 {
		counts = append(counts, plural(n, "object")+" in the bucket")
	}
	return strings.Join(counts, " and ") + ", such as " + strings.Join(all[:few], ", ")
}
