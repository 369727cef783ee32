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

const keptHelp = `When another machine takes over, the records that only this one had are kept in the
directory kept/ of its store. aof kept lists them, with the deletions, trims and limits that
the takeover took back. It takes no lock, and works on a machine that follows.

aof kept print prints the records in their order, as aof cat does: those of STREAM, or all.

aof kept append appends them again, in their order, to the streams of the same names. They get
new seqs, and keep their event times; a record without one has its original time. The store
is the one in --dir, or with --server the one that leads now: the kept records are always
those in --dir on this machine. If the command is interrupted, repeat it: no record is
appended twice. It needs the rights to read, append and create. A stream that has been
deleted since is left out. Deletions, trims and limits are not repeated.

A writer whose append had no answer may have sent it again. So if a stream has got records
with the same bytes since the takeover, aof kept append refuses, until --equal says what to
do: skip suits records with an id in them, and append those that may be equal by chance.

Only you delete what is kept: remove its directory. aof forget clears a stream there too.

With --json, the list is one object, and append prints one for each directory. A stream may
also have unreadable, created, deleted, trimmed_before and limits; a directory may have
damaged, problem and appended:
  {"kept":[{"dir":"aof-data/kept/20260102T030405Z","since":"2026-01-02T03:04:05Z",
   "to":"logs-2","records":2,"bytes":90112,
   "streams":[{"stream":"s","records":2,"first":8,"last":9}]}]}
  {"dir":"aof-data/kept/20260102T030405Z","appended":2,"before":0,"left_out":0,"equal":0}`

func keptCommand(a *app) *cobra.Command {
	var equal string
	cmd := a.jsonFlag(a.changeFlags(&cobra.Command{
		Use:       "kept [print [STREAM] | append]",
		Short:     "List, print or append again what a takeover took back",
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
					"aof kept does not know what %s means", spaced(args))
			}
			if equal != "" && (verb != "append" || equal != equalSkip && equal != equalAppend) {
				return usagef("for example: aof kept append --equal skip", "--equal is skip or append, for aof kept append")
			}
			if verb != "append" && a.serverURL != "" {
				return usagef("run it on the machine that has lost its turn, without --server",
					"only aof kept append uses a server, because what is kept lies in a directory")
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
	cmd.Flags().StringVar(&equal, "equal", "", "`WHAT` to do with records that their stream has got since: skip or append")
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
		what := fmt.Sprintf("no records of stream %s are kept in %s", quoteName(stream), a.dir)
		return &failure{code: exitNotFound, what: what, do: "`aof kept` lists what there is", err: aof.ErrNotFound}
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
		fmt.Fprintln(w, "nothing is kept: no takeover has taken anything back from this directory")
	}
	for _, k := range l.Kept {
		fmt.Fprintf(w, "%s: %s, %s, since %s; %s had taken over\n", k.Dir, plural(k.Records, "record"),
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
	say(s.Deleted, "ITS DELETION WAS TAKEN BACK; repeat `%s` or `%s` on the leader",
		commandFor("rm", s.Stream), commandFor("forget", s.Stream))
	say(s.Created, "its creation was taken back")
	say(s.Records > 0 && s.First == 0, "%s", plural(s.Records, "record"))
	say(s.Records > 0 && s.First != 0, "%s, formerly %s", plural(s.Records, "record"), seqRange(s.First, s.Last))
	say(s.Unreadable > 0, "%s could not be read", plural(s.Unreadable, "record"))
	say(s.TrimmedBefore != 0, "its trim before record %d was taken back", s.TrimmedBefore)
	if l := s.Limits; l != nil {
		say(l.Own, "its own limits were taken back: %s", l.text())
		say(!l.Own, "its return to the limits of the settings was taken back")
	}
}
