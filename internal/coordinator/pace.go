package coordinator

import (
	"time"

	"github.com/aof2/aof/internal/pace"
	"github.com/aof2/aof/internal/segment"
)

// pace is called again and again by the worker of that name while it hashes or compresses a file. While appends come and little
// waits, it goes on with the next round only, or after a moment, and rests then, so that appends are not slowed down by what is done with
// what they have just written. The more waits the less it gives way.
func (co *core) pace(p *pace.Pacer, who string) {
	beat := co.cfg.Journal.Beat()
	rests := 1 / float64(max(1, beat.Rolled))
	if who != bySealer {
		backlog := co.backlog.Load()
		waits := float64(backlog) / float64(max(1, min(co.mostUncut(), backlog+co.further.Load())))
		rests = mostRests * (1 - 2*waits)
	}
	switch {
	case beat.Urgent && who == bySealer, rests <= 0:
		p.Hurry()
	case p.Turn(co.cfg.Journal, beat, beat.Rolled, rests, co.stop):
		co.yield(who)
	}
}

// mostRests is how many times as long as each piece whoever compresses rests while records are appended and nothing waits to be cut. It
// rests less the more waits, and not at all when half as much waits as has room.
const mostRests = 3

// turns is how a worker that compresses takes turns with appends.
type turns struct {
	pace.Pacer
	burst
	gaveWay time.Duration // in all
}

// pass counts what the worker of that name has written. After enough of it appends are let in.
func (co *core) pass(passed *int, payload int, t *turns, who string) error {
	if *passed += payload + segment.RecordHeaderBytes; *passed < pace.AtOnce {
		return nil
	}
	*passed = 0
	begin := time.Now()
	co.sitOut(&t.burst, who)
	co.pace(&t.Pacer, who)
	t.gaveWay += time.Since(begin)
	if co.stopped() {
		return errStopped
	}
	return nil
}
