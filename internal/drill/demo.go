package drill

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/object"
)

const (
	demoLease = 2 * time.Second
	demoTime  = 40 * time.Second // a slow machine begins no takeover after it
	demoRest  = time.Second      // of the pair between two takeovers
)

// Demo is what `aof demo --pair` was asked for.
type Demo struct {
	Program   string // the path of the command aof
	Parent    string // where the directory is made; "": where temporary files go
	Keep      bool   // leave the directory, to look at
	Takeovers int    // 0: six, or as many as a slow machine has time for
	Tell      io.Writer
}

// Report is the whole demo in numbers.
type Report struct {
	OK        bool             `json:"ok"`
	Dir       string           `json:"dir"`
	Kept      bool             `json:"kept"`
	Takeovers []TakeoverReport `json:"takeovers"`
	Verdict
	Seconds float64 `json:"seconds"`
}

// TakeoverReport is one takeover in numbers.
type TakeoverReport struct {
	Fault       string  `json:"fault"`
	From        string  `json:"from"`
	To          string  `json:"to"`
	Seconds     float64 `json:"seconds"`
	KeptRecords uint64  `json:"kept_records"`
}

// Run tells the story of a pair. A broken promise is no error: the report is not OK, and has the violations.
func (d *Demo) Run(ctx context.Context) (_ *Report, err error) {
	start := time.Now()
	dir, err := os.MkdirTemp(d.Parent, "aof-demo-")
	if err != nil {
		return nil, fmt.Errorf("create a directory for the demo: %w", err)
	}
	if !d.Keep {
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	}
	path, err := filepath.Abs(filepath.Join(dir, "bucket"))
	if err != nil {
		return nil, err
	}
	bucket, err := object.OpenDirectory(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = bucket.Close() }() // it has only read
	cold := (&url.URL{Scheme: "file", Path: "/" + strings.TrimPrefix(filepath.ToSlash(path), "/")}).String()
	d.say("\n1. Start two servers that share a bucket: here a directory, otherwise usually S3.")
	d.say("   aof serve --cold %s --lease %s", cold, demoLease)
	p, err := Start(ctx, Options{Program: d.Program, Dir: dir, Cold: [2]string{cold, cold}, Lease: demoLease})
	if err != nil {
		return nil, err
	}
	defer p.Close()
	r := &Report{Dir: dir, Kept: d.Keep}
	if err := d.takeOver(ctx, p, r); err != nil {
		return nil, err
	}
	if err := d.compare(ctx, p, bucket, r); err != nil {
		return nil, err
	}
	if d.Keep {
		d.say("\n5. The directory was kept. Inspect it with:\n   aof ls --bucket %s", cold)
		for _, m := range p.Machines {
			d.say("   aof kept --dir %s", m.Dir)
		}
	}
	r.Seconds = time.Since(start).Seconds()
	if r.OK {
		d.say("\nIt worked, in %s: after %s, nothing that was acknowledged is missing or duplicated.",
			human.Seconds(time.Since(start)), human.Plural(len(r.Takeovers), "failover"))
	}
	return r, nil
}

func (d *Demo) say(format string, args ...any) { fmt.Fprintf(d.Tell, format+"\n", args...) }

// takeOver ends the leader again and again.
func (d *Demo) takeOver(ctx context.Context, p *Pair, r *Report) error {
	d.say("   %s is the leader at %s, and %s is the follower at %s", p.Leader().Name, p.Leader().Address,
		p.follower().Name,
		p.follower().Address)
	d.say("\n2. Four clients append continuously. Each has both addresses, and finds the leader automatically.")
	d.say("   payments and orders wait until the bucket has each record (--ack bucket)")
	d.say("   clicks and views wait until the leader's disk has it, which is the default")
	d.say("\n3. Stop the leader, and restart it after the failover.")
	d.say("   After kill -9, the follower waits for the lease to expire. After SIGTERM, the leader hands over.")
	faults := []Fault{Kill, Terminate}
	if runtime.GOOS == "windows" { // it has no SIGTERM
		faults = faults[:1]
	}
	end := time.Now().Add(demoTime)
	for n := 0; n < d.Takeovers || d.Takeovers == 0 && n < 6 && time.Now().Before(end); n++ {
		if err := Pause(ctx, demoRest); err != nil {
			return err
		}
		if err := p.Settle(ctx); err != nil {
			return err
		}
		t, err := p.Strike(ctx, faults[n%len(faults)])
		if err != nil {
			return err
		}
		if err := p.Mend(ctx, t); err != nil {
			return err
		}
		d.tellTakeovers(p, r)
	}
	err := p.Stop(ctx)
	d.tellTakeovers(p, r)
	return err
}

// tellTakeovers adds the new takeovers to the report, and prints a line for each.
func (d *Demo) tellTakeovers(p *Pair, r *Report) {
	for _, t := range p.Takeovers[len(r.Takeovers):] {
		told := TakeoverReport{Fault: t.Fault.Name, From: t.From.Name, To: t.To.Name, Seconds: t.Took.Seconds()}
		for _, k := range t.Kept {
			told.KeptRecords += k.Records
		}
		r.Takeovers = append(r.Takeovers, told)
		line := fmt.Sprintf("%s %s: %s took over after %.1f s", told.Fault, told.From, told.To, told.Seconds)
		if told.Fault == "" {
			line = fmt.Sprintf("%s was too slow to renew its lease: %s took over", told.From, told.To)
		}
		if line += "; " + told.From + " follows"; told.KeptRecords > 0 {
			line += fmt.Sprintf(", and has saved %s that it had not uploaded", human.Plural(told.KeptRecords, "record"))
		}
		d.say("   %s", line)
	}
}

// compare prints what has become of each acknowledged record.
func (d *Demo) compare(ctx context.Context, p *Pair, bucket object.Store, r *Report) error {
	d.say("\n4. Stop both, read the log from the bucket alone, and compare it with the acknowledged records.")
	v, err := p.Compare(ctx, bucket)
	if err != nil {
		return err
	}
	r.Verdict, r.OK = *v, len(v.Violations) == 0
	rows, kept := []string{"STREAM\tACK\t>ACKNOWLEDGED\t>IN THE LOG\t>ROLLED BACK\t>MISSING\t>TWICE"}, 0
	for _, s := range v.Streams {
		rows = append(rows, fmt.Sprintf("%s\t%s\t%d\t%d\t%d\t%d\t%d",
			s.Stream, s.Ack, s.Acknowledged, s.InLog, s.Kept, s.Missing, s.Twice))
		kept += s.Kept
	}
	var table strings.Builder
	human.Table(&table, rows...)
	for line := range strings.Lines(table.String()) {
		d.say("   %s", strings.TrimSuffix(line, "\n"))
	}
	if kept > 0 {
		d.say("   Rolled-back records had not reached the bucket when their leader was killed, so they are not in the log.")
		d.say("   That server has them on its disk: `aof kept` lists them, and `aof kept append` appends them again.")
	}
	for _, t := range r.Takeovers {
		kept -= int(t.KeptRecords)
	}
	if kept < 0 {
		d.say("   The servers also saved %s whose append was interrupted by a kill.", human.Plural(-kept, "record"))
	}
	for _, violation := range v.Violations {
		d.say("   WRONG: %s", violation)
	}
	return nil
}
