package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/checkup"
	"github.com/aof2/aof/internal/wire"
	"github.com/aof2/aof/object/location"
)

const infoStoreHelp = `
Without STREAM, info shows the size of each tier and the pending work. If a server is running,
the first lines show its upload lag and its role in a pair.
  to seal    complete journal files
  to pack    sealed files to be compressed into packs (cut in JSON)
  to upload  packs that are not in the bucket yet
  to erase   objects that are no longer needed
  to clear   packs with deleted or trimmed records, which are rewritten after deleted_age
  backlog    records that are not uploaded yet. Without a running server, this includes those
             in the journal tail. To check the bucket itself, use aof verify --objects
  space      shown if there is no space for another journal file, so that appends will fail
  pins hot   up to eight streams that keep the oldest sealed file on the disk; trim these first
  pins warm  the same for the oldest pack

With --json, only_here_records is the upload backlog, full is the reason for a lack of space,
and bucket_gone is a bucket directory that is missing. Fields that do not apply are absent:
  {"dir":"d","snapshot":false,"streams":2,"hot_bytes":67108864,"files":1,
   "warm_bytes":9000,"warm_packs":1,"cold_bytes":0,"cold_packs":0,
   "only_here_records":12,"queues":{"seal":{"waiting":0},"cut":{"waiting":1,"oldest_seconds":12.5},
   "upload":{"waiting":0},"erase":{"waiting":0}},"clear_packs":1,"clear_bytes":9000,
   "clear_since":"2026-12-20T03:49:07Z","full":"why","pinned_by":["s"],
   "packs_pinned_by":["t"],"bucket_gone":"/mnt/bucket","missing":1}`

type storeReport struct {
	viewReport
	Streams int   `json:"streams"`
	Hot     int64 `json:"hot_bytes"` // of files of the journal
	Files   int   `json:"files"`
	tiersReport
	OnlyHere *uint64      `json:"only_here_records,omitempty"` // durable, and not in the bucket; absent when there is none
	Gone     string       `json:"bucket_gone,omitempty"`       // the directory to which packs were uploaded, if it is not there
	Missing  uint64       `json:"missing,omitempty"`           // records that no copy has
	Queues   queuesReport `json:"queues"`
	clearReport
	Full    string   `json:"full,omitempty"`  // why no further file of the journal can be made
	Pinned  []string `json:"pinned_by"`       // as in infoReport
	PinWarm []string `json:"packs_pinned_by"` // streams with records in the oldest pack on the disk, eight at most

	Sends []wire.Sends `json:"sends,omitempty"`
	sendersReport
}

// clearReport is what has to be written again because of what was deleted or trimmed in it.
type clearReport struct {
	Packs int        `json:"clear_packs"`
	Bytes int64      `json:"clear_bytes"`
	Since *time.Time `json:"clear_since,omitempty"` // when the first of it was
}

func (r *clearReport) add(p aof.PackInfo) {
	if p.DeadSince.IsZero() || p.LiveBytes == 0 { // or it goes as it is
		return
	}
	r.Packs, r.Bytes = r.Packs+1, r.Bytes+p.Bytes
	if since := p.DeadSince.UTC(); r.Since == nil || since.Before(*r.Since) {
		r.Since = &since
	}
}

func (r *clearReport) text(a *app) string {
	if r.Packs == 0 {
		return "none"
	}
	return fmt.Sprintf("%s, %s; the oldest deletion in them is from %s", plural(r.Packs, "pack"), sizeText(r.Bytes),
		a.clock.wholeTime(*r.Since))
}

// tiersReport is how many packs lie where, and their bytes.
type tiersReport struct {
	Warm      int64 `json:"warm_bytes"`
	WarmPacks int   `json:"warm_packs"` // on the disk
	Cold      int64 `json:"cold_bytes"`
	ColdPacks int   `json:"cold_packs"` // in the bucket only
}

type queuesReport struct {
	Seal   wire.Queue `json:"seal"`
	Cut    wire.Queue `json:"cut"`
	Upload wire.Queue `json:"upload"`
	Erase  wire.Queue `json:"erase"`
}

func (a *app) infoStore(ctx context.Context, v *aof.View) error {
	q := v.Queues()
	r := storeReport{viewReport: reportView(a.dir, v), Queues: queuesReport{wire.OfQueue(q.Seal), wire.OfQueue(q.Cut), wire.OfQueue(q.Upload), wire.OfQueue(q.Erase)}, Pinned: v.Pinned(), PinWarm: pinnedPack(v)}
	for _, s := range v.Streams() {
		r.Streams, r.Missing = r.Streams+1, r.Missing+s.Missing
	}
	for _, f := range v.Files() {
		r.Files, r.Hot = r.Files+1, r.Hot+f.Bytes
	}
	for _, p := range v.Packs() {
		r.add(p)
		if p.Local {
			r.WarmPacks, r.Warm = r.WarmPacks+1, r.Warm+p.Bytes
		} else {
			r.ColdPacks, r.Cold = r.ColdPacks+1, r.Cold+p.Bytes
		}
	}
	line, lacks := bucketLine(ctx, a, v)
	ofBucket := a.bucket != "" || follows(a)
	if n, uploads := onlyHere(v); !ofBucket && (uploads || a.settings.Given.Bucket != "") {
		if r.OnlyHere = cmp.Or(lacks, &n); uploads { // the directory does not say what the tail has
			r.Gone = goneDirectory(a.settings.Given.Bucket)
		}
	}
	var err error
	if r.Sends, err = sendsOf(v, ""); err != nil {
		return err
	}
	r.sendersReport = sendersOf(ctx, v)
	var full *aof.FullError
	if err := v.Full(); errors.As(err, &full) {
		r.Full = sentences(checkup.Reason(full.Err))
	} else if err != nil {
		return err
	}
	return a.report(r, func(w io.Writer) {
		if line != "" {
			fmt.Fprintln(w, line)
		}
		screenOf(a.out).drawTiers(w, tierBytes{aof.TierHot, r.Hot}, tierBytes{aof.TierWarm, r.Warm}, tierBytes{aof.TierCold, r.Cold})
		rows := []string{
			fmt.Sprintf("streams\t%d", r.Streams),
			fmt.Sprintf("hot\t%s in %s of the journal", sizeText(r.Hot), plural(r.Files, "file")),
			fmt.Sprintf("warm\t%s in %s on the disk", sizeText(r.Warm), plural(r.WarmPacks, "pack")),
			fmt.Sprintf("cold\t%s in %s in the bucket only", sizeText(r.Cold), plural(r.ColdPacks, "pack")),
			"to seal\t" + queueText(r.Queues.Seal, "file"),
			"to pack\t" + queueText(r.Queues.Cut, "file"),
			"to upload\t" + queueText(r.Queues.Upload, "pack"),
			"to erase\t" + queueText(r.Queues.Erase, "object"),
			"to clear\t" + r.clearReport.text(a),
		}
		if r.Full != "" {
			rows = append(rows, "space\tnone, so appends will fail once the open file is full: "+r.Full)
			if len(r.Pinned) > 0 {
				rows = append(rows, "pins hot\t"+quoteNames(r.Pinned))
			}
			if len(r.PinWarm) > 0 {
				rows = append(rows, "pins warm\t"+quoteNames(r.PinWarm))
			}
		}
		if r.OnlyHere != nil {
			rows = append(rows, "backlog\t"+r.onlyHereText(v.Recovery()))
		}
		if ofBucket {
			rows = knownToBucket(rows)
		}
		table(w, slices.Concat(rows, missingRows(r.Missing), sendsRows(&a.clock, r.Sends), r.sendersReport.rows(&a.clock))...)
	})
}

// pinnedPack names the streams that hold on to the oldest pack on the disk which is needed.
func pinnedPack(v *aof.View) (names []string) {
	for _, p := range v.Packs() {
		if !p.Local || p.LiveBytes == 0 {
			continue
		}
		for _, run := range p.Runs {
			if s, err := v.Stream(run.Stream); err == nil && s.ID == run.ID && run.Last >= s.Bounds.First && len(names) < 8 {
				names = append(names, run.Stream)
			}
		}
		return names
	}
	return nil
}

func quoteNames(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = quoteName(name)
	}
	return strings.Join(quoted, ", ")
}

// onlyHere counts the records that would be lost with the disk, because no pack that the
// bucket has holds them. It tells too whether the bucket has any.
func onlyHere(v *aof.View) (records uint64, uploads bool) {
	there := map[uint32][]aof.RunInfo{}
	for _, p := range v.Packs() {
		if p.Key == "" {
			continue
		}
		uploads = true
		for _, run := range p.Runs {
			there[run.ID] = append(there[run.ID], run)
		}
	}
	for _, s := range v.Streams() {
		runs, next := there[s.ID], s.Bounds.First
		slices.SortFunc(runs, func(a, b aof.RunInfo) int { return cmp.Compare(a.First, b.First) })
		for _, run := range append(runs, aof.RunInfo{First: s.Bounds.Durable + 1, Last: s.Bounds.Durable}) {
			if run.First > next {
				records += uint64(run.First - next)
			}
			next = max(next, run.Last+1)
		}
	}
	return records, uploads
}

func (r *storeReport) onlyHereText(found aof.Recovery) string {
	records := *r.OnlyHere
	switch {
	case r.Gone != "":
		return "unknown: the bucket's directory is missing. Mount " + r.Gone + ", or restore its name"
	case records == 0:
		return "none: every record was uploaded; `aof verify --objects` checks that the objects still exist"
	case lostThread(found):
		return plural(records,
			"record") + " would be lost with the disk; uploads have stopped, so save them with `aof backup`"
	}
	return "up to " + plural(records, "record") + " would be lost with the disk; `aof upload` uploads them"
}

// goneDirectory is the directory that the URL of a bucket names, if it is not there.
func goneDirectory(url string) string {
	if !strings.HasPrefix(url, "file:") {
		return ""
	}
	bucket, err := location.OpenExisting(context.Background(), url)
	if err == nil {
		_ = bucket.Close() // nothing was done with it
	}
	if gone := (*fs.PathError)(nil); errors.Is(err, fs.ErrNotExist) && errors.As(err, &gone) {
		return gone.Path
	}
	return ""
}

// text tells what waits, in a line.
func queueText(q wire.Queue, what string) string {
	if q.Waiting == 0 {
		return "none"
	}
	line := plural(q.Waiting, what)
	if q.Oldest > 0 {
		line += fmt.Sprintf("; the newest record in the next one is %s old", spanText(lasting(q.Oldest), time.Second))
	}
	return line
}
