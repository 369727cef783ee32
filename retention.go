package aof

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/retention"
)

// DefaultRetentionShare is used where Options.RetentionShare is zero.
const DefaultRetentionShare = 0.5

// Retention limits how much a stream keeps. When a stream exceeds any of its limits, its oldest records are trimmed. A
// limit of zero means no limit, and the zero value keeps everything.
//
// The unit of trimming is all records of the stream in one sealed journal file, or in the segment made from it. A unit
// is trimmed only when none of its records has to be kept, so a stream always keeps at least what its limits specify.
// It keeps at most about one journal file more, or an eighth of the limit more, because merging packs joins units up to
// that size. Records in unsealed files stay, and count towards the limits.
//
// In a store with a bucket, MaxBytes and MaxRecords count only uploaded records, so that a restore recovers as much as
// they specify. If uploading takes longer than an hour, or if appends run out of space while the bucket is unreachable,
// these limits count the records on the disk.
//
// A store that forwards its records to a server keeps those that are not safe there, whatever its limits: see
// [Sending].
type Retention struct {
	// MaxAge is the age at which a record may be trimmed, in whole milliseconds, counted from the time that the store
	// gave it. The open journal file is sealed when it holds a record of that age. While the store is open, records are
	// therefore trimmed shortly after twice MaxAge at the latest, or an eighth of it later if packs were merged.
	MaxAge time.Duration
	// MaxBytes is how many bytes are kept at least, before compression. A record counts its payload plus 16 bytes; each
	// batch adds at least 56 bytes, or each 64 KiB once it is in a pack. Records in both a journal file and a pack
	// count once.
	MaxBytes int64
	// MaxRecords is how many records are kept at least.
	MaxRecords int64
}

// check returns an error if the limits are invalid. field is their name in the message.
func (r Retention) check(field string) error {
	switch {
	case r.MaxAge < 0:
		return invalidf("%s.MaxAge is negative (%v); leave it 0 to keep records for ever", field, r.MaxAge)
	case r.MaxAge%time.Millisecond != 0:
		return invalidf("%s.MaxAge is %v; times are kept in whole milliseconds", field, r.MaxAge)
	case r.MaxBytes < 0:
		return invalidf("%s.MaxBytes is negative (%d); leave it 0 for no limit", field, r.MaxBytes)
	case r.MaxRecords < 0:
		return invalidf("%s.MaxRecords is negative (%d); leave it 0 for no limit", field, r.MaxRecords)
	}
	return nil
}

func (r Retention) limits() catalog.Limits {
	return catalog.Limits{MaxAgeMs: r.MaxAge.Milliseconds(), MaxBytes: r.MaxBytes, MaxRecords: r.MaxRecords}
}

func retentionOf(l catalog.Limits) Retention {
	ms := min(l.MaxAgeMs, math.MaxInt64/int64(time.Millisecond)) // another program may have set a longer age
	return Retention{MaxAge: time.Duration(ms) * time.Millisecond, MaxBytes: l.MaxBytes, MaxRecords: l.MaxRecords}
}

// RetentionReason is the limit that caused a trim.
type RetentionReason string

// The limits that can cause a trim.
const (
	RetainedByAge     RetentionReason = "age"
	RetainedByBytes   RetentionReason = "bytes"
	RetainedByRecords RetentionReason = "records"
)

var reasons = map[retention.Reason]RetentionReason{
	retention.ByAge: RetainedByAge, retention.ByBytes: RetainedByBytes, retention.ByRecords: RetainedByRecords,
}

// Expiry is a group of records of one stream that are beyond its limits.
type Expiry struct {
	Stream  string
	ID      uint32
	Before  Seq // the first of these records
	First   Seq // the first record after them, which becomes the stream's first
	Records uint64
	Bytes   int64     // as Retention.MaxBytes counts them
	Newest  time.Time // none of these records has a later time
	Reason  RetentionReason
	Held    bool // the records are held back from trimming: see RetentionHeld
}

// RetentionPlan lists the trims that the limits of all streams require at one moment. A stream can appear twice: with
// records that are trimmed, and with records that are held.
type RetentionPlan struct {
	Time     time.Time // of the store's clock
	Expiries []Expiry
	Records  uint64 // in all expiries that are not held
	Bytes    int64
	Held     *RetentionHeld // nil if nothing is held
}

// RetentionHeld describes records that are due by age but are not trimmed yet, because the clock or a MaxAge that was
// just set may be wrong. Records are held if more became due at once than Options.RetentionShare allows, or if any
// became due in a store that is a backup.
//
// Held records stay until a run with RetentionRun.Confirmed, or until they are old enough by any clock and their limit
// was set at least that long ago. Limits in bytes and records still apply.
type RetentionHeld struct {
	Records uint64 // the records that became due at once
	Bytes   int64
	// AgingRecords and AgingBytes are the totals of the streams with a MaxAge. Share applies separately to each group of
	// streams with the same MaxAge. If groups exceed it, these totals, Records and Bytes describe only one of those
	// groups: the one in which most records became due.
	AgingRecords uint64
	AgingBytes   int64
	Share        float64 // the share of these totals, in records and in bytes, that may expire at once

	// Until is when, by the store's clock, the first held records are trimmed without confirmation if the store stays
	// open. MaxAge is the limit of these records. Setting another limit before Until can keep them.
	Until  time.Time
	MaxAge time.Duration
}

// PlanRetention reports which records would be trimmed now. It changes nothing and reads no records.
func (s *Store) PlanRetention(ctx context.Context) (RetentionPlan, error) {
	in := s.instance()
	if err := in.use(ctx); err != nil || in.writer == nil {
		return RetentionPlan{}, err
	}
	return retentionPlan(s.opts.Now(), in.writer.coordinator.Retention().Plan(false), s.opts.RetentionShare), nil
}

// RetentionRun configures a call of RunRetention.
type RetentionRun struct {
	// Confirmed asserts that the clock is correct, so that everything due by age may be trimmed, however much that is.
	// It does not confirm a limit that is set after the run has begun.
	Confirmed bool
}

// RunRetention trims all records beyond the limits of their streams now. It returns the trims once they are durable.
// The store also trims automatically, unless RetentionManual is set. Held records stay, and are reported as held,
// unless the run is Confirmed. RunRetention does not seal the open journal file. With an *UnsettledError, the trims
// that are returned were accepted, but the wait for their durability ended early.
func (s *Store) RunRetention(ctx context.Context, r RetentionRun) (RetentionPlan, error) {
	wr, err := s.leader(ctx)
	if err != nil {
		return RetentionPlan{}, err
	}
	now := wr.opts.Now()
	done, err := wr.coordinator.Retention().Expire(r.Confirmed, func(build func(*catalog.Catalog) (catalog.Decision, error), h ledger.Hooks) (journal.Ticket, error) {
		return wr.decide(ctx, build, h)
	}, func(t journal.Ticket) error { return wr.settled(ctx, t) })
	return retentionPlan(now, done, wr.opts.RetentionShare), translate(err)
}

// PlanRetention reports which records a store would trim if it were opened now with the view's options and their clock.
func (v *View) PlanRetention() RetentionPlan { return v.planRetention(v.ledger, 0) }

// planRetention plans by the catalog of l. newer is the ordinal of a stream whose MaxAge was just shortened, or 0.
func (v *View) planRetention(l *ledger.Ledger, newer uint32) RetentionPlan {
	return retentionPlan(v.opts.Now(), v.retentionDue(l, newer), v.opts.RetentionShare)
}

func (v *View) retentionDue(l *ledger.Ledger, newer uint32) retention.Plan {
	now := v.opts.Now()
	limits := v.opts.Retention.limits()
	isBackup, stored := false, v.opts.Cold != nil && !v.opts.HotOnly
	l.Read(func(c *catalog.Catalog) { isBackup = retention.IsBackup(c, v.journal) })
	guard := retention.Guard{
		Share: v.opts.RetentionShare, Trusted: math.MinInt64, Opened: now.UnixMilli(), Earlier: retention.EarlierLives(v.fs, limits, isBackup, now.UnixMilli()),
	}
	if v.bucket == nil {
		guard.KeepUnsent(v.fs, v.Sending().log)
	}
	guard.Held = newConsumers(v.readState, &v.opts, nil).Holds(false)
	if newer != 0 {
		guard.NewLimit(newer)
	}
	l.Read(func(c *catalog.Catalog) { stored = stored && guard.Earlier.Debt.CountsStored(c, now.UnixMilli()) })
	return retention.Of(l, v.journal, v.tier, limits, now.UnixMilli(), guard, stored)
}

// PlanLimits reports which records a stream would lose if Stream.SetRetention gave it these limits now. It changes
// nothing. Files that are not sealed count as sealed, because they soon will be. It returns ErrNotFound if there is no
// such stream.
func (v *View) PlanLimits(name string, r *Retention) (RetentionPlan, error) {
	s, _, err := v.state(name)
	if err != nil {
		return RetentionPlan{}, err
	}
	var own *catalog.Limits
	if r != nil {
		if err := r.check("Retention"); err != nil {
			return RetentionPlan{}, err
		}
		l := r.limits()
		own = &l
	}
	asked, shorter, err := retention.WithLimits(v.ledger, v.journal, s.Ordinal, own, v.opts.Retention.limits())
	if err != nil {
		return RetentionPlan{}, err
	}
	newer := uint32(0)
	if shorter {
		newer = s.Ordinal
	}
	p := v.planRetention(asked, newer)
	return p.of(s.Ordinal), nil
}

// of returns the part of the plan that concerns one stream.
func (p RetentionPlan) of(id uint32) RetentionPlan {
	q := RetentionPlan{Time: p.Time}
	for _, x := range p.Expiries {
		switch {
		case x.ID != id:
			continue
		case x.Held:
			q.Held = p.Held
		default:
			q.Records, q.Bytes = q.Records+x.Records, q.Bytes+x.Bytes
		}
		q.Expiries = append(q.Expiries, x)
	}
	return q
}

func retentionPlan(now time.Time, r retention.Plan, share float64) RetentionPlan {
	p := RetentionPlan{Time: now}
	for _, x := range r.Expiries {
		p.Expiries = append(p.Expiries, Expiry{
			Stream: x.Name, ID: x.Ordinal, Before: Seq(x.Before), First: Seq(x.First), Records: x.Records, Bytes: x.Bytes,
			Newest: time.UnixMilli(x.Newest), Reason: reasons[x.Why], Held: x.Held,
		})
	}
	goes, _ := r.Expiring()
	p.Records, p.Bytes = goes.Records, goes.Bytes
	if r.Held {
		p.Held = heldOf(&r, share)
	}
	return p
}

func heldOf(r *retention.Plan, share float64) *RetentionHeld {
	return &RetentionHeld{
		Records: r.Sudden.Records, Bytes: r.Sudden.Bytes, AgingRecords: r.Aging.Records, AgingBytes: r.Aging.Bytes, Share: share,
		Until: time.UnixMilli(r.Until), MaxAge: time.Duration(r.HeldAge) * time.Millisecond,
	}
}

// SetRetention gives the stream its own limits, which replace Options.Retention. The zero value keeps everything; nil
// reverts to Options.Retention. SetRetention returns when the change is durable. From then on the previous limits trim
// nothing, and records beyond the new ones are trimmed soon. However, if a new MaxAge makes more records due at once
// than Options.RetentionShare allows, they are held: see RetentionHeld. The limits are stored with the stream, and a
// restore recovers them.
func (st *Stream) SetRetention(ctx context.Context, r *Retention) error {
	st, s, err := st.leader(ctx)
	if err != nil {
		return err
	}
	d := catalog.Limited{Ordinal: st.lane.Ordinal}
	if r != nil {
		if err := r.check("Retention"); err != nil {
			return err
		}
		d.Own, d.Limits = true, r.limits()
	}
	var limits *catalog.Limits
	if d.Own {
		limits = &d.Limits
	}
	building := s.coordinator.Retention().Limit(st.lane.Ordinal, limits)
	t, err := s.decide(ctx, func(c *catalog.Catalog) (catalog.Decision, error) {
		if state, ok := c.ByOrdinal(st.lane.Ordinal); !ok || state.Deleted {
			return nil, fmt.Errorf("%w: stream %q has been deleted", ErrNotFound, st.name)
		}
		if l, own := c.Limits(st.lane.Ordinal); own == d.Own && l == d.Limits {
			return nil, errSetAlready
		}
		building()
		return d, nil
	}, ledger.Hooks{Durable: s.journal.FilesMayBeFree})
	if errors.Is(err, errSetAlready) {
		return allDecided(ctx, s)
	}
	if err != nil {
		return err
	}
	return s.settled(ctx, t)
}

var errSetAlready = errors.New("set already")

// Retention returns the limits that apply to the stream, and whether they are its own.
func (st *Stream) Retention() (r Retention, own bool) {
	st = st.current()
	return retentionIn(st.store.ledger, st.lane.Ordinal, st.store.opts.Retention)
}

// retentionIn returns the stream's own limits if it has any, and otherwise rest, those of the store.
func retentionIn(ledger *ledger.Ledger, ordinal uint32, rest Retention) (r Retention, own bool) {
	r = rest
	ledger.Read(func(c *catalog.Catalog) {
		var l catalog.Limits
		if l, own = c.Limits(ordinal); own {
			r = retentionOf(l)
		}
	})
	return r, own
}

// Retention returns the limits that apply to a stream of the view, and whether they are its own; if they are not, they
// are those of the view's options. It returns ErrNotFound if there is no such stream.
func (v *View) Retention(name string) (r Retention, own bool, err error) {
	s, _, err := v.state(name)
	if err != nil {
		return Retention{}, false, err
	}
	r, own = retentionIn(v.ledger, s.Ordinal, v.opts.Retention)
	return r, own, nil
}

// retain returns the retention options that the coordinator needs.
func (o *Options) retain() retention.Config {
	return retention.Config{Limits: o.Retention.limits(), Share: o.RetentionShare, Manual: o.RetentionManual, Now: o.Now}
}

// retained fills in the retention fields of st: the records that limits have trimmed, and those that are held.
func retained(s *writer, st *Stats) {
	expired, held := s.coordinator.Retention().Retained()
	st.Expired, st.ExpiredBytes = expired.Records, expired.Bytes
	if held != nil {
		st.RetentionHeld = heldOf(held, s.opts.RetentionShare)
	}
}
