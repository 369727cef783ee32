package aofhttp

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aof2/aof"
)

// mostSorted is how many streams a store may have for its list to be sorted by anything but their names.
const mostSorted = 100_000

// census is how far the streams were at two earlier moments, so that a list says how fast they grow. It is taken when somebody asks for a sorted
// list; nothing is counted while nobody does.
type census struct {
	mu           sync.Mutex
	old, younger count
}

// count is the next seq of each stream at a moment, by the stream's id.
type count struct {
	at   time.Time
	next map[uint32]aof.Seq
}

const (
	countEvery = 5 * time.Second // more often, the rates would jump
	countStays = time.Minute     // what is older says nothing of now
	countLeast = time.Second / 2 // two looks at nearly the same moment tell no rate
)

// take adds how far the streams are, and returns with what to compare that: a count without a time if there is nothing.
func (s *census) take(now count) count {
	s.mu.Lock()
	defer s.mu.Unlock()
	base := s.old
	if now.at.Sub(base.at) > countStays {
		base = s.younger
	}
	if now.at.Sub(s.younger.at) >= countEvery {
		s.old, s.younger = s.younger, now
	}
	if age := now.at.Sub(base.at); age > countStays || age < countLeast {
		return count{}
	}
	return base
}

// orders are what a list can be sorted by, the highest first.
var orders = map[string]func(a, b *described) int{
	"name":    func(a, b *described) int { return strings.Compare(b.Name, a.Name) },
	"size":    func(a, b *described) int { return cmp.Compare(a.Size, b.Size) },
	"records": func(a, b *described) int { return cmp.Compare(a.Records, b.Records) },
	"newest":  func(a, b *described) int { return a.newest.Compare(b.newest) },
	"rate":    byRate,
	"trouble": func(a, b *described) int {
		return cmp.Or(cmp.Compare(badness(a.Trouble), badness(b.Trouble)), byRate(a, b))
	},
}

func byRate(a, b *described) int {
	if a.Rate == nil || b.Rate == nil {
		return 0
	}
	return cmp.Compare(*a.Rate, *b.Rate)
}

// listSorted answers with a part of the streams in another order than that of their names.
func (c *call) listSorted(prefix string, limit int) error {
	order, known := orders[c.query.Get("sort")]
	if !known {
		return problem("invalid", "sort must be trouble, rate, size, records, newest or name, not %.40q", c.query.Get("sort"))
	}
	if c.query.Has("after") {
		return problem("invalid", "to page through a sorted list, use skip=NUMBER instead of after")
	}
	skip, _, err := c.number("skip", 0)
	if err != nil {
		return err
	}
	if n := c.h.store.Stats().Streams; n > mostSorted {
		p := problem("too-large", "%d streams are too many to sort; omit sort, and filter by prefix", n)
		p.Limit = mostSorted
		return p
	}
	text := strings.ToLower(c.query.Get("contains"))
	now := count{at: time.Now(), next: map[uint32]aof.Seq{}}
	found, wrong, troubled := []described{}, c.troubled(), 0
	for name, info := range c.h.store.Streams() {
		now.next[info.ID] = info.Bounds.Next
		if strings.HasPrefix(name, prefix) && strings.Contains(strings.ToLower(name), text) && c.may(List, name) == nil {
			d := describing(info)
			if d.Trouble = wrong[name]; len(d.Trouble) > 0 {
				troubled++
			}
			found = append(found, d)
		}
	}
	if before := c.h.census.take(now); !before.at.IsZero() {
		seconds := now.at.Sub(before.at).Seconds()
		for i := range found {
			next, rate := found[i].Next, 0.0
			if was, there := before.next[found[i].ID]; there {
				rate = float64(next-was) / seconds
			} else {
				rate = float64(next-1) / seconds // it is new
			}
			found[i].Rate = &rate
		}
	}
	slices.SortFunc(found, func(a, b described) int {
		return cmp.Or(order(&b, &a), b.newest.Compare(a.newest), strings.Compare(a.Name, b.Name))
	})
	page := streamsPage{Streams: []described{}, Total: len(found), Troubled: troubled}
	if from := min(int(min(skip, mostSorted)), len(found)); from < len(found) {
		page.Streams = found[from:min(from+limit, len(found))]
	}
	return c.answer(http.StatusOK, &page)
}
