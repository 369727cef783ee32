package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/aof2/aof"
)

// Each record of a commit says how many records the commit has. So the records that are left show that a commit is not
// whole. Only the commits between the neighbours of damaged records are looked at.

// mostBroken is how many commits are named.
const mostBroken = 1000

// brokenCommit is a commit that lacks records.
type brokenCommit struct {
	Place   uint64       `json:"place"`
	Time    time.Time    `json:"time"`
	Records int          `json:"records"`
	Lacks   int          `json:"lacks"`
	Left    []commitPart `json:"left"`
}

// commitPart is records of a commit that can be read.
type commitPart struct {
	Stream string  `json:"stream"`
	First  aof.Seq `json:"first"`
	Last   aof.Seq `json:"last"`
}

// add counts a record of the commit that was read.
func (c *brokenCommit) add(rec *aof.StreamRecord) {
	c.Lacks--
	if n := len(c.Left) - 1; n >= 0 && c.Left[n].Stream == rec.Stream && c.Left[n].Last+1 == rec.Seq {
		c.Left[n].Last++
		return
	}
	c.Left = append(c.Left, commitPart{rec.Stream, rec.Seq, rec.Seq})
}

func (c *brokenCommit) String() string {
	const mostParts = 4
	var left []string
	for _, p := range c.Left[:min(len(c.Left), mostParts)] {
		left = append(left, "stream "+quoteName(p.Stream)+", "+seqRange(p.First, p.Last))
	}
	if more := len(c.Left) - mostParts; more > 0 {
		left = append(left, plural(more, "more part"))
	}
	return fmt.Sprintf("the commit of %s lacks %d of its %s; remaining: %s", c.Time.Format(time.RFC3339Nano), c.Lacks,
		plural(c.Records, "record"), strings.Join(left, "; "))
}

// placeSpan is the places after one place, up to another.
type placeSpan struct{ after, to uint64 }

// brokenCommits returns the commits that lack records where damaged records were. With bucket, it reads the bucket too.
func brokenCommits(ctx context.Context, v *aof.View, damage []aof.Damage, bucket bool) ([]brokenCommit, error) {
	var spans []placeSpan
	for _, d := range damage {
		if s, lost := spanAround(ctx, v, d, bucket); lost {
			spans = append(spans, s)
		}
	}
	slices.SortFunc(spans, func(a, b placeSpan) int { return cmp.Compare(a.after, b.after) })
	var broken []brokenCommit
	for len(spans) > 0 && len(broken) < mostBroken {
		s := spans[0]
		for ; len(spans) > 0 && spans[0].after <= s.to; spans = spans[1:] {
			s.to = max(s.to, spans[0].to)
		}
		var err error
		if broken, err = appendBroken(ctx, broken, v, s, bucket); err != nil {
			return broken, fmt.Errorf("find the commits of the damaged records: %w", err)
		}
	}
	return broken, nil
}

// spanAround returns places that cover the commits of damaged records. lost is false if another copy has the records.
func spanAround(ctx context.Context, v *aof.View, d aof.Damage, bucket bool) (s placeSpan, lost bool) {
	info, err := v.Stream(d.Stream)
	if err != nil || d.First == 0 {
		return s, false
	}
	r, err := v.Reader(d.Stream, aof.ReaderOptions{From: max(d.First-1, info.Bounds.First), LocalOnly: !bucket})
	if err != nil {
		return s, false
	}
	defer func() { _ = r.Close() }() // which never fails
	for s.to = v.End().Place; ; {
		rec, err := r.Next(ctx)
		switch first := r.Place() - uint64(rec.Commit.Index); {
		case errors.Is(err, aof.ErrCorrupt):
			lost = true
		case err != nil:
			return s, lost
		case rec.Seq > d.Last:
			s.to = first + uint64(rec.Commit.Records)
			return s, lost
		case !lost:
			s.after = max(first, 1) - 1
		}
	}
}

// appendBroken appends the commits in a span that lack records.
func appendBroken(
	ctx context.Context, broken []brokenCommit, v *aof.View, s placeSpan, bucket bool,
) ([]brokenCommit, error) {
	after := aof.Position{Store: v.End().Store, Place: s.after}
	r, err := v.StoreReader(ctx, aof.StoreReaderOptions{After: after, KeepGoing: true, LocalOnly: !bucket})
	if err != nil {
		return broken, err
	}
	defer func() { _ = r.Close() }() // which never fails
	for c := (brokenCommit{}); len(broken) < mostBroken; {
		rec, err := r.Next(ctx)
		if errors.Is(err, aof.ErrNotLocal) { // a commit lies in one pack, so whole commits are left out
			continue
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return broken, err
		}
		if ref := rec.Commit; ref.Place != c.Place || ref.Records == 0 {
			if c.Lacks > 0 {
				broken = append(broken, c)
			}
			if err != nil || rec.Place-uint64(ref.Index) >= s.to {
				break
			}
			c = brokenCommit{Place: ref.Place, Time: rec.Time.UTC(), Records: ref.Records, Lacks: ref.Records}
		}
		if c.Records > 0 {
			c.add(&rec)
		}
	}
	return broken, nil
}
