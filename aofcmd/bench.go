package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/settings"
)

const benchLong = `Measure this disk with the current settings, and explain what limits throughput and whether
its fsync times are plausible. It takes about a minute, and measures each row twice:

  raw     one write and fsync at a time into preallocated space: the minimum cost of durability
  large   the same with 1 MiB writes: the bandwidth of the disk
  append  durable single-record appends by 1, 8 and 64 writers, each to its own stream
  scan    reading all streams back in turn, usually from the page cache

bench uses up to 2 GiB in a temporary directory inside --dir (or its nearest existing parent),
and removes it at the end, also after Ctrl-C. It does not touch a store in --dir.

With --json, p50_ms and p99_ms are per operation, and per_sync is the number of records per
fsync. sync is believable, protected (plausible only with a power-loss-protected cache) or
impossible (faster than any disk):
  {"dir":"d","size":1024,"cpus":2,"rows":[{"name":"append","writers":8,"ops":9000,
   "seconds":8,"per_second":1125,"bytes_per_second":1152000,"p50_ms":7.1,
   "p99_ms":9.5,"per_sync":7.9}],"sync":"believable","verdict":["a sentence"]}`

const benchExample = `  aof bench
  aof bench --dir /var/lib/app/log --size 4KiB --seconds 3
  aof bench --hot-file-size 256MiB --json`

// What the benchmark works with.
const (
	benchRounds      = 2
	benchLarge       = 1 << 20
	benchRawBytes    = 32 << 20  // room that the raw loops go round in
	benchAppendBytes = 256 << 20 // the most that one row appends in one round
)

var benchWriters = []int{1, 8, 64}

// benchOptions is what a benchmark was asked for.
type benchOptions struct {
	seconds seconds // of each row, over all rounds
	size    sizeFlag
}

func (a *app) benchCommand() *cobra.Command {
	o := benchOptions{seconds: 8, size: 1 << 10}
	cmd := &cobra.Command{
		Use:     "bench",
		Short:   "Measure the disk's append performance and explain the result",
		Long:    benchLong,
		Example: benchExample,
		Args:    arguments(0, 0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.bench(cmd.Context(), o)
		},
	}
	cmd.Flags().Var(&o.seconds, "seconds", "how long each row is measured")
	cmd.Flags().Var(&o.size, "size", "the size of a record")
	a.settingFlags(cmd, func(s *settings.Setting) bool { return s.Key != settings.BucketKey && s.Key != "local_age" })
	for _, s := range settings.All {
		if s.OfServer { // they have no effect here, and scripts may give them
			cmd.Flags().Lookup(s.Flag()).Hidden = true
		}
	}
	return a.jsonFlag(cmd)
}

// seconds is the value of a flag that says how long; fractions are fine.
type seconds float64

func (s *seconds) String() string { return strconv.FormatFloat(float64(*s), 'g', -1, 64) }

// Type is the word that help shows behind the flag.
func (s *seconds) Type() string { return "N" }

// Set parses a value from the command line.
func (s *seconds) Set(text string) error {
	const most = 24 * 3600
	v, err := strconv.ParseFloat(text, 64)
	if err != nil || !(v > 0 && v <= most) { // NaN is neither
		return fmt.Errorf("must be a number of seconds above 0 and at most %d", most)
	}
	*s = seconds(v)
	return nil
}

// sizeFlag is the value of a flag that is a size of at least a byte.
type sizeFlag int64

func (s *sizeFlag) String() string { return human.ExactSize(int64(*s)) }

// Type is the word that help shows behind the flag.
func (s *sizeFlag) Type() string { return "SIZE" }

// Set parses a value from the command line.
func (s *sizeFlag) Set(text string) error {
	n, err := human.ParseSize(text)
	if err == nil && n < 1 {
		err = errors.New("must be at least one byte")
	}
	*s = sizeFlag(n)
	return err
}

type benchReport struct {
	Dir     string     `json:"dir"`
	Size    int64      `json:"size"`
	CPUs    int        `json:"cpus"`
	Rows    []benchRow `json:"rows"`
	Sync    syncSpeed  `json:"sync"`
	Verdict []string   `json:"verdict"`
}

// benchRow is one thing that was measured.
type benchRow struct {
	Name     string  `json:"name"`
	Writers  int     `json:"writers"`
	Ops      uint64  `json:"ops"`
	Seconds  float64 `json:"seconds"`
	Rate     float64 `json:"per_second"`
	ByteRate float64 `json:"bytes_per_second"`
	P50      float64 `json:"p50_ms"`
	P99      float64 `json:"p99_ms"`
	PerSync  float64 `json:"per_sync,omitempty"` // records; of appends

	times *latencies
}

func (a *app) bench(ctx context.Context, o benchOptions) (err error) {
	e, err := a.resolve()
	if err != nil {
		return err
	}
	if int64(o.size) > e.Applied.MaxRecord {
		return usagef("reduce it, or raise --max-record", "--size %s is over the record size limit of %s",
			human.ExactSize(int64(o.size)), human.ExactSize(e.Applied.MaxRecord))
	}
	dir, err := benchDir(a.dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	b := &benchRun{
		dir: dir, options: e.Given.Options, size: int(o.size), progress: a.newProgress(),
		each: time.Duration(float64(o.seconds) / benchRounds * float64(time.Second)),
	}
	b.options.LocalAge, b.options.MustExist = 0, false // there is no bucket, and the store is its own
	b.makeRows()
	for range benchRounds {
		if err := b.round(ctx); err != nil {
			b.progress.done()
			return &stoppedError{far: "the measurement was stopped and its directory removed", do: "run the same command again", err: err}
		}
	}
	b.progress.done()
	report := benchReport{Dir: filepath.Dir(dir), Size: int64(o.size), CPUs: runtime.NumCPU()}
	for _, r := range b.rows {
		report.Rows = append(report.Rows, r.report())
	}
	report.judge()
	return a.report(report, func(w io.Writer) {
		report.table(w)
		screenOf(a.out).drawTimes(w, report.Rows)
		for _, sentence := range report.Verdict {
			fmt.Fprintln(w, sentence)
		}
	})
}

// benchDir makes a directory in the store's own, or as near above it as there is
// one.
func benchDir(dir string) (string, error) {
	if dir == "" {
		return "", usagef("specify a directory: --dir DIR", "--dir %q is not a directory name", dir)
	}
	parent, err := filepath.Abs(dir)
	if err != nil {
		return "", fmt.Errorf("find the directory to measure in: %w", err)
	}
	for {
		info, err := os.Stat(parent)
		above := filepath.Dir(parent)
		switch {
		case err == nil && !info.IsDir():
			return "", usagef("specify a directory: --dir DIR", "%s is not a directory", parent)
		case errors.Is(err, fs.ErrNotExist) && above != parent:
			parent = above
			continue
		case err != nil:
			return "", fmt.Errorf("find the directory to measure in: %w", err)
		}
		made, err := os.MkdirTemp(parent, "aof-bench-")
		if err != nil {
			return "", fmt.Errorf("create a directory to measure in: %w", err)
		}
		return made, nil
	}
}

func (r *benchReport) table(w io.Writer) {
	rows := []string{"TEST\t>WRITERS\t>PER SECOND\t>BYTES/S\t>P50\t>P99\t>RECORDS PER SYNC"}
	for _, row := range r.Rows {
		perSync := "-"
		if row.PerSync > 0 {
			perSync = rateText(row.PerSync)
		}
		rows = append(rows, fmt.Sprintf("%s\t%d\t%s\t%s\t%s\t%s\t%s", row.Name, row.Writers, rateText(row.Rate),
			sizeCell(int64(row.ByteRate)), millisText(row.P50), millisText(row.P99), perSync))
	}
	fmt.Fprintf(w, "records of %s in %s, %s\n\n", human.ExactSize(r.Size), r.Dir, plural(r.CPUs, "processor"))
	table(w, rows...)
	fmt.Fprintln(w)
}

// millisText writes how long something takes.
func millisText(ms float64) string {
	if ms < 0.1 {
		return rateText(ms*1000) + " us"
	}
	return rateText(ms) + " ms"
}
