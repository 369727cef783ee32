package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/logfile"
	"github.com/aof2/aof/internal/records"
	"github.com/aof2/aof/internal/wire"
)

const appendLong = `Append one record per line from the given files, in order, or from stdin ("-"). The stream is
created if it does not exist. The exit code is 0 only if every record is durable. Otherwise
stderr reports how many are, and prints a command with --skip that continues the import.

A record is exactly the bytes between two delimiters. A carriage return is kept, an empty line
is an empty record, and the end of a file ends its last record unless you use --whole.

With --ack bucket, append also waits at the end until the bucket has every record, so that
they survive the loss of the disk. If the bucket is unreachable, it waits until Ctrl-C.

With --expect-next SEQ, the first record is appended only if its sequence number will be SEQ
(1 for a new stream), and each later record only if it directly follows the previous one.
Otherwise append reports the actual next number and exits with 1, even if the input is empty.
A missing stream or store is created only if SEQ is 1.

With --idempotency-key, the whole input is one commit, which must fit into max_batch. Repeating
the command within key_age (an hour by default) appends nothing, and reports the first result
with "repeated":true. The same key with other records exits with 1.

With --follow, append sends each line of one file once, as it is written, until a signal stops
it (exit code 0). It saves its position in the --state file, and resumes after log rotation and
restarts. Without a state file it starts at the beginning. Errors are reported and retried.
Event times are parsed as with --event-time; a timestamp without a year must be from the last
30 days. For the systemd journal, see docs/logs/collecting.md.

With --event-time, the timestamp in a line becomes its event time (see cat --event-time). The
supported formats are ISO 8601, syslog, journald JSON, Apache, nginx, HAProxy, Redis, klog,
MongoDB, Rails and JSON fields such as "time", also with colour codes or from docker compose
logs. A timestamp without a zone uses TZ, and one without a year needs --year.

With --format json, each line is a record as printed by cat --format json, and keeps its type,
headers and event time. If it has no event time, its original time is used. The store assigns
new sequence numbers and times, which --since and retention use. Blank lines are skipped. Do
not use this flag for your own JSON.

With --length-prefixed, each record is preceded by its length as a 4-byte big-endian number,
so it can contain any bytes. If the input ends inside a record, the earlier records are
appended and the exit code is 1. To write one:
  Python  out.write(len(record).to_bytes(4, "big") + record)
  Go      binary.Write(out, binary.BigEndian, uint32(len(record))); out.Write(record)

With --json, first and last are 0 if nothing was appended, and expected is present if
--expect-next failed. "without_event_time":N is added if --event-time found none in N records:
  {"stream":"s","first":1,"last":2,"records":2,"bytes":6,"next":3,"seconds":0.01}
  {"stream":"s","first":0,"last":0,"records":0,"bytes":0,"next":7,"expected":5,"seconds":0}`

const appendExample = `  aof append orders orders.txt more.txt
  aof append web1 /var/log/web.log --follow
  aof append orders paid.txt --type order.paid --header by=Ada --ack bucket
  aof append orders --expect-next 11 decided.txt
  aof cat orders --format json | aof append orders --format json --dir copy
  aof append letters --delimiter '\n\n' --json < letters.txt`

// The most that goes into one batch; a single record may be larger.
const (
	maxBatchRecords = 8 << 10
	maxBatchBytes   = 1 << 20
)

func (a *app) appendCommand() *cobra.Command {
	var o cutOptions
	o.format = oneOf{value: "raw", choices: []string{"raw", "json"}}
	ack := oneOf{value: "durable", choices: []string{"durable", "bucket"}}
	expect, skip, follow, state, behind := number{least: 1}, number{}, false, "", cursorFlag{}
	cmd := &cobra.Command{
		Use:     "append STREAM [FILE...]",
		Short:   "Append one record per line and wait until all are durable",
		Long:    appendLong,
		Example: appendExample,
		Args:    arguments(1, -1, "STREAM [FILE...]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			format, err := o.check(cmd.Flags().Changed("delimiter"))
			if err != nil {
				return err
			}
			if follow && ack.value == "bucket" {
				const do = "omit --ack, and set upload_every on the server"
				return usagef(do, "--ack bucket waits at the end of the input, which --follow never reaches")
			}
			if cmd.Flags().Changed(keyFlag) {
				return appendOnce(cmd, a, args, &o, format)
			}
			_, isFile := a.in.(*os.File)
			a.lasts = follow || len(args) == 1 && isFile
			// a.open is set in a server that runs this command for a client. There, --follow comes from a follower of
			// an earlier version, and means that the input is one batch.
			if follow && a.open == nil {
				if err := checkFollowArgs(cmd.Flags(), args); err != nil {
					return err
				}
				return a.followFile(cmd.Context(), args[0], args[1], state)
			}
			ap := &appender{oneBatch: follow, behind: behind.cursor, skip: skip.value, skips: skip.value, expect: aof.Seq(expect.value)}
			ap.bucket = ack.value == "bucket"
			if ap.labels, err = o.labels(); err != nil {
				return err
			}
			return a.append(cmd.Context(), ap, args[0], args[1:], format)
		},
	}
	f := cmd.Flags()
	f.StringVarP(&o.delimiter, "delimiter", "d", `\n`, "the record delimiter, with escapes as in Go strings")
	f.BoolVarP(&o.null, "null", "0", false, "use a NUL byte as the delimiter")
	f.BoolVar(&o.timed, "event-time", false, "use the timestamp of each line as its event time")
	f.Var(&o.year, "year", "with --event-time: the year in which the input begins, if its timestamps have none")
	f.BoolVar(&o.whole, "whole", false, "skip an unterminated last line")
	f.BoolVar(&o.prefixed, "length-prefixed", false, "read records that are prefixed with a 4-byte big-endian length")
	f.Var(&o.format, "format", "the input format: raw records, or the output of cat --format json")
	f.StringVar(&o.typ, "type", "", "give each record this `TYPE`")
	f.StringArrayVar(&o.headers, "header", nil, "give each record this header, as `NAME=VALUE`; may be repeated")
	f.Var(&ack, "ack", "wait until the records are on the disk, or also in the bucket")
	f.Var(&skip, "skip", "skip this many records at the start of the input")
	f.BoolVarP(&follow, "follow", "f", false, "keep appending new lines of the file, across log rotation")
	f.StringVar(&state, "state", "", "with --follow: save the position in this `FILE` (default .NAME.aof beside the log)")
	f.Var(&expect, "expect-next", "append only if this is the stream's next sequence number")
	f.String(keyFlag, "", "append the input only once for this `KEY`")
	f.Var(&behind, behindFlag, "internal, for append --follow")
	f.Lookup(behindFlag).Hidden = true
	return a.jsonFlag(a.changeFlags(cmd))
}

// cutOptions says how the input is cut into records.
type cutOptions struct {
	delimiter string
	null      bool
	whole     bool
	timed     bool
	year      number
	prefixed  bool
	format    oneOf
	typ       string
	headers   []string
}

// labels returns an entry with the type and the headers that each record is to get.
func (o *cutOptions) labels() (aof.Entry, error) {
	if o.format.value == "json" && (o.typ != "" || len(o.headers) > 0) {
		const do = `omit --type and --header, and put "type" and "headers" in the lines`
		return aof.Entry{}, usagef(do, "with --format json, each line has its own type and headers")
	}
	e, err := wire.ParseLabels(o.typ, o.headers)
	if err != nil {
		return e, usagef("for example: --type order.paid --header by=Ada", "%s", strings.TrimPrefix(plain(err), "invalid: "))
	}
	return e, nil
}

// check returns the format that the options describe; given says that there was a --delimiter.
func (o *cutOptions) check(given bool) (f records.Format, err error) {
	var flags []string
	for flag, on := range map[string]bool{"--delimiter": given, "--format json": o.format.value == "json", "--length-prefixed": o.prefixed, "--null": o.null} {
		if on {
			flags = append(flags, flag)
		}
	}
	slices.Sort(flags)
	if len(flags) > 1 {
		return f, usagef("use only one of them", "%s cannot be used together", strings.Join(flags, " and "))
	}
	if o.whole && (o.prefixed || o.format.value == "json") {
		return f, usagef("omit --whole", "--whole needs a delimiter, and %s has none", flags[0])
	}
	if o.timed && (o.prefixed || o.format.value == "json") {
		return f, usagef("omit --event-time", "--event-time needs text records, so it cannot be used with %s", flags[0])
	}
	if o.year.set && (!o.timed || o.year.value < 1000 || o.year.value > 9999) {
		const do = "for example: aof append web1 syslog.1 --event-time --year 2025"
		if !o.timed {
			return f, usagef(do, "--year needs --event-time, and cannot be used with --follow")
		}
		return f, usagef(do, "--year must have four digits")
	}
	f = records.Format{Whole: o.whole, Timed: o.timed}
	if o.timed {
		f.Times = &logfile.Times{Year: int(o.year.value)}
	}
	switch {
	case o.format.value == "json":
		f.Kind = records.JSON
	case o.prefixed:
		f.Kind = records.Prefixed
	case o.null:
		f.Delimiter = []byte{0}
	case o.delimiter == "":
		const do = "specify one or more bytes, such as --delimiter ';', or omit the flag to read lines"
		return f, usagef(do, "--delimiter is empty")
	default:
		var ok bool
		if f.Delimiter, ok = records.ParseDelimiter(o.delimiter); !ok {
			const do = `write it as text with escapes such as \n, \t, \x1e or \\`
			return f, usagef(do, "--delimiter %q is invalid", o.delimiter)
		}
	}
	return f, nil
}

// append appends the files.
func (a *app) append(ctx context.Context, ap *appender, name string, files []string, format records.Format) error {
	if err := checkAppendedName(name); err != nil {
		return err
	}
	ins, err := a.openInputs(files)
	if err != nil {
		return err
	}
	defer ins.close()
	a.retains, ap.times = true, format.Times
	ap.done.Stream, ap.progress, ap.note, ap.args = name, a.newProgress(), a.note, a.args
	if a.open != nil {
		return a.carried(ctx, ap, ins, format)
	}
	return a.withTarget(ctx, name, ap.expect, func(to target) error {
		ap.to = to
		if far, is := to.(*farTarget); is {
			ap.lasting = &lastingTarget{farTarget: far, patience: a.lockWait}
			ap.to, a.lockWait = ap.lasting, 0 // it waits by itself from here on
		}
		failed, unsettled := ap.run(ctx, ins, format)
		err := a.ended(ap, ap.done, failed, unsettled)
		if near, is := to.(*nearTarget); is && err == nil && ap.done.Records > 0 {
			a.catchUp(ctx, near.store)
		}
		return err
	})
}

// catchUp lets the cuts finish that earlier runs have left. Its outcome does not change the exit code.
func (a *app) catchUp(ctx context.Context, s *aof.Store) {
	p := a.newProgress()
	stop := unlessSoon(longWait, func() { p.show("compressing the files of earlier runs (Ctrl-C stops waiting)") })
	err := s.CatchUp(ctx)
	stop()
	if p.done(); err != nil && ctx.Err() == nil {
		a.note("the records are durable, but files of earlier runs could not be compressed: %s", plain(err))
	}
}

// ended prints the report of an append, and explains what kept it from its end.
func (a *app) ended(ap *appender, report any, failed, unsettled error) error {
	if unsettled == nil && (failed == nil || ap.done.Records > 0 || a.json && ap.done.Expected != 0) {
		unsettled = a.report(report, ap.text)
		ap.noteMissingTimes()
	}
	if ap.skip > 0 && errors.Is(failed, errSkipped) { // nothing was appended
		return failed
	}
	return ap.explain(failed, unsettled)
}

// input is one file that records come from, or stdin.
type input struct {
	name string
	r    io.Reader
}

type inputs []input

// openInputs opens everything before anything is appended, so that a misspelt
// name changes nothing.
func (a *app) openInputs(files []string) (inputs, error) {
	if len(files) == 0 {
		files = []string{"-"}
	}
	var ins inputs
	for _, name := range files {
		if a.next != nil {
			if name == "-" {
				name = "stdin"
			}
			ins = append(ins, input{name, &sent{next: a.next}})
			continue
		}
		if name == "-" {
			ins = append(ins, input{"stdin", a.in})
			continue
		}
		f, err := os.Open(name)
		if err == nil {
			ins = append(ins, input{name, f})
			if info, statErr := f.Stat(); statErr == nil && info.IsDir() {
				err = usagef("specify its files: aof append STREAM "+name+"/*", "%s is a directory", name)
			}
		}
		if err != nil {
			ins.close()
			return nil, err
		}
	}
	return ins, nil
}

func (ins inputs) close() {
	for _, in := range ins {
		if f, ok := in.r.(*os.File); ok && f != os.Stdin {
			f.Close()
		}
	}
}

// appender moves records from inputs into one stream. It accepts batch after
// batch without waiting for the disk, so that reading, copying and syncing
// overlap; settle waits for all of them at the end.
type appender struct {
	to       target
	lasting  *lastingTarget // the same, if another program serves the store
	skip     uint64         // records at the beginning of the input that are still to be passed over
	skips    uint64         // how many that were
	expect   aof.Seq        // what the next record has to become; 0 is anything
	labels   aof.Entry      // has the type and the headers of the flags
	progress *progress
	note     noter
	args     []string // the command line
	start    time.Time
	done     wire.Appended // accepted so far; durable once settle returned nil
	batches  []accepted    // not known to be durable yet, oldest first
	durably  accepted      // the last that is
	there    *overlap      // nil while the input is appended

	bucket   bool      // --ack bucket
	onlyHere []aof.Seq // the last record of each batch that is not known to be in the bucket

	serverGone bool // it ended during a wait for the bucket, so a restore may drop those batches

	in      string      // the input being read
	records []aof.Entry // gathered, not handed over
	ends    []int64     // of each of them in the input
	bytes   int         // of them
	future  bool        // it was told that an event time lies far in the future

	times *logfile.Times // nil without --event-time

	// Of an append that was typed elsewhere: see carried.
	oneBatch bool              // the input is one batch, or none
	behind   aof.Cursor        // of a record that the stream has to have
	tally    *tally            // nil where nobody asks
	hold     func(int64) error // see aofhttp.Command; nil where nobody counts
	held     int64
	before   map[records.Unit]uint64 // how many lines and records of the input were cut by the program that ran this before
}

// accepted is a batch that was accepted: its last record, and how many were by then. Those of others may lie in between.
type accepted struct {
	last    aof.Seq
	records uint64
}

// run appends the inputs, and waits until all that was accepted is durable, or in the bucket.
func (ap *appender) run(ctx context.Context, ins inputs, format records.Format) (failed, unsettled error) {
	ap.start = time.Now()
	if ap.bucket {
		failed = ap.to.checkBucket(ctx)
	}
	if failed == nil {
		failed = ap.all(ctx, ins, format)
	}
	ap.progress.done()
	if unsettled = ap.settle(ctx); unsettled == nil && ap.bucket {
		unsettled = ap.awaitBucket(ctx, len(ap.onlyHere))
		ap.done.Seconds = time.Since(ap.start).Seconds()
	}
	return failed, unsettled
}

// all appends every record of every input.
func (ap *appender) all(ctx context.Context, ins inputs, format records.Format) error {
	defer func() { ap.there.close() }()
	for i, in := range ins {
		ap.in = in.name
		if i == 0 {
			if err := ap.expected(ctx); err != nil {
				return err
			}
		}
		if err := ap.input(ctx, in.r, format, i == len(ins)-1); err != nil {
			return ap.there.end(err)
		}
	}
	if ap.there != nil {
		return ap.there.end(nil)
	}
	if ap.skip > 0 {
		return &failure{
			code: exitUsage, err: errSkipped, what: fmt.Sprintf("the input has only %s, and --skip is %d", plural(ap.skips-ap.skip, "record"), ap.skips),
			do: "check that this is the same input as before, from its beginning",
		}
	}
	return ap.to.create(ctx)
}

// errSkipped says that the input ended before what is to be appended began.
var errSkipped = errors.New("no input is left")

// expected refuses a wrong expectation before any input is read, and where there is
// none. The store compares again with each batch.
func (ap *appender) expected(ctx context.Context) error {
	next := ap.to.bounds().Next
	if ap.expect == 0 || ap.expect == next {
		return nil
	}
	return ap.compare(ctx, &aof.MismatchError{Stream: ap.done.Stream, Expected: ap.expect, Next: next})
}

// input appends one input, which may be the last.
func (ap *appender) input(ctx context.Context, r io.Reader, format records.Format, last bool) error {
	cutter := format.Cutter(cmp.Or(ap.to.maxRecord(), aof.DefaultMaxBatch))
	stop := make(chan struct{})
	defer close(stop)
	chunks := records.ReadAhead(r, stop)
	if ap.lasting != nil {
		chunks = gathered(chunks, stop, func() { ap.lasting.ended.Store(last) })
	}
	for begun := false; ; begun = true {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ap.there.paused():
			return ap.there.refused
		case c := <-chunks:
			if format.Kind == records.Text && !begun {
				if warning := records.Warning(c.Data); warning != "" {
					ap.note("%s %s", quoteName(ap.in), warning)
				}
			}
			if err := ap.holds(cutter, len(c.Data)); err != nil {
				return err
			}
			cutter.Feed(c.Data)
			ended := errors.Is(c.Err, io.EOF)
			if ended {
				cutter.End()
			}
			if ended || !ap.oneBatch { // which is appended once all of it is there
				if err := ap.take(ctx, cutter); err != nil || ended {
					return err
				}
			}
			if len(c.Data) < records.ChunkBytes/8 { // the input may pause
				ap.records, ap.ends = nil, nil
			}
			if err := ap.holds(cutter, 0); err != nil {
				return err
			}
			if c.Err != nil {
				return fmt.Errorf("read %s: %w", ap.in, c.Err)
			}
			if ap.there != nil {
				ap.progress.show("%s: %s already present", ap.in, isAre(ap.there.same, "record"))
				continue
			}
			ap.progress.show("%s: %s durable, %s accepted", ap.in, isAre(ap.durable(), "record"), sizeText(ap.done.Bytes))
		}
	}
}
