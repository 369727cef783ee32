package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

const presentLimits = "the limits that `aof retention show` prints"

type expiryReport struct {
	wire.Expiry

	newest time.Time
}

type retentionReport struct {
	Time     string         `json:"time"`
	Expiries []expiryReport `json:"expiries"`
	Records  uint64         `json:"records"` // of all that are not held
	Bytes    int64          `json:"bytes"`
	Held     *wire.Held     `json:"held,omitempty"`
	Freed    *int64         `json:"freed,omitempty"` // by run
}

// reportRetention prints a plan; whose says by which limits, what says what becomes of it, and freed how much room has come back when it was
// carried out.
func (a *app) reportRetention(p aof.RetentionPlan, whose, what string, freed *int64) error {
	report := retentionReport{Time: p.Time.UTC().Format(time.RFC3339Nano), Expiries: []expiryReport{}, Records: p.Records, Bytes: p.Bytes, Freed: freed}
	for _, x := range p.Expiries {
		report.Expiries = append(report.Expiries, expiryReport{wire.OfExpiry(x), x.Newest})
	}
	report.Held = wire.OfHeld(p.Held)
	return a.report(report, func(w io.Writer) {
		if freed != nil {
			defer freedText(w, *freed, report.Records)
		}
		if len(report.Expiries) == 0 {
			fmt.Fprintln(w, "nothing is due under "+whose+": records are trimmed one whole sealed file at a time")
			return
		}
		rows := []string{"STREAM\t>FIRST\t>LAST\t>RECORDS\t>BYTES\tNEWEST\tREASON\tWHAT"}
		for _, x := range report.Expiries {
			fate := what
			if x.Held {
				fate = "held"
			}
			rows = append(rows, fmt.Sprintf("%s\t%d\t%d\t%d\t%s\t%s\t%s\t%s", quoteName(x.Stream), x.First, x.Last, x.Records, sizeCell(x.Bytes), a.clock.timeText(x.newest), x.Reason, fate))
		}
		table(w, rows...)
		fmt.Fprintf(w, "%s, %s, %s\n", plural(report.Records, "record"), sizeText(report.Bytes), what)
		if h := report.Held; h != nil {
			fmt.Fprintf(w, "held: %d of %s, %s of %s, expired at once, more than a share of %.4g\n",
				h.Records, plural(h.OfRecords, "record"), sizeText(h.Bytes), sizeText(h.OfBytes), h.Share)
		}
	})
}

// planRetention says what would be trimmed.
func (a *app) planRetention(ctx context.Context) error {
	show := func(p aof.RetentionPlan) error { return a.reportRetention(p, presentLimits, "would be trimmed", nil) }
	if a.open != nil {
		if _, named := a.limitsNamed(); !named { // the program knows better what is held
			plan, err := a.open.PlanRetention(ctx)
			if err != nil {
				return err
			}
			return show(plan)
		}
	}
	return a.at.useView(ctx, ofLimits, func(v *aof.View) error {
		a.noteLimits(v)
		return show(v.PlanRetention())
	})
}

// expire trims what is beyond limits. In a program that has the store open these are its own, unless the command line names others: then
// what goes is what planRetention says.
func (a *app) expire(ctx context.Context, s *aof.Store, confirmed bool) (done aof.RetentionPlan, err error) {
	given, named := a.limitsNamed()
	if !named || a.open == nil {
		return s.RunRetention(ctx, aof.RetentionRun{Confirmed: confirmed})
	}
	o := limitOptions(&given)
	if confirmed {
		o.RetentionShare = 1
	}
	if err := a.viewWith(ctx, o, func(v *aof.View) error { done = v.PlanRetention(); return nil }); err != nil {
		return done, err
	}
	due := done.Expiries
	done.Expiries, done.Records, done.Bytes = nil, 0, 0
	for _, x := range due {
		if !x.Held {
			st, err := s.Stream(ctx, x.Stream)
			if errors.Is(err, aof.ErrNotFound) || err == nil && st.Info().ID != x.ID {
				continue // it was deleted meanwhile
			}
			if err == nil {
				err = st.TrimBefore(ctx, x.First)
			}
			if err != nil {
				return done, err
			}
			done.Records, done.Bytes = done.Records+x.Records, done.Bytes+x.Bytes
		}
		done.Expiries = append(done.Expiries, x)
	}
	return done, nil
}

func (a *app) runRetention(ctx context.Context, s *aof.Store, confirmed bool) error {
	room := taken(s)
	done, err := a.expire(ctx, s, confirmed)
	if err != nil && len(done.Expiries) == 0 {
		return err
	}
	freed := int64(0)
	if err == nil {
		freed, err = reclaim(ctx, s, room)
	}
	if err := errors.Join(err, a.reportRetention(done, presentLimits, "trimmed", &freed)); err != nil || done.Held == nil {
		return err
	}
	return &failure{
		code: exitDamage, what: "retention is held: unusually many records expired at once, or this store is a backup",
		do: "check the clock and what `aof retention plan` would trim, then run `aof retention run --confirm` with the same flags",
	}
}
