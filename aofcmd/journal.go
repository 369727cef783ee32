package aofcmd

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/wire"
)

const journalLong = `Inspect the store's metadata changes, such as created streams, sealed files and uploaded packs.
They are numbered and stored in the journal between the records; JSON calls them decisions. This
command takes no lock and changes nothing.

dump prints the number, location, time, kind and fields of each change that is still in a journal
file. With --json, each line is one object:
  {"decision":4,"file":"journal/0000000000000001.aof","offset":5120,
   "time":"2006-01-02T15:04:05Z","kind":"trimmed",
   "fields":{"ordinal":1,"first":100,"time_ms":1136214245000}}

check replays the changes from the oldest snapshot, and compares the result with the newest
snapshot, the current state and the journal files. It exits with 1 if they are inconsistent. It
does not read records; use aof verify for that. With --json:
  {"dir":"d","snapshot":false,"ok":true,"snapshots":[{"path":"snapshot/0000000000000004-0001",
   "decision":4,"bytes":200}],"first":1,"last":9,"decisions":9,"folded":0,"behind":5,
   "sealed":2,"runs":3,"files":[1,2,3],"links":2,"named":[3,4],"clean":true,"epoch":1,
   "problems":["what is wrong"]}`

func (a *app) journalCommand() *cobra.Command {
	from, to := number{least: 1}, number{least: 1}
	cmd := &cobra.Command{
		Use:               "journal dump|check",
		Short:             "Show or check the store's metadata changes",
		Long:              journalLong,
		Example:           "  aof journal dump\n  aof journal dump --json --from 100 | jq 'select(.kind == \"sealed\")'\n  aof journal check",
		Args:              arguments(1, 1, "dump|check"),
		ValidArgsFunction: cobra.FixedCompletions(journalWords, cobra.ShellCompDirectiveNoFileComp),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case from.set && to.set && to.value < from.value:
				return usagef("use a --to of at least --from", "--to %d is before --from %d", to.value, from.value)
			case args[0] == "check" && (from.set || to.set):
				return usagef("omit them: check covers all metadata changes", "check does not accept --from or --to")
			case args[0] == "check":
				a.checks = true
				return a.withView(cmd.Context(), func(v *aof.View) error { return a.journalCheck(cmd.Context(), v) })
			case args[0] == "dump":
				return a.withView(cmd.Context(), func(v *aof.View) error { return a.journalDump(cmd.Context(), v, from, to) })
			}
			return usagef(human.Suggest("aof journal %s", args[0], journalWords, "see `aof journal --help`"),
				"aof journal has no action %s, only dump and check", quoteName(args[0]))
		},
	}
	cmd.Flags().Var(&from, "from", "dump: start at this change number")
	cmd.Flags().Var(&to, "to", "dump: end after this change number")
	return a.jsonFlag(cmd)
}

var journalWords = []string{"dump", "check"}

// decisionLine is a decision in JSON.
type decisionLine struct {
	Decision uint64 `json:"decision"`
	File     string `json:"file"`
	Offset   int64  `json:"offset"`
	Time     string `json:"time"`
	Kind     string `json:"kind"`
	Fields   fields `json:"fields"`
}

// fields are those of a decision, which are written in their order.
type fields []aof.DecisionField

// MarshalJSON implements json.Marshaler.
func (f fields) MarshalJSON() ([]byte, error) {
	b := []byte{'{'}
	for i, field := range f {
		if i > 0 {
			b = append(b, ',')
		}
		value, err := json.Marshal(ordered(field.Value))
		if err != nil {
			return nil, err
		}
		b = append(append(strconv.AppendQuote(b, field.Name), ':'), value...)
	}
	return append(b, '}'), nil
}

func ordered(value any) any {
	switch value := value.(type) {
	case []aof.DecisionField:
		return fields(value)
	case []any:
		list := make([]any, len(value))
		for i, v := range value {
			list[i] = ordered(v)
		}
		return list
	}
	return value
}

// text writes fields as words, those of a list in brackets.
func (f fields) text() string {
	words := make([]string, len(f))
	for i, field := range f {
		words[i] = field.Name + "=" + valueText(field.Value)
	}
	return strings.Join(words, " ")
}

func valueText(value any) string {
	switch value := value.(type) {
	case string:
		return quoteName(value)
	case []aof.DecisionField:
		return fields(value).text()
	case []any:
		words := make([]string, len(value))
		for i, v := range value {
			words[i] = valueText(v)
		}
		return "[" + strings.Join(words, "; ") + "]"
	}
	return fmt.Sprint(value)
}

func (a *app) journalDump(ctx context.Context, v *aof.View, from, to number) error {
	w := bufio.NewWriterSize(a.out, 64<<10)
	damage, err := v.Decisions(ctx, func(d aof.Decision) error {
		if d.Seq < from.value || to.set && d.Seq > to.value {
			return nil
		}
		if a.json {
			line := decisionLine{d.Seq, d.File, d.Offset, d.Time.UTC().Format(time.RFC3339Nano), d.Kind, d.Fields}
			enc := json.NewEncoder(w)
			enc.SetEscapeHTML(false)
			return outputError(enc.Encode(line))
		}
		_, err := fmt.Fprintf(w, "%-6d %s@%-8d %s  %-9s %s\n", d.Seq, d.File, d.Offset, a.clock.timeText(d.Time), d.Kind, fields(d.Fields).text())
		return outputError(err)
	})
	if err := errors.Join(err, outputError(w.Flush())); err != nil {
		return err
	}
	if len(damage) == 0 {
		return nil
	}
	for _, d := range damage {
		a.note("damage: %s", damageText(wire.Damage(d)))
	}
	return &failure{
		code: exitDamage, err: aof.ErrCorrupt, what: plural(len(damage), "metadata change is damaged",
			"metadata changes are damaged") + ", and all others were printed",
		do: "`aof journal check` shows the consequences, and `aof verify` any other damage",
	}
}

// journalReport is what a check found, in JSON.
type journalReport struct {
	viewReport
	OK        bool             `json:"ok"`
	Snapshots []snapshotReport `json:"snapshots"`
	First     uint64           `json:"first"` // of the decisions in hot files, 0 when there are none
	Last      uint64           `json:"last"`
	Decisions uint64           `json:"decisions"`
	Folded    uint64           `json:"folded"` // between the oldest snapshot and the newest
	Behind    uint64           `json:"behind"` // the newest
	Sealed    int              `json:"sealed"` // files that are what was decided of them
	Runs      int              `json:"runs"`
	Files     []uint64         `json:"files"`
	Links     int              `json:"links"`
	Named     []uint64         `json:"named"`
	Clean     bool             `json:"clean"`
	Epoch     uint64           `json:"epoch"`
	Problems  []string         `json:"problems"`
}

type snapshotReport struct {
	Path     string `json:"path"`
	Decision uint64 `json:"decision"` // the last one in it
	Bytes    int64  `json:"bytes"`
}

func (a *app) journalCheck(ctx context.Context, v *aof.View) error {
	found, err := v.CheckJournal(ctx)
	if err != nil {
		return err
	}
	r := journalReport{
		viewReport: reportView(a.dir, v), First: found.First, Last: found.Last, Decisions: found.Decisions, Folded: found.Folded, Behind: found.Behind,
		Sealed: found.Sealed, Runs: found.Runs, Files: some(found.Files), Links: found.Links, Named: some(found.Named), Clean: found.Clean, Epoch: found.Epoch,
		Problems: some(found.Problems), Snapshots: []snapshotReport{},
	}
	for _, s := range found.Snapshots {
		r.Snapshots = append(r.Snapshots, snapshotReport{s.Path, s.Seq, s.Bytes})
	}
	recovery := v.Recovery()
	for _, d := range recovery.Damage { // what opening met on its way through the journal
		r.Problems = append(r.Problems, damageText(wire.Damage(d)))
	}
	if recovery.ReadOnly != nil {
		r.Problems = append(r.Problems, "the store is read-only: "+withoutReadOnly(recovery.ReadOnly))
	}
	r.OK = len(r.Problems) == 0
	unwritten := a.report(r, r.text)
	if r.OK {
		return unwritten
	}
	return errors.Join(&failure{
		code: exitDamage, err: aof.ErrCorrupt,
		what: plural(len(r.Problems), "inconsistency was", "inconsistencies were") + " found",
		do: "restore the store from a backup, or from its bucket with `aof restore`. " +
			"`aof verify` shows which records are damaged",
	}, unwritten)
}

// some is a list that is not null in JSON.
func some[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

func (r journalReport) text(w io.Writer) {
	for _, p := range r.Problems {
		fmt.Fprintf(w, "problem: %s\n", p)
	}
	for _, s := range r.Snapshots {
		fmt.Fprintf(w, "snapshot   %s, up to change %d, %s\n", s.Path, s.Decision, sizeText(s.Bytes))
	}
	if len(r.Snapshots) == 0 {
		fmt.Fprintln(w, "snapshot   none")
	}
	if r.Decisions == 0 {
		fmt.Fprintln(w, "changes    none in journal files")
	} else {
		fmt.Fprintf(w, "changes    %d in journal files, %d to %d\n", r.Decisions, r.First, r.Last)
	}
	fmt.Fprintf(w, "replayed   %s\n", r.foldText())
	fmt.Fprintf(w, "sealed     %s as recorded, with %s\n", isAre(uint64(r.Sealed), "file"), plural(r.Runs, "run"))
	fmt.Fprintf(w, "chain      %s with data, of which %d begin where the one before ends\n", plural(len(r.Files), "file"), r.Links)
	end := "the last run has not recorded a clean shutdown"
	if r.Clean {
		end = "the last run shut down cleanly"
	}
	fmt.Fprintf(w, "current    names %s; epoch %d; %s\n", plural(len(r.Named), "file"), r.Epoch, end)
	if r.OK {
		fmt.Fprintln(w, "everything is consistent")
	}
}

// foldText says what folding has shown.
func (r journalReport) foldText() string {
	switch {
	case !r.OK:
		return fmt.Sprintf("%d between the oldest snapshot and the newest, %d after it", r.Folded, r.Behind)
	case len(r.Snapshots) < 2:
		return plural(r.Behind, "change") + ", resulting in the current state"
	}
	return fmt.Sprintf("%s onto the oldest snapshot, resulting in the newest, byte for byte; %d more, "+
		"resulting in the current state", plural(r.Folded, "change"), r.Behind)
}
