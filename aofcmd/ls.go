package aofcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/wire"
)

func (a *app) lsCommand() *cobra.Command {
	silent := ageFlag{}
	cmd := &cobra.Command{
		Use:   "ls [STREAM...]",
		Short: "List streams, or find those that have gone silent",
		Long: `List the streams with their record counts and their uncompressed size in journal files (hot), in
packs on the disk (warm) and in packs only in the bucket (cold). A record can be both hot and warm.
A name that ends in * matches a prefix. ls takes no lock and does not contact the bucket.

With --silent AGE, it lists only streams that have had no append (or have been empty) for that
long, and exits with 1 if there are any. Otherwise it prints nothing.

With --json, durable is the last readable record, and next is the next sequence number.
cold_bytes is the part of warm_bytes that is only in the bucket, missing counts records with no
intact copy, and snapshot is true if a program has the store open:
  {"dir":"d","snapshot":false,"streams":[{"name":"s","id":1,"created":"TIME",
   "records":2,"first":1,"durable":2,"next":3,"bytes":96,"files":1,
   "warm_bytes":96,"cold_bytes":0,"packs":1,"newest":"TIME",
   "metadata_base64":"absent when there is none","missing":1}]}`,
		Example: "  aof ls\n  aof ls 'web*' db1 --silent 1h\n  aof ls --json | jq -r '.streams[].name'",
		Args:    arguments(0, -1, "[STREAM...]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, name := range args {
				if err := checkName(name); err != nil {
					return err
				}
			}
			if silent.set && silent.value == 0 {
				return usagef("for example: aof ls --silent 1h", "--silent requires a duration")
			}
			return a.withView(cmd.Context(), func(v *aof.View) error { return a.ls(v, args, silent.value) })
		},
	}
	cmd.Flags().Var(&silent, "silent", "only streams with no append for this long, such as 1h")
	return a.jsonFlag(cmd)
}

type lsReport struct {
	viewReport
	Streams []wire.Stream `json:"streams"`
}

// ls lists streams: those of the given names, or all. If silent is not 0, only those to which nothing was appended for that long.
func (a *app) ls(v *aof.View, names []string, silent time.Duration) error {
	report := lsReport{viewReport: reportView(a.dir, v), Streams: []wire.Stream{}}
	rows := []string{"STREAM\t>RECORDS\t>FIRST\t>LAST\t>HOT\t>WARM (UNPACKED)\t>COLD (UNPACKED)\tNEWEST (" + a.clock.clocks() + ")"}
	missing := slices.Clone(names) // those that select nothing
	for name, info := range v.Streams() {
		if a.may(aofhttp.List, name) != nil || len(names) > 0 && !slices.ContainsFunc(names, func(n string) bool { return selects(n, name) }) {
			continue
		}
		missing = slices.DeleteFunc(missing, func(n string) bool { return selects(n, name) })
		newest, last := "-", info.Created
		if !info.Newest.IsZero() {
			newest, last = a.clock.timeText(info.Newest), info.Newest
		}
		if silent != 0 && time.Since(last) < silent {
			continue
		}
		report.Streams = append(report.Streams, wire.OfStream(info))
		rows = append(rows, fmt.Sprintf("%s\t%d\t%s\t%s\t%s\t%s\t%s", quoteName(name), info.Records(),
			firstLast(info.Bounds), sizeCell(info.Bytes), sizeCell(info.WarmBytes-info.ColdBytes), sizeCell(info.ColdBytes), newest))
	}
	if len(missing) > 0 {
		return streamError(a.dir, missing[0], v.Recovery(), aof.ErrNotFound)
	}
	if err := a.report(report, func(w io.Writer) {
		switch {
		case len(rows) > 1:
			table(w, rows...)
		case silent == 0:
			fmt.Fprintln(w, "no streams yet")
		}
		for _, st := range report.Streams {
			if st.Missing > 0 {
				fmt.Fprintf(w, "%s is missing %s with no intact copy: `aof repair` lists them\n", quoteName(st.Name),
					plural(st.Missing, "record"))
			}
		}
	}); err != nil || silent == 0 || len(rows) == 1 {
		return err
	}
	return &failure{
		code: exitDamage, what: fmt.Sprintf("nothing was appended to %s for %s or more", plural(len(report.Streams), "stream"), human.AgeLimit(silent)),
		do: "check that their writers are running and can reach the store",
	}
}

// selects reports whether a name on the command line means a stream: it is that name, or a prefix of it and *.
func selects(named, stream string) bool {
	prefix, many := strings.CutSuffix(named, "*")
	return named == stream || many && strings.HasPrefix(stream, prefix)
}

// firstLast is two cells: the oldest and the newest readable record.
func firstLast(b aof.Bounds) string {
	if b.Durable < b.First {
		return "-\t-"
	}
	return fmt.Sprintf("%d\t%d", b.First, b.Durable)
}
