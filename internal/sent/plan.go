package sent

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/aof2/aof"
)

// This file decides what becomes of a Load. It has no I/O and no lock.

// mostGaps is how many gaps a branch keeps.
const mostGaps = 8

// MostBranches is how many histories of one stream a server takes.
const MostBranches = 100

// behindf is the refusal of a load that does not follow what the server has.
func behindf(format string, args ...any) error {
	return fmt.Errorf("%w: %s; nothing was appended", aof.ErrMismatch, fmt.Sprintf(format, args...))
}

func (g *Greeting) check() error {
	if len(g.Name) > aof.MaxStreamName || strings.ContainsFunc(g.Name, unicode.IsControl) {
		return invalidf("a sender's name can have at most %d bytes, and no control characters", aof.MaxStreamName)
	}
	return nil
}

// check refuses a load that contradicts itself, or the number of its records.
func (l *Load) check(records int) error {
	if len(l.Streams) == 0 || len(l.Parts)%2 != 0 {
		return invalidf("the request needs a stream, and two numbers for each part")
	}
	counts := make([]int, len(l.Streams))
	for i := 0; i < len(l.Parts); i += 2 {
		stream, n := l.Parts[i], l.Parts[i+1]
		if stream < 0 || stream >= len(counts) || n <= 0 || n > records {
			return invalidf("part %d of the request has no stream, or does not have %d records", i/2+1, n)
		}
		counts[stream], records = counts[stream]+n, records-n
	}
	if records != 0 {
		return invalidf("%d records of the request belong to no part", records)
	}
	named := map[Asked]bool{}
	for i := range l.Streams {
		p := &l.Streams[i]
		if n, ok := p.records(); !ok || n != uint64(counts[i]) || len(p.Via) > MostVia {
			return invalidf("the spans of stream %.300q do not describe its %d records", p.Name, counts[i])
		}
		key := Asked{Stream: p.Stream, Name: p.Name}
		if named[key] {
			return invalidf("the request names stream %.300q twice", p.Name)
		}
		named[key] = true
	}
	return l.Greeting.check()
}

// records returns the number of records in the spans, and whether the seqs of the piece rise.
func (p *Piece) records() (n uint64, ok bool) {
	last := p.After.Seq
	for _, s := range p.Spans {
		if s.First <= last || s.Last.Seq < s.First || s.Last.Seq > math.MaxInt64 {
			return 0, false
		}
		n, last = n+uint64(s.Last.Seq-s.First)+1, s.Last.Seq
	}
	if p.Lacks == 0 {
		return n, n > 0
	}
	return n, p.Lacks > last && p.Lacks <= math.MaxInt64 && (n > 0 || !p.Fork)
}

// follow returns a branch as it is with a piece, and the lives that change. The entry stays as it is.
func (e *entry) follow(p *Piece, now time.Time) (*history, []Span, error) {
	b, err := e.branchFor(p, now)
	if err != nil {
		return nil, nil, err
	}
	var lives []Span
	last := p.After.Seq
	for _, s := range p.Spans {
		b.lack(last+1, s.First-1, now)
		b.Head, last = s.Last, s.Last.Seq
		if n := len(lives) - 1; n >= 0 && lives[n].Last.Life == s.Last.Life {
			lives[n].Last = s.Last
			continue
		}
		if had, known := e.lives[s.Last.Life]; known && had.Last.Seq >= s.First {
			return nil, nil, behindf("the server already has record %d of the stream for %q", s.First, p.Name)
		} else if known {
			s.First = had.First
		}
		lives = append(lives, s)
	}
	b.lack(last+1, p.Lacks, now)
	return b, lives, nil
}

// branchFor returns a copy of the branch that a piece continues, or the branch that it begins.
func (e *entry) branchFor(p *Piece, now time.Time) (*history, error) {
	for _, b := range e.branches {
		if b.Head == p.After {
			next := *b
			next.Gaps, next.Via = slices.Clone(b.Gaps), slices.Clone(b.Via)
			return &next, nil
		}
	}
	first := p.After == Mark{}
	switch {
	case len(e.branches) == 0 && first:
		return &history{}, nil
	case !p.Fork || !first && e.lives[p.After.Life].Last.Seq < p.After.Seq:
		return nil, behindf("the server's records for %q do not end with record %d", p.Name, p.After.Seq)
	case len(e.branches) >= MostBranches:
		return nil, invalidf("the server has reached its limit of %d diverged histories for %q", MostBranches, p.Name)
	}
	suffix := fmt.Sprintf("@%08x", p.Spans[0].Last.Life)
	if slices.ContainsFunc(e.branches, func(b *history) bool { return b.Suffix == suffix }) {
		suffix += fmt.Sprintf("-%d", p.Spans[0].First) // two copies have parted from the same life
	}
	return &history{Branch: Branch{Suffix: suffix, After: p.After.Seq}, Began: now}, nil
}

// lack notes a gap, unless its range is empty. A gap that touches the newest one extends it.
func (b *Branch) lack(first, last aof.Seq, now time.Time) {
	n := len(b.Gaps) - 1
	switch {
	case last < first:
	case n >= 0 && b.Gaps[n].First <= first && first <= b.Gaps[n].Last+1:
		if last > b.Gaps[n].Last {
			b.Gaps[n].Last, b.Gaps[n].Time = last, now
		}
	default:
		b.Gaps = append(b.Gaps[max(0, n+2-mostGaps):], Range{first, last, now})
	}
}

// parts returns the parts of the commit for a load that has passed its check. names has the target of each piece.
func (l *Load) parts(names []string, records []aof.Entry) []aof.Part {
	parts := make([]aof.Part, 0, len(l.Parts)/2)
	for i := 0; i < len(l.Parts); i += 2 {
		n := l.Parts[i+1]
		parts, records = append(parts, aof.Part{Stream: names[l.Parts[i]], Records: records[:n]}), records[n:]
	}
	return parts
}

// Records returns how many records the parts name, and at most as many as fit into so many bytes of items.
func (l *Load) Records(bytes int) (n int) {
	const least = 5 // the head of an item
	for i := 1; i < len(l.Parts); i += 2 {
		n = min(n+max(0, min(l.Parts[i], bytes)), bytes/least)
	}
	return n
}
