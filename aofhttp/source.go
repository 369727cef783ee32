package aofhttp

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/memory"
)

// spot is how far an answer has come: in one stream, or in the order of several.
type spot struct {
	cursor aof.Cursor
	among  aof.Position // the zero Position if one stream is read
	stream string       // of the last record, if several are
}

// String is what a client goes on with.
func (s *spot) String() string {
	if s.among != (aof.Position{}) {
		return s.among.String()
	}
	return s.cursor.String()
}

// isKnown reports whether somebody can go on there. Where several streams begin at a time, no place says so before there is a record: who comes
// back asks for that time again.
func (s *spot) isKnown() bool { return s.among.Place != 0 || s.among == (aof.Position{}) }

// searched is the number of the last record that a search has looked at.
func (s *spot) searched() string {
	if s.among != (aof.Position{}) {
		return strconv.FormatUint(s.among.Place, 10)
	}
	return strconv.FormatUint(uint64(s.cursor.Seq), 10)
}

// source gives the records of an answer.
type source interface {
	TryNext() (aof.Record, error)
	Next(ctx context.Context) (aof.Record, error)
	spot() spot
	leave()
}

// shelf is what an answer reads from.
type shelf interface {
	// check refuses what cannot be meant.
	check(ask *readAsk) error
	// open begins where it is asked, and ends with the newest record if that is wanted.
	open(ctx context.Context, ask *readAsk, toNewest bool) (source, error)
	// after goes on at a place, up to the newest record or with what comes.
	after(ctx context.Context, at spot, toNewest bool) (source, error)
	// isAtEnd reports whether nothing is there yet behind the place that is asked for.
	isAtEnd(ask *readAsk) bool
	// hasEnd reports whether the last record that is asked for is there.
	hasEnd(ask *readAsk) bool
	// bound ends what is asked for with the newest record, and says in the header which it is, if that is one number.
	bound(ask *readAsk, h http.Header)
}

// oneStream is a stream as a shelf.
type oneStream struct {
	*aof.Stream
	keepGoing bool // behind damage
	inBucket  bool
	sieve     sieve
}

// newest is the last record that can be read now.
func (s oneStream) newest() aof.Seq {
	b := s.Bounds()
	if !s.inBucket {
		return b.Durable
	}
	seq, _ := s.InBucket(context.Background()) // after the first call, it only fails in a closed store
	return max(seq, b.First-1)
}

type oneSource struct {
	*aof.Reader
	keepGoing bool
}

// TryNext implements source.
func (s oneSource) TryNext() (aof.Record, error) {
	for {
		r, err := s.Reader.TryNext()
		if !s.passes(err) {
			return r, err
		}
	}
}

// Next implements source.
func (s oneSource) Next(ctx context.Context) (aof.Record, error) {
	for {
		r, err := s.Reader.Next(ctx)
		if !s.passes(err) {
			return r, err
		}
	}
}

// passes reports whether the reader goes on behind what an error tells of, as it does with the next call.
func (s oneSource) passes(err error) bool { return s.keepGoing && errors.Is(err, aof.ErrCorrupt) }

func (s oneSource) spot() spot { return spot{cursor: s.Cursor()} }

func (s oneSource) leave() { _ = s.Close() } // which never fails

// check refuses a beginning beyond the next record. Whoever asks for that has mistaken the stream, and would wait for long.
func (s oneStream) check(ask *readAsk) error {
	b := s.Bounds()
	if ask.behind {
		ask.From = s.newest() + 1
	}
	if ask.From > b.Next {
		p := problem("invalid", "record %d is in the future: the next record of the stream will be %d", ask.From, b.Next)
		p.Next = b.Next
		return p
	}
	return nil
}

func (s oneStream) open(_ context.Context, ask *readAsk, toNewest bool) (source, error) {
	o := ask.ReaderOptions
	if toNewest && (o.To == 0 || o.To > s.newest()) {
		o.To, o.ToNewest = 0, true
	}
	return s.reader(o)
}

func (s oneStream) after(_ context.Context, at spot, toNewest bool) (source, error) {
	return s.reader(aof.ReaderOptions{FromCursor: at.cursor, ToNewest: toNewest})
}

func (s oneStream) reader(o aof.ReaderOptions) (source, error) {
	o.InBucket, o.Types = s.inBucket, s.sieve.ofReader()
	r, err := s.Reader(o)
	if err != nil {
		return nil, err
	}
	return s.sieve.around(oneSource{r, s.keepGoing}), nil
}

func (s oneStream) isAtEnd(ask *readAsk) bool {
	return ask.FromCursor.Stream == s.Begin().Stream && ask.FromCursor.Seq == s.newest()
}

func (s oneStream) hasEnd(ask *readAsk) bool { return ask.To != 0 && ask.To <= s.newest() }

func (s oneStream) bound(ask *readAsk, h http.Header) {
	newest := s.newest()
	if ask.To == 0 || ask.To > newest {
		ask.To, ask.ToNewest = newest, newest == 0
	}
	h.Set("Aof-Durable", strconv.FormatUint(uint64(newest), 10))
}

// allStreams is those whose names begin so, and that the caller may read.
type allStreams struct {
	c         *call
	prefix    string
	names     []string // nil means any name
	keepGoing bool     // behind damage
	inBucket  bool
	sieve     sieve
}

type allSource struct {
	*aof.StoreReader
	c      *call
	stream string
}

func (allStreams) check(*readAsk) error { return nil }

func (s allStreams) open(ctx context.Context, ask *readAsk, toNewest bool) (source, error) {
	o := aof.StoreReaderOptions{After: ask.among, FromTime: ask.FromTime, Last: ask.Last, ToNewest: toNewest || ask.ToNewest}
	if ask.behind {
		o.After = s.c.h.store.End()
	}
	return s.reader(ctx, o)
}

func (s allStreams) after(ctx context.Context, at spot, toNewest bool) (source, error) {
	return s.reader(ctx, aof.StoreReaderOptions{After: at.among, ToNewest: toNewest})
}

func (s allStreams) reader(ctx context.Context, o aof.StoreReaderOptions) (source, error) {
	o.Prefix, o.Names, o.KeepGoing, o.InBucket = s.prefix, s.names, s.keepGoing, s.inBucket
	o.Types = s.sieve.ofReader()
	o.Only = func(name string) bool { return s.c.may(Read, name) == nil }
	r, err := s.c.h.store.Reader(memory.WithAccount(ctx, &s.c.Answers), o)
	if err != nil {
		return nil, err
	}
	return s.sieve.around(&allSource{StoreReader: r, c: s.c}), nil
}

func (s allStreams) isAtEnd(ask *readAsk) bool { return ask.among.Place == s.c.h.store.End().Place }

func (allStreams) hasEnd(*readAsk) bool { return false }

func (allStreams) bound(ask *readAsk, _ http.Header) { ask.ToNewest = true }

func (s *allSource) spot() spot {
	at := s.Position()
	return spot{at.Record, at, s.stream}
}

func (s *allSource) leave() { _ = s.Close() } // which never fails

// TryNext implements source.
func (s *allSource) TryNext() (aof.Record, error) { return s.take(s.StoreReader.TryNext) }

// Next implements source.
func (s *allSource) Next(ctx context.Context) (aof.Record, error) {
	return s.take(func() (aof.StreamRecord, error) { return s.StoreReader.Next(ctx) })
}

// take leaves out the records of a stream that the caller could read when the answer began, and no more.
func (s *allSource) take(next func() (aof.StreamRecord, error)) (aof.Record, error) {
	for {
		r, err := next()
		if err != nil {
			return aof.Record{}, err
		}
		if s.c.may(Read, r.Stream) == nil {
			s.stream = r.Stream
			return r.Record, nil
		}
	}
}

// readAll answers with the records of several streams as one.
func (c *call) readAll() error {
	ask, err := c.askRead()
	if err != nil {
		return err
	}
	var names []string
	if c.query.Has("names") && json.Unmarshal([]byte(c.query.Get("names")), &names) != nil {
		return problem("invalid", `names must be a JSON array such as ["orders","web*"], not %.100q`, c.query.Get("names"))
	}
	return c.readFrom(allStreams{c, c.query.Get("prefix"), names, ask.keepGoing, ask.InBucket, ask.sieve()}, &ask)
}

// askAfter reads where to go on.
func (c *call) askAfter(ask *readAsk, name, after string) (err error) {
	if !c.route.each {
		if ask.FromCursor, err = aof.ParseCursor(after); err == nil {
			return nil
		}
		if _, wrong := aof.ParsePosition(after); wrong == nil {
			return problem("invalid", "%s is a multi-stream cursor: use it with /v1/records", name)
		}
	} else if ask.among, err = aof.ParsePosition(after); err == nil {
		return nil
	} else if _, wrong := aof.ParseCursor(after); wrong == nil {
		return problem("invalid", "%s is a single-stream cursor, but this route reads several streams", name)
	}
	return problem("invalid", "%s is not a valid cursor: %.100q", name, after)
}
