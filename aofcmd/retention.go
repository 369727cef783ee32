package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/settings"
)

const retentionLong = `Show and set retention limits, and trim the records that exceed them.

  show [STREAM]  show the limits that apply
  plan           show what would be trimmed now
  run            trim it; with --dry-run this is the same as plan
  set STREAM     replace the stream's own limits with the given flags; with --dry-run, show
                 which records that would trim (now or once their file is sealed) or hold

A stream without its own limits uses the settings retention_age, retention_bytes and
retention_records; none means no limit. Records can outlive a limit, because a stream is
trimmed one sealed file at a time, oldest first. A server and aof append apply
retention while they run. If a server is running, its settings apply, unless you override them
with flags for plan or run.

Retention is held if more than retention_share of the records with the same age limit expire at
once, because the clock or a new limit may be wrong. plan marks these records as held, run exits
with 1, and run --confirm trims them. In a backup, all the original records are held.

With --json, show and set print the limits, where 0 is no limit and own marks a stream's own:
  {"streams":[{"stream":"s","own":true,"max_age_seconds":604800,"max_bytes":0,"max_records":0}]}
set prints only the inner object. plan, run and set --dry-run print:
  {"time":"2026-01-08T00:00:00Z","expiries":[{"stream":"s","first":1,"last":60,
   "records":60,"bytes":18000,"newest":"2026-01-01T00:00:00Z","reason":"age",
   "held":false}],"records":60,"bytes":18000,"held":{"records":90,"bytes":27000,
   "of_records":100,"of_bytes":30000,"share":0.5}}
run adds "freed":67108864, the disk space freed in bytes.`

const retentionExample = `  aof retention set orders --max-age 30d --max-bytes 10GiB --dry-run
  aof retention set orders --max-age 30d --max-bytes 10GiB
  aof retention set audit --keep-all
  aof retention plan --retention-age 7d
  aof retention run --retention-age 7d --confirm`

// retentionFlags are those of the verb itself.
type retentionFlags struct {
	age              ageFlag
	bytes            keptFlag
	records          countFlag
	keepAll, asStore bool
	confirm, dry     bool
}

var retentionActions = []string{"show", "plan", "run", "set"}

func (a *app) retentionCommand() *cobra.Command {
	f := &retentionFlags{}
	cmd := &cobra.Command{
		Use:               "retention show|plan|run|set [STREAM]",
		Short:             "Show, set and apply retention limits",
		Long:              retentionLong,
		Example:           retentionExample,
		Args:              arguments(1, 2, "show|plan|run|set [STREAM]"),
		ValidArgsFunction: a.completeRetention,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.check(args); err != nil {
				return err
			}
			return a.retention(cmd.Context(), args, f)
		},
	}
	cmd.Flags().Var(&f.age, "max-age", "set: the age at which records may be trimmed, such as 7d or 36h")
	cmd.Flags().Var(&f.bytes, "max-bytes", "set: how many bytes are kept")
	cmd.Flags().Var(&f.records, "max-records", "set: how many records are kept")
	cmd.Flags().BoolVar(&f.keepAll, "keep-all", false, "set: keep everything, regardless of the settings")
	cmd.Flags().BoolVar(&f.asStore, "default", false, "set: use the store's default limits again")
	cmd.Flags().BoolVar(&f.confirm, "confirm", false, "run: also trim held records, after you have checked the clock")
	cmd.Flags().BoolVar(&f.dry, "dry-run", false, "run, set: only show what would be trimmed")
	return a.jsonFlag(a.changeFlags(cmd))
}

// ageFlag, keptFlag and countFlag are limits on the command line.
type (
	ageFlag struct {
		value time.Duration
		set   bool
	}
	keptFlag struct {
		value int64
		set   bool
	}
	countFlag struct {
		value int64
		set   bool
	}
)

func (f *ageFlag) String() string   { return "" }
func (f *ageFlag) Type() string     { return "AGE" }
func (f *keptFlag) String() string  { return "" }
func (f *keptFlag) Type() string    { return "SIZE" }
func (f *countFlag) String() string { return "" }
func (f *countFlag) Type() string   { return "N" }

// Set parses a value from the command line.
func (f *ageFlag) Set(text string) (err error) {
	f.set = true
	f.value, err = human.ParseAgeLimit(text)
	return err
}

// Set parses a value from the command line.
func (f *keptFlag) Set(text string) (err error) {
	f.set = true
	f.value, err = human.ParseSizeLimit(text)
	return err
}

// Set parses a value from the command line.
func (f *countFlag) Set(text string) (err error) {
	f.set = true
	f.value, err = human.ParseCountLimit(text)
	return err
}

// check refuses flags and arguments that the action has no use for, or that contradict
// each other.
func (f *retentionFlags) check(args []string) error {
	const help = "`aof retention --help` shows the flags of each action"
	action := args[0]
	limits := f.age.set || f.bytes.set || f.records.set
	switch {
	case !slices.Contains(retentionActions, action):
		return usagef(human.Suggest("`aof retention %s`", action, retentionActions, help), "aof retention has no action %s",
			quoteName(action))
	case action == "set" && len(args) < 2:
		return usagef("for example: aof retention set STREAM --max-age 7d", "aof retention set requires a stream name")
	case len(args) == 2 && action != "set" && action != "show":
		return usagef("omit the name: "+action+" applies to all streams", "aof retention %s: unexpected argument %s",
			action, quoteName(args[1]))
	case action != "set" && (limits || f.keepAll || f.asStore):
		return usagef(help,
			"--max-age, --max-bytes, --max-records, --keep-all and --default work only with aof retention set")
	case action != "run" && f.confirm:
		return usagef(help, "--confirm works only with aof retention run")
	case action != "run" && action != "set" && f.dry:
		return usagef(help, "--dry-run works only with aof retention run and set")
	case f.dry && f.confirm:
		return usagef("use only one of them", "--dry-run and --confirm cannot be used together")
	case f.keepAll && f.asStore, limits && (f.keepAll || f.asStore):
		return usagef("use only one of: limits, --keep-all or --default", "these limits contradict each other")
	case action == "set" && !limits && !f.keepAll && !f.asStore:
		return usagef("specify a limit, --keep-all or --default", "aof retention set requires a limit")
	}
	if action == "set" && !f.keepAll {
		return cmp.Or(checkName(args[1]), spareReserved(args[1], false))
	}
	if len(args) == 2 {
		return checkName(args[1])
	}
	return nil
}

func (a *app) retention(ctx context.Context, args []string, f *retentionFlags) error {
	action := args[0]
	if !a.writes {
		if asked, err := a.askProgram(ctx); asked {
			return err
		}
	}
	switch {
	case action == "show":
		name := ""
		if len(args) == 2 {
			name = args[1]
		}
		return a.at.useView(ctx, ofLimits, func(v *aof.View) error {
			a.noteLimits(v)
			return a.showRetention(v, name)
		})
	case f.dry && action == "set":
		return a.at.useView(ctx, ofLimits, func(v *aof.View) error { return a.wouldSetRetention(v, args[1], f) })
	case !a.writes:
		return a.planRetention(ctx)
	case action == "run":
		a.limits = true
		return a.withStore(ctx, false, func(s *aof.Store) error { return a.runRetention(ctx, s, f.confirm) })
	}
	return a.withStore(ctx, false, func(s *aof.Store) error { return a.setRetention(ctx, s, args[1], f) })
}

// limitOptions are those on which it depends what is beyond limits, and what room there is.
func limitOptions(given *settings.Values) *aof.Options {
	o := &aof.Options{
		Retention: given.Retention, RetentionShare: given.RetentionShare, HotOnly: given.HotOnly, HotFileSize: given.HotFileSize, HotBudget: given.HotBudget,
	}
	if given.Bucket != "" {
		o.Cold = unasked{} // limits count what is in the bucket
	}
	return o
}

// noteLimits says whose limits are shown beside a program that cannot be asked for its own: they stand in no file.
func (a *app) noteLimits(v *aof.View) {
	if holder, running := v.Running(); running && a.open == nil {
		a.note("a program is using this store (%s) and may have other default limits than the ones shown here", holder)
	}
}

type limitsReport struct {
	Stream string `json:"stream"`
	keptReport
}

// keptReport is how much a stream keeps.
type keptReport struct {
	Own        bool    `json:"own"` // they are the stream's, else those of the settings
	MaxAge     float64 `json:"max_age_seconds"`
	MaxBytes   int64   `json:"max_bytes"`
	MaxRecords int64   `json:"max_records"`

	age time.Duration
}

type retentionShown struct {
	Streams []limitsReport `json:"streams"`
}

func reportKept(r aof.Retention, own bool) keptReport {
	return keptReport{own, r.MaxAge.Seconds(), r.MaxBytes, r.MaxRecords, r.MaxAge}
}

func (k keptReport) from() string {
	if k.Own {
		return "its own"
	}
	return "settings"
}

// text is the limits in a few words.
func (k keptReport) text() string {
	var limits []string
	if k.age != 0 {
		limits = append(limits, human.AgeLimit(k.age))
	}
	if k.MaxBytes != 0 {
		limits = append(limits, human.SizeLimit(k.MaxBytes))
	}
	if k.MaxRecords != 0 {
		limits = append(limits, human.CountLimit(k.MaxRecords)+" records")
	}
	if len(limits) == 0 {
		limits = []string{human.None}
	}
	return strings.Join(limits, ", ") + " (" + k.from() + ")"
}

func (l limitsReport) row() string {
	return strings.Join([]string{quoteName(l.Stream), l.from(), human.AgeLimit(l.age), human.SizeLimit(l.MaxBytes), human.CountLimit(l.MaxRecords)}, "\t")
}

const limitsHeader = "STREAM\tLIMITS\tAGE\tBYTES\tRECORDS"

func (a *app) showRetention(v *aof.View, name string) error {
	report := retentionShown{Streams: []limitsReport{}}
	for stream := range v.Streams() {
		if name != "" && stream != name {
			continue
		}
		r, own, err := v.Retention(stream)
		if err != nil {
			return err
		}
		report.Streams = append(report.Streams, limitsReport{stream, reportKept(r, own)})
	}
	if name != "" && len(report.Streams) == 0 {
		return streamError(a.dir, name, v.Recovery(), aof.ErrNotFound)
	}
	return a.report(report, func(w io.Writer) {
		rows := []string{limitsHeader}
		for _, l := range report.Streams {
			rows = append(rows, l.row())
		}
		table(w, rows...)
	})
}

// limits are those of the flags, nil for those of the settings.
func (f *retentionFlags) limits() *aof.Retention {
	if f.asStore {
		return nil
	}
	return &aof.Retention{MaxAge: f.age.value, MaxBytes: f.bytes.value, MaxRecords: f.records.value}
}

// noteUnlimited says what 0 means: whoever typed it may have wanted to keep nothing.
func (f *retentionFlags) noteUnlimited(a *app) {
	if l := f.limits(); l != nil && !f.keepAll && *l == (aof.Retention{}) {
		a.note("0 means no limit: the stream keeps everything, as with --keep-all. To remove records, use `aof trim`")
	}
}

func (a *app) wouldSetRetention(v *aof.View, name string, f *retentionFlags) error {
	if f.asStore {
		a.noteLimits(v)
	}
	f.noteUnlimited(a)
	plan, err := v.PlanLimits(name, f.limits())
	if errors.Is(err, aof.ErrNotFound) {
		return streamError(a.dir, name, v.Recovery(), err)
	}
	if err != nil {
		return err
	}
	return a.reportRetention(plan, "these limits", "would be trimmed", nil)
}

func (a *app) setRetention(ctx context.Context, s *aof.Store, name string, f *retentionFlags) error {
	st, err := s.Stream(ctx, name)
	if err != nil {
		return streamError(a.dir, name, s.Recovery(), err)
	}
	if err := st.SetRetention(ctx, f.limits()); err != nil {
		return err
	}
	noteHeld(ctx, a.note, s, name)
	f.noteUnlimited(a)
	r, own := st.Retention()
	report := limitsReport{name, reportKept(r, own)}
	return a.report(report, func(w io.Writer) { table(w, limitsHeader, report.row()) })
}

// noteHeld says how many records of a stream are older than the limit that it was given, if they are so many that it may be a mistake.
func noteHeld(ctx context.Context, note noter, s *aof.Store, name string) {
	plan, err := s.PlanRetention(ctx)
	if err != nil {
		return // the limit is set all the same
	}
	held := uint64(0)
	for _, x := range plan.Expiries {
		if x.Held && x.Stream == name {
			held += x.Records
		}
	}
	if held > 0 {
		note("%s older than that, too many to trim without confirmation. If the limit is correct, "+
			"`aof retention run --confirm` trims them now. Otherwise change it: "+
			"they stay until a program has had the store open for as long as the limit", isAre(held, "record"))
	}
}
