package aofhttp

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/checkup"
)

// pulses are what each stream brought lately: who fills the disk, and who has gone silent. A stream is looked at once a minute, and forgotten when it had
// no records for an hour.
type pulses struct {
	mu sync.Mutex
	by map[uint32]*pulse // by the id of the stream

	before []uint32 // streams that were steady when the last program ended; nil once these have been looked at
}

// pulse is that of one stream.
type pulse struct {
	name        string
	first, next aof.Seq // its bounds, a minute ago
	size        int64   // and its size
	each        float32 // bytes of a record lately
	now         float32 // bytes in the last minute
	usual       float32 // in a minute of the hour before that
	calm        float32 // usual before the stream began to surge
	age         uint16  // minutes that usual was told from, up to 60
	loud        uint16  // minutes for which it surges
	steady      uint16  // minutes in a row with records, before it was quiet
	quiet       uint16  // minutes without any since
	seen        bool
}

const (
	pulseEvery  = time.Minute
	steadyFor   = 60      // minutes with records make a stream one that always has some
	silentAfter = 10      // minutes without any
	hiccup      = 1       // that is no silence: a record a minute may come a moment late
	forgetAfter = 24 * 60 // a stream that was steady, and 60 any other
	usualAfter  = 5       // minutes tell what is usual
	surges      = 10      // times the usual are worth a word
	much        = 1 << 20 // bytes in a minute are, at least
)

// look is called once a minute.
func (p *pulses) look(s *aof.Store) {
	many := s.Stats().Streams > mostSorted
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.by == nil || many {
		p.by = map[uint32]*pulse{}
	}
	if many {
		return
	}
	slices.Sort(p.before)
	for name, info := range s.Streams() {
		one := p.by[info.ID]
		if one == nil {
			_, was := slices.BinarySearch(p.before, info.ID)
			quiet := max(0, time.Since(info.Newest))
			if !was && quiet > pulseEvery {
				continue // or each stream that there is would be kept
			}
			one = &pulse{name: strings.Clone(name), first: info.Bounds.First, next: info.Bounds.Next, size: info.Size, steady: 1, seen: true}
			if was {
				one.steady, one.quiet = steadyFor, uint16(min(quiet/pulseEvery, forgetAfter+1))
			}
			p.by[info.ID] = one
			continue
		}
		one.beat(&info)
	}
	p.before = nil
	for id, one := range p.by {
		if !one.seen || one.quiet > forgetAfter || one.quiet > steadyFor && one.steady < steadyFor {
			delete(p.by, id)
		}
		one.seen = false
	}
}

// steady returns the streams that always have records, for the next program.
func (p *pulses) steady() (ids []uint32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, one := range p.by {
		if one.steady >= steadyFor {
			ids = append(ids, id)
		}
	}
	return append(ids, p.before...)
}

// beat notes how far the stream is a minute later.
func (p *pulse) beat(info *aof.StreamInfo) {
	if p.age > 0 {
		p.usual += (p.now - p.usual) / float32(p.age)
	}
	records := float32(info.Bounds.Next - p.next)
	if records > 0 && info.Size > p.size && info.Bounds.First == p.first { // else trimming hides what came
		p.each = float32(info.Size-p.size) / records
	}
	p.now, p.first, p.next, p.size, p.seen = records*p.each, info.Bounds.First, info.Bounds.Next, info.Size, true
	if p.loud == 0 || p.loud == steadyFor { // what goes on for an hour is usual
		p.calm, p.loud = p.usual, 0
	}
	if p.loud++; p.age < usualAfter || p.calm == 0 || p.now < surges*p.calm {
		p.loud = 0
	}
	p.age = min(p.age+1, 60)
	switch {
	case records == 0:
		p.quiet++
	case p.quiet > hiccup:
		p.quiet, p.steady = 0, 1
	default:
		p.quiet, p.steady = 0, min(p.steady+p.quiet+1, steadyFor)
	}
}

// tell adds to a state which streams are silent, and which one brings much more than usual, or most.
func (p *pulses) tell(s *checkup.State) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var most *pulse
	for _, one := range p.by {
		if one.steady >= steadyFor && one.quiet >= silentAfter {
			s.Silent = append(s.Silent, checkup.Silence{Stream: one.name, For: time.Duration(one.quiet) * pulseEvery})
		}
		if one.now >= much && (most == nil || cmp.Or(cmp.Compare(min(one.loud, 1), min(most.loud, 1)), cmp.Compare(one.now, most.now)) > 0) {
			most = one
		}
	}
	if most != nil {
		if s.Surge = (checkup.Surge{Stream: most.name, Bytes: int64(most.now)}); most.loud > 0 {
			s.Surge.Times = float64(most.now / most.calm)
		}
	}
	slices.SortFunc(s.Silent, func(a, b checkup.Silence) int {
		return cmp.Or(cmp.Compare(b.For, a.For), strings.Compare(a.Stream, b.Stream))
	})
}
