// Package livestore is a store with its coordinator and mover running, on a disk in memory. It is for the tests of
// internal packages, which may not import the root package. It must be used inside a bubble of testing/synctest.
package livestore

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/locator"
	"github.com/aof2/aof/internal/mover"
	"github.com/aof2/aof/internal/notes"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/retention"
	"github.com/aof2/aof/internal/snapshot"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/test/kit/barestore"
)

const fileSize = 16 << 10

// Options configure one life of a store. The zero value cuts packs, and has no bucket and no limits.
type Options struct {
	Bucket   object.Store
	HotOnly  bool
	LocalAge time.Duration
	Retain   retention.Config // its clock is that of the whole store; time.Now if nil
	Yield    func(who string) // is called before each turn of a worker; may be nil
}

// Store is one life of a store, with its workers running.
type Store struct {
	Disk        *memfs.Mem
	Journal     *journal.Journal
	Ledger      *ledger.Ledger
	Warm        *warm.Tier
	Locator     *locator.Locator
	Coordinator *coordinator.Coordinator
	Mover       *mover.Mover // nil without a bucket

	// Close ends the life. The end of the test does that too.
	Close func()

	t      *testing.T
	broken bool // Break was called
}

// Open opens the store on a disk, which may be empty, and returns when the workers rest.
func Open(t *testing.T, disk *memfs.Mem, o Options) *Store {
	t.Helper()
	if o.Retain.Now == nil {
		o.Retain.Now = time.Now
	}
	s := &Store{t: t, Disk: disk}
	snapshots, _, err := snapshot.Load(disk)
	s.must(err)
	cat, start := catalog.New(), journal.Start{}
	if n := len(snapshots); n > 0 {
		last := snapshots[n-1]
		cat, start = last.Catalog, journal.Start{Store: last.Store, Place: last.Catalog.LastPlace()}
		start.Seq, start.File, start.Epoch = last.Position.Seq, last.Position.File, last.Position.Epoch
	}
	s.Ledger = ledger.New(cat)
	rec, err := journal.Recover(t.Context(), journal.Config{
		FS: disk, FileSize: fileSize, FirstSize: fileSize, MaxUnflushed: 1 << 20, Now: o.Retain.Now,
		Random: rand.New(rand.NewPCG(disk.Uint64(), 1)).Uint64, Event: func(journal.Event) {},
	}, start, false, s.Ledger)
	s.must(err)
	s.must(rec.RemoveLeftovers())
	id := rec.Found().Store
	room, err := budget.New(disk, 0, budget.Everybody, warm.Dir)
	s.must(err)
	bucket := s.openTiers(room, cat, id, o.Bucket)
	if bucket != nil {
		bucket.Home = notes.OpenHome(disk, cat.Claim(), o.Retain.Now)
	}
	s.Journal = rec.Attach(barestore.Attachments(cat))
	s.Ledger.Bind(s.Journal)
	s.Journal.Records.SetPacked(s.Locator)
	s.Coordinator = coordinator.New(coordinator.Config{
		FS: disk, Journal: s.Journal, Ledger: s.Ledger, Warm: s.Warm, WarmRoom: room, Store: id, Snapshots: snapshots,
		HotOnly: o.HotOnly, LocalAge: o.LocalAge, Retain: o.Retain, Bucket: bucket, Yield: o.Yield,
		Event: func(coordinator.Event) {}, MoveEvent: func(mover.Event) {},
	})
	s.Mover = s.Coordinator.Mover()
	s.Journal.Start()
	s.Coordinator.Start()
	s.Close = sync.OnceFunc(s.close)
	t.Cleanup(s.Close)
	synctest.Wait()
	return s
}

// openTiers opens the packs of the catalog, and the locator over them. It returns nil if objects is nil.
func (s *Store) openTiers(room *budget.Disk, cat *catalog.Catalog, id [16]byte, objects object.Store) *mover.Bucket {
	cache, err := packs.NewCache(1<<20, 1<<20)
	s.must(err)
	var local []packs.Known
	var remote []cold.Known
	for p, raw := range cat.Stored() {
		known, at := packs.Known{ID: p.Pack, Size: p.Size, Checksum: p.Checksum, Raw: raw}, cat.Location(p.Pack)
		if !at.Evicted {
			local = append(local, known)
		}
		if at.Claim != 0 {
			remote = append(remote, cold.Known{Known: known, Claim: at.Claim})
		}
	}
	s.Warm, _, err = warm.Open(warm.Config{FS: room, Cache: cache, Packs: local, Next: cat.NextPack()})
	s.must(err)
	if objects == nil {
		s.Locator = locator.New(locator.Config{Ledger: s.Ledger, Warm: s.Warm, Store: id})
		return nil
	}
	usage := mover.NewUsage(0)
	tier := cold.Open(cold.Config{Store: objects, Owner: id, Cache: cache, Packs: remote, Fetched: usage.Fetched})
	s.Locator = locator.New(locator.Config{Ledger: s.Ledger, Warm: s.Warm, Cold: tier, Store: id})
	return &mover.Bucket{Packs: tier, Head: cold.NewBucket(tier.Objects(), rand.Uint64), Usage: usage}
}

func (s *Store) close() {
	s.Coordinator.Stop()
	err := s.Journal.Close(context.Background())
	if s.broken {
		err = nil
	}
	if s.Mover != nil {
		err = errors.Join(err, s.Mover.Bucket.Packs.Close())
	}
	if err = errors.Join(err, s.Warm.Close()); err != nil {
		s.t.Errorf("close the store: %v", err)
	}
}

// Break lets every call to the disk fail from here on. Close does not report the failure of the journal then.
func (s *Store) Break() {
	s.broken = true
	s.Disk.SetHook(func(*memfs.Op) error { return errors.New("the disk is gone") })
}

func (s *Store) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// Pass lets virtual time go by, and returns when the workers rest.
func Pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// do repeats try until the journal accepts it. It returns when that is durable and the workers rest.
func (s *Store) do(try func() (journal.Ticket, error)) {
	s.t.Helper()
	ticket, err := try()
	for blocked := (*journal.BlockError)(nil); errors.As(err, &blocked); ticket, err = try() {
		<-blocked.Mark.Reached(blocked.Target)
	}
	s.must(err)
	s.must(s.Journal.Wait(s.t.Context(), ticket))
	synctest.Wait()
}

// Decide makes a decision.
func (s *Store) Decide(d catalog.Decision) {
	s.t.Helper()
	s.do(func() (journal.Ticket, error) {
		return s.Ledger.Decide(func(*catalog.Catalog) (catalog.Decision, error) { return d, nil }, ledger.Hooks{})
	})
}

// Catalog returns a copy of the catalog.
func (s *Store) Catalog() (c *catalog.Catalog) {
	s.Ledger.Read(func(now *catalog.Catalog) { c = now.Clone() })
	return c
}

// Create creates a stream.
func (s *Store) Create(name string) *journal.Lane {
	s.t.Helper()
	ordinal := s.Catalog().NextOrdinal()
	s.Decide(catalog.Created{Ordinal: ordinal, Name: name, TimeMs: 1})
	return s.Journal.AddLane(ordinal)
}

// Append appends one record.
func (s *Store) Append(l *journal.Lane, record string) {
	s.t.Helper()
	s.do(func() (journal.Ticket, error) {
		return s.Journal.TryAppend(l, journal.Batch{Records: [][]byte{[]byte(record)}}, true, nil)
	})
}

// Roll ends the open file, which must hold a record. The workers seal, cut and upload it before Roll returns.
func (s *Store) Roll() {
	s.t.Helper()
	defer s.Coordinator.Hurry()()
	s.do(func() (journal.Ticket, error) {
		ticket, err := s.Journal.TryRoll(false)
		if err != nil {
			return journal.Ticket{}, err
		}
		return *ticket, nil
	})
}

// Fill puts each record into a sealed file of its own. In a new store, the nth record is in file n and in pack n.
func (s *Store) Fill(l *journal.Lane, records ...string) {
	s.t.Helper()
	for _, record := range records {
		s.Append(l, record)
		s.Roll()
	}
}

// Trim lets a stream begin at first.
func (s *Store) Trim(l *journal.Lane, first uint64) {
	s.t.Helper()
	s.Decide(catalog.Trimmed{Ordinal: l.Ordinal, First: first, TimeMs: time.Now().UnixMilli()})
	l.Trim(first)
	s.Journal.FilesMayBeFree()
	synctest.Wait()
}

// Evict asks for packs to be evicted, and returns when the workers rest.
func (s *Store) Evict(packs ...uint64) {
	defer s.Mover.Evict(packs).Withdraw()
	synctest.Wait()
}

// Key returns the key of a pack's object.
func (s *Store) Key(pack uint64) string { return cold.Key(s.Ledger.Location(pack).Claim, pack) }

// Expect fails the test unless the first stream has exactly these records.
func (s *Store) Expect(want ...string) {
	s.t.Helper()
	l := s.Journal.Lane(1)
	c := s.Journal.Records.Cursor(&l.Stream, l.First())
	defer c.Release()
	var got []string
	for c.Seq() <= l.Durable() {
		if !c.Holds() {
			s.must(c.Fill())
			continue
		}
		record, err := c.Next()
		s.must(err)
		got = append(got, string(record.Payload))
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("the stream has %q, want %q", got, want)
	}
}
