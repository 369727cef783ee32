package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/human"
)

const catLong = `Print the records of a stream, one per line, up to the last one that is durable when cat
starts. With -f, it then waits for new records until --to, --until, --limit or Ctrl-C ends it.

Several streams are merged in the order in which the store accepted their records, and each
record is prefixed with its stream name and a tab. A name that ends in * matches every stream
with that prefix, including new ones with -f. --from and --to work only with one stream.

` + catFindLong + `

--since, --until and --before use the time at which the store accepted a record, to the
millisecond. --until includes its time and --before excludes it. If the store's clock was set
back, --since alone can also print older records. TIME is one of:
  '2026-12-15 10:00'  optionally with seconds or a time zone: +01:00, UTC, Europe/Berlin
  10:00, 9pm          the most recent such time
  2026-12-15          the start of that day; also today, yesterday, friday and '15 Dec'
  'yesterday 10:00'   a time on one of these days
  90m, 36h, 1d12h     that long ago; also 2w, '2 hours ago' and 'last hour'
  2026-12-15T10:00:00.25+01:00
--since also accepts a range, such as 'yesterday 18:00 to 22:00'. If a time occurs twice
because daylight saving time ends, --since uses the first and --until the second.

With --event-time, these flags use a record's event time if it has one. Event times are not
ordered, so cat reads to the end of the stream. It can miss a record whose event time is more
than a day after its acceptance.

--type is case-sensitive, and --type '' selects records without a type. --limit counts printed
records, but --last counts all: --last 100 --type paid searches the last 100 records.

--cursor prints a cursor on stderr at the end, and --after CURSOR resumes from it at any later
time. One cursor covers all selected streams. If a stream was recreated or has lost the record
at the cursor, the exit code is 1. If the next records were trimmed, it is 3.

--consumer NAME stores the position in the log instead, so each run prints only new records.
The first run creates the consumer, at the beginning or as --since, --after or --last 0 says.
Later runs ignore these three flags, and must name the same streams and types.

Records that are only in the bucket are downloaded; with --local, cat stops there with exit
code 4. It stops at damaged or missing records with exit code 1. --keep-going skips both kinds,
lists them on stderr, and exits with the same code at the end.

--in-bucket prints only uploaded records, which survive the loss of the disk. It does not start
an upload, and with -f it needs a running server. --bucket reads a bucket without its store,
using the same cursors; with -f it makes one request per second.

If another program has the store open, cat goes through that program, or reads a snapshot if
it serves no commands. -f and --read-only take no lock. --read-only=false never uses a snapshot.

With --length-prefixed, each record is preceded by its length as a 4-byte big-endian number,
the format that aof append --length-prefixed accepts. To read one:
  Python  record = f.read(int.from_bytes(f.read(4), "big"))
  Go      binary.Read(f, binary.BigEndian, &n); record := make([]byte, n); io.ReadFull(f, record)

With --format json, each line is an object with data, or data_base64 if it is not valid UTF-8:
  {"seq":1,"time":"2006-01-02T15:04:05.000Z","data":"text"}
  {"seq":2,"time":"2006-01-02T15:04:05.000Z","data_base64":"/w=="}
These fields are added where they apply:
  "event_time":"2006-01-02T15:04:05.000000007Z","type":"paid","headers":{"by":"Ada"}
  "key":"ann" or "key_base64":"/w==", and "null":true for a null value
  "commit":{"place":7,"index":0,"records":2}  place is the global position of its first record
  "cursor":"3e1f5a9c07d2b846-1-100-9d3b0f5e6a17c284-1b76a748"  with --cursor
  "name":"orders","stream":3  with several streams, or only stream (the ID) with --file

` + catFileLong

const catExample = `  aof cat orders
  aof cat orders --from 100 --to 200
  aof cat orders --last 10 -f
  aof cat '*' --errors --since 'yesterday 6pm'
  aof cat 'web*' --find timeout -C 5
  aof cat orders --type order.paid --format json
  aof cat orders --bucket s3://logs/shop
  aof cat orders --since yesterday --until 10:00
  aof cat 'web*' db1 --since 14:00 --until 15:00
  aof cat imported --event-time --since 2025-03-03 --before 2025-03-04
  aof cat orders --format json --read-only | jq .data
  aof cat orders --cursor --after 3e1f5a9c07d2b846-1-100-9d3b0f5e6a17c284-1b76a748
  aof cat orders --length-prefixed > orders.records
  aof cat orders --keep-going > whatever-can-be-read
  aof cat --file aof-data/warm/0000000000000001.pack.zst --stream 2`

// catOptions is what one cat was asked for; 0 is not asked.
type catOptions struct {
	from, to, limit number
	last            number
	since, until    moment
	before          moment // until, less the smallest time there is
	eventTime       bool
	types           []string
	find            findOptions
	after           cursorFlag
	cursor          bool
	follow          bool
	readOnly        bool
	locks           bool // no snapshot may replace the open store
	local           bool
	inBucket        bool
	keepGoing       bool
	format          oneOf
	prefixed        bool
	consumer        string
	file            string
	stream          streamNumber
}

func (a *app) catCommand() *cobra.Command {
	o := catOptions{
		from: number{least: 1}, to: number{least: 1}, limit: number{least: 1},
		format: oneOf{value: "raw", choices: []string{"raw", "json"}}, stream: streamNumber{number{least: 1}},
		until: moment{meant: human.Last}, before: moment{meant: human.Last},
	}
	o.since.ends = &o.before
	cmd := &cobra.Command{
		Use:     "cat STREAM...",
		Short:   "Print, search or follow the records of streams",
		Long:    catLong,
		Example: catExample,
		Args: func(cmd *cobra.Command, args []string) error {
			if o.file != "" {
				return arguments(0, 0, "--file PATH without STREAM")(cmd, args)
			}
			return arguments(1, -1, "STREAM...")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			o.find.given = cmd.Flags().Changed("find")
			if err := errors.Join(o.ends(), o.check(), o.checkFile(), o.find.check()); err != nil {
				return err
			}
			if o.file != "" {
				a.out = catOutput(a.out, &o, false)
				return a.catFile(cmd.Context(), o)
			}
			for _, name := range args {
				if err := checkName(name); err != nil {
					return err
				}
			}
			switch {
			case cmd.Flags().Changed("consumer"):
				return catConsumer(cmd, a, args, &o)
			case a.bucket != "": // it has only uploaded records, and no lock
				o.inBucket, o.readOnly = false, true
			case a.open != nil, a.server != nil, a.pair.role != "": // a pair's directory may be outdated at any time
				o.readOnly, o.locks = false, true
			default:
				o.locks = cmd.Flags().Changed("read-only") && !o.readOnly || o.inBucket
			}
			return a.cat(cmd.Context(), args, o)
		},
	}
	o.addFlags(cmd.Flags())
	return a.settingFlags(cmd, storeSettings)
}

func (o *catOptions) addFlags(f *pflag.FlagSet) {
	f.Var(&o.from, "from", "start at this sequence number")
	f.Var(&o.last, "last", "start this many records before the end")
	f.Var(&o.since, "since", "start at the first record accepted at this time or later")
	f.Var(&o.after, "after", "continue after this cursor")
	f.Var(&o.to, "to", "end after this sequence number")
	f.Var(&o.until, "until", "only records accepted at this time or before")
	f.Var(&o.before, "before", "only records accepted before this time")
	f.BoolVar(&o.eventTime, "event-time", false, "apply --since, --until and --before to event times")
	f.StringArrayVar(&o.types, "type", nil, "only records of this `TYPE`; may be repeated")
	f.StringVar(&o.find.text, "find", "", "only records with this `TEXT` (ignoring case), with their stack traces")
	f.BoolVar(&o.find.errors, "errors", false, "only errors, with their stack traces")
	f.VarP(&o.find.around, "around", "C", "also print this many records before and after each match")
	f.Var(&o.limit, "limit", "end after this many records or matches")
	f.BoolVarP(&o.follow, "follow", "f", false, "wait for more records at the end")
	f.BoolVar(&o.cursor, "cursor", false, "print a cursor at the end, for --after")
	f.Var(&o.format, "format", "the output format")
	f.BoolVar(&o.prefixed, "length-prefixed", false, "prefix each record with its 4-byte big-endian length")
	f.BoolVar(&o.readOnly, "read-only", false, "read a snapshot, without the store's lock")
	f.BoolVar(&o.local, "local", false, "do not read from the bucket")
	f.BoolVar(&o.inBucket, "in-bucket", false, "only records that have been uploaded")
	f.BoolVar(&o.keepGoing, "keep-going", false, "skip records that cannot be read")
	f.StringVar(&o.consumer, "consumer", "", "print the unhandled records of the consumer `NAME`, and store its position")
	f.StringVar(&o.file, "file", "", "read only this pack or journal file, without a store")
	f.Var(&o.stream, "stream", "with --file: print only the stream with this ID")
}

// ends makes --before an --until.
func (o *catOptions) ends() error {
	if !o.before.set {
		return nil
	}
	if o.until.set {
		return usagef("use only one of them", "--until and --before cannot be used together")
	}
	o.until = o.before
	o.until.at = o.before.at.Add(-1)
	return nil
}

// check refuses what cannot be meant.
func (o *catOptions) check() error {
	begins := given([]string{"--from", "--last", "--since", "--after"}, o.from.set, o.last.set, o.since.set, o.after.set)
	if err := aof.Types(o.types...).Check(); err != nil {
		return usagef("write the type as `aof cat --format json` prints it", "%s",
			strings.TrimPrefix(plain(err), "invalid: "))
	}
	switch {
	case len(begins) > 1:
		return usagef("use only one of them", "%s cannot be used together", strings.Join(begins, " and "))
	case o.prefixed && o.format.value == "json":
		return usagef("use only one of them", "--length-prefixed and --format json cannot be used together")
	case o.inBucket && (o.readOnly || o.file != ""):
		return usagef("omit --read-only and --file",
			"--in-bucket needs an open store, because the files do not show what is uploaded")
	case o.from.set && o.to.set && o.to.value < o.from.value:
		return usagef("use a --to of at least --from", "--to %d is before --from %d", o.to.value, o.from.value)
	case o.after.set && o.to.set && o.to.value <= uint64(o.after.cursor.Seq):
		return usagef("use a --to after the cursor", "--to %d is not after the cursor of --after, which is at seq %d",
			o.to.value, o.after.cursor.Seq)
	case o.eventTime && !o.since.set && !o.until.set:
		return usagef("add --since or --until", "--event-time has no effect without a time range")
	case o.since.set && o.until.past(o.since.at):
		return usagef("use an end that is not before --since", "--since %s is later than %s %s", o.since.text,
			map[bool]string{false: "--until", true: "--before"}[o.before.set], o.until.text)
	}
	return nil
}

// given picks the names of the flags that are set.
func given(names []string, set ...bool) (flags []string) {
	for i, name := range names {
		if set[i] {
			flags = append(flags, name)
		}
	}
	return flags
}

// source is a stream to be printed, of the store or of a view.
type source struct {
	name   string
	bounds aof.Bounds
	hidden bool // damage may hide records behind them
	reader func(aof.ReaderOptions) (recordReader, error)
}

// recordReader is an *aof.Reader, or one of a store on another machine.
type recordReader interface {
	TryNext() (aof.Record, error)
	Next(ctx context.Context) (aof.Record, error)
	Cursor() aof.Cursor
	Close() error
}

// readerOf is how to read from a stream of a store or a view.
func readerOf(open func(aof.ReaderOptions) (*aof.Reader, error)) func(aof.ReaderOptions) (recordReader, error) {
	return func(o aof.ReaderOptions) (recordReader, error) {
		r, err := open(o)
		if err != nil {
			return nil, err // and no reader that is nil
		}
		return r, nil
	}
}

func (a *app) cat(ctx context.Context, names []string, o catOptions) error {
	if o.follow && a.follows != nil {
		leave, err := a.follows()
		if err != nil {
			return &failure{code: exitUnavailable, err: err, what: plain(err), do: "run the same command again later"}
		}
		defer leave()
	}
	if o.follow {
		watched, stop := untilReaderLeaves(ctx, a.out)
		defer stop()
		ctx = watched
	}
	a.out = catOutput(a.out, &o, isMany(names))
	a.endless.Store(o.endless())
	if several := isMany(names); len(names) > 1 || o.after.position != (aof.Position{}) || several && len(o.ofOne()) == 0 {
		if err := o.checkMany(); err != nil {
			return err
		}
		return a.catMany(ctx, names, o)
	} else if err := a.catOne(ctx, names[0], o); !several || !errors.Is(err, aof.ErrNotFound) {
		return err
	}
	return o.checkMany() // there is no stream of that very name
}

func (a *app) catOne(ctx context.Context, name string, o catOptions) error {
	if err := a.may(aofhttp.Read, name); err != nil {
		return err
	}
	if o.follow && !o.locks {
		return a.followBeside(ctx, name, o)
	}
	return withShelf(ctx, a, &o, o.local, func(from shelf) error { return a.catStream(ctx, from, name, o) })
}

func (a *app) catStream(ctx context.Context, from shelf, name string, o catOptions) error {
	s, err := from.stream(ctx, name)
	if err != nil {
		return err
	}
	return a.catFrom(ctx, s, o)
}

// catFrom prints the asked range of a stream.
func (a *app) catFrom(ctx context.Context, s source, o catOptions) (err error) {
	bounds := s.bounds
	if o.inBucket {
		if bounds, err = boundsInBucket(ctx, s, aof.Seq(o.from.value)); err != nil {
			return err
		}
	}
	ask, err := o.plan(s.name, bounds)
	if err != nil {
		return err
	}
	p := a.printer(&o)
	newest := func() (recordReader, error) {
		return s.reader(aof.ReaderOptions{Last: 1, ToNewest: true, LocalOnly: o.local})
	}
	if !o.follow {
		p.window.last = lastOf(ctx, newest)
	}
	err = catEnded(a.note, s, &o, p, p.read(ctx, s, ask, &o))
	if err == nil {
		noteOwnTimes(ctx, a.note, &o, p, newest)
	}
	return err
}

// catEnded says how far the printing came, and what ended it where that was not the end.
func catEnded(note noter, s source, o *catOptions, p *printer, err error) error {
	if flushErr := p.w.Flush(); flushErr != nil {
		return outputError(flushErr)
	}
	if readerLeft(err) { // what was written last may not have been read, so no cursor leads behind it
		return err
	}
	if lost := o.after.lost(s.name, s.bounds, err); lost != nil && p.records == 0 {
		return lost
	}
	p.noteNone(note, err)
	if o.cursor && p.at != (aof.Cursor{}) && !errors.Is(err, aof.ErrDiverged) { // no later record follows that cursor
		note("continue with --after %s", p.at)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return p.explain(err)
	}
	if err := p.gaps.verdict(p.records); err != nil || p.ended {
		return err
	}
	return o.endKnown(s)
}

// endKnown is a failure when what was printed goes up to an end that may not be the
// end.
func (o *catOptions) endKnown(s source) error {
	asked := o.limit.set || o.to.set && o.to.value <= uint64(s.bounds.Durable)
	if asked || !s.hidden {
		return nil
	}
	return &failure{
		code: exitDamage, err: aof.ErrCorrupt,
		what: fmt.Sprintf("stream %s may have records after seq %d, because there is damage in an unknown stream",
			quoteName(s.name), s.bounds.Durable),
		do: "restore the rest from a backup. `aof verify` shows what is damaged",
	}
}

// endless reports whether no record is the last one to print.
func (o *catOptions) endless() bool { return o.follow && !o.to.set }

// plan turns the flags into where a reader begins and ends, checked against what
// there is. A To of 0 or below From is an empty range, unless the reading is endless.
func (o *catOptions) plan(name string, b aof.Bounds) (aof.ReaderOptions, error) {
	end := b.Durable + 1 // what the next record to become readable will be
	from := b.First
	switch {
	case o.from.set:
		from = aof.Seq(o.from.value)
	case o.last.set:
		from = end - aof.Seq(min(o.last.value, uint64(end-b.First)))
	}
	there := fmt.Sprintf("stream %s holds %s, and the next will be seq %d", quoteName(name), seqRange(b.First, b.Durable), end)
	if from < b.First {
		return aof.ReaderOptions{}, &failure{
			code: exitNotFound, err: aof.ErrTrimmed, do: there,
			what: fmt.Sprintf("record %d of stream %s has been trimmed", from, quoteName(name)),
		}
	}
	if from > end {
		return aof.ReaderOptions{}, usagef(there, "--from %d is beyond the end of stream %s", from, quoteName(name))
	}
	to := aof.Seq(o.to.value)
	if !o.follow && (to == 0 || to > b.Durable) {
		to = b.Durable
	}
	switch {
	case o.since.set:
		return aof.ReaderOptions{FromTime: o.begins(), To: to}, nil
	case o.after.set:
		return aof.ReaderOptions{FromCursor: o.after.cursor, To: to}, nil
	}
	return aof.ReaderOptions{From: from, To: to}, nil
}
