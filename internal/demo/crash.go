package demo

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/human"
)

// writeTime bounds how long the child may write on a slow disk before it is
// killed anyway.
const writeTime = 10 * time.Second

// heard is what the parent knows of the child from its lines.
type heard struct {
	acked    [Streams]aof.Seq
	followed aof.Seq
	total    uint64
	ready    bool
	done     bool
}

// take counts one whole line.
func (h *heard) take(line string) error {
	var stream int
	var seq aof.Seq
	if n, _ := fmt.Sscanf(line, childAcked, &stream, &seq); n == 2 && stream >= 0 && stream < Streams {
		h.total += uint64(seq - h.acked[stream])
		h.acked[stream] = seq
		return nil
	}
	if n, _ := fmt.Sscanf(line, childFollowed, &seq); n == 1 {
		h.followed = seq
		return nil
	}
	switch line {
	case childReady:
		h.ready = true
	case childDone:
		h.done = true
	default:
		return fmt.Errorf("unexpected output from the child process: %q", line)
	}
	return nil
}

// writeAndKill runs the child and kills it somewhere in the middle.
func (d *run) writeAndKill(ctx context.Context) error {
	goal := uint64(float64(d.text.lines()) * (0.3 + 0.3*rand.Float64()))
	d.say("A child process appends durably to all %d streams at once, and follows one of them.", Streams)
	h, pid, err := d.runChild(ctx, goal)
	if err != nil {
		return err
	}
	d.report.Followed = h.followed
	d.detail("process %d acknowledged %s; the live reader of %s had reached seq %d", pid,
		human.Plural(h.total, "record"), streamName(0), h.followed)
	when := "in the middle of writing"
	if h.done {
		when = "after its last write, because there was too little text to interrupt it"
	}
	d.detail("then it was killed with SIGKILL, %s", when)
	for i := range d.report.Streams {
		d.report.Streams[i].Acknowledged = uint64(h.acked[i])
	}
	return nil
}

// runChild starts the child, kills it once goal records are acknowledged or its
// time is over, and returns all that it had said by then.
func (d *run) runChild(ctx context.Context, goal uint64) (heard, int, error) {
	var stderr bytes.Buffer
	cmd := d.o.Writer(d.store, filepath.Dir(d.text.parts[0].path), d.text.hotFileSize())
	cmd.Stderr = &stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return heard{}, 0, err
	}
	defer stdin.Close()
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return heard{}, 0, err
	}
	if err := cmd.Start(); err != nil {
		return heard{}, 0, fmt.Errorf("start the child process: %w", err)
	}
	h, listenErr := listen(ctx, io.TeeReader(stdout, echo{stdin}), goal, cmd.Process.Kill)
	// The child is killed, or has ended by itself: neither call has news.
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
	if err := ctx.Err(); err != nil {
		return h, 0, err
	}
	if !h.ready || listenErr != nil {
		return h, 0, errors.Join(listenErr, fmt.Errorf("the child process failed: %s", bytes.TrimSpace(stderr.Bytes())))
	}
	return h, cmd.Process.Pid, nil
}

// echo tells the child what the parent has heard, or a busy parent would find it at the end of its text. One that was killed need not hear it.
type echo struct{ io.Writer }

func (e echo) Write(b []byte) (int, error) {
	_, _ = e.Writer.Write(b)
	return len(b), nil
}

// listen counts the child's lines. It calls kill at the goal, if the follower has begun, at done, when the
// time is over or ctx ends, and then still takes what is in the pipe: whatever
// was acknowledged before the kill counts.
func listen(ctx context.Context, r io.Reader, goal uint64, kill func() error) (heard, error) {
	over, cancel := context.WithTimeout(ctx, writeTime)
	defer context.AfterFunc(over, func() { _ = kill() })()
	defer cancel()
	var h heard
	lines := bufio.NewReader(r)
	for {
		line, err := lines.ReadString('\n')
		if err != nil {
			return h, ignoreEOF(err)
		}
		if err := h.take(line[:len(line)-1]); err != nil {
			return h, err
		}
		if h.done || h.total > goal && h.followed > 0 {
			cancel()
		}
	}
}

func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// recover opens the store that the child left and compares.
func (d *run) recover(ctx context.Context) error {
	d.say("Open the store again.")
	start := time.Now()
	s, err := d.open(ctx)
	if err != nil {
		return err
	}
	d.tellRecovery(time.Since(start), s.Recovery())
	return errors.Join(d.compareAll(ctx, s), s.Close())
}

func (d *run) tellRecovery(took time.Duration, r aof.Recovery) {
	d.report.RecoveryMS, d.report.TornBytes = float64(took.Microseconds())/1000, r.Torn
	torn := "no unfinished write"
	if r.Torn > 0 {
		torn = "discarded " + human.Plural(r.Torn, "byte") + " of an unfinished write"
	}
	d.detail("recovered in %s: read %s at the end of the journal, %s", human.Seconds(took), human.Size(r.Scanned), torn)
	for _, n := range r.Notes {
		d.detail("%s", n)
	}
}

// compareAll holds what came back against what was acknowledged and against the
// source.
func (d *run) compareAll(ctx context.Context, s *aof.Store) error {
	rows := []string{"STREAM\t>ACKNOWLEDGED\t>RECOVERED\tDIFFERENCE"}
	for i, p := range d.text.parts {
		c, err := compare(ctx, s, p)
		if err != nil {
			return err
		}
		row := &d.report.Streams[i]
		row.CameBack, row.Different = c.records, c.different
		row.Missing = row.Acknowledged - min(row.Acknowledged, c.records)
		rows = append(rows, fmt.Sprintf("%s\t%d\t%d\t%s", p.stream, row.Acknowledged, row.CameBack, row.difference()))
	}
	if back := d.report.Streams[0].CameBack; uint64(d.report.Followed) > back {
		d.report.Streams[0].Missing = max(d.report.Streams[0].Missing, uint64(d.report.Followed)-back)
	}
	acknowledged := d.report.sum(func(r StreamReport) uint64 { return r.Acknowledged })
	back := d.report.sum(func(r StreamReport) uint64 { return r.CameBack })
	missing := d.report.sum(func(r StreamReport) uint64 { return r.Missing })
	rows = append(rows, fmt.Sprintf("all\t%d\t%d\t%s missing", acknowledged, back, human.Plural(missing, "acknowledged record")))
	d.block(func(w io.Writer) { human.Table(w, rows...) })
	d.detail("Every recovered record was compared with its line in the source by SHA-256.")
	d.detail("Records beyond the acknowledged ones were still being written. They may be recovered too, in order.")
	return nil
}

// difference is what happened to a stream, in words.
func (r StreamReport) difference() string {
	switch {
	case r.Missing > 0:
		return fmt.Sprintf("%d ACKNOWLEDGED RECORDS ARE MISSING", r.Missing)
	case r.Different > 0:
		return fmt.Sprintf("%d RECORDS DIFFER FROM THE SOURCE", r.Different)
	case r.CameBack > r.Acknowledged:
		return fmt.Sprintf("nothing missing, %d more", r.CameBack-r.Acknowledged)
	}
	return "nothing missing"
}

// comparison is how the records of a stream relate to the lines they were.
type comparison struct {
	records   uint64
	different uint64 // other content than the line, or no line at all
}

// compare reads the whole stream beside its source, by hash, record by record. A
// stream that does not exist has no records.
func compare(ctx context.Context, s *aof.Store, p part) (comparison, error) {
	stream, err := s.Stream(ctx, p.stream)
	if errors.Is(err, aof.ErrNotFound) {
		return comparison{}, nil
	}
	if err != nil {
		return comparison{}, err
	}
	lines, err := p.open()
	if err != nil {
		return comparison{}, err
	}
	defer lines.close()
	var c comparison
	end := stream.Bounds().Durable
	if end == 0 {
		return c, nil
	}
	r, err := stream.Reader(aof.ReaderOptions{From: 1, To: end})
	if err != nil {
		return c, err
	}
	defer func() { _ = r.Close() }()
	for record, err := range r.All(ctx) {
		if err != nil {
			return c, err
		}
		c.records++
		line, err := lines.next()
		if ignoreEOF(err) != nil {
			return c, err
		}
		if err != nil || uint64(record.Seq) != c.records || sha256.Sum256(line) != sha256.Sum256(record.Data) {
			c.different++
		}
	}
	return c, nil
}

// appendRest appends what the child did not get to, all streams at once.
func (d *run) appendRest(ctx context.Context, s *aof.Store) error {
	d.say("Append the rest, from where each stream ended.")
	start := time.Now()
	errs := make([]error, len(d.text.parts))
	var wait sync.WaitGroup
	for i, p := range d.text.parts {
		wait.Go(func() { errs[i] = appendTail(ctx, s, p, int(d.text.hotFileSize()/4)) })
	}
	wait.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	rest := d.text.lines() - d.report.sum(func(r StreamReport) uint64 { return r.CameBack })
	d.detail("%s durable after %s", human.Plural(rest, "record is", "records are"), human.Seconds(time.Since(start)))
	return nil
}

// appendTail appends the lines of a part that its stream does not have yet.
func appendTail(ctx context.Context, s *aof.Store, p part, most int) error {
	stream, err := s.OpenStream(ctx, p.stream, nil)
	if err != nil {
		return err
	}
	lines, err := p.open()
	if err != nil {
		return err
	}
	defer lines.close()
	if err := lines.skip(uint64(stream.Bounds().Next) - 1); err != nil {
		return fmt.Errorf("%s has more records than its source has lines: %w", p.stream, err)
	}
	for last := aof.Seq(0); ; {
		batch, err := nextLines(lines, childBatch, most)
		if err != nil {
			return err
		}
		if len(batch) == 0 {
			return settled(ctx, stream, last)
		}
		first, err := stream.AppendBatch(ctx, &aof.Batch{Records: entries(batch), Ack: aof.AckAccepted})
		if err != nil {
			return err
		}
		last = first + aof.Seq(len(batch)) - 1
	}
}

// settled waits until everything up to the last accepted record is durable; 0 is none.
func settled(ctx context.Context, stream *aof.Stream, last aof.Seq) error {
	if last == 0 {
		return nil
	}
	return stream.WaitDurable(ctx, last)
}

func entries(lines [][]byte) []aof.Entry {
	of := make([]aof.Entry, len(lines))
	for i, line := range lines {
		of[i].Data = line
	}
	return of
}
