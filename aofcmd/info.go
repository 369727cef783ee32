package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/wire"
)

func (a *app) infoCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "info [STREAM]",
		Short: "Show details of a stream, or of the store and its pending work",
		Long: `Show a stream's range of records, times, average rate, retention limits and size in each tier:
journal files (hot), packs on the disk (warm) and packs only in the bucket (cold). A record can
be in both a journal file and a pack. info takes no lock and does not read packs from the bucket,
so the time of a cold record is unknown. Rates cover the whole history, including trimmed
records, whose size is estimated. A running program may use other limits than those shown.

With --json, the fields are as in aof ls, aof segments and aof retention show. Times are absent
if there are no records, and times_problem replaces those that cannot be read. Rates need at least
one second of records. lag_records is absent while a program has the store open:
  {"dir":"d","snapshot":false,"name":"s","id":1,"created":"TIME","records":2,
   "first":1,"durable":2,"next":3,"bytes":96,"files":1,
   "warm_bytes":96,"cold_bytes":0,"packs":1,"newest":"TIME",
   "metadata_base64":"absent when there is none","missing":1,"first_time":"TIME",
   "last_time":"TIME","times_problem":"why","records_per_second":0.5,
   "bytes_per_second":24,"lag_records":0,
   "limits":{"own":true,"max_age_seconds":604800,"max_bytes":0,"max_records":0},
   "in_files":[...],"in_packs":[...],"pinned_by":[...]}
` + infoStoreHelp + infoSendingHelp,
		Example: "  aof info orders\n  aof info orders --json\n  aof info --json | jq .queues.upload",
		Args:    arguments(0, 1, "[STREAM]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return a.at.useView(cmd.Context(), ofLimits, func(v *aof.View) error { return a.infoStore(cmd.Context(), v) })
			}
			if err := checkName(args[0]); err != nil {
				return err
			}
			return a.at.useView(cmd.Context(), ofLimits, func(v *aof.View) error { return a.info(cmd.Context(), v, args[0]) })
		},
	}
	return a.jsonFlag(a.settingFlags(cmd, limitSettings))
}

type infoReport struct {
	viewReport
	wire.Stream
	paceReport
	Limits keptReport   `json:"limits"`
	Runs   []fileReport `json:"in_files"`
	InPack []packReport `json:"in_packs"`
	Pinned []string     `json:"pinned_by"` // streams with records in the oldest sealed file that lies in no pack, eight at most
	Sends  []wire.Sends `json:"sends,omitempty"`
}

// paceReport is when the records of a stream came and how fast.
type paceReport struct {
	FirstTime  *time.Time `json:"first_time,omitempty"`
	LastTime   *time.Time `json:"last_time,omitempty"`
	Problem    string     `json:"times_problem,omitempty"` // why the times are not known
	RecordRate *float64   `json:"records_per_second,omitempty"`
	ByteRate   *float64   `json:"bytes_per_second,omitempty"`
	Lag        *uint64    `json:"lag_records,omitempty"` // accepted and not durable; absent when only a program knows
}

func (a *app) info(ctx context.Context, v *aof.View, name string) error {
	info, err := v.Stream(name)
	if err != nil {
		return streamError(a.dir, name, v.Recovery(), err)
	}
	pace, err := measurePace(ctx, v, info, a.bucket != "")
	if err != nil {
		return err
	}
	retention, own, err := v.Retention(name)
	if err != nil {
		return err
	}
	files := reportFiles(v.Files(), name)
	packs := reportPacks(v.Packs(), v.Files(), name)
	sends, err := sendsOf(v, name)
	if err != nil {
		return err
	}
	report := infoReport{
		reportView(a.dir, v), wire.OfStream(info), pace, reportKept(retention, own), files, packs, v.Pinned(), sends,
	}
	report.Pinned = slices.DeleteFunc(report.Pinned, func(other string) bool { return a.may(aofhttp.List, other) != nil })
	var parts []aof.PlaceInfo
	screen := screenOf(a.out)
	if screen.width > 0 && !a.json {
		if parts, err = v.Places(name); err != nil {
			return err
		}
	}
	return a.report(report, func(w io.Writer) {
		screen.drawStream(w, parts)
		rows := []string{
			"stream\t" + quoteName(name),
			fmt.Sprintf("id\t%d", info.ID),
			"created\t" + a.clock.wholeTime(info.Created),
			fmt.Sprintf("records\t%d (%s)", info.Records(), seqRange(info.Bounds.First, info.Bounds.Durable)),
			fmt.Sprintf("next\tseq %d", info.Bounds.Next),
			"hot\t" + hotText(info.Bytes, files),
			"warm\t" + warmText(info, packs),
		}
		if info.ColdBytes > 0 {
			rows = append(rows, "cold\t"+coldText(info, packs))
		}
		rows = append(rows, pace.rows(a)...)
		rows = append(rows, "limits\t"+report.Limits.text())
		rows = append(rows, "metadata\t"+metadataText(info.Metadata))
		if slices.Contains(report.Pinned, name) {
			rows = append(rows, "pins\tthe oldest sealed file that is not in a pack")
		}
		rows = append(rows, missingRows(info.Missing)...)
		if info.Bounds.First > 1 {
			rows = append(rows, fmt.Sprintf("trimmed\tbefore seq %d", info.Bounds.First))
		}
		if a.bucket != "" {
			rows = knownToBucket(rows)
		}
		table(w, append(rows, sendsRows(&a.clock, sends)...)...)
	})
}

// missingRows returns the row about records that no copy has, if there are any.
func missingRows(records uint64) []string {
	if records == 0 {
		return nil
	}
	return []string{fmt.Sprintf("missing\t%s: `aof repair` lists them", plural(records, "record"))}
}

// measurePace reads the first and the last record for their times. Damage there
// makes them unknown; it is no reason to say nothing of the stream.
func measurePace(ctx context.Context, v *aof.View, info aof.StreamInfo, inBucket bool) (paceReport, error) {
	var p paceReport
	if _, running := v.Running(); !running && !inBucket {
		lag := uint64(info.Bounds.Next - 1 - info.Bounds.Durable)
		p.Lag = &lag
	}
	if info.Records() == 0 {
		return p, nil
	}
	first, err := timeOf(ctx, v, info.Name, info.Bounds.First, !inBucket)
	if err == nil {
		p.FirstTime = &first
	}
	if err == nil || errors.Is(err, aof.ErrNotLocal) {
		last, lastErr := timeOf(ctx, v, info.Name, info.Bounds.Durable, !inBucket)
		if lastErr == nil {
			p.LastTime = &last
			p.rate(info, v.Files(), v.Packs())
		}
		err = cmp.Or(lastErr, err)
	}
	if ctx.Err() != nil {
		return p, ctx.Err()
	}
	switch {
	case errors.Is(err, aof.ErrNotLocal):
		p.Problem = "records that are only in the bucket are not read"
	case err != nil:
		p.Problem = plain(err)
	}
	return p, nil
}

// timeOf reads one record for its time.
func timeOf(ctx context.Context, v *aof.View, name string, seq aof.Seq, localOnly bool) (time.Time, error) {
	r, err := v.Reader(name, aof.ReaderOptions{From: seq, To: seq, LocalOnly: localOnly})
	if err != nil {
		return time.Time{}, err
	}
	defer func() { _ = r.Close() }()
	record, err := r.Next(ctx)
	return record.Time.UTC(), err
}

// leastPace is how long a stream has to have gone on for a rate to say anything: what came at once says how fast one
// append was.
const leastPace = time.Second

// rate divides what came by the time it took, where there is more than one moment to tell of.
func (p *paceReport) rate(info aof.StreamInfo, files []aof.FileInfo, packs []aof.PackInfo) {
	seconds := p.LastTime.Sub(info.Created).Seconds()
	var there uint64 // records that the bytes belong to: trimmed ones too until their file goes
	of := info.Bytes
	count := func(runs []aof.RunInfo) {
		for _, run := range runs {
			if run.ID == info.ID {
				there += uint64(run.Last - run.First + 1)
			}
		}
	}
	for _, f := range files {
		count(f.Runs)
	}
	if there == 0 {
		of = info.WarmBytes
		for _, p := range packs {
			count(p.Runs)
		}
	}
	if seconds < leastPace.Seconds() || info.Bounds.Durable < 2 || there == 0 {
		return
	}
	records := float64(info.Bounds.Durable) / seconds
	bytes := records * float64(of) / float64(there)
	p.RecordRate, p.ByteRate = &records, &bytes
}

// rows is the pace as lines of a table.
func (p *paceReport) rows(a *app) (rows []string) {
	if p.FirstTime != nil {
		rows = append(rows, "first\t"+a.clock.wholeTime(*p.FirstTime))
	}
	if p.LastTime != nil {
		rows = append(rows, "last\t"+a.clock.wholeTime(*p.LastTime))
	}
	if p.Problem != "" {
		rows = append(rows, "times\tnot all known: "+p.Problem)
	}
	if p.RecordRate != nil {
		rows = append(rows, fmt.Sprintf("rate\t%s records/s, %s/s on average since it was created", rateText(*p.RecordRate), sizeText(int64(*p.ByteRate))))
	}
	if p.Lag == nil {
		return append(rows, "lag\tunknown: only the running program knows what it has accepted but not synced")
	}
	return append(rows, "lag\tnone: no program uses the store")
}

// rateText writes how often something happens, with three digits that count.
func rateText(perSecond float64) string {
	if perSecond >= 100 {
		return strconv.FormatFloat(perSecond, 'f', 0, 64)
	}
	return strconv.FormatFloat(perSecond, 'g', 3, 64)
}

func metadataText(m []byte) string {
	if len(m) == 0 {
		return "none"
	}
	return plural(len(m), "byte") + ": " + fmt.Sprintf("%.60q", m)
}

// hotText says what of the stream lies in files of the journal.
func hotText(bytes int64, files []fileReport) string {
	if len(files) == 0 {
		return "none"
	}
	first, last := runEnds(files[0].Runs, files[len(files)-1].Runs)
	return fmt.Sprintf("%s (%s) in %s, the oldest is %s", sizeText(bytes), seqRange(first, last), plural(len(files), "file"), files[0].Path)
}

// warmText says what of it lies in packs on the disk, and how much of that lies nowhere
// else there.
func warmText(info aof.StreamInfo, packs []packReport) string {
	packs = ofTier(packs, tierWarm)
	if len(packs) == 0 {
		return "none"
	}
	first, last := runEnds(packs[0].Runs, packs[len(packs)-1].Runs)
	only := 0
	for _, p := range packs {
		if p.State != packCopy {
			only++
		}
	}
	return fmt.Sprintf("%s before compression (%s) in %s, %d of them without a journal file; the oldest is %s",
		sizeText(info.WarmBytes-info.ColdBytes), seqRange(first, last), plural(len(packs), "pack"), only, packs[0].Path)
}

// coldText says what of it is in the bucket only.
func coldText(info aof.StreamInfo, packs []packReport) string {
	packs = ofTier(packs, tierCold)
	first, last := runEnds(packs[0].Runs, packs[len(packs)-1].Runs)
	return fmt.Sprintf("%s before compression (%s) in %s in the bucket only; the oldest is %s",
		sizeText(info.ColdBytes), seqRange(first, last), plural(len(packs), "pack"), packs[0].Key)
}

func ofTier(packs []packReport, tier string) (of []packReport) {
	for _, p := range packs {
		if p.Tier == tier {
			of = append(of, p)
		}
	}
	return of
}

// runEnds is the first record of the oldest file or pack and the last of the newest.
func runEnds(oldest, newest []runReport) (first, last aof.Seq) {
	return oldest[0].First, newest[len(newest)-1].Last
}
