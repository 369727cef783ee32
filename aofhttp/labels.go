package aofhttp

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// This file has what reading does with the types and the headers of records.

// longestHeaders is the length of Aof-Headers at most. By default, nginx refuses an answer whose head has over 4 KiB.
const longestHeaders = 2 << 10

// setLabels puts the type, key and headers of a record into the head of an answer.
func setLabels(h http.Header, r *aof.Record) {
	if r.Type != "" {
		h.Set("Aof-Type", escaped(r.Type))
	}
	if key := escaped(string(r.Key)); len(key) > longestHeaders/4 {
		h.Set("Aof-Key-Omitted", strconv.Itoa(len(r.Key)))
	} else if r.Key != nil {
		h.Set("Aof-Key", key)
	}
	if r.Null {
		h.Set("Aof-Null", "true")
	}
	var pairs []string
	for _, one := range r.Headers {
		pairs = append(pairs, escaped(one.Name)+"="+escaped(one.Value))
	}
	if all := strings.Join(pairs, "&"); len(all) > longestHeaders {
		h.Set("Aof-Headers-Omitted", strconv.Itoa(len(pairs)))
	} else if all != "" {
		h.Set("Aof-Headers", all)
	}
}

// escaped is a text with percent escapes. Decoders of paths and of queries read it alike.
func escaped(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

// typed reports whether only some types are asked for.
func (ask *readAsk) typed() bool { return ask.types != aof.TypeSet{} }

// goOnAt makes the read begin behind a spot, if a read can begin there.
func (ask *readAsk) goOnAt(at spot) {
	if at.isKnown() {
		ask.From, ask.Last, ask.FromTime, ask.behind = 0, 0, time.Time{}, false
		ask.FromCursor, ask.among = at.cursor, at.among
	}
}

// sieve leaves out the records of other types. The store's reader does that, unless a time ends the answer: the first
// record after that time has to be seen, whatever its type.
type sieve struct {
	types aof.TypeSet
	until time.Time
}

func (ask *readAsk) sieve() sieve { return sieve{ask.types, ask.until} }

// ofReader returns the types for the store's reader.
func (s sieve) ofReader() aof.TypeSet {
	if s.until.IsZero() {
		return s.types
	}
	return aof.TypeSet{}
}

// around returns a source without the records that ofReader has not left out.
func (s sieve) around(r source) source {
	if s.ofReader() == s.types {
		return r
	}
	return sievedSource{r, s}
}

type sievedSource struct {
	source
	sieve
}

func (s sievedSource) keeps(r *aof.Record) bool { return s.types.Has(r.Type) || r.Time.After(s.until) }

// TryNext implements source. Like the store's reader, it returns after a bounded number of records.
func (s sievedSource) TryNext() (aof.Record, error) {
	for range 4096 {
		if r, err := s.source.TryNext(); err != nil || s.keeps(&r) {
			return r, err
		}
	}
	return aof.Record{}, &aof.WouldBlockError{Kind: aof.BlockHydration}
}

// Next implements source.
func (s sievedSource) Next(ctx context.Context) (aof.Record, error) {
	for {
		if r, err := s.source.Next(ctx); err != nil || s.keeps(&r) {
			return r, err
		}
	}
}

// errTired ends a page that has looked for its types for searchTime. The next page goes on from there.
var errTired = errors.New("the time limit for one page was reached")

// timedSource is the source of a page with some types only.
type timedSource struct {
	source
	began  spot
	soon   context.Context // ends searchTime after the first read
	cancel context.CancelFunc
}

// Next implements source. It returns errTired only once the reader has moved: a cursor that stays tells the client that
// it has all records.
func (s *timedSource) Next(ctx context.Context) (aof.Record, error) {
	for {
		if s.soon == nil {
			s.soon, s.cancel = context.WithTimeout(ctx, searchTime)
		}
		r, err := s.source.Next(s.soon)
		if !errors.Is(err, context.DeadlineExceeded) || s.soon.Err() == nil || ctx.Err() != nil {
			return r, err
		}
		if at := s.spot(); at.isBehind(&s.began) {
			return r, errTired
		}
		s.stop()
	}
}

func (s *timedSource) stop() {
	if s.soon != nil {
		s.cancel()
		s.soon = nil
	}
}

// isBehind reports whether a reader that was at another spot has moved over a record since.
func (s *spot) isBehind(other *spot) bool {
	return s.cursor.Seq != other.cursor.Seq || s.among.Place != other.among.Place || s.among.ID != other.among.ID
}

// tellPassed moves the answer's cursor over the records of other types. Items and events say so to the client. The
// other forms have nothing but records.
func (f *flow) tellPassed() {
	at := f.passed
	if f.passed = nil; at == nil || !at.isKnown() || !at.isBehind(&f.at) {
		return
	}
	switch f.at = *at; f.form {
	case formItems:
		f.data = wire.AppendItem(f.data, wire.ItemPassed, []byte(at.String()))
	case formEvents:
		f.data = append(append(append(f.data, "id: "...), at.String()...), "\nevent: passed\ndata:\n\n"...)
	default:
	}
}
