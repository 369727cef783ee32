package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
)

func (a *app) trimCommand() *cobra.Command {
	what, yes, force := trimmed{before: number{least: 1}}, false, false
	cmd := &cobra.Command{
		Use:   "trim STREAM {--before SEQ | --older-than TIME}",
		Short: "Remove the oldest records of a stream",
		Long: `Permanently remove the records of a stream with a sequence number below SEQ. If SEQ is the next
sequence number, the stream becomes empty and its numbering continues. --older-than removes exactly
the records accepted before TIME, whereas aof retention may keep records for longer than its limit.

trim waits until the emptied files are deleted, except for the open journal file. On a
terminal, it asks for confirmation unless you use --yes.

With --json, first is the oldest remaining record (or next), and freed is the disk space in bytes:
  {"stream":"s","removed":999,"first":1000,"next":2001,"freed":67108864}
  {"stream":"s","removed":999,"first":1000,"next":2001,"freed":0,"dry_run":true}`,
		Example: "  aof trim orders --before 1000 --dry-run\n  aof trim orders --before 1000\n  aof trim orders --older-than 90d --json",
		Args:    arguments(1, 1, "STREAM --before SEQ"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cmp.Or(checkName(args[0]), spareReserved(args[0], force)); err != nil {
				return err
			}
			if what.before.set == what.olderThan.set {
				return usagef("for example: aof trim STREAM --before 1000", "aof trim requires --before SEQ or --older-than TIME")
			}
			if time.Until(what.olderThan.at) > time.Minute { // clocks of machines differ
				return usagef("--older-than 0s removes everything", "--older-than %s is in the future",
					quoteTime(what.olderThan.text))
			}
			plan := func(v *aof.View) error { return a.wouldTrim(cmd.Context(), v, args[0], &what) }
			trim := func(s *aof.Store) error { return a.trim(cmd.Context(), s, args[0], &what) }
			return deleteRecords(cmd.Context(), a, yes, plan, trim)
		},
	}
	cmd.Flags().Var(&what.before, "before", "the sequence number of the oldest record to keep")
	cmd.Flags().Var(&what.olderThan, "older-than", "remove records accepted before this time, such as 90d")
	cmd.Flags().Bool("dry-run", false, "only show which records would be removed")
	yesFlag(cmd, &yes)
	forceFlag(cmd, &force)
	return a.jsonFlag(a.changeFlags(cmd))
}

// trimmed is which records of a stream go: those before a seq or a time.
type trimmed struct {
	before    number
	olderThan moment
}

// first is the first record that stays. at finds the first one that was accepted at a time or later.
func (t *trimmed) first(name string, b aof.Bounds, at func(time.Time) (aof.Seq, error)) (aof.Seq, error) {
	if t.olderThan.set {
		return at(t.olderThan.at)
	}
	before := aof.Seq(t.before.value)
	return before, inReach(name, before, b)
}

// inReach refuses to trim records that are not there yet.
func inReach(name string, before aof.Seq, b aof.Bounds) error {
	if before <= b.Next {
		return nil
	}
	return usagef(fmt.Sprintf("--before %d removes everything", b.Next),
		"--before %d is beyond the end of stream %s: its next record will be seq %d", before, quoteName(name), b.Next)
}

type trimReport struct {
	Stream  string  `json:"stream"`
	Removed uint64  `json:"removed"`
	First   aof.Seq `json:"first"`
	Next    aof.Seq `json:"next"`
	Freed   int64   `json:"freed"`
	DryRun  bool    `json:"dry_run,omitempty"`
}

func (a *app) wouldTrim(ctx context.Context, v *aof.View, name string, what *trimmed) error {
	info, err := v.Stream(name)
	if err != nil {
		return streamError(a.dir, name, v.Recovery(), err)
	}
	b := info.Bounds
	first, err := what.first(name, b, func(t time.Time) (aof.Seq, error) { return v.SeqAt(ctx, name, t) })
	if err != nil {
		return err
	}
	first = max(first, b.First)
	report := trimReport{Stream: name, Removed: uint64(first - b.First), First: first, Next: b.Next, DryRun: true}
	return a.report(report, func(w io.Writer) {
		fmt.Fprintf(w, "%s: %s would be removed (%s), leaving %s\n", quoteName(name), plural(report.Removed, "record"),
			seqRange(b.First, first-1), seqRange(first, b.Durable))
		fmt.Fprint(w, a.clock.cameText(ctx, v, name, b.First, min(first-1, b.Durable)))
		fmt.Fprint(w, unsentText(v.Sending(), name, b.First, min(first-1, b.Durable)))
	})
}

func (a *app) trim(ctx context.Context, s *aof.Store, name string, what *trimmed) error {
	stream, err := s.Stream(ctx, name)
	if err != nil {
		return streamError(a.dir, name, s.Recovery(), err)
	}
	old := stream.Bounds()
	before, err := what.first(name, old, func(t time.Time) (aof.Seq, error) { return stream.SeqAt(ctx, t) })
	if err != nil {
		return err
	}
	room := taken(s)
	if before > old.First {
		if err := stream.TrimBefore(ctx, before); err != nil {
			return err
		}
	}
	freed, late := reclaim(ctx, s, room)
	now := stream.Bounds()
	report := trimReport{name, uint64(now.First - old.First), now.First, now.Next, freed, false}
	return errors.Join(late, a.report(report, func(w io.Writer) {
		fmt.Fprintf(w, "%s: %s removed, leaving %s\n", quoteName(name), plural(report.Removed, "record"),
			seqRange(now.First, now.Durable))
		freedText(w, freed, report.Removed)
	}))
}
