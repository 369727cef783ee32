package lease

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof/internal/tier/cold"
)

// The model has an owner, a follower and a bucket, and runs the real Term and Watch. Any request and any answer may
// take any time or be lost, and the owner may sleep. The search visits every state, and looks for one in which the
// follower has taken over and the owner may acknowledge.

const (
	tick   = time.Second
	length = 4 * tick
	now    = 100 * tick // the present of every state: as time passes, the past moves back
	long   = length + tick
)

// mistake is a wrong way to use the rules.
type mistake string

const (
	none            mistake = "none"
	renewedByATail  mistake = "a put of the tail renews the lease"
	fromTheAnswer   mistake = "the owner counts from the answer"
	fromTheQuestion mistake = "the follower counts from its question"
	tooEarly        mistake = "the follower gives up too early"
	anyHead         mistake = "the follower replaces any head"
	sleepIgnored    mistake = "the owner reads only its steady clock"
)

// stage is how far a request has come.
type stage uint8

const (
	idle stage = iota
	sent
	served // and not answered yet
)

// A head is named by its serial. These are all that matter: the others have been replaced.
const (
	replaced = 1 + iota
	earlier  // replaced too, after the head that the watch knows
	current
)

type state struct {
	term  Term
	put   stage
	began Moment // of that put

	watch Watch
	look  stage
	asked time.Duration // when that look was sent
	read  uint64        // the head that it has read
	takes uint64        // the head that the follower is about to replace, 0 for none
	taken bool
}

// age moves a time one tick into the past, unless it is long ago.
func age(t *time.Duration) {
	if *t > now-long {
		*t -= tick
	}
}

// steps calls next with each state that can follow s.
func (s state) steps(m mistake, next func(string, state)) {
	try := func(name string, possible bool, change func(*state)) {
		if n := s; possible {
			change(&n)
			next(name, n)
		}
	}
	present := Moment{now, now}
	try("time passes", true, func(n *state) { n.pass(true, true) })
	try("the owner sleeps", m == none || m == sleepIgnored, func(n *state) { n.pass(false, m != sleepIgnored) })
	try("the owner puts the head", s.put == idle, func(n *state) { n.put, n.began = sent, present })
	try("the put lands", s.put == sent && !s.taken, (*state).land)
	try("the put or its answer is lost", s.put != idle, func(n *state) { n.put, n.began = idle, Moment{} })
	try("the owner hears of its put", s.put == served, func(n *state) {
		if m == fromTheAnswer {
			n.began = present
		}
		n.term, n.put, n.began = n.term.Renewed(n.began), idle, Moment{}
	})
	try("the owner puts a tail", m == renewedByATail && !s.taken, func(n *state) { n.term = n.term.Renewed(present) })

	try("the follower looks", s.look == idle && s.takes == 0 && !s.taken, func(n *state) {
		if n.look = sent; m == fromTheQuestion {
			n.asked = now
		}
	})
	try("the bucket reads the head", s.look == sent, func(n *state) { n.look, n.read = served, current })
	try("the look fails", s.look != idle, func(n *state) { n.look, n.asked, n.read = idle, 0, 0 })
	try("the follower hears", s.look == served, func(n *state) { n.hear(m) })
	try("the follower puts the head", s.takes != 0, func(n *state) {
		n.taken, n.takes = n.takes == current || m == anyHead, 0
	})
}

func (s *state) pass(steady, wall bool) {
	for _, at := range []*Moment{&s.term.Began, &s.began} {
		if steady {
			age(&at.Steady)
		}
		if wall {
			age(&at.Wall)
		}
	}
	for _, t := range []*time.Duration{&s.watch.since, &s.watch.looked, &s.watch.resumed, &s.asked} {
		age(t)
	}
}

func (s *state) land() {
	s.put = served
	if s.read == current {
		s.read = earlier
		if s.watch.serial == current {
			s.read = replaced
		}
	}
	if s.watch.serial != 0 {
		s.watch.serial = replaced
	}
	if s.takes != 0 {
		s.takes = replaced
	}
}

func (s *state) hear(m mistake) {
	head := cold.Head{Serial: s.read, Lease: cold.Lease{Length: length}}
	if m == tooEarly {
		head.Lease.Length = length * 2 / 3
	}
	isNew := head.Serial != s.watch.serial
	if s.watch.Saw(&head, now); m == fromTheQuestion && isNew {
		s.watch.since = s.asked
	}
	if s.watch.MayTake() {
		s.takes = s.read
	}
	s.look, s.asked, s.read, s.watch.changed = idle, 0, 0, false
}

// search returns the steps to a state in which two machines may acknowledge, or nil. takeovers counts the states in
// which the follower has taken over.
func search(m mistake) (path []string, states, takeovers int) {
	type visit struct {
		state
		from int
		by   string
	}
	first := state{term: Term{Length: length, Began: Moment{now, now}}}
	seen, visits := map[state]bool{first: true}, []visit{{state: first}}
	for i := 0; i < len(visits); i++ {
		s := visits[i].state
		if s.taken && s.term.Holds(Moment{now, now}) {
			for ; i > 0; i = visits[i].from {
				path = append(path, visits[i].by)
			}
			slices.Reverse(path)
			return path, len(seen), takeovers
		}
		if s.taken {
			takeovers++
		}
		s.steps(m, func(name string, n state) {
			if !seen[n] {
				seen[n], visits = true, append(visits, visit{n, i, name})
			}
		})
	}
	return nil, len(seen), takeovers
}

func TestTwoMachinesNeverAcknowledgeAtOnce(t *testing.T) {
	path, states, takeovers := search(none)
	if path != nil || takeovers == 0 {
		t.Errorf("%d takeovers; two acknowledge after: %s", takeovers, strings.Join(path, ", "))
	}
	t.Logf("%d states", states)
}

func TestTheModelFindsEachMistake(t *testing.T) {
	for _, m := range []mistake{renewedByATail, fromTheAnswer, fromTheQuestion, tooEarly, anyHead, sleepIgnored} {
		path, states, _ := search(m)
		if path == nil {
			t.Errorf("%s: no harm in %d states", m, states)
		}
		t.Logf("%s: %s", m, strings.Join(path, ", "))
	}
}

// The model has no clocks of different speeds.
func TestAFollowerWaitsATenthLonger(t *testing.T) {
	var w Watch
	head := &cold.Head{Serial: 1, Lease: cold.Lease{Length: 10 * time.Second}}
	at := time.Hour
	for w.Saw(head, at); !w.MayTake(); w.Saw(head, at) {
		at += w.Pause()
	}
	if at -= time.Hour; at != 11*time.Second {
		t.Errorf("it takes over after %v", at)
	}
}

func TestSignsOfLife(t *testing.T) {
	var w Watch
	for _, look := range []struct {
		at           time.Duration
		serial       uint64
		alive, quiet bool
	}{
		{1, 1, false, false}, {5, 1, false, false}, {6, 2, true, false}, {11, 2, true, false}, {12, 2, false, true},
	} {
		w.Saw(&cold.Head{Serial: look.serial, Lease: cold.Lease{Length: 12 * time.Second}}, look.at*time.Second)
		if w.Alive() != look.alive || w.Quiet() != look.quiet {
			t.Errorf("%+v: alive %v, quiet %v", look, w.Alive(), w.Quiet())
		}
	}
}
