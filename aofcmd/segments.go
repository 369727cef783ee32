package aofcmd

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
)

func (a *app) segmentsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "segments [STREAM]",
		Short: "List the journal files and packs of the store or of a stream",
		Long: `Show the tier, state, size and contents of every file in the store, or of those with records of
STREAM. SIZE is the file size, DATA the uncompressed size of its contents, and OBJECT the key of a
pack in the bucket. segments takes no lock and does not contact the bucket. The states are:

  journal files  prepared (empty), open (being written), rolled (complete), sealed, missing
  packs          copy (its journal file still exists), packed (the only local copy), evicted
                 (only in the bucket), dead (all records deleted or trimmed), missing
  other files    free (recycled), snapshot, spare (reserved for the next snapshot), current
                 (start of the journal), lock, settings, note (state for the next run), leftover
                 (from an interrupted write), stray (an unrecorded pack), directory, foreign

With --json, path is absent for a pack that is only in the bucket, and key for one that is not
uploaded. runs lists the records of each stream, live_bytes is the readable part of data_bytes,
and file is the ID of a pack's journal file. With STREAM, others and the totals are absent:
  {"dir":"d","snapshot":false,"stream":"s","packs":[{"id":1,
   "path":"warm/0000000000000001.pack.zst","tier":"warm","state":"packed",
   "key":"packs/0000000000000001-0000000000000001.pack.zst","file":1,
   "bytes":9000,"data_bytes":50000,"live_bytes":40000,"disk_bytes":12288,
   "runs":[...]}],"files":[{"id":1,"path":"journal/0000000000000002.aof",
   "tier":"hot","state":"open","bytes":67108864,"data_bytes":4280,"disk_bytes":67108864,
   "runs":[{"stream":"s","id":1,"first":1,"last":2,"bytes":96}]}],
   "others":[{"path":"journal/current","state":"current","bytes":8192,
   "disk_bytes":8192}],"total_bytes":67117056,"total_disk_bytes":67117056}`,
		Example: "  aof segments\n  aof segments orders\n  aof segments --json | jq '.files[].runs'",
		Args:    arguments(0, 1, "[STREAM]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return a.withView(cmd.Context(), func(v *aof.View) error { return a.allSegments(cmd.Context(), v) })
			}
			if err := checkName(args[0]); err != nil {
				return err
			}
			return a.withView(cmd.Context(), func(v *aof.View) error { return a.streamSegments(v, args[0]) })
		},
	}
	return a.jsonFlag(cmd)
}

type segmentsReport struct {
	viewReport
	Stream    string       `json:"stream,omitempty"`
	Packs     []packReport `json:"packs"`
	Files     []fileReport `json:"files"`
	Others    []diskReport `json:"others,omitempty"`
	Bytes     int64        `json:"total_bytes,omitempty"`
	DiskBytes int64        `json:"total_disk_bytes,omitempty"`
}

func (a *app) streamSegments(v *aof.View, stream string) error {
	if _, err := v.Stream(stream); err != nil {
		return streamError(a.dir, stream, v.Recovery(), err)
	}
	report := segmentsReport{
		viewReport: reportView(a.dir, v), Stream: stream,
		Packs: reportPacks(v.Packs(), v.Files(), stream), Files: reportFiles(v.Files(), stream),
	}
	return a.report(report, func(w io.Writer) { streamFilesTable(w, report.Packs, report.Files) })
}

func (a *app) allSegments(ctx context.Context, v *aof.View) error {
	report := segmentsReport{viewReport: reportView(a.dir, v), Packs: reportPacks(v.Packs(), v.Files(), ""), Files: reportFiles(v.Files(), "")}
	if a.bucket != "" {
		return a.report(report, report.text)
	}
	if err := report.addDisk(ctx, a.at.localDir()); err != nil {
		return err
	}
	return a.report(report, report.text)
}

// addDisk looks at the directory itself: what the files take on the disk, and what
// lies beside the files of the journal and the packs.
func (r *segmentsReport) addDisk(ctx context.Context, dir string) error {
	found, err := walkDisk(ctx, dir)
	if err != nil {
		return err
	}
	at, packAt := map[string]int{}, map[string]int{}
	for i, f := range r.Files {
		at[f.Path] = i
	}
	for i, p := range r.Packs {
		if p.Tier != tierCold {
			packAt[p.Path] = i
		}
	}
	there := map[int]bool{}
	for _, d := range found {
		r.Bytes += d.Bytes
		r.DiskBytes += d.DiskBytes
		if i, ok := at[d.Path]; ok {
			r.Files[i].DiskBytes = d.DiskBytes
			continue
		}
		if i, ok := packAt[d.Path]; ok {
			p := &r.Packs[i]
			there[i] = p.Bytes == d.Bytes
			p.Bytes, p.DiskBytes = d.Bytes, d.DiskBytes
			continue
		}
		r.Others = append(r.Others, d)
	}
	for i := range r.Packs {
		if r.Packs[i].Tier == tierCold {
			continue
		}
		if !there[i] {
			r.Packs[i].State = packMissing
		}
		if _, found := there[i]; !found {
			r.Packs[i].Bytes = 0
		}
	}
	return nil
}

func (r *segmentsReport) text(w io.Writer) {
	head := "FILE\tTIER\tSTATE\t>SIZE\t>ON DISK\t>DATA\t>STREAMS\t>RECORDS"
	bucket := slices.ContainsFunc(r.Packs, func(p packReport) bool { return p.Key != "" })
	if bucket {
		head += "\tOBJECT"
	}
	rows := []string{head}
	for i := range r.Packs {
		p := &r.Packs[i]
		streams, records := holds(p.Runs)
		row := fmt.Sprintf("%s\t%s\t%s\t%s\t%s\t%s\t%d\t%d", cell(p.Path), p.Tier, p.State, sizeCell(p.Bytes), sizeCell(p.DiskBytes), sizeCell(p.DataBytes), streams, records)
		if bucket {
			row += "\t" + cell(p.Key)
		}
		rows = append(rows, row)
	}
	var data int64
	for _, f := range r.Files {
		streams, records := holds(f.Runs)
		data += f.DataBytes
		rows = append(rows, fmt.Sprintf("%s\t%s\t%s\t%s\t%s\t%s\t%d\t%d", f.Path, f.Tier, f.State, sizeCell(f.Bytes), sizeCell(f.DiskBytes), sizeCell(f.DataBytes), streams, records))
	}
	for _, d := range r.Others {
		rows = append(rows, fmt.Sprintf("%s\t-\t%s\t%s\t%s\t-\t-\t-", quoteName(d.Path), d.State, sizeCell(d.Bytes), sizeCell(d.DiskBytes)))
	}
	table(w, rows...)
	if len(r.Packs) > 0 {
		fmt.Fprintln(w, packsText(r.Packs))
	}
	if r.Bytes == 0 { // a bucket has no directory to sum up
		return
	}
	fmt.Fprintf(w, "%s holding %s; with %s and %s, %s in total, using %s on the disk\n",
		plural(len(r.Files), "journal file", "journal files"), sizeText(data), plural(len(r.Packs), "pack"),
		plural(len(r.Others), "other"), sizeText(r.Bytes), sizeText(r.DiskBytes))
}

// packsText is what packs take and hold, in a line.
func packsText(packs []packReport) string {
	var size, data, far int64
	remote := 0
	for _, p := range packs {
		size += p.Bytes
		data += p.DataBytes
		if p.Tier == tierCold {
			remote++
			far += p.Bytes
		}
	}
	line := fmt.Sprintf("%s of %s holding %s", plural(len(packs), "pack"), sizeText(size), sizeText(data))
	if size > 0 {
		line += fmt.Sprintf(", compressed to 1/%.1f", float64(data)/float64(size))
	}
	if remote > 0 {
		line += fmt.Sprintf("; %d of them, %s, in the bucket only", remote, sizeText(far))
	}
	return line
}

// filesTable lists files of the journal with what they hold, and their sum.
func filesTable(w io.Writer, files []fileReport) {
	rows := []string{"FILE\tSTATE\t>SIZE\t>DATA\t>STREAMS\t>RECORDS"}
	var size, data int64
	for _, f := range files {
		streams, records := holds(f.Runs)
		size += f.Bytes
		data += f.DataBytes
		rows = append(rows, fmt.Sprintf("%s\t%s\t%s\t%s\t%d\t%d", f.Path, f.State, sizeCell(f.Bytes), sizeCell(f.DataBytes), streams, records))
	}
	table(w, rows...)
	fmt.Fprintf(w, "%s, %s, %s of it data\n", plural(len(files), "file"), sizeText(size), sizeText(data))
}

// streamFilesTable lists the runs of one stream, the oldest records first.
func streamFilesTable(w io.Writer, packs []packReport, files []fileReport) {
	rows := []string{"FILE\tTIER\tSTATE\t>FIRST\t>LAST\t>BYTES"}
	add := func(path, tier, state string, runs []runReport) {
		for _, run := range runs {
			rows = append(rows, fmt.Sprintf("%s\t%s\t%s\t%d\t%d\t%s", path, tier, state, run.First, run.Last, sizeCell(run.Bytes)))
		}
	}
	for _, p := range packs {
		add(p.source(), p.Tier, p.State, p.Runs)
	}
	for _, f := range files {
		add(f.Path, f.Tier, f.State, f.Runs)
	}
	if len(rows) == 1 {
		fmt.Fprintln(w, "no file holds records of this stream")
		return
	}
	table(w, rows...)
}
