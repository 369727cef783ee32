package checkup

import (
	"fmt"
	"time"

	"github.com/aof2/aof"
)

// forecast is when appends fail for want of room.
type forecast struct {
	left   time.Duration
	disk   bool // it is the disk that is used up, and no budget
	lately bool // it goes by the last two minutes, in which more came than in the hour
}

func (f *forecast) String() string {
	as := "hour"
	if f.lately {
		as = "two minutes"
	}
	return fmt.Sprintf("will run out of space in %s at the rate of the last %s", lasting(f.left), as)
}

// Full is when appends fail because a budget or the disk has too little room, by the worse of the last hour and the last two minutes. It is false if nothing
// grows, or if there is too little to tell from.
func (s *State) Full() (left time.Duration, grows bool) {
	if f := s.usedUp(0); f != nil {
		return f.left, true
	}
	return 0, false
}

// soonFull is the forecast if it is worth a warning. Below half of a limit, the files that come and go look like growth.
func (s *State) soonFull() *forecast {
	if f := s.usedUp(0.5); f != nil && f.left <= soon {
		return f
	}
	return nil
}

// usedUp is the forecast for the limits of which at least that share is needed, nil if there is none.
func (s *State) usedUp(share float64) (first *forecast) {
	if len(s.History) == 0 {
		return nil
	}
	oldest := &s.History[0]
	span := max(s.Now.Sub(at(oldest)), min(s.Sampled, time.Hour))
	if span < recent {
		return nil
	}
	came, faster := s.came(span)
	lately := faster > 1.5
	consider := func(grown, needed, limit int64, disk bool) {
		if came > 0 {
			grown = min(grown, came) // a file counts as a whole from its first record on
		}
		if grown <= 0 || limit <= 0 || float64(needed) < share*float64(limit) {
			return
		}
		left := aof.Forever
		if spans := float64(max(0, limit-needed)) / float64(grown) / faster; spans < float64(left/span) { // or it is more than a Duration can be
			left = time.Duration(spans * float64(span))
		}
		if first == nil || left < first.left {
			first = &forecast{left, disk, lately}
		}
	}
	hot, warm := s.Stats.HotNeeded-oldest.HotNeeded, s.Stats.WarmNeeded-oldest.WarmNeeded
	spare := s.Stats.HotSpare // without that, appends fail before all is taken
	if s.Stats.HotBudget > 0 {
		consider(hot, s.Stats.HotNeeded, max(1, s.Stats.HotBudget-spare), false)
		spare = 0
	}
	if lately {
		share = 0 // a flood does not stop at the half; it passes through the journal, and stays elsewhere
	}
	consider(warm, s.Stats.WarmNeeded, s.Stats.WarmBudget, false)
	if s.Free > 0 { // what is not needed is freed when others need it
		consider(hot+warm, s.Stats.HotNeeded+s.Stats.WarmNeeded, max(1, s.Free+s.Stats.HotBytes+s.Stats.WarmBytes-spare), true)
	}
	return first
}

// came is how many bytes came in the history, which is about that span. faster is how many times as fast they came in the last two minutes, and 1 if that is less.
func (s *State) came(span time.Duration) (all int64, faster float64) {
	var latest int64
	for i := range s.History {
		h := &s.History[i]
		all += int64(h.Bytes)
		if s.Now.Sub(at(h)) <= latelyIs {
			latest += int64(h.Bytes)
		}
	}
	return all, max(1, float64(latest)/float64(max(1, all))*span.Seconds()/latelyIs.Seconds())
}
