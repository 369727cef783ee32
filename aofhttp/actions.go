package aofhttp

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// mostReported is how many entries a list in a report has at most. It says how many were left out.
const mostReported = 1000

// work is something that can take minutes. While it is at work, its answer gets a line of progress each second, so that no proxy gives it up.
type work struct {
	began       time.Time
	done, total atomic.Int64                       // bytes
	look        func(now *wire.Progress)           // adds what else there is to say; may be nil
	do          func(context.Context) (any, error) // returns the report
}

func (w *work) show(done, total int64) {
	w.done.Store(done)
	w.total.Store(total)
}

func (w *work) now() wire.Progress {
	p := wire.Progress{Bytes: w.done.Load(), Of: w.total.Load(), Seconds: time.Since(w.began).Seconds()}
	if w.look != nil {
		w.look(&p)
	}
	return p
}

const progressEvery = time.Second

// perform does the work until it is done, the client leaves or the server ends. What fails before the first line of progress is answered with a
// status like any other request. Behind that, the last line has the report or the problem.
func (c *call) perform(w *work) error {
	if c.h.Draining() {
		return problem("closing", "the server is shutting down")
	}
	ctx, cancel := context.WithCancel(c.ctx())
	defer cancel()
	w.began = c.began
	var report any
	var err, refused error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		report, err = w.do(ctx)
	}()
	c.endless = true
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	for drained := c.h.ending.Done(); ; {
		select {
		case <-ended:
			if errors.Is(err, context.Canceled) {
				switch {
				case refused != nil:
					err = refused
				case drained == nil:
					err = problem("closing", "the server is shutting down; work already completed is not undone")
				}
			}
			return c.conclude(report, err)
		case <-drained:
			drained = nil
			cancel()
		case <-tick.C:
			if refused == nil {
				refused = c.due()
			}
			if refused != nil || c.line("progress", w.now()) != nil { // or the client takes nothing
				cancel()
			}
		}
	}
}

// line sends a line of an answer that goes on.
func (c *call) line(name string, v any) error {
	b, err := json.Marshal(map[string]any{name: v})
	if err != nil {
		return err
	}
	c.writeBy(time.Now().Add(quiet))
	if c.status == 0 {
		c.w.Header().Set("X-Accel-Buffering", "no")
		c.head(http.StatusOK, typeLines)
	}
	if _, err := c.w.Write(append(b, '\n')); err != nil {
		return err
	}
	if err := http.NewResponseController(c.w).Flush(); !errors.Is(err, http.ErrNotSupported) { // then the lines come together
		return err
	}
	return nil
}

// conclude sends the last line.
func (c *call) conclude(report any, err error) error {
	if err == nil {
		_ = c.line("report", report) // whether it arrives is the client's concern
		return nil
	}
	if c.status == 0 {
		return err
	}
	c.failed = err
	p := *ProblemOf(err)
	c.report(&p)
	p.Type = c.prefix() + "/problems/" + p.Kind
	_ = c.line("problem", &p)
	return nil
}

// seal seals the open file of the journal and all before it.
func (c *call) seal() error {
	if err := c.settings(&struct{}{}); err != nil {
		return err
	}
	sealed := map[uint64]bool{}
	for f := range c.h.store.FilesAfter(0) {
		sealed[f.ID] = f.State == aof.FileSealed
	}
	return c.perform(&work{do: func(ctx context.Context) (any, error) {
		if err := c.h.store.Seal(ctx); err != nil {
			return nil, err
		}
		report := wire.Sealed{Sealed: []wire.File{}}
		for f := range c.h.store.FilesAfter(0) {
			if f.State == aof.FileSealed && !sealed[f.ID] && len(report.Sealed) < mostReported {
				report.Sealed = append(report.Sealed, wire.OfFile(f))
			}
		}
		report.Seconds = time.Since(c.began).Seconds()
		return &report, nil
	}})
}

// upload puts everything into the bucket that is not there.
func (c *call) upload() error {
	if err := c.settings(&struct{}{}); err != nil {
		return err
	}
	s := c.h.store
	before, had := s.Stats().Uploaded, map[uint64]bool{}
	for p := range s.PacksAfter(0) {
		had[p.ID] = p.Key != ""
	}
	return c.perform(&work{
		look: func(now *wire.Progress) {
			st := s.Stats()
			now.Packs, now.Left = st.Uploaded-before, st.Queues.Cut.Waiting+st.Queues.Upload.Waiting
		},
		do: func(ctx context.Context) (any, error) {
			if err := s.Upload(ctx); err != nil {
				return nil, err
			}
			st := s.Stats()
			report := &wire.Uploaded{BucketPacks: st.ColdPacks, BucketBytes: st.ColdBytes, Seconds: time.Since(c.began).Seconds()}
			for p := range s.PacksAfter(0) {
				if p.Key != "" && !had[p.ID] {
					report.Packs++
					report.Bytes += p.Bytes
				}
			}
			return report, nil
		},
	})
}

type verifyAsk struct {
	Streams []string `json:"streams,omitempty"` // only these
	Bucket  bool     `json:"bucket,omitempty"`  // read what is there too

	// IntactSince says that somebody else has read everything since then and found it intact: then nothing is read.
	IntactSince *time.Time `json:"intact_since,omitempty"`
	// Found is damage that somebody else has met: it is told from now on, and nothing is read.
	Found []wire.Damage `json:"found,omitempty"`
}

// verify reads everything, or some streams, and compares it with its checksums.
func (c *call) verify() error {
	var ask verifyAsk
	if err := c.settings(&ask); err != nil {
		return err
	}
	if since := ask.IntactSince; since != nil {
		if len(ask.Streams) > 0 || since.After(time.Now()) {
			return problem("invalid", "intact_since applies to a verification of the whole store, not of selected streams")
		}
		c.h.store.NoteIntact(*since, ask.Bucket)
		c.h.watch.intact(*since)
		return c.conclude(&wire.Verified{OK: true, Damage: []wire.Damage{}}, nil)
	}
	if len(ask.Found) > 0 {
		var found []aof.KnownDamage
		for _, d := range ask.Found {
			found = append(found, aof.KnownDamage{Damage: aof.Damage(d)})
		}
		c.h.store.NoteDamage(found)
		return c.conclude(&wire.Verified{Damage: ask.Found}, nil)
	}
	w := &work{}
	w.do = func(ctx context.Context) (any, error) {
		began := time.Now()
		found, err := c.h.store.Verify(ctx, aof.VerifyOptions{Streams: ask.Streams, Cold: ask.Bucket, Progress: w.show})
		if err != nil {
			return nil, err
		}
		report := wire.OfReport(found, ask.Streams, mostReported)
		if len(ask.Streams) == 0 && report.OK {
			c.h.watch.intact(began)
		}
		return report, nil
	}
	return c.perform(w)
}

// reclaim takes everything off the disk that nobody can read any more.
func (c *call) reclaim() error {
	if err := c.settings(&struct{}{}); err != nil {
		return err
	}
	used := func() int64 { st := c.h.store.Stats(); return st.HotBytes + st.WarmBytes }
	before := used()
	return c.perform(&work{do: func(ctx context.Context) (any, error) {
		if err := c.h.store.Reclaim(ctx); err != nil {
			return nil, err
		}
		return &wire.Reclaimed{Freed: max(0, before-used()), Seconds: time.Since(c.began).Seconds()}, nil
	}})
}

type expireAsk struct {
	DryRun    bool `json:"dry_run,omitempty"`   // only say what would go
	Confirmed bool `json:"confirmed,omitempty"` // trim what is held as well
}

// expire trims what is beyond the limits of the streams, or says what that would be.
func (c *call) expire() error {
	var ask expireAsk
	if err := c.settings(&ask); err != nil {
		return err
	}
	if ask.DryRun && ask.Confirmed {
		return problem("invalid", "dry_run and confirmed cannot be used together")
	}
	return c.perform(&work{do: func(ctx context.Context) (any, error) {
		var plan aof.RetentionPlan
		var err error
		if ask.DryRun {
			plan, err = c.h.store.PlanRetention(ctx)
		} else {
			plan, err = c.h.store.RunRetention(ctx, aof.RetentionRun{Confirmed: ask.Confirmed})
		}
		if err != nil {
			return nil, err
		}
		return wire.OfPlan(&plan, mostReported), nil
	}})
}

// span is a range of records; without an end, it goes as far as the stream.
type span struct {
	From aof.Seq `json:"from,omitempty"`
	To   aof.Seq `json:"to,omitempty"`
}

// spanOf reads the stream and the range that something is to be done with.
func (c *call) spanOf() (st *aof.Stream, r span, err error) {
	if err := c.settings(&r); err != nil {
		return nil, r, err
	}
	if r.To != 0 && r.To < r.From {
		return nil, r, problem("invalid", "to (%d) must not be less than from (%d)", r.To, r.From)
	}
	st, err = c.stream()
	return st, r, err
}

// hydrate brings records back to the disk.
func (c *call) hydrate() error {
	st, r, err := c.spanOf()
	if err != nil {
		return err
	}
	before := c.h.store.Stats().Hydrated
	w := &work{}
	w.do = func(ctx context.Context) (any, error) {
		if err := st.Hydrate(ctx, aof.HydrateOptions{From: r.From, To: r.To, Verify: true, Progress: w.show}); err != nil {
			return nil, err
		}
		packs := c.h.store.Stats().Hydrated - before
		return &wire.Hydrated{Stream: c.name, Packs: int(packs), Bytes: w.done.Load(), Seconds: time.Since(c.began).Seconds()}, nil
	}
	return c.perform(w)
}

// evict removes records from the disk that are in the bucket.
func (c *call) evict() error {
	st, r, err := c.spanOf()
	if err != nil {
		return err
	}
	return c.perform(&work{do: func(ctx context.Context) (any, error) {
		found, err := st.Evict(ctx, aof.EvictOptions{From: r.From, To: r.To})
		if err != nil {
			return nil, err
		}
		return wire.OfEviction(c.name, found, mostReported), nil
	}})
}
