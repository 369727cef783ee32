package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
)

// errOneStream is how the shelf of a server says that the names mean one stream, which has a route of its own.
var errOneStream = errors.New("only one stream is meant")

// shelf returns the streams of a store that is served.
func (s *remote) shelf(o *catOptions) shelf {
	return shelf{
		stream: func(ctx context.Context, name string) (source, error) {
			bounds, err := s.boundsOf(ctx, name)
			return source{name, bounds, s.terms.Incomplete, func(r aof.ReaderOptions) (recordReader, error) {
				if !o.follow && r.To < max(r.From, r.FromCursor.Seq+1) { // without an end, it would follow an empty range
					r.To, r.ToNewest = 0, true
				}
				r.Types = o.typesAway()
				return s.reader(ctx, name, r)
			}}, err
		},
		choose: func(ctx context.Context, c *manyCat) (aof.StoreReaderOptions, error) {
			chosen := aof.StoreReaderOptions{Names: c.names, Types: o.typesAway()}
			alone, err := c.aloneAway(ctx, s)
			if err != nil || alone && !o.after.set {
				return chosen, cmp.Or(err, errOneStream)
			}
			if c.printer.named = !alone; alone {
				chosen.Only = func(name string) bool { return name == c.names[0] }
			}
			return chosen, nil
		},
		reader: func(ctx context.Context, o aof.StoreReaderOptions) (storeReader, error) {
			return s.readAll(ctx, o), nil
		},
		one: func(ctx context.Context, name string, from aof.Seq) (recordReader, error) {
			bounds, err := s.boundsOf(ctx, name)
			if err != nil {
				return nil, err
			}
			return s.reader(ctx, name, aof.ReaderOptions{From: max(from, bounds.First), ToNewest: true})
		},
		end: s.end, hidden: s.terms.Incomplete, lasts: o.follow,
	}
}

// aloneAway reports whether only one stream is meant, and refuses a name that means none, as chosen does.
func (c *manyCat) aloneAway(ctx context.Context, s *remote) (alone bool, err error) {
	for _, name := range c.names {
		if !isMany([]string{name}) {
			if _, err := s.boundsOf(ctx, name); err != nil {
				return false, err
			}
			alone = len(c.names) == 1
			continue
		}
		if len(c.names) == 1 {
			if first, err := s.firstReadable(ctx, name); err != nil || first == name {
				return true, err
			}
		}
		if c.needs(name) {
			if err := s.meansSome(ctx, name); err != nil {
				return false, err
			}
		}
	}
	return alone, nil
}

// meansSome refuses a name with a star that means no stream which the token may read. A token may read streams that it may not list.
func (s *remote) meansSome(ctx context.Context, name string) error {
	if first, err := s.firstReadable(ctx, strings.TrimSuffix(name, "*")); err != nil || first != "" {
		return err
	}
	for _, err := range s.client.Read(ctx, aof.StoreReaderOptions{Names: []string{name}, Last: 1, ToNewest: true}) {
		return s.explain("", err)
	}
	return s.noStream(name)
}

// firstReadable is the first stream whose name begins so and that the token may read, "" if there is none.
func (s *remote) firstReadable(ctx context.Context, prefix string) (string, error) {
	for info, err := range s.client.Streams(ctx, prefix) {
		var terms aofclient.Terms
		if err == nil {
			terms, err = s.client.Terms(ctx, info.Name)
		}
		if err != nil || slices.Contains(terms.May, aofhttp.Read.String()) {
			return info.Name, s.explain("", err)
		}
	}
	return "", nil
}

// farStreams reads several streams of a store that is served.
type farStreams struct {
	from    *remote
	records chan farRecord
	end     context.CancelFunc
	typed   bool // the server leaves out some types
	at      aof.Position
	empty   aof.Position // up to where all records have been looked at; set before records is closed
}

type farRecord struct {
	aof.StreamRecord
	err error
}

// farAhead is how many records may have arrived that are not printed yet.
const farAhead = 1000

func (s *remote) readAll(ctx context.Context, o aof.StoreReaderOptions) *farStreams {
	ctx, end := context.WithCancel(ctx)
	r := &farStreams{from: s, records: make(chan farRecord, farAhead), end: end, at: o.After}
	r.typed = o.Types != aof.TypeSet{}
	go func() {
		defer close(r.records)
		var end aof.Position // where the reader stands if it finds no record, or none of its types up to there
		if o.ToNewest && !o.InBucket && (o.After == aof.Position{} || o.Types != aof.TypeSet{}) {
			end, _ = s.client.End(ctx) // the reading meets the same error
		}
		for record, err := range s.client.Read(ctx, o) {
			if ctx.Err() != nil {
				return
			}
			if err != nil {
				end = aof.Position{}
			}
			select {
			case r.records <- farRecord{record, err}:
			case <-ctx.Done():
				return
			}
		}
		r.empty = end
	}()
	return r
}

// TryNext returns the next record if it has arrived.
func (r *farStreams) TryNext() (aof.StreamRecord, error) {
	select {
	case record, more := <-r.records:
		if more {
			return r.met(record)
		}
	default:
	}
	return aof.StreamRecord{}, aof.ErrWouldBlock
}

// Next returns the next record.
func (r *farStreams) Next(ctx context.Context) (aof.StreamRecord, error) {
	select {
	case record, more := <-r.records:
		if more {
			return r.met(record)
		}
		if r.at = cmp.Or(r.at, r.empty); r.typed && r.empty.Place > r.at.Place {
			r.at = r.empty
		}
	case <-ctx.Done():
	}
	return aof.StreamRecord{}, cmp.Or(context.Cause(ctx), io.EOF)
}

func (r *farStreams) met(record farRecord) (aof.StreamRecord, error) {
	if err := r.from.met("", record.err); err != nil {
		return aof.StreamRecord{}, err
	}
	r.at = record.Position()
	return record.StreamRecord, nil
}

// Position is behind the last record.
func (r *farStreams) Position() aof.Position { return r.at }

// Close ends the reading.
func (r *farStreams) Close() error {
	r.end()
	for range r.records { // until that has ended
	}
	return nil
}
