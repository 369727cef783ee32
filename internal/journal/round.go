package journal

// round is a group of frames that becomes durable together. It is filled under core.mu while it gathers, and belongs
// to the leader from then on.
type round struct {
	no  uint64 // counts up; the journal's durable mark holds these numbers
	buf []byte // unfinished frames, in the order they were accepted; nil as long as there is none
	memory
	cuts   []int // how many spans lie before each new slot
	last   *Lane // whose frame came last
	frames int
	placed uint64        // the last place that had been given out when the round was taken
	mixed  bool          // frames of one lane do not all lie side by side
	joined bool          // it has joined frames
	after  []func()      // run once durable, in order, before any waiter is woken
	done   chan struct{} // closed when err holds the outcome
	err    error
}

// memory is the slices of a round that the next round reuses.
type memory struct {
	full  [][]byte // the buffers that were filled before buf
	spans []span
	ends  []laneEnd
}

// span is frames of one lane that lie side by side in a buffer of a round.
type span struct {
	nth      int // the lane's index in ends
	buffer   int // index among the round's buffers, in the order they were filled
	from, to int
	fixed    bool // it has decisions, or a part of a Commit: no other span moves past it
}

// lengthOf is how many bytes spans are together.
func lengthOf(part []span) (n int64) {
	for _, s := range part {
		n += int64(s.to - s.from)
	}
	return n
}

// laneEnd is where a lane stands after the round.
type laneEnd struct {
	lane *Lane
	next uint64
}

func newRound(no uint64, m memory) *round {
	return &round{no: no, memory: m, done: make(chan struct{})}
}

// keep returns the round's memory for another round, unless it is too large to keep. The buffers are given back
// elsewhere.
func (r *round) keep() (m memory) {
	if cap(r.spans) <= keepSpans {
		clear(r.full)
		clear(r.ends) // lanes of deleted streams are not held on to
		m.full, m.spans, m.ends = r.full[:0], r.spans[:0], r.ends[:0]
	}
	return m
}

// buffer returns the round's nth buffer.
func (r *round) buffer(nth int) []byte {
	if nth < len(r.full) {
		return r.full[nth]
	}
	return r.buf
}

// bytes is how long all frames are together.
func (r *round) bytes() (n int64) {
	for _, b := range r.full {
		n += int64(len(b))
	}
	return n + int64(len(r.buf))
}

// touch notes that a frame of the lane has been added to buf, and that the lane's
// records now end before next.
func (r *round) touch(l *Lane, next uint64) {
	r.frames++
	joins := false
	switch {
	case l.round != r.no:
		l.round = r.no
		l.nth = len(r.ends)
		r.ends = append(r.ends, laneEnd{lane: l})
	case l != r.last:
		r.mixed = true
	default:
		joins = r.goesOn()
	}
	r.last = l
	r.ends[l.nth].next = next
	if joins {
		r.spans[len(r.spans)-1].to = len(r.buf)
		return
	}
	r.spans = append(r.spans, span{l.nth, len(r.full), r.end(), len(r.buf), !l.isStream()})
}

// goesOn reports whether the next frame lies in the buffer and the slot of the last
// span.
func (r *round) goesOn() bool {
	n, cuts := len(r.spans), len(r.cuts)
	return r.spans[n-1].buffer == len(r.full) && (cuts == 0 || r.cuts[cuts-1] != n)
}

// end is where the last span ends in buf.
func (r *round) end() int {
	if n := len(r.spans); n > 0 && r.spans[n-1].buffer == len(r.full) {
		return r.spans[n-1].to
	}
	return 0
}

// parts yields the spans of each slot and whether that slot begins there.
func (r *round) parts(yield func(part []span, begins bool) bool) {
	from, begins := 0, false
	for _, cut := range r.cuts {
		if cut > from && !yield(r.spans[from:cut], begins) {
			return
		}
		from, begins = cut, true
	}
	if from < len(r.spans) {
		yield(r.spans[from:], begins)
	}
}

// arranger lays the frames of each stream side by side.
type arranger struct {
	lanes []chain // of the group that is arranged, by index in ends
	links []int   // of each span, the next one of its lane in the group
	out   []span
}

// chain is the spans of one lane in a group.
type chain struct{ first, last int }

// arrange returns the spans of a part in writing order. Those of one stream keep their order. Streams are in the
// order of their first frames. No span moves past a decision: a stream exists before its first frame, and no frame
// follows its deletion. None moves past a Commit: its frames stay together, and no crash keeps it without the records
// that its conditions have counted.
func (a *arranger) arrange(part []span, ends []laneEnd) []span {
	a.out = a.out[:0]
	for from := 0; from < len(part); {
		if part[from].fixed {
			a.out = append(a.out, part[from])
			from++
			continue
		}
		to := from
		for to < len(part) && !part[to].fixed {
			to++
		}
		a.group(part[from:to], len(ends))
		from = to
	}
	return a.out
}

// group arranges spans that are not fixed. All of the work is
// in proportion to their number.
func (a *arranger) group(part []span, lanes int) {
	if len(a.lanes) < lanes {
		a.lanes = make([]chain, lanes)
	}
	a.links = a.links[:0]
	for i, s := range part {
		a.links = append(a.links, 0)
		c := &a.lanes[s.nth]
		if c.last == 0 {
			*c = chain{i + 1, i + 1} // 0 is none
			continue
		}
		a.links[c.last-1] = i + 1
		c.last = i + 1
	}
	for i, s := range part {
		if a.lanes[s.nth].first != i+1 {
			continue
		}
		for at := i + 1; at != 0; at = a.links[at-1] {
			a.out = append(a.out, part[at-1])
		}
	}
	for _, s := range part {
		a.lanes[s.nth] = chain{}
	}
}
