package journal

import (
	"sync"

	"github.com/aof2/aof/internal/mark"
)

// Order is how far the records of all streams are durable, in the order in which they were accepted. Its mutex is held
// while a round is published, so a holder of the mutex sees all records of a round or none.
type Order struct {
	*core

	publishing sync.Mutex

	placed uint64 // the last place up to which all records can be read
	began  uint64 // placed when this life began
	told   []*Lane
	count  uint64    // lanes ever added to told, which is a ring
	news   int       // how many News are open
	tail   mark.Mark // follows placed, and ends when the journal ends
}

// mostTold is how many lanes with new records are remembered. A reader that is further behind checks all lanes.
const mostTold = 4096

// News tells a reader of many streams which of them have new durable records, so that it need not check them all after
// each round. The cost of a round does not depend on the number of readers.
type News struct {
	o      *Order
	count  uint64
	placed uint64
}

// Follow returns the news from here on. Close ends them.
func (o *Order) Follow() *News {
	o.publishing.Lock()
	defer o.publishing.Unlock()
	if o.news++; o.told == nil {
		o.told = make([]*Lane, mostTold)
	}
	return &News{o, o.count, o.placed}
}

// Close ends the news.
func (n *News) Close() {
	n.o.publishing.Lock()
	defer n.o.publishing.Unlock()
	if n.o.news--; n.o.news == 0 {
		n.o.told = nil // lanes of deleted streams are not held on to
	}
}

// Look returns the lanes that got durable records since the last call, and the place up to which all records are
// durable.
func (n *News) Look() (lanes map[*Lane]struct{}, placed uint64) {
	o := n.o
	o.publishing.Lock()
	defer o.publishing.Unlock()
	before := *n
	n.count, n.placed = o.count, o.placed
	if n.count == before.count {
		return nil, n.placed
	}
	lanes = map[*Lane]struct{}{}
	if n.count-before.count <= mostTold {
		for i := before.count; i < n.count; i++ {
			lanes[o.told[i%mostTold]] = struct{}{}
		}
		return lanes, n.placed
	}
	for _, l := range o.allLanes() {
		if l.placed.Load() > before.placed {
			lanes[l] = struct{}{}
		}
	}
	return lanes, n.placed
}

// Ends returns the last durable record of each stream, and a place up to which these ends cover all records. With
// ofOneMoment, no round is published during the call.
func (o *Order) Ends(ofOneMoment bool) (ends map[*Lane]uint64, placed uint64) {
	o.publishing.Lock()
	placed = o.placed
	if ofOneMoment {
		defer o.publishing.Unlock()
	} else {
		o.publishing.Unlock()
	}
	ends = map[*Lane]uint64{}
	for _, l := range o.allLanes() {
		ends[l] = l.Durable()
	}
	return ends, placed
}

// Placed is the place up to which all records are durable and can be read.
func (o *Order) Placed() uint64 {
	o.publishing.Lock()
	defer o.publishing.Unlock()
	return o.placed
}

// LastPlace returns an upper bound of the places of the lane's durable records.
func (o *Order) LastPlace(l *Lane) uint64 { return max(o.began, l.placed.Load()) }

// PlacedTail follows Placed, and ends when the journal ends.
func (o *Order) PlacedTail() *mark.Mark { return &o.tail }

// publish shows readers the records of a round that is durable. Only its leader calls it.
func (o *Order) publish(r *round, landed []laneExtent) {
	o.publishing.Lock()
	defer o.publishing.Unlock()
	for _, p := range landed {
		p.lane.publish(p.file, p.extent, p.next)
	}
	for _, e := range r.ends {
		if !e.lane.isStream() { // they are decisions
			continue
		}
		e.lane.placed.Store(r.placed)
		o.tell(e.lane)
	}
	o.placed = r.placed
}

// tell adds a lane with new records to the news. The caller holds o.publishing.
func (o *Order) tell(l *Lane) {
	if o.news > 0 {
		o.told[o.count%mostTold] = l
		o.count++
	}
}
