// Package demo tells what the log is for, on real text: processes that write are killed, stores recover and are restored, and all
// that comes back is compared with its source. It hides the story and its numbers. `aof demo` is one program that runs it; cmd/demo is
// another, which is built in seconds, because it links nothing but the log.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/object"
)

// Streams is how many the text is dealt out to.
const Streams = 6

// Size is how much text a demo takes at most, unless somebody asks for another amount.
const Size = 32 << 20

// Options are what a demo was asked for.
type Options struct {
	Source string    // a file or a directory with text; "": the Go distribution
	Parent string    // where the directory is made; "": where temporary files go
	Keep   bool      // leave the directory, to look at
	Size   int64     // bytes of text at most
	Tell   io.Writer // gets the story

	// Writer is a process, not started yet, that does nothing but call Write with these arguments, its stdin and its stdout.
	Writer func(store, text string, hotFileSize int64) *exec.Cmd
}

// Report is the whole story in numbers.
type Report struct {
	OK            bool           `json:"ok"`
	Dir           string         `json:"dir"`
	Kept          bool           `json:"kept"`
	Source        string         `json:"source"`
	TextFiles     int            `json:"text_files"`
	TextLines     uint64         `json:"text_lines"`
	TextBytes     int64          `json:"text_bytes"`
	Followed      aof.Seq        `json:"followed"` // how far the follower of the first stream came
	RecoveryMS    float64        `json:"recovery_ms"`
	TornBytes     int64          `json:"torn_bytes"`
	Streams       []StreamReport `json:"streams"`
	Bucket        string         `json:"bucket"`
	UploadedPacks int            `json:"uploaded_packs"` // all that are in the bucket
	UploadedBytes int64          `json:"uploaded_bytes"`
	Seconds       float64        `json:"seconds"`

	Verified *aof.Report    `json:"-"` // and what the store had then
	Packs    []aof.PackInfo `json:"-"`
	Files    []aof.FileInfo `json:"-"`
}

// StreamReport compares one stream after the crash with its source.
type StreamReport struct {
	Stream       string `json:"stream"`
	Lines        uint64 `json:"lines"`        // of the source
	Acknowledged uint64 `json:"acknowledged"` // reported durable before the kill
	CameBack     uint64 `json:"came_back"`    // after recovery
	Missing      uint64 `json:"missing"`      // acknowledged and not back
	Different    uint64 `json:"different"`    // back with other content than the source
	End          uint64 `json:"end"`          // records at the end of the demo
	FromBucket   uint64 `json:"from_bucket"`  // of those, lying nowhere else
	FromPacks    uint64 `json:"from_packs"`   // lying on the disk, in no hot file
	FromHot      uint64 `json:"from_hot_files"`
	Same         bool   `json:"same"`     // read back from all tiers, they are the source byte for byte
	Restored     bool   `json:"restored"` // and so are those of the restored store
}

// run is one demo under way.
type run struct {
	o        Options
	start    time.Time
	store    string       // directory of the store
	bucket   object.Store // nil: the store has none
	restored string       // directory of the store that is restored
	text     text
	report   Report
	step     int
}

// Run tells the whole story. If anything is missing or different at its end, that is no error: the report is not OK, and Problem says
// what it is.
func Run(ctx context.Context, o Options) (report *Report, err error) {
	dir, err := os.MkdirTemp(o.Parent, "aof-demo-")
	if err != nil {
		return nil, fmt.Errorf("create a directory for the demo: %w", err)
	}
	if !o.Keep {
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	}
	d := &run{o: o, start: time.Now(), store: filepath.Join(dir, "store"), restored: filepath.Join(dir, "restored")}
	d.report.Dir, d.report.Kept = dir, o.Keep
	if d.text, err = gather(ctx, o.Source, filepath.Join(dir, "text"), o.Size); err != nil {
		return nil, err
	}
	bucket, url, err := openBucket(d.store)
	if err != nil {
		return nil, err
	}
	d.bucket, d.report.Bucket = bucket, url
	if err := errors.Join(d.tale(ctx), bucket.Close()); err != nil {
		return nil, err
	}
	return &d.report, d.end()
}

// tale is the story, step by step.
func (d *run) tale(ctx context.Context) error {
	for _, step := range []func(context.Context) error{d.introduce, d.writeAndKill, d.recover, d.finish, d.restore} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// say prints one step of the story, numbered.
func (d *run) say(format string, args ...any) {
	d.step++
	fmt.Fprintf(d.o.Tell, "\n%d. "+format+"\n", append([]any{d.step}, args...)...)
}

// block prints text that belongs to the step, such as a table.
func (d *run) block(write func(w io.Writer)) {
	var b strings.Builder
	write(&b)
	for line := range strings.Lines(b.String()) {
		d.detail("%s", strings.TrimSuffix(line, "\n"))
	}
}

// detail prints a line that belongs to the step.
func (d *run) detail(format string, args ...any) {
	fmt.Fprintf(d.o.Tell, "   "+format+"\n", args...)
}

func (d *run) introduce(context.Context) error {
	t, r := d.text, &d.report
	r.Source, r.TextFiles, r.TextLines, r.TextBytes = t.source, t.files, t.lines(), t.bytes
	d.say("The text: %s of %s.", human.Plural(t.files, "file"), t.source)
	d.detail("%s, %s, distributed over %d streams; each line becomes a record.", human.Plural(t.lines(), "line"), human.Size(t.bytes), len(t.parts))
	for _, p := range t.parts {
		r.Streams = append(r.Streams, StreamReport{Stream: p.stream, Lines: p.lines})
	}
	return nil
}

// finish appends what the child did not get to, checks everything once more and
// shows where the bytes are.
func (d *run) finish(ctx context.Context) error {
	s, err := d.open(ctx)
	if err != nil {
		return err
	}
	for _, step := range []func(context.Context, *aof.Store) error{d.appendRest, d.upload, d.verifyAll, d.showBytes, d.readBack} {
		if err == nil {
			err = step(ctx, s)
		}
	}
	return errors.Join(err, s.Close())
}

func (d *run) open(ctx context.Context) (*aof.Store, error) {
	return aof.Open(ctx, d.store, storeOptions(d.text.hotFileSize(), d.bucket))
}

// verifyAll reads every byte back: checksums first, then content against source.
func (d *run) verifyAll(ctx context.Context, s *aof.Store) error {
	d.say("Verify every checksum, also in the bucket, then every record against its line in the source.")
	v, err := s.Verify(ctx, aof.VerifyOptions{Cold: true})
	if err != nil {
		return err
	}
	d.report.Verified = v
	for _, damage := range v.Damage {
		d.detail("damage: %s, at byte %d: %s", damage.File, damage.Offset, damage.Problem)
	}
	d.detail("%s, %s, %s, %s: %s damaged", human.Plural(v.Files, "file"), human.Plural(v.Packs, "pack"), human.Plural(v.Records, "record"), human.Size(v.Bytes), human.Plural(len(v.Damage), "range"))
	for i, p := range d.text.parts {
		r := &d.report.Streams[i]
		c, err := compare(ctx, s, p)
		if err != nil {
			return err
		}
		r.End = c.records
		r.Different = max(r.Different, c.different)
		r.Missing += p.lines - min(c.records, p.lines)
	}
	d.detail("%s compared with their source by SHA-256", human.Plural(d.report.sum(func(r StreamReport) uint64 { return r.End }), "record"))
	return nil
}

func (r *Report) sum(of func(StreamReport) uint64) (n uint64) {
	for _, s := range r.Streams {
		n += of(s)
	}
	return n
}

// changed counts the streams that were not read back as they were written.
func (r *Report) changed() int {
	return len(slices.DeleteFunc(slices.Clone(r.Streams), func(s StreamReport) bool { return s.Same && s.Restored }))
}

func (r *Report) missing() uint64 { return r.sum(func(s StreamReport) uint64 { return s.Missing }) }

func (r *Report) different() uint64 { return r.sum(func(s StreamReport) uint64 { return s.Different }) }

// Problem is what went wrong in a demo that is not OK.
func (r *Report) Problem() string {
	return fmt.Sprintf("the demo failed: %s missing, %d different, %s not read back as written, %d damaged ranges",
		human.Plural(r.missing(), "record"), r.different(), human.Plural(r.changed(), "stream"), len(r.Verified.Damage))
}

// end is the verdict.
func (d *run) end() error {
	r := &d.report
	r.Seconds = time.Since(d.start).Seconds()
	r.OK = r.missing() == 0 && r.different() == 0 && r.changed() == 0 && len(r.Verified.Damage) == 0
	if r.Kept {
		if err := d.keep(); err != nil {
			return err
		}
	}
	if r.OK {
		fmt.Fprintf(d.o.Tell, "\nIt worked, in %s: nothing that was acknowledged is missing, and every record is what was written.\n", human.Seconds(time.Since(d.start)))
	}
	return nil
}
