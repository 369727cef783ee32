package aofcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/human"
)

const keptHelp = `A failover rolls back the records that the old leader had not uploaded. That machine saves them
in the kept/ directory of its store until you remove it. aof forget erases a stream there too.

aof kept lists these records, and the deletions, trims and limits that were rolled back. It takes
no lock and works on a follower. aof kept print prints the records of STREAM, or all of them.

aof kept append appends the records again, in order, to the store in --dir or to the leader given
by --server. It always reads them from --dir, and needs the read, append and create permissions.
The records get new sequence numbers, and keep their event time (or else their original time).
Streams deleted since are skipped, and deletions, trims and limits are not repeated. An
interrupted command can be repeated without creating duplicates.

A client may already have retried its append. If a stream has received identical records since
the failover, the command stops until you choose --equal skip (for records with a unique ID) or
--equal append (for records that can be identical by chance).

With --json, the list is one object, and append prints one per directory. A stream may also have
the fields "unreadable", "created", "deleted", "trimmed_before" and "limits", and a directory may
have "damaged", "problem" and "appended":
  {"kept":[{"dir":"aof-data/kept/20260102T030405Z","since":"2026-01-02T03:04:05Z",
   "to":"logs-2","records":2,"bytes":90112,
   "streams":[{"stream":"s","records":2,"first":8,"last":9}]}]}
  {"dir":"aof-data/kept/20260102T030405Z","appended":2,"before":0,"left_out":0,"equal":0}`

func keptCommand(a *app) *cobra.Command {
	var equal string
	cmd := a.jsonFlag(a.changeFlags(&cobra.Command{
		Use:       "kept [print [STREAM] | append]",
		Short:     "List, print or re-append records rolled back by a failover",
		Long:      keptHelp,
		Example:   "  aof kept\n  aof kept print orders\n  aof kept append --server https://logs-2:4637",
		Args:      arguments(0, 2, "[print [STREAM] | append]"),
		ValidArgs: []string{"print", "append"},
		RunE: func(cmd *cobra.Command, args []string) error {
			verb, stream := "", ""
			if len(args) > 0 {
				verb = args[0]
			}
			switch {
			case len(args) == 2 && verb == "print":
				stream = args[1]
			case len(args) > 1, len(args) == 1 && verb != "print" && verb != "append":
				return usagef("for example: aof kept, aof kept print [STREAM], aof kept append",
					"aof kept: unexpected arguments: %s", spaced(args))
			}
			if equal != "" && (verb != "append" || equal != equalSkip && equal != equalAppend) {
				return usagef("for example: aof kept append --equal skip",
					"--equal must be skip or append, and works only with aof kept append")
			}
			if verb != "append" && a.serverURL != "" {
				return usagef("run it on the former leader, without --server",
					"only aof kept append uses a server, because rolled-back records are stored locally")
			}
			all, err := aof.ListKept(cmd.Context(), a.dir, nil)
			switch {
			case err != nil:
				return err
			case verb == "print":
				return printKept(cmd.Context(), a, all, stream)
			case verb == "append":
				return appendKept(cmd.Context(), a, all, equal)
			}
			list := listOfKept(a.dir, all)
			return a.report(list, list.text)
		},
	}))
	cmd.Flags().StringVar(&equal, "equal", "", "the `ACTION` for records that are already in their stream: skip or append")
	return cmd
}

// printKept has cat print each kept store.
func printKept(ctx context.Context, a *app, all []aof.Kept, stream string) error {
	found := false
	for _, k := range all {
		holds := func(s aof.KeptStream) bool { return s.Records > 0 && (stream == "" || s.Name == stream) }
		if k.Problem != "" {
			a.note("%s may lack records: %s", filepath.Join(a.dir, k.Dir), k.Problem)
		}
		if !slices.ContainsFunc(k.Streams, holds) {
			continue
		}
		found = true
		cat := &app{env: a.env, in: a.in, out: a.out, err: a.err, clock: a.clock}
		args := []string{"cat", "--read-only", "--dir", filepath.Join(a.dir, k.Dir)}
		if a.json {
			args = append(args, "--format=json")
		}
		if code := cat.execute(ctx, append(args, "--", cmp.Or(stream, "*"))); code != exitDone {
			return &ranElsewhere{code: code}
		}
	}
	if !found && stream != "" {
		what := fmt.Sprintf("stream %s has no rolled-back records in %s", quoteName(stream), a.dir)
		return &failure{code: exitNotFound, what: what, do: "`aof kept` lists the rolled-back records", err: aof.ErrNotFound}
	}
	return nil
}

type keptList struct {
	Kept []keptDir `json:"kept"`
}

type keptDir struct {
	Dir      string       `json:"dir"`
	Since    time.Time    `json:"since"`
	To       string       `json:"to"`
	Records  uint64       `json:"records"`
	Bytes    int64        `json:"bytes"`
	Streams  []keptStream `json:"streams"`
	Damaged  []string     `json:"damaged,omitempty"`
	Problem  string       `json:"problem,omitempty"`
	Appended time.Time    `json:"appended,omitzero"`
}

type keptStream struct {
	Stream        string      `json:"stream"`
	Records       uint64      `json:"records"`
	First         aof.Seq     `json:"first,omitempty"`
	Last          aof.Seq     `json:"last,omitempty"`
	Unreadable    uint64      `json:"unreadable,omitempty"`
	Created       bool        `json:"created,omitempty"`
	Deleted       bool        `json:"deleted,omitempty"`
	TrimmedBefore aof.Seq     `json:"trimmed_before,omitempty"`
	Limits        *keptReport `json:"limits,omitempty"`
}

func listOfKept(dir string, all []aof.Kept) keptList {
	list := keptList{Kept: []keptDir{}}
	for _, k := range all {
		r := keptDir{
			Dir: filepath.Join(dir, k.Dir), Since: k.Since.UTC().Truncate(time.Second), To: k.To,
			Records: k.Records, Bytes: k.Bytes, Streams: []keptStream{}, Problem: k.Problem,
		}
		done, _ := readAgain(r.Dir) // aof kept append reports a file that cannot be read
		r.Appended = done.Done
		for _, file := range k.Damaged {
			r.Damaged = append(r.Damaged, filepath.Join(dir, file))
		}
		for _, s := range k.Streams {
			row := keptStream{s.Name, s.Records, s.First, s.Last, s.Unreadable, s.Created, s.Deleted, s.TrimmedBefore, nil}
			if l := s.Retention; l != nil {
				row.Limits = new(reportKept(*l, true))
			} else if s.Limited {
				row.Limits = &keptReport{}
			}
			r.Streams = append(r.Streams, row)
		}
		list.Kept = append(list.Kept, r)
	}
	return list
}

func (l keptList) text(w io.Writer) {
	if len(l.Kept) == 0 {
		fmt.Fprintln(w, "no failover has rolled back anything in this directory")
	}
	for _, k := range l.Kept {
		fmt.Fprintf(w, "%s: %s, %s, rolled back at %s by a failover to %s\n", k.Dir, plural(k.Records, "record"),
			sizeText(k.Bytes), k.Since.Format(time.RFC3339), human.Visible(cmp.Or(k.To, "another machine")))
		for _, s := range k.Streams {
			s.text(w)
		}
		for _, file := range k.Damaged {
			fmt.Fprintf(w, "  %s could not be read, and may hold more\n", file)
		}
		switch {
		case k.Problem != "":
			fmt.Fprintf(w, "  this list may be incomplete: %s\n", human.Visible(k.Problem))
		case !k.Appended.IsZero():
			fmt.Fprintf(w, "  appended again at %s; %s\n", k.Appended.Format(time.RFC3339), howToDelete(k.Dir))
		case k.Records > 0:
			fmt.Fprintln(w, "  `aof kept print` prints the records, and `aof kept append` appends them again")
		default:
			fmt.Fprintln(w, "  no records are left here; "+howToDelete(k.Dir))
		}
	}
}

func howToDelete(dir string) string {
	return "delete the directory with `rm -r " + human.ShellWords([]string{dir}) + "`"
}

func (s *keptStream) text(w io.Writer) {
	name := quoteName(s.Stream)
	say := func(is bool, format string, args ...any) {
		if is {
			fmt.Fprintf(w, "  %s: %s\n", name, fmt.Sprintf(format, args...))
		}
	}
	say(s.Deleted, "ITS DELETION WAS ROLLED BACK; repeat `%s` or `%s` on the leader",
		commandFor("rm", s.Stream), commandFor("forget", s.Stream))
	say(s.Created, "its creation was rolled back")
	say(s.Records > 0 && s.First == 0, "%s", plural(s.Records, "record"))
	say(s.Records > 0 && s.First != 0, "%s, formerly %s", plural(s.Records, "record"), seqRange(s.First, s.Last))
	say(s.Unreadable > 0, "%s could not be read", plural(s.Unreadable, "record"))
	say(s.TrimmedBefore != 0, "its trim before record %d was rolled back", s.TrimmedBefore)
	if l := s.Limits; l != nil {
		say(l.Own, "its own limits were rolled back: %s", l.text())
		say(!l.Own, "its reset to the default limits was rolled back")
	}
}
