package aofhttp

import (
	"time"
	"unicode/utf8"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/logline"
)

// What a search looks through before it answers with what it has found.
const (
	searchBytes = 64 << 20
	searchTime  = 10 * time.Second
	mostText    = 1000
	ownLate     = 24 * time.Hour // a record is found by its own time if that is at most so much later than its acceptance
)

// search looks for records with a text, whatever the case of its letters, or with a time of their own.
type search struct {
	on    bool
	text  *logline.Finder // nil is in every record
	since time.Time       // that the record's own time has to have
	to    time.Time       // and at most this; the zero Time is no limit
	until time.Time
	seen  int64 // bytes
}

// passes reports whether the record lacks the text.
func (s *search) passes(r *aof.Record) bool {
	if !s.on {
		return false
	}
	s.seen += int64(len(r.Data))
	own := r.EventTime
	if own.IsZero() {
		own = r.Time
	}
	if own.Before(s.since) || !s.to.IsZero() && own.After(s.to) {
		return true
	}
	return !s.text.In(r.Data)
}

// isOver reports whether the search has taken long enough.
func (s *search) isOver() bool { return s.seen >= searchBytes || time.Now().After(s.until) }

// askPart reads which records of a page are wanted, and how much of each.
func (c *call) askPart(ask *readAsk) error {
	cut, given, err := c.number("cut", 1)
	switch {
	case err != nil:
		return err
	case given && (ask.form != formLines || ask.all || ask.follow):
		return problem("invalid", "cut applies only to a single page in NDJSON format")
	}
	ask.cut = int(min(cut, pageBytes))
	own, err := c.flag("event_time")
	if err != nil {
		return err
	}
	text := c.query.Get("contains")
	switch {
	case !c.query.Has("contains") && !own:
		return nil
	case c.query.Has("contains") && text == "" || len(text) > mostText:
		return problem("invalid", "contains must be 1 to %d bytes long", mostText)
	case ask.follow || ask.all || ask.wait > 0:
		return problem("invalid", "contains and event_time cannot be used with follow, wait or limit=all")
	case own && ask.search.since.IsZero() && ask.until.IsZero():
		return problem("invalid", "event_time requires since or until")
	}
	s := &ask.search
	s.on, s.text, s.until = true, logline.NewFinder(text), time.Now().Add(searchTime)
	if own {
		s.to, ask.until = ask.until, time.Time{}
	}
	return nil
}

// shortened is the beginning of a record, up to so many bytes; 0 is no limit. A character is not cut apart.
func shortened(data []byte, most int) []byte {
	if most == 0 || len(data) <= most {
		return data
	}
	for end := most; end > most-utf8.UTFMax && end > 0; end-- {
		if utf8.RuneStart(data[end]) {
			return data[:end]
		}
	}
	return data[:most]
}
