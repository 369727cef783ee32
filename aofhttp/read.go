package aofhttp

import (
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// What a page holds at most, and at least one record.
const (
	pageRecords = 1000
	pageBytes   = 4 << 20
	pageReads   = 1 << 30 // bytes of records of which it has only the beginnings
)

// longestWait is less than the minute after which most proxies give up.
const longestWait = 50 * time.Second

var (
	readParams = []string{
		"from", "keep_going", "last", "since", "after", "to", "until", "limit", "wait", "follow", "contains",
		"event_time", "cut", "in_bucket", "type",
	}
	readAllParams = []string{
		"prefix", "names", "keep_going", "last", "since", "after", "until", "limit", "wait", "follow", "contains",
		"event_time", "cut", "in_bucket", "type",
	}
)

// readAsk is what a read asks for.
type readAsk struct {
	aof.ReaderOptions
	until  time.Time
	limit  uint64        // 0 is that of a page
	all    bool          // up to the newest record
	behind bool          // begin with the next record
	among  aof.Position  // begin behind it, where several streams are read
	wait   time.Duration // for the first record
	follow bool
	form   form
	types  aof.TypeSet
	search search // which records of a page
	cut    int    // 0 sends whole records

	keepGoing bool // leave out what is damaged
}

// read answers with records: a page, all there are, or those to come as well.
func (c *call) read() error {
	ask, err := c.askRead()
	if err != nil {
		return err
	}
	st, err := c.stream()
	if err != nil {
		return err
	}
	if ask.InBucket {
		if _, err := st.InBucket(c.ctx()); err != nil { // the first call of a life asks the bucket
			return err
		}
	}
	return c.readFrom(oneStream{st, ask.keepGoing, ask.InBucket, ask.sieve()}, &ask)
}

func (c *call) readFrom(from shelf, ask *readAsk) error {
	if err := from.check(ask); err != nil {
		return err
	}
	switch {
	case ask.follow && (ask.form != formItems || !from.hasEnd(ask)): // a reader that waits for nothing needs no place among the followers
		return c.follow(from, ask)
	case ask.follow, ask.all:
		return c.scan(from, ask)
	}
	return c.page(from, ask)
}

// page answers with what is there, up to a limit.
func (c *call) page(from shelf, ask *readAsk) error {
	p := &printer{form: ask.form, until: ask.until, limit: ask.limit}
	if p.limit == 0 {
		p.limit = pageRecords
	}
	p.in = &c.Answers
	defer p.keep()
	defer p.leave()
	cursor, err := c.fillPage(from, ask, p)
	if err == nil && p.records == 0 && ask.wait > 0 && !p.tired {
		p.leave()
		if err = c.await(from, ask, &cursor); err == nil {
			if ask.typed() {
				ask.goOnAt(cursor)
			}
			cursor, err = c.fillPage(from, ask, p)
		}
	}
	if err != nil && p.records == 0 {
		return err
	}
	if p.large == nil {
		p.leave()
	}
	h := c.w.Header()
	h.Set("Aof-Cursor", cursor.String())
	if p.records == 0 && ask.wait > 0 {
		c.head(http.StatusNoContent, "")
		return nil
	}
	if ask.search.on || ask.typed() {
		h.Set("Aof-Searched", cursor.searched())
	}
	if ask.form == formRecords && p.records > 0 {
		h.Set("Aof-First-Seq", strconv.FormatUint(uint64(p.first), 10))
	}
	if ask.form == formItems {
		p.data = wire.AppendItem(p.data, wire.ItemEnd, nil)
	}
	h.Set("Content-Disposition", "attachment")
	return c.sendPage(ask.form.contentType(), &p.text)
}

// fillPage reads what is there, and returns where to go on.
func (c *call) fillPage(from shelf, ask *readAsk, p *printer) (spot, error) {
	r, err := from.open(c.ctx(), ask, true)
	if err != nil {
		return spot{}, err
	}
	p.from = r
	behind := r.spot() // the last record that was looked at
	if ask.typed() {
		within := &timedSource{source: r, began: behind}
		defer within.stop()
		r = within
	}
	for seen := 0; p.records < p.limit; {
		rec, err := r.Next(c.ctx())
		if p.tired = err == errTired; p.tired || errors.Is(err, io.EOF) {
			break
		}
		if err != nil && p.records == 0 {
			return behind, err
		}
		if err != nil || p.isLater(&rec) {
			return behind, nil // the next page begins with this record, or with the error
		}
		if ask.search.passes(&rec) {
			if behind = r.spot(); ask.search.isOver() {
				break
			}
			continue
		}
		whole := len(rec.Data)
		rec.Data = shortened(rec.Data, ask.cut)
		if seen += whole; p.records > 0 && (len(p.data)+len(rec.Data) > pageBytes || seen > pageReads) {
			return behind, nil
		}
		length := p.length(&rec)
		large := length > pageBytes
		if large {
			length = besides
		}
		need := len(p.data) + length + wire.MostLabels(&rec) + aof.MaxStreamName*wire.MostEscaped
		if p.records > 0 && need > cap(p.data) && p.in.IsScarce() {
			return behind, nil
		}
		if err := p.grow(need); err != nil {
			return behind, err // which ends a page that has records
		}
		behind = r.spot()
		if p.print(&rec, &behind, whole, large); large {
			return behind, nil
		}
	}
	return r.spot(), nil
}

// isLater reports whether a record is behind the time that was asked for.
func (p *printer) isLater(r *aof.Record) bool { return !p.until.IsZero() && r.Time.After(p.until) }

// await waits for the record behind the cursor. It moves the cursor over records of other types.
func (c *call) await(from shelf, ask *readAsk, at *spot) error {
	leave, err := c.live()
	if err != nil {
		return err
	}
	defer leave()
	r, err := from.after(c.ctx(), *at, false)
	if err != nil {
		return err
	}
	defer r.leave()
	patience := time.NewTimer(ask.wait)
	defer patience.Stop()
	tick := c.h.recheck()
	defer tick.Stop()
	for {
		_, err := r.TryNext()
		var block *aof.WouldBlockError
		if err == nil {
			return c.still()
		}
		if !errors.As(err, &block) {
			return err
		}
		*at = r.spot()
		if came, err := c.awaits(block.Ready(), patience.C, tick); !came {
			return err
		}
	}
}

// zipperBytes is what a gzip.Writer takes.
const zipperBytes = 1 << 20

// sendPage sends a page, compressed if that was asked for, is worth it, and there is memory for it.
func (c *call) sendPage(contentType string, t *text) error {
	h := c.w.Header()
	h["Vary"] = []string{"Accept, Accept-Encoding"}
	zips := len(t.data)+len(t.large) >= 1<<10 && accepts(c.r.Header.Get("Accept-Encoding"), "gzip") && c.Answers.Hold(zipperBytes) == nil
	switch {
	case zips:
		h.Set("Content-Encoding", "gzip")
	case t.large == nil:
		return c.send(http.StatusOK, contentType, t.data)
	default:
		var length counter
		_ = t.writeTo(&length) // which takes everything
		h.Set("Content-Length", strconv.FormatInt(int64(length), 10))
	}
	c.head(http.StatusOK, contentType)
	if c.r.Method == http.MethodHead {
		return nil
	}
	if !zips {
		_ = t.writeTo(delivery{c, chunkBytes}) // the client may have gone, and can ask for the page again
		return nil
	}
	z := zippers.Get().(*gzip.Writer)
	defer zippers.Put(z)
	if z.Reset(delivery{c, chunkBytes}); t.writeTo(z) == nil {
		_ = z.Close()
	}
	return nil
}

// counter counts what is written to it.
type counter int64

// Write implements io.Writer.
func (n *counter) Write(b []byte) (int, error) {
	*n += counter(len(b))
	return len(b), nil
}

var zippers = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

// accepts reports whether a list such as "gzip, br;q=0" has a word that is not refused there.
func accepts(header, word string) bool {
	for item := range strings.SplitSeq(header, ",") {
		name, q, _ := strings.Cut(item, ";")
		if strings.EqualFold(strings.TrimSpace(name), word) {
			q = strings.ReplaceAll(q, " ", "")
			return q != "q=0" && q != "q=0.0"
		}
	}
	return false
}

// record answers with the bytes of one record.
func (c *call) record() error {
	st, err := c.stream()
	if err != nil {
		return err
	}
	if b := st.Bounds(); c.seq > b.Durable {
		p := problem("not-found", "there is no record %d: the newest that can be read is %d", c.seq, b.Durable)
		p.Next = b.Next
		return p
	}
	r, err := st.Reader(aof.ReaderOptions{From: c.seq, To: c.seq})
	if err != nil {
		return err
	}
	defer r.Close()
	rec, err := r.Next(c.ctx())
	if err != nil {
		return err
	}
	h := c.w.Header()
	h.Set("Aof-Time", rec.Time.UTC().Format(time.RFC3339Nano))
	if !rec.EventTime.IsZero() {
		h.Set("Aof-Event-Time", rec.EventTime.UTC().Format(time.RFC3339Nano))
	}
	setLabels(h, &rec)
	h.Set("Aof-Cursor", r.Cursor().String())
	h.Set("Content-Disposition", "attachment")
	return c.send(http.StatusOK, "application/octet-stream", rec.Data)
}

// form is how records are written.
type form uint8

const (
	formLines   form = iota // JSON, one record in a line
	formRecords             // each behind its length
	formEvents              // Server-Sent Events
	formItems               // of package wire
)

func (f form) contentType() string {
	return [...]string{typeLines, typeRecords, "text/event-stream", wire.TypeItems}[f]
}

// askRead reads the parameters.
func (c *call) askRead() (ask readAsk, err error) {
	accept := c.r.Header.Get("Accept")
	switch {
	case accepts(accept, "text/event-stream") && accepts(accept, typeLines):
		// A generated client names all forms, and would wait for the end of an event stream.
	case accepts(accept, "text/event-stream"):
		ask.form, ask.follow = formEvents, true
	case accepts(accept, typeRecords):
		ask.form = formRecords
	case accepts(accept, wire.TypeItems):
		ask.form = formItems
	}
	if err := c.askBegin(&ask); err != nil {
		return ask, err
	}
	ask.types = aof.Types(c.query["type"]...)
	if err := ask.types.Check(); err != nil {
		return ask, err
	}
	if ask.keepGoing, err = c.flag("keep_going"); err != nil {
		return ask, err
	}
	if ask.InBucket, err = c.flag("in_bucket"); ask.InBucket {
		err = c.h.needBucket("in_bucket")
	}
	if err != nil {
		return ask, err
	}
	to, _, err := c.number("to", 1)
	if err != nil {
		return ask, err
	}
	if ask.To = aof.Seq(to); to != 0 && ask.To < ask.From {
		return ask, problem("invalid", "to=%d is before from=%d", to, ask.From)
	}
	if ask.until, _, err = c.moment("until"); err != nil {
		return ask, err
	}
	if ask.all = strings.EqualFold(c.query.Get("limit"), "all"); !ask.all {
		if ask.limit, _, err = c.number("limit", 1); err != nil {
			return ask, err
		}
	}
	if c.query.Has("follow") {
		if ask.follow, err = c.flag("follow"); err != nil {
			return ask, err
		}
	}
	if ask.wait, err = askWait(c, 0); err != nil {
		return ask, err
	}
	if c.query.Has("wait") && (ask.follow || ask.all) {
		return ask, problem("invalid", "wait cannot be used with follow or limit=all")
	}
	return ask, c.askPart(&ask)
}

// askWait reads how long a request may wait. Without the parameter, that is usual.
func askWait(c *call, usual time.Duration) (wait time.Duration, err error) {
	if !c.query.Has("wait") {
		return usual, nil
	}
	value := c.query.Get("wait")
	if seconds, err := strconv.ParseUint(value, 10, 16); err == nil {
		wait = time.Duration(seconds) * time.Second
	} else if wait, err = time.ParseDuration(value); err != nil || wait < 0 {
		return 0, problem("invalid", "wait must be a duration such as 20s, not %.40q", value)
	}
	if wait > longestWait {
		return 0, problem("invalid", "wait must be at most %s, to stay within proxy timeouts; poll again instead",
			longestWait)
	}
	return wait, nil
}

// askBegin reads where to begin.
func (c *call) askBegin(ask *readAsk) error {
	var given []string
	from, is, err := c.number("from", 1)
	if err != nil {
		return err
	}
	if ask.From = aof.Seq(from); is {
		given = append(given, "from")
	}
	if ask.Last, is, err = c.number("last", 0); err != nil {
		return err
	} else if is {
		given = append(given, "last")
		ask.behind = ask.Last == 0
	}
	own, err := c.flag("event_time")
	if err != nil {
		return err
	}
	if ask.FromTime, is, err = c.moment("since"); err != nil {
		return err
	} else if is && own { // it chooses records, and does not say where to begin
		ask.search.since = ask.FromTime
	} else if is {
		given = append(given, "since")
	}
	after, name := c.query.Get("after"), "after"
	if after == "" && c.query.Has("after") {
		return problem("invalid", "after is empty: omit it to start at the oldest record")
	}
	if id := c.r.Header.Get("Last-Event-ID"); id != "" { // a browser that comes back sends the address of the beginning too
		after, name, given = id, "the header Last-Event-ID", nil
		ask.ReaderOptions, ask.behind = aof.ReaderOptions{}, false
	}
	if after != "" {
		given = append(given, name)
		if err := c.askAfter(ask, name, after); err != nil {
			return err
		}
	}
	if len(given) > 1 {
		return problem("invalid", "%s cannot be used together", strings.Join(given, " and "))
	}
	switch {
	case !own || ask.FromTime.IsZero():
	case len(given) > 0:
		ask.FromTime = time.Time{}
	default:
		ask.FromTime = ask.FromTime.Add(-ownLate)
	}
	return nil
}
