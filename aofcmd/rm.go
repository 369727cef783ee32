package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
)

func (a *app) rmCommand() *cobra.Command {
	yes, force := false, false
	cmd := &cobra.Command{
		Use:   "rm STREAM",
		Short: "Delete a stream with all its records",
		Long: `Permanently delete a stream and its records. A stream created later with the same name starts at
sequence number 1. rm waits until the emptied files are deleted, except for the open
journal file. On a terminal, it asks for confirmation unless you use --yes.

With --json, id is the stream's ID for aof forget, and freed is the disk space freed in bytes:
  {"stream":"s","id":3,"removed":10,"freed":67108864}
  {"stream":"s","id":3,"removed":10,"freed":0,"dry_run":true}`,
		Example: "  aof rm orders --dry-run\n  aof rm orders\n  aof rm -- '-odd name'",
		Args:    arguments(1, 1, "STREAM"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cmp.Or(checkName(args[0]), spareReserved(args[0], force)); err != nil {
				return err
			}
			plan := func(v *aof.View) error { return a.wouldRemove(cmd.Context(), v, args[0]) }
			rm := func(s *aof.Store) error { return a.rm(cmd.Context(), s, args[0]) }
			return deleteRecords(cmd.Context(), a, yes, plan, rm)
		},
	}
	cmd.Flags().Bool("dry-run", false, "only show how many records would be deleted")
	yesFlag(cmd, &yes)
	forceFlag(cmd, &force)
	return a.jsonFlag(a.changeFlags(cmd))
}

type rmReport struct {
	Stream  string `json:"stream"`
	ID      uint32 `json:"id"`
	Removed uint64 `json:"removed"`
	Freed   int64  `json:"freed"`
	DryRun  bool   `json:"dry_run,omitempty"`
}

func (a *app) wouldRemove(ctx context.Context, v *aof.View, name string) error {
	info, err := v.Stream(name)
	if err != nil {
		return streamError(a.dir, name, v.Recovery(), err)
	}
	return a.report(rmReport{Stream: name, ID: info.ID, Removed: info.Records(), DryRun: true}, func(w io.Writer) {
		fmt.Fprintf(w, "%s: would be deleted with %s\n", quoteName(name), plural(info.Records(), "record"))
		fmt.Fprint(w, a.clock.cameText(ctx, v, name, info.Bounds.First, info.Bounds.Durable))
		fmt.Fprint(w, unsentText(v.Sending(), name, info.Bounds.First, info.Bounds.Durable))
	})
}

func (a *app) rm(ctx context.Context, s *aof.Store, name string) error {
	stream, err := s.Stream(ctx, name)
	if err != nil {
		return streamError(a.dir, name, s.Recovery(), err)
	}
	info, room := stream.Info(), taken(s)
	if err := stream.Delete(ctx); err != nil {
		return streamError(a.dir, name, s.Recovery(), err)
	}
	notePartitions(ctx, a.note, s, name)
	freed, late := reclaim(ctx, s, room)
	return errors.Join(late, a.report(rmReport{Stream: name, ID: info.ID, Removed: info.Records(), Freed: freed}, func(w io.Writer) {
		fmt.Fprintf(w, "%s: deleted with %s; its ID was %d\n", quoteName(name), plural(info.Records(), "record"), info.ID)
		freedText(w, freed, info.Records())
	}))
}

// notePartitions warns that removing a stream has left what may be the rest of a Kafka topic.
func notePartitions(ctx context.Context, note noter, s *aof.Store, name string) {
	if _, err := s.Stream(ctx, name+"#1"); err == nil {
		note("%s remains. If %s was a Kafka topic, also remove its other partitions, which `aof ls` lists",
			quoteName(name+"#1"), quoteName(name))
	}
}
