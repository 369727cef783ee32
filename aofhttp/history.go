package aofhttp

import (
	"net/http"
	"sync"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/checkup"
	"github.com/aof2/aof/internal/wire"
)

const (
	sampleEvery = 10 * time.Second
	mostSamples = int(time.Hour / sampleEvery)
	leastLook   = time.Second // two looks that are nearer tell no rate
)

// History samples a store's statistics every ten seconds for GET /v1/history, so that the hour before a problem can be
// examined. An idle store adds no samples. History also remembers detected damage.
type History struct {
	store   *aof.Store
	file    string    // what the next program is left, "" if nothing is
	closed  bool      // the last program came to its end, by what it left
	ended   time.Time // of a backup, its newest record when the history began
	watch   *watch
	events  *events
	streams *events // of streams that are created and deleted
	stop    func()
	stopped chan struct{}
	fresh   chan struct{} // has something in it when there are new samples
	pulses  pulses
	clock   clock
	work    sync.WaitGroup

	mu    sync.Mutex
	kept  []wire.Sample // the oldest first
	lives []life        // in which samples were taken, the oldest first; the last one goes on
	looks [2]look       // the last one and the one before
}

// life is a time in which samples were taken.
type life struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// look is what a store had done by a moment.
type look struct {
	at                             time.Time
	appends, records, bytes, syncs uint64
}

func lookOf(s *aof.Stats, at time.Time) look { return look{at, s.Appends, s.Records, s.Bytes, s.Syncs} }

// NewHistory starts sampling, which continues until Close.
func NewHistory(store *aof.Store) *History { return OpenHistory(store, "") }

// OpenHistory is like NewHistory, but persists the samples, events and detected damage in a file. The file is written
// on Close, twice a minute during activity, and when damage is detected. Persistence is best effort: if the file cannot
// be read or written, the next history starts empty.
func OpenHistory(store *aof.Store, file string) *History {
	now := time.Now()
	stats := store.Stats()
	h := &History{store: store, file: file, stopped: make(chan struct{}), fresh: make(chan struct{}, 1), clock: clock{began: now}, looks: [2]look{lookOf(&stats, now)}}
	if stats.Backup || store.Recovery().Backup {
		for _, info := range store.Streams() {
			if info.Newest.After(h.ended) {
				h.ended = info.Newest
			}
		}
	}
	var leave func()
	h.watch, leave = watchOf(store)
	h.stop = sync.OnceFunc(func() { leave(); close(h.stopped) })
	var before []wire.Event
	if file != "" {
		before = h.recall(now)
	}
	h.events, h.streams = eventsOf(store, before)
	h.lives = append(h.lives, life{From: now})
	if file != "" {
		h.work.Go(h.leaveNotes)
	}
	h.work.Go(func() { h.sample(stats) })
	return h
}

// Close stops sampling and saves the history to its file, if it has one. Existing samples remain readable.
func (h *History) Close() {
	h.stop()
	h.work.Wait()
}

func (h *History) sample(before aof.Stats) {
	tick := time.NewTicker(sampleEvery)
	defer tick.Stop()
	for n := 0; ; {
		select {
		case <-h.stopped:
			return
		case now := <-tick.C:
			if by := h.clock.look(now.Round(0), now.Sub(h.clock.began)); by != 0 {
				h.shift(by)
			}
			if n++; n%int(pulseEvery/sampleEvery) == 0 {
				h.pulses.look(h.store)
			}
			stats := h.store.Stats()
			s := sampled(&before, &stats)
			s.ID, s.Time = now.UnixMicro(), now.UTC().Format(time.RFC3339Nano)
			h.add(s, lookOf(&stats, now))
			before = stats
		}
	}
}

// sampled is what has changed between two looks at a store, with how it stands now. It is empty if nothing has.
func sampled(before, now *aof.Stats) wire.Sample {
	levels := func(s *aof.Stats) wire.Sample {
		return wire.Sample{
			Waiting: s.Waiting, Hot: s.HotBytes, Warm: s.WarmBytes, HotNeeded: s.HotNeeded, WarmNeeded: s.WarmNeeded, OnlyRecords: s.OnlyHere.Records, OnlyBytes: s.OnlyHere.Bytes, Bucket: s.ColdBytes,
			Queued: s.Queues.Seal.Waiting + s.Queues.Cut.Waiting + s.Queues.Upload.Waiting,
		}
	}
	s := levels(now)
	if now.Appends == before.Appends && now.Syncs == before.Syncs && s == levels(before) {
		return wire.Sample{}
	}
	s.Appends, s.Records, s.Bytes, s.Syncs = now.Appends-before.Appends, now.Records-before.Records, now.Bytes-before.Bytes, now.Syncs-before.Syncs
	appends, syncs := since(before.AppendTime, now.AppendTime), since(before.SyncTime, now.SyncTime)
	s.AppendP50, s.AppendP99, s.SyncP99 = seconds(appends.Quantile(0.5)), seconds(appends.Quantile(0.99)), seconds(syncs.Quantile(0.99))
	return s
}

func seconds(nanoseconds uint64) float64 { return time.Duration(nanoseconds).Seconds() }

// since is what a distribution has got beyond an earlier one.
func since(before, now aof.Histogram) aof.Histogram {
	had := make(map[uint64]uint64, len(before.Buckets))
	for _, b := range before.Buckets {
		had[b.Upper] = b.Count
	}
	more := aof.Histogram{Count: now.Count - before.Count, Sum: now.Sum - before.Sum}
	for _, b := range now.Buckets {
		if n := b.Count - had[b.Upper]; n > 0 {
			more.Buckets = append(more.Buckets, aof.Bucket{Upper: b.Upper, Count: n})
		}
	}
	return more
}

// add keeps a sample, unless nothing happened in it.
func (h *History) add(s wire.Sample, l look) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.looks = [2]look{l, h.looks[0]}; s == (wire.Sample{ID: s.ID, Time: s.Time}) {
		return
	}
	if len(h.kept) == mostSamples {
		h.kept = append(h.kept[:0], h.kept[1:]...)
	}
	h.kept = append(h.kept, s)
	select {
	case h.fresh <- struct{}{}:
	default: // nobody has looked since the last one
	}
}

// after returns the samples behind that one which are not older than an hour.
func (h *History) after(id int64, now time.Time) []wire.Sample {
	id = max(id, now.Add(-time.Duration(mostSamples)*sampleEvery).UnixMicro())
	h.mu.Lock()
	defer h.mu.Unlock()
	found := []wire.Sample{}
	for _, s := range h.kept {
		if s.ID > id {
			found = append(found, s)
		}
	}
	return found
}

// tell adds to a state what only a history knows.
func (h *History) tell(s *checkup.State) {
	s.History, s.Sampled, s.Ended = h.after(0, s.Now), s.Now.Sub(h.clock.began), h.ended
	h.pulses.tell(s)
	h.clock.tell(s, s.Sampled)
}

// rates are how much the store did in a second, from the last look that is not too near; nil if there is none.
func (h *History) rates(s *aof.Stats, at time.Time) *wire.Rates {
	now := lookOf(s, at)
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, l := range h.looks {
		if took := at.Sub(l.at).Seconds(); took >= leastLook.Seconds() && !l.at.IsZero() {
			rate := func(now, then uint64) float64 { return float64(now-then) / took }
			return &wire.Rates{Appends: rate(now.appends, l.appends), Records: rate(now.records, l.records), Bytes: rate(now.bytes, l.bytes), Syncs: rate(now.syncs, l.syncs)}
		}
	}
	return nil
}

// gaps are the times in the last hour between those in which samples were taken, and since when there are any.
func (h *History) gaps(now time.Time) (since time.Time, gaps []wire.Gap) {
	h.mu.Lock()
	defer h.mu.Unlock()
	gaps = []wire.Gap{}
	for i, l := range h.lives {
		if i == 0 {
			since = l.From
		} else if before := h.lives[i-1]; now.Sub(l.From) < time.Hour {
			gaps = append(gaps, wire.Gap{From: wire.Moment(before.To), To: wire.Moment(l.From)})
		}
	}
	return since, gaps
}

// history answers with the samples of the last hour.
func (c *call) history() error {
	h := c.h.o.History
	if h == nil {
		return problem("no-route", "this program does not record a history: see aofhttp.History")
	}
	after, _, err := c.number("after", 0)
	if err != nil {
		return err
	}
	now := time.Now()
	since, gaps := h.gaps(now)
	page := wire.History{
		Seconds: sampleEvery.Seconds(), Samples: h.after(int64(after), now), Next: int64(after), Since: wire.Moment(since), Gaps: gaps,
	}
	if n := len(page.Samples); n > 0 {
		page.Next = page.Samples[n-1].ID
	}
	return c.answer(http.StatusOK, &page)
}
