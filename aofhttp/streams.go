package aofhttp

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

const (
	listLimit = 100
	mostList  = 1000
	smallBody = 64 << 10 // the largest body that holds settings
)

// list answers with the streams that the caller may see, page by page.
func (c *call) list() error {
	limit, given, err := c.number("limit", 1)
	if err != nil {
		return err
	}
	if limit > mostList {
		p := problem("invalid", "limit must be at most %d; use after=NAME for the next page", mostList)
		p.Limit = mostList
		return p
	}
	if !given {
		limit = listLimit
	}
	prefix, after := c.query.Get("prefix"), c.query.Get("after")
	if c.query.Has("sort") {
		return c.listSorted(prefix, int(limit))
	}
	for _, name := range []string{"contains", "skip"} {
		if c.query.Has(name) {
			return problem("invalid", "%s requires sort; to page through a list by name, use after=NAME", name)
		}
	}
	page := streamsPage{Streams: []described{}}
	for name, info := range c.h.store.StreamsAfter(max(after, before(prefix))) {
		if !strings.HasPrefix(name, prefix) {
			if name > prefix {
				break
			}
			continue
		}
		if c.may(List, name) != nil {
			continue
		}
		if uint64(len(page.Streams)) == limit {
			page.Next = page.Streams[limit-1].Name
			break
		}
		page.Streams = append(page.Streams, describing(info))
	}
	return c.answer(http.StatusOK, &page)
}

// described is a stream as the command describes it, and what only clients ask for.
type described struct {
	wire.Stream
	Size int64    `json:"size"`           // bytes in hot files and packs, with what is in both counted once
	Rate *float64 `json:"rate,omitempty"` // records a second lately, in a sorted list

	// Trouble has what is wrong with the stream, the worst first, in a sorted list: the kinds of the findings that are about it.
	Trouble []string `json:"trouble,omitempty"`

	newest time.Time
}

func describing(i aof.StreamInfo) described {
	return described{Stream: wire.OfStream(i), Size: i.Size, newest: i.Newest}
}

// before is a name before all that begin with the prefix, and behind nearly all others.
func before(prefix string) string {
	if prefix == "" {
		return ""
	}
	return prefix[:len(prefix)-1]
}

// describe answers with a stream; its bounds are in headers as well, for HEAD.
func (c *call) describe() error {
	st, err := c.stream()
	if err != nil {
		return err
	}
	info := st.Info()
	h := c.w.Header()
	h.Set("Aof-First", strconv.FormatUint(uint64(info.Bounds.First), 10))
	h.Set("Aof-Durable", strconv.FormatUint(uint64(info.Bounds.Durable), 10))
	h.Set("Aof-Next", strconv.FormatUint(uint64(info.Bounds.Next), 10))
	retention, own := st.Retention()
	return c.answer(http.StatusOK, struct {
		described
		Limits wire.Limits `json:"limits"`
	}{describing(info), wire.OfLimits(retention, own)})
}

// create makes a stream, or finds it. Whoever may append to one or read it may find it.
func (c *call) create() error {
	alone, err := c.flag("new")
	if err != nil {
		return err
	}
	if lacks := c.may(Create, c.name); lacks != nil {
		st, missing := c.stream()
		if alone || missing != nil {
			return lacks
		}
		return c.answer(http.StatusOK, describing(st.Info()))
	}
	var ask struct {
		Metadata  []byte         `json:"metadata_base64"`
		Retention *wire.LimitsIn `json:"retention"`
	}
	if err := c.settings(&ask); err != nil {
		return err
	}
	if err := c.may(Create, c.name); err != nil { // the body may have taken long
		return err
	}
	o := aof.StreamOptions{Metadata: ask.Metadata}
	if ask.Retention != nil {
		r, err := retentionOf(ask.Retention)
		if err != nil {
			return err
		}
		o.Retention = &r
	}
	status := http.StatusCreated
	st, err := c.h.store.CreateStream(c.ctx(), c.name, &o)
	if errors.Is(err, aof.ErrExists) && !alone {
		status = http.StatusOK
		st, err = c.stream()
	}
	if err != nil {
		return err
	}
	return c.answer(status, describing(st.Info()))
}

// delete deletes a stream: with an id only the one that has it, and not a later one of its name.
func (c *call) delete() error {
	id, given, err := c.number("id", 1)
	if err != nil {
		return err
	}
	st, err := changedStream(c)
	if err != nil {
		return err
	}
	if has := st.Info().ID; given && uint64(has) != id {
		return problem("not-found", "stream %q now has the id %d, not %d", c.name, has, id)
	}
	if err := st.Delete(c.ctx()); err != nil {
		return err
	}
	c.head(http.StatusNoContent, "")
	return nil
}

// trim removes the records before a seq.
func (c *call) trim() error {
	var ask struct {
		Before aof.Seq `json:"before"`
		DryRun bool    `json:"dry_run"`
	}
	if err := c.settings(&ask); err != nil {
		return err
	}
	if ask.Before == 0 {
		return problem("invalid", `before is required: {"before":101} keeps record 101 and all later records`)
	}
	st, err := changedStream(c)
	if err != nil {
		return err
	}
	b := st.Bounds()
	if ask.Before > b.Next {
		p := problem("invalid", "record %d is in the future: the next record of the stream will be %d", ask.Before, b.Next)
		p.Next = b.Next
		return p
	}
	answer := struct {
		Stream  string  `json:"stream"`
		First   aof.Seq `json:"first"`   // the oldest record behind the trim
		Records uint64  `json:"records"` // that go
		DryRun  bool    `json:"dry_run,omitempty"`
	}{c.name, max(ask.Before, b.First), uint64(max(ask.Before, b.First) - b.First), ask.DryRun}
	if !ask.DryRun {
		if err := st.TrimBefore(c.ctx(), ask.Before); err != nil {
			return err
		}
	}
	return c.answer(http.StatusOK, &answer)
}

func (c *call) showRetention() error {
	st, err := c.stream()
	if err != nil {
		return err
	}
	r, own := st.Retention()
	return c.answer(http.StatusOK, wire.OfLimits(r, own))
}

// setRetention gives a stream its own limits, or with DELETE those of the store.
func (c *call) setRetention() error {
	var limits *aof.Retention
	if c.r.Method == http.MethodPut {
		var ask wire.LimitsIn
		if err := c.settings(&ask); err != nil {
			return err
		}
		r, err := retentionOf(&ask)
		if err != nil {
			return err
		}
		limits = &r
	}
	st, err := changedStream(c)
	if err != nil {
		return err
	}
	if err := st.SetRetention(c.ctx(), limits); err != nil {
		return err
	}
	r, own := st.Retention()
	return c.answer(http.StatusOK, wire.OfLimits(r, own))
}

// retentionOf reads limits from a request.
func retentionOf(l *wire.LimitsIn) (aof.Retention, error) {
	r, err := l.Retention()
	if err != nil {
		return r, problem("invalid", "%v", err)
	}
	return r, nil
}

// settings reads a small body of JSON; none leaves v as it is.
func (c *call) settings(v any) error {
	c.readBy(time.Now().Add(quiet))
	b, err := io.ReadAll(io.LimitReader(c.r.Body, smallBody+1))
	if err != nil {
		return c.cutOff(err)
	}
	c.readBy(time.Time{})
	if err := c.due(); err != nil {
		return err
	}
	if len(b) > smallBody {
		return limited(smallBody, "the body of this request must not exceed %d bytes", smallBody)
	}
	if len(bytes.TrimSpace(b)) == 0 {
		return nil
	}
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	if err := dec.Decode(v); err != nil {
		return problem("invalid", "the body is not valid JSON for this route: %v", err)
	}
	return behindJSON(dec)
}
