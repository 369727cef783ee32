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
	"github.com/aof2/aof/internal/wire"
)

func (a *app) verifyCommand() *cobra.Command {
	tier := oneOf{value: "local", choices: []string{"local", "all"}}
	objects := false
	cmd := &cobra.Command{
		Use:   "verify [STREAM]",
		Short: "Verify checksums and report damage",
		Long: `Check every checksum in the store, or in one stream. If there is damage, verify prints each damaged
range, and what remains of up to 1,000 affected commits, and exits with 1. All other records are
normally still readable; verify reports if the damage may hide more. It takes no lock and changes
nothing. A clean result clears a running server's earlier damage warnings.

Packs that are only in the bucket are read only with --tier all, which also checks the manifest
(the object "owner") and its snapshot. --objects reads just those two, and lists the bucket to check
that every object exists with the right size. That needs one request per thousand objects.

With --json, files counts journal files, and not_read the packs that are only in the bucket. A
record in both a journal file and a pack counts once, but its frames and bytes count twice. A length
of 0 means a position or a whole file. stream, first and last are absent if unknown. read_only is
present if the store rejects appends, and hidden if damage may hide records. torn_bytes belong to an
unacknowledged write, and are not damage:
  {"dir":"d","snapshot":false,"streams":["s"],"ok":false,"files":1,"packs":0,
   "frames":2,"records":3,"bytes":4280,"not_read":0,"damage":[{"file":"journal/0000000000000001.aof",
   "offset":4200,"length":80,"stream":"s","first":1,"last":2,"problem":"why"}],
   "commits":[{"place":7,"time":"2026-01-02T03:04:05.678Z","records":2,"lacks":1,
   "left":[{"stream":"t","first":4,"last":4}]}],"read_only":"why","hidden":true,"torn_bytes":0}
With --objects, has is -1 for a missing object, and want is -1 for a damaged one:
  {"dir":"d","snapshot":false,"ok":false,"objects":12,"bytes":90000,
   "missing":[{"key":"packs/1-1.pack.zst","want":9000,"has":-1}]}`,
		Example: "  aof verify\n  aof verify --tier all --cold s3://backups/orders\n  aof verify --objects\n  aof verify orders --json | jq .damage",
		Args:    arguments(0, 1, "[STREAM]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, name := range args {
				if err := checkName(name); err != nil {
					return err
				}
			}
			a.checks = true
			ctx := cmd.Context()
			if objects && (len(args) > 0 || cmd.Flags().Changed("tier")) {
				return usagef("omit them", "--objects checks the whole bucket, so it cannot be used with STREAM or --tier")
			}
			if objects {
				return a.verifyObjects(ctx)
			}
			if tier.value == "local" {
				return a.withView(ctx, func(v *aof.View) error { return a.verify(ctx, v, false, args) })
			}
			return a.at.useView(ctx, ofRecords, func(v *aof.View) error { return a.verify(ctx, v, true, args) })
		},
	}
	cmd.Flags().Var(&tier, "tier", "what to read: only the disk, or the bucket as well")
	cmd.Flags().BoolVar(&objects, "objects", false, "only check that the bucket has every object, without reading any pack")
	return a.jsonFlag(a.settingFlags(cmd, bucketSetting))
}

type verifyReport struct {
	viewReport
	wire.Verified
	ReadOnly string `json:"read_only,omitempty"` // why the store takes no appends
	Hidden   bool   `json:"hidden,omitempty"`    // there may be records nobody knows of
	Torn     int64  `json:"torn_bytes"`          // written and never acknowledged: no damage

	Commits []brokenCommit `json:"commits,omitempty"`

	ways []string      // what to do about damage that needs no backup, each once
	away bool          // the bucket has none of the objects that it should have
	rest []wire.Damage // all other damage
}

func (a *app) verify(ctx context.Context, v *aof.View, bucket bool, streams []string) error {
	if bucket && a.settings.Given.Bucket == "" {
		return noBucket("the bucket cannot be read")
	}
	for _, name := range streams {
		if _, err := v.Stream(name); err != nil {
			return streamError(a.dir, name, v.Recovery(), err)
		}
	}
	p := a.newProgress()
	checked, whole, began := int64(0), int64(0), time.Now()
	found, err := v.Verify(ctx, aof.VerifyOptions{Streams: streams, Cold: bucket, Progress: func(done, total int64) {
		checked, whole = done, total
		p.show("verify: %s of %s", sizeText(done), sizeText(total))
	}})
	p.done()
	if err != nil {
		far := fmt.Sprintf("%s of %s checked", sizeText(checked), sizeText(whole))
		return &stoppedError{err: err, far: far, do: "run `aof verify` again"}
	}
	report := reportVerify(found, v.Recovery(), streams)
	report.viewReport = reportView(a.dir, v)
	report.away = bucket && noObjects(v.Packs(), found.Damage)
	report.advise(v.Packs())
	if report.Commits, err = brokenCommits(ctx, v, found.Damage, bucket); err != nil {
		a.note("%v", err) // the damage is reported all the same
	}
	if _, running := v.Running(); running && report.OK && len(streams) == 0 { // the program may remember damage that is over
		a.tell(ctx, map[string]any{"intact_since": began.UTC(), "bucket": bucket || report.NotRead == 0})
	}
	return errors.Join(report.verdict(), a.report(report, report.text)) // the first decides, and damage is worse than a full disk
}

// noObjects reports whether every object of the store is missing: then it is rather the bucket that is another one, or away.
func noObjects(packs []aof.PackInfo, damage []aof.Damage) bool {
	missing := map[string]bool{}
	for _, d := range damage {
		missing[d.File] = strings.HasSuffix(d.Problem, "the object is missing")
	}
	n := 0
	for _, p := range packs {
		if p.Key != "" && !missing[p.Key] {
			return false
		}
		n += len(p.Key)
	}
	return n > 0
}

// advise finds what to do about each damage.
func (r *verifyReport) advise(packs []aof.PackInfo) {
	for _, d := range r.Damage {
		if way := r.wayFor(d, packs); way == "" {
			r.rest = append(r.rest, d)
		} else if !slices.Contains(r.ways, way) {
			r.ways = append(r.ways, way)
		}
	}
}

// wayFor is how damage is mended from what the store has itself, "" if it cannot be.
func (r *verifyReport) wayFor(d wire.Damage, packs []aof.PackInfo) string {
	if strings.HasPrefix(d.File, "snapshot/") {
		return "the store ignores a damaged file in snapshot/, and replaces it after the next restart and append"
	}
	isDamaged := func(file string) bool {
		return slices.ContainsFunc(r.Damage, func(d wire.Damage) bool { return d.File == file })
	}
	i := slices.IndexFunc(packs, func(p aof.PackInfo) bool { return p.Local && p.Key != "" && (p.Path == d.File || p.Key == d.File) })
	switch {
	case i < 0:
		return wayOut(d.File)
	case isDamaged(packs[i].Path) && isDamaged(packs[i].Key):
		return ""
	case d.File == packs[i].Key:
		return "the disk has an intact copy of " + d.File +
			": delete that object if it exists, and run `aof upload` to replace it"
	}
	stream := ""
	for _, run := range packs[i].Runs {
		stream = cmp.Or(stream, run.Stream)
	}
	if stream == "" {
		return ""
	}
	return "the bucket has copies of damaged packs: `" + commandFor("hydrate", stream) + "` downloads them again"
}

// mostWays is how many ways to mend damage are named at a time.
const mostWays = 4

// verdict is the failure that damage is, with what can be done about this damage.
func (r *verifyReport) verdict() error {
	f := &failure{code: exitDamage, what: isDamaged(len(r.Damage))}
	behind := ""
	for _, d := range r.rest {
		if d.First > 0 && d.Stream != "" {
			behind = "`" + commandFor("cat", d.Stream, "--keep-going") + "` skips the damage"
			break
		}
	}
	switch {
	case r.away:
		f.do = "the bucket has no objects of this store: check that --cold or the cold setting is correct, " +
			"and that the bucket is mounted"
	case r.Hidden && len(r.Damage) == 0:
		f.what = "the known records of stream " + quoteName(r.Streams[0]) +
			" are intact, but damage elsewhere may hide others"
		f.do = saveFirst + ". `aof verify` shows what is damaged"
	case r.Hidden:
		f.what += ", and the damage may hide an unknown number of records of any stream"
		f.do = saveFirst + ". The records that `aof ls` shows can still be read, and " + readAlone
	case r.OK:
		return nil
	default:
		ways := r.ways[:min(len(r.ways), mostWays):min(len(r.ways), mostWays)]
		if behind != "" {
			ways = append(ways, "all other records can be read: "+behind+". "+r.elsewhere()+" recovers the rest from a backup")
		} else if len(r.rest) > 0 {
			ways = append(ways,
				"no record is damaged, and the store can stay in use. "+r.elsewhere()+" replaces the damaged files from a backup")
		}
		inObject := func(d wire.Damage) bool { return d.First > 0 && strings.HasPrefix(d.File, "packs/") }
		if slices.ContainsFunc(r.rest, inObject) {
			ways = append(ways, "If only one byte of an object is corrupt, `aof hydrate STREAM` recovers all its records")
		}
		f.do = strings.Join(ways, ". ")
	}
	return f
}

// elsewhere is the command that mends from a backup.
func (r *verifyReport) elsewhere() string {
	mend := "`aof repair BACKUP`"
	if slices.ContainsFunc(r.Damage, func(d wire.Damage) bool { return strings.HasPrefix(d.File, "packs/") }) {
		mend = "`aof repair BACKUP --tier all`"
	}
	return mend
}

func reportVerify(found *aof.Report, recovery aof.Recovery, streams []string) verifyReport {
	report := verifyReport{Torn: recovery.Torn, Verified: wire.Verified{
		Streams: streams, Files: found.Files, Packs: found.Packs, Frames: found.Frames, Records: found.Records,
		Bytes: found.Bytes, NotRead: found.NotRead, Damage: []wire.Damage{},
	}}
	for _, d := range found.Damage {
		report.Damage = append(report.Damage, wire.Damage(d))
	}
	if recovery.ReadOnly != nil {
		report.ReadOnly = withoutReadOnly(recovery.ReadOnly)
	}
	report.Hidden = hides(recovery)
	report.OK = len(report.Damage) == 0 && !report.Hidden
	return report
}

func (r verifyReport) text(w io.Writer) {
	for _, d := range r.Damage {
		fmt.Fprintf(w, "damage: %s\n", damageText(d))
	}
	for _, c := range r.Commits {
		fmt.Fprintf(w, "damage: %s\n", &c)
	}
	fmt.Fprintf(w, "checked %s, %s, %s, %s, %s: ", plural(r.Files, "file"), plural(r.Packs, "pack"), plural(r.Frames, "frame"), plural(r.Records, "record"), sizeText(r.Bytes))
	if len(r.Damage) == 0 {
		fmt.Fprintln(w, "no damage")
	} else {
		fmt.Fprintln(w, isDamaged(len(r.Damage)))
	}
	if r.NotRead > 0 {
		fmt.Fprintf(w, "%s in the bucket only and not read: `aof verify --tier all` reads the bucket too\n", isAre(uint64(r.NotRead), "pack"))
	}
	if r.ReadOnly != "" {
		fmt.Fprintf(w, "the store is read-only: %s\n", r.ReadOnly)
	}
	if r.Torn > 0 {
		fmt.Fprintf(w, "the journal ends with %s of an unacknowledged write, which is not damage\n", plural(r.Torn, "byte"))
	}
}

func damageText(d wire.Damage) string {
	s := d.File
	if s == "" {
		s = "in no file"
	}
	switch {
	case d.Length > 0:
		s += fmt.Sprintf(", bytes %d to %d", d.Offset, d.Offset+d.Length-1)
	case d.Offset > 0:
		s += fmt.Sprintf(", at byte %d", d.Offset)
	}
	switch {
	case d.Stream != "":
		s += ", stream " + quoteName(d.Stream)
	case d.First > 0:
		s += ", unknown stream"
	}
	if d.First > 0 {
		s += ", " + seqRange(d.First, d.Last)
	}
	return s + ": " + d.Problem
}

func isDamaged(n int) string { return plural(n, "range is damaged", "ranges are damaged") }
