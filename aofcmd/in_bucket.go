package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/checkup"
	"github.com/aof2/aof/internal/follow"
	"github.com/aof2/aof/internal/wire"
)

// needBucket refuses a flag for a store without a bucket.
func needBucket(s *aof.Store, flag string) error {
	if o := s.Options(); o.Cold == nil || o.HotOnly {
		if o.HotOnly {
			return usagef("turn off hot_only", "%s needs a bucket, and hot_only disables uploads", flag)
		}
		const do = "set one with --cold URL, AOF_COLD or cold in aof.toml"
		return usagef(do, "%s needs a bucket, and none is configured", flag)
	}
	return nil
}

func (t *nearTarget) checkBucket(context.Context) error { return needBucket(t.store, "--ack bucket") }

func (t *nearTarget) waitInBucket(ctx context.Context, first, last aof.Seq) error {
	return wire.WaitInBucket(ctx, t.store, t.stream, first, last)
}

// checkBucket sends an append that cannot succeed. A server looks at the level first.
func (t *farTarget) checkBucket(ctx context.Context) error {
	return t.promptly(ctx, "", func(ctx context.Context) error {
		never := &aof.Batch{Records: make([]aof.Entry, 1), ExpectNext: math.MaxInt64, Ack: aof.AckBucket}
		_, err := t.stream.AppendBatch(ctx, never)
		if errors.Is(err, aof.ErrMismatch) || errors.Is(err, aof.ErrNotFound) {
			return nil
		}
		return t.harmless(err)
	})
}

func (t *farTarget) waitInBucket(ctx context.Context, first, last aof.Seq) error {
	if err := t.stream.WaitInBucket(ctx, last); err != nil || first == last {
		return err
	}
	var answer struct{ Problem *aofhttp.Problem }
	path := fmt.Sprintf("/v1/streams/%s/records/%d/bucket?from=%d", wire.PathName(t.stream.Name()), last, first)
	o := t.newOnlooker()
	defer o.client.CloseIdleConnections()
	if t.pair.servers != "" {
		terms, err := t.client.Terms(ctx, "")
		if err != nil {
			return err
		}
		o.base = terms.Server
	}
	if err := o.ask(ctx, path, &answer); err != nil || answer.Problem == nil {
		return err
	}
	return &failure{code: exitDamage, what: answer.Problem.Detail}
}

// waitInBucket also fails if the store was restored since the first batch. The bucket may have other records at these
// seqs then. The look comes after the wait, so that it is about the store that has answered.
func (t *lastingTarget) waitInBucket(ctx context.Context, first, last aof.Seq) error {
	if t.since != (aof.Position{}) {
		return t.waitAtPair(ctx, first, last)
	}
	if err := t.farTarget.waitInBucket(ctx, first, last); errors.Is(err, aof.ErrDiverged) {
		t.unsettled = t.mayLack("the store was restored")
		return t.unsettled
	} else if err != nil {
		return err
	}
	now, err := t.end(ctx)
	if err != nil || !follow.Replaced(now, t.began) {
		return err
	}
	if t.settles { // a proxy has dropped the header with the end
		return t.takenBack(ctx)
	}
	return t.mayLack("the store was restored")
}

// mayLack is the failure of an append whose records cannot be told from those that others have appended since.
func (t *lastingTarget) mayLack(how string) error {
	return &failure{
		code: exitDamage, err: aof.ErrDiverged,
		what: fmt.Sprintf("%s during this append: stream %s may lack records of the input", how, quoteName(t.stream.Name())),
		do:   "check which input records the stream has, and append the rest with --skip",
	}
}

// checkBucket also notes that the append waits for the bucket.
func (t *lastingTarget) checkBucket(ctx context.Context) error {
	t.settles = t.terms.Role != ""
	return t.farTarget.checkBucket(ctx)
}

// bucketAhead is how many batches an append may be ahead of the bucket.
const bucketAhead = 1000

// awaitBucket waits until the bucket has the oldest n batches that are not known to be there. It begins with the newest
// of them, so that one upload takes all. The others are asked for too, because an upload skips unreadable packs.
func (ap *appender) awaitBucket(ctx context.Context, n int) error {
	defer unlessSoon(3*time.Second, ap.noteBucketWait)()
	for i := n - 1; i >= 0; i-- {
		first := ap.onlyHere[i]
		if i == n-1 {
			first = ap.done.First
		}
		if err := ap.to.waitInBucket(ctx, first, ap.onlyHere[i]); err != nil {
			if early := (*aof.UnsettledError)(nil); errors.As(err, &early) {
				err = early.Err
			}
			gone := errors.Is(err, aof.ErrClosed) || errors.Is(err, aof.ErrUnavailable) || errors.Is(err, errAway)
			if gone && ctx.Err() == nil {
				ap.serverGone = true
				const do = "make sure that it is running again"
				return &failure{code: exitUnavailable, err: err, what: "the server disconnected: " + plain(err), do: do}
			}
			return err
		}
	}
	ap.onlyHere = ap.onlyHere[n:]
	return nil
}

// noteBucketWait says why the wait lasts, or where to find out.
func (ap *appender) noteBucketWait() {
	why := "If this continues, `aof status` shows why"
	if near, ok := ap.to.(*nearTarget); ok {
		why = "No upload has failed so far"
		if err := near.store.Stats().UploadErr; err != nil {
			why = "The last upload failed: " + plain(err)
		}
	}
	ap.note("waiting for the bucket (Ctrl-C stops waiting). %s", why)
}

// checkInBucket refuses cat --in-bucket where it could print nothing. own says that this process has opened the store.
func (o *catOptions) checkInBucket(s *aof.Store, own bool) error {
	if !o.inBucket {
		return nil
	}
	if err := needBucket(s, "--in-bucket"); err != nil || !o.follow || !own {
		return err
	}
	return usagef("start `aof serve`, or leave out -f", "--in-bucket with -f needs a running server")
}

// boundsInBucket ends the bounds of a stream where the bucket does, or before record from if that is later.
func boundsInBucket(ctx context.Context, s source, from aof.Seq) (aof.Bounds, error) {
	b := s.bounds
	r, err := s.reader(aof.ReaderOptions{Last: 1, ToNewest: true, InBucket: true})
	if err != nil {
		return b, err
	}
	defer func() { _ = r.Close() }() // it was only read from
	newest := r.Cursor().Seq
	if _, err := r.Next(ctx); !errors.Is(err, io.EOF) { // the printing meets any other error too
		newest++
	}
	b.Durable = max(newest, min(b.Durable, max(from, 1)-1))
	return b, nil
}

// bucketLine is how far the bucket is behind, and lacks is how many records it lacks. Only a program that has the store
// open knows that; otherwise they are "" and nil.
func bucketLine(ctx context.Context, a *app, v *aof.View) (line string, lacks *uint64) {
	if _, running := v.Running(); !running && !follows(a) {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var now wire.Now
	if a.open != nil {
		_ = a.open.CheckBucket(ctx) // the stats have the result
		stats := a.open.Stats()
		now.BucketHas, now.OnlyRecords = wire.BucketHas(&stats), stats.OnlyHere.Records
		now.SetPair(wire.OfPair(a.open))
	} else {
		o := a.newOnlooker()
		defer o.client.CloseIdleConnections()
		_ = o.ask(ctx, "/v1/store", &now) // the report stands without the line
	}
	if now.BucketHas != "" {
		lacks = &now.OnlyRecords
	}
	if now.Pair != nil {
		line = now.Headline() + "\n" + now.Pair.Byline()
		for _, f := range checkup.OfPair(now.Pair) {
			line += "\n" + strings.TrimSpace(f.What+" "+f.Why)
		}
		return line, lacks
	}
	return now.Headline(), lacks
}
