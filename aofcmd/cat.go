package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/human"
)

const catLong = `Print the records of a stream. The format raw writes each record and a newline. The
format json writes one object per line with seq, time and data, or data_base64 if the
record is not valid UTF-8.

Several streams are printed as one, in the order in which the store accepted their records.
A name that ends in * means all streams that begin so, and '*' all there are. Each record
follows the name of its stream and a tab. With -f, new streams are followed too. --from and
--to are for one stream. --cursor gives one cursor for all of them. Behind --after, a name
that ends in * may mean no stream: those that it meant may be deleted by then.

` + catFindLong + `

With --length-prefixed, each record follows its length, a 4-byte big-endian number that
does not count itself, with nothing in between. That keeps records with any bytes apart,
and aof append --length-prefixed accepts them. To read one:
  Python  record = f.read(int.from_bytes(f.read(4), "big"))
  Go      binary.Read(f, binary.BigEndian, &n); record := make([]byte, n); io.ReadFull(f, record)

Without -f, cat ends at the last record that is durable when it starts. While another
program has the store open, that one runs it, or else cat reads a snapshot, as it always does
with --read-only. With --read-only=false, it fails in the second case.
With -f, it waits for more until --to, --until, --limit or Ctrl-C ends it, or until nobody
reads its output any more. It then takes no lock, so that others can append, and reads a new
snapshot each time they did; --read-only=false keeps the store for cat alone.

With --bucket, cat reads the records that a store has uploaded, without that store. With -f
it then asks the bucket for news once a second, which is one request. Cursors are the same
as at the store.

Records that are only in the bucket are fetched from there. With --local they are not: cat
ends before the first of them, with exit code 4. It also ends before records that are
damaged, or whose object is missing, with exit code 1. With --keep-going it leaves out all
of these, names them on stderr, prints the rest, and exits with the same code at the end.

With --in-bucket, cat prints only records that the bucket has: no lost disk or machine takes
them back. It asks for no upload. With -f it needs a program that serves the store.

--since starts at the first record that the store accepted at TIME or later. If the store's
clock went back, some records after that can be older. With --until, only those are printed
that were accepted between the two times, whatever the clock did. --until includes its time.
--before does not: use it for whole days, one after the other. With -f, a record later than
that ends cat. Times are those of the store's clock, to the millisecond. TIME is one of
  '2026-12-15 10:00'  also with seconds, or with a time zone: +01:00, UTC, Europe/Berlin
  10:00, 9pm          the last time it was that
  2026-12-15          the beginning of that day; so are today, yesterday, friday and '15 Dec'
  'yesterday 10:00'   a time on one of these days
  90m, 36h, 1d12h     so long ago; also 2w, '2 hours ago' and 'last hour'
  2026-12-15T10:00:00.25+01:00
--since also takes a span, as the web UI does: 'yesterday 18:00 to 22:00' sets --before too.
Where the clocks were put back over a time, --since takes the first of the two, and --until
the second. A note says so, as it does for 10:00 if that is yesterday's.

With --event-time, both go by the time that whoever appended a record gave it, and by that of
the store if there is none. These come in any order, so cat reads up to the newest record. It
finds records whose own time is at most a day later than their acceptance.

With --type, only records of that type are printed, and --type '' means those without one.
Types are exact, in letter case too. --limit counts the records that are printed. --last
counts all: --last 100 --type paid prints those among the last 100 that are paid. The cursor
is behind the records that were passed.

--cursor prints, on stderr at the end, the cursor after the last record printed. --after
CURSOR continues there, even years later from another process. If the stream is a
different one by then, or has lost the record at the cursor, --after fails with exit code
1 instead of skipping or repeating records. The code is 3 if the next records have been
trimmed.

With --format json each line is one of
  {"seq":1,"time":"2006-01-02T15:04:05.000Z","data":"text"}
  {"seq":2,"time":"2006-01-02T15:04:05.000Z","data_base64":"/w=="}
If the program that appended the record gave it a time of its own, that follows time as
"event_time":"2006-01-02T15:04:05.000000007Z", and so do its "type":"paid" and its
"headers":{"by":"Ada"}. A record of a commit of several has the place of the commit's first
record, and its own index, "commit":{"place":7,"index":0,"records":2}. With --cursor, the line
ends with the cursor after this record,
"cursor":"3e1f5a9c07d2b846-1-100-9d3b0f5e6a17c284-1b76a748".
With --file, it begins with the number of the stream, "stream":3, and where several
streams are printed with name and number, "name":"orders","stream":3. A stream that is
deleted and made again has another number.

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
	locks           bool // --read-only=false, or --in-bucket
	local           bool
	inBucket        bool
	keepGoing       bool
	format          oneOf
	prefixed        bool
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
		Short:   "Print the records of streams; with -f, follow them",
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
			o.inBucket = o.inBucket && a.bucket == "" // a bucket has no other records
			o.locks = cmd.Flags().Changed("read-only") && !o.readOnly || o.inBucket
			o.readOnly = o.readOnly || a.bucket != ""
			if a.pair.role != "" { // the directory of a pair may stop being the log at any time
				o.readOnly, o.locks = false, true
			}
			return a.cat(cmd.Context(), args, o)
		},
	}
	f := cmd.Flags()
	f.Var(&o.from, "from", "start at this seq")
	f.Var(&o.last, "last", "start this many records before the end")
	f.Var(&o.since, "since", "start at the first record accepted at this time or later")
	f.Var(&o.after, "after", "continue after this cursor")
	f.Var(&o.to, "to", "end after this seq")
	f.Var(&o.until, "until", "only records accepted at this time or before")
	f.Var(&o.before, "before", "only records accepted before this time")
	f.BoolVar(&o.eventTime, "event-time", false, "--since, --until and --before go by the records' own times")
	f.StringArrayVar(&o.types, "type", nil, "only records of this `TYPE`; may be repeated")
	f.StringVar(&o.find.text, "find", "", "only records with this `TEXT`, in any letter case, and their traces")
	f.BoolVar(&o.find.errors, "errors", false, "only errors, and their traces")
	f.VarP(&o.find.around, "around", "C", "also this many records before and after each hit")
	f.Var(&o.limit, "limit", "end after this many records, or hits")
	f.BoolVarP(&o.follow, "follow", "f", false, "wait for more records at the end")
	f.BoolVar(&o.cursor, "cursor", false, "print a cursor at the end, for --after")
	f.Var(&o.format, "format", "how to print a record")
	f.BoolVar(&o.prefixed, "length-prefixed", false, "print each record after its 4-byte big-endian length")
	f.BoolVar(&o.readOnly, "read-only", false, "read a snapshot, without the store's lock")
	f.BoolVar(&o.local, "local", false, "read nothing from the bucket")
	f.BoolVar(&o.inBucket, "in-bucket", false, "only records that the bucket has")
	f.BoolVar(&o.keepGoing, "keep-going", false, "leave out records that cannot be read, and go on behind them")
	f.StringVar(&o.file, "file", "", "read only this pack or hot file, without a store")
	f.Var(&o.stream, "stream", "with --file: print this stream only")
	return a.settingFlags(cmd, storeSettings)
}

// ends makes --before an --until.
func (o *catOptions) ends() error {
	if !o.before.set {
		return nil
	}
	if o.until.set {
		return usagef("give one of them", "--until and --before exclude each other")
	}
	o.until = o.before
	o.until.at = o.before.at.Add(-1)
	return nil
}

// check refuses what cannot be meant.
func (o *catOptions) check() error {
	begins := given([]string{"--from", "--last", "--since", "--after"}, o.from.set, o.last.set, o.since.set, o.after.set)
	if err := aof.Types(o.types...).Check(); err != nil {
		return usagef("give a type as `aof cat --format json` prints it", "%s", strings.TrimPrefix(plain(err), "invalid: "))
	}
	switch {
	case len(begins) > 1:
		return usagef("give one of them", "%s exclude each other", strings.Join(begins, " and "))
	case o.prefixed && o.format.value == "json":
		return usagef("give one of them", "--length-prefixed and --format json exclude each other")
	case o.inBucket && (o.readOnly || o.file != ""):
		return usagef("leave out --read-only and --file", "--in-bucket needs the store: its files do not tell")
	case o.from.set && o.to.set && o.to.value < o.from.value:
		return usagef("give a --to of at least --from", "--to %d is before --from %d", o.to.value, o.from.value)
	case o.after.set && o.to.set && o.to.value <= uint64(o.after.cursor.Seq):
		return usagef("give a --to after the cursor", "--to %d is not after the cursor of --after, which is at seq %d", o.to.value, o.after.cursor.Seq)
	case o.eventTime && !o.since.set && !o.until.set:
		return usagef("add --since or --until", "--event-time says by which times these go")
	case o.since.set && o.until.past(o.since.at):
		return usagef("give an end that is not before --since", "--since %s is later than %s %s", o.since.text, map[bool]string{false: "--until", true: "--before"}[o.before.set], o.until.text)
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
	if o.follow && !o.locks && a.open == nil && a.server == nil {
		return a.followBeside(ctx, name, o)
	}
	if o.readOnly && a.open == nil && a.server == nil {
		return a.catSnapshot(ctx, name, o)
	}
	err := readingFor(ctx, a, &o, o.local, func(s *aof.Store) error {
		if err := o.checkInBucket(s, a.open == nil); err != nil {
			return err
		}
		stream, err := s.Stream(ctx, name)
		if err != nil {
			return streamError(a.dir, name, s.Recovery(), err)
		}
		return a.catFrom(ctx, source{name, stream.Bounds(), lostThread(s.Recovery()), readerOf(stream.Reader)}, o)
	}, func(s *remote) error { return s.cat(ctx, name, o) })
	if errors.Is(err, aof.ErrLocked) && !o.locks && a.open == nil && a.server == nil { // nothing was printed
		return a.catSnapshot(ctx, name, o)
	}
	return err
}

// catSnapshot prints a stream as it is now, without the store's lock: also while somebody else reads it.
func (a *app) catSnapshot(ctx context.Context, name string, o catOptions) error {
	return a.withRecords(ctx, func(v *aof.View) error {
		s, err := viewedSource(a.dir, v, name)
		if err != nil {
			return err
		}
		return a.catFrom(ctx, s, o)
	})
}

// viewedSource is a stream of a view.
func viewedSource(dir string, v *aof.View, name string) (source, error) {
	info, err := v.Stream(name)
	if err != nil {
		return source{}, streamError(dir, name, v.Recovery(), err)
	}
	reader := readerOf(func(r aof.ReaderOptions) (*aof.Reader, error) { return v.Reader(name, r) })
	return source{name, info.Bounds, lostThread(v.Recovery()), reader}, nil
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
		note("go on with --after %s", p.at)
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
		what: fmt.Sprintf("stream %s may have records behind seq %d: there is damage, and whose records it held is not known", quoteName(s.name), s.bounds.Durable),
		do:   "restore the rest from a backup. `aof verify` shows what is damaged",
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
		return aof.ReaderOptions{}, usagef(there, "--from %d lies in the future of stream %s", from, quoteName(name))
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
