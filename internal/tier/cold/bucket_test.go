package cold

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
)

var storeID = [16]byte{7}

func newBucket(mem *objecttest.Memory, seed uint64) *Bucket {
	return NewBucket(mem, rand.New(rand.NewPCG(seed, 0)).Uint64)
}

// taken is a bucket that a life of the store has just taken.
func taken(t *testing.T, mem *objecttest.Memory, seed uint64, known Standing) (*Bucket, uint64) {
	t.Helper()
	b := newBucket(mem, seed)
	known.Store = storeID
	claim, _, err := b.Claim(t.Context(), known)
	if err == nil {
		err = b.Take(t.Context(), claim, 3)
	}
	if err != nil {
		t.Fatal(err)
	}
	return b, claim
}

func lines(n int) (some [][]byte) {
	for i := range n {
		some = append(some, fmt.Appendf(nil, "decision %d", i))
	}
	return some
}

func TestWhatLooksLikeNoHeadOfThisStoreIsRefusedWithAdvice(t *testing.T) {
	whole := objecttest.NewMemory()
	b, claim := taken(t, whole, 1, Standing{})
	if err := b.ShipDecisions(t.Context(), 1, lines(5)); err != nil {
		t.Fatal(err)
	}
	good, _ := whole.Data(headKey)
	newer := bytes.Clone(good)
	newer[headVersionAt] = 9
	knows := func(terms ...Term) Standing { return Standing{Store: storeID, Terms: terms} }
	own, later := knows(Term{claim, 6}), claim+1<<32
	for name, row := range map[string]struct {
		head  []byte
		known Standing
		want  error
		says  string
	}{
		"an empty bucket and uploaded packs":   {nil, Standing{Store: storeID, Terms: own.Terms, Uploaded: 3}, ErrNoHead, "3 packs"},
		"an empty bucket, and packs elsewhere": {nil, Standing{Store: storeID, Uploaded: 3, Evicted: 1, Anew: true}, ErrNoHead, "hydrate"},
		"an empty bucket that is a new one":    {nil, Standing{Store: storeID, Uploaded: 3, Anew: true}, nil, ""},
		"the bucket of another store":          {good, Standing{Store: [16]byte{8}}, ErrOtherStore, "its own bucket or prefix"},
		"a head of a newer version":            {sealed(newer), own, ErrVersion, "version 9"},
		"a damaged head":                       {append(good[:40:40], good[41:]...), own, ErrDamaged, "former versions"},
		"something else under its key":         {[]byte("hello"), own, ErrDamaged, "not the manifest"},
		"something large under its key":        {make([]byte, maxHeadBytes+1), own, ErrDamaged, "bytes"},
		"a copy from before any claim":         {good, knows(), ErrFenced, "does not know"},
		"a copy that another claim followed":   {good, knows(Term{claim - 1, 91}), ErrFenced, "does not know"},
		"a rival that was faster":              {good, knows(Term{1, 2}, Term{claim + 1, 91}), ErrFenced, "does not know"},
		"a directory that is older":            {good, knows(Term{claim, 5}), ErrFenced, "directory is an older copy"},
		"an older one that has decided more":   {good, knows(Term{claim, 5}, Term{later, 91}), ErrFenced, "up to 4"},
		"a bucket that is older":               {good, knows(Term{later, 91}), ErrFenced, "bucket is an older copy"},
		"the own bucket":                       {good, own, nil, ""},
		"the own bucket, and a claim untaken":  {good, knows(Term{claim, 6}, Term{later, 7}), nil, ""},
		"a claim that took the bucket late":    {good, knows(Term{1, 6}, Term{claim, 7}, Term{later, 8}), nil, ""},

		"an empty bucket and nothing uploaded": {nil, Standing{Store: storeID}, nil, ""},
	} {
		mem := objecttest.NewMemory()
		if row.head != nil {
			mem.Place(headKey, row.head)
		}
		b := newBucket(mem, 2)
		next, after, err := b.Claim(t.Context(), row.known)
		if !errors.Is(err, row.want) || err != nil && !strings.Contains(err.Error(), row.says) {
			t.Errorf("%s: %v", name, err)
		}
		if err == nil && (next <= row.known.claim() || after != 0 != (row.head != nil) || after > next) {
			t.Errorf("%s: the claim %x after %x does not follow %x", name, next, after, row.known.claim())
		}
		if fenced := b.State().Fenced != nil; fenced != errors.Is(row.want, ErrFenced) {
			t.Errorf("%s: fenced is %v", name, fenced)
		}
	}
	if _, err := newBucket(objecttest.NewMemory(), 3).Look(t.Context()); !errors.Is(err, ErrNoHead) || !strings.Contains(err.Error(), "prefix") {
		t.Error(err)
	}
}

func TestDecisionsGoInTheHeadUntilTheyAreTooMany(t *testing.T) {
	mem := objecttest.NewMemory()
	b, _ := taken(t, mem, 1, Standing{})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(b.ShipDecisions(t.Context(), 1, lines(3)))
	must(b.ShipDecisions(t.Context(), 2, lines(4))) // two of them again
	before := mem.Requests().Total()
	must(b.ShipDecisions(t.Context(), 1, lines(5))) // nothing new
	if n := mem.Requests().Total() - before; n != 0 {
		t.Errorf("what is shipped takes %d requests", n)
	}
	large := [][]byte{make([]byte, MaxInlineBytes)}
	for name, err := range map[string]error{
		"a gap":    b.ShipDecisions(t.Context(), 7, lines(1)),
		"too much": b.ShipDecisions(t.Context(), 6, large),
	} {
		if !errors.Is(err, ErrWantsSnapshot) {
			t.Errorf("%s: %v", name, err)
		}
	}
	must(b.ShipSnapshot(t.Context(), 6, []byte("a snapshot")))
	must(b.ShipDecisions(t.Context(), 7, lines(2)))
	h, err := newBucket(mem, 9).Look(t.Context())
	must(err)
	raw, err := b.ReadSnapshot(t.Context(), h.Snapshot)
	must(err)
	if h.LastSeq() != 8 || b.State().Shipped != 8 || string(raw) != "a snapshot" || h.Snapshot.Seq != 6 || h.Epoch != 3 {
		t.Errorf("%+v, %q", h, raw)
	}
	if err := b.ShipSnapshot(t.Context(), 5, []byte("an older one")); err == nil || b.State().Shipped != 8 {
		t.Errorf("an older snapshot: %v", err)
	}
}

// A snapshot that a rule of the bucket has moved to an archive helps no restore: another one is wanted in its place.
func TestAnArchivedSnapshotIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := objecttest.NewMemory()
		b, _ := taken(t, mem, 1, Standing{})
		if err := b.ShipSnapshot(t.Context(), 6, []byte("a snapshot")); err != nil {
			t.Fatal(err)
		}
		h, err := b.Look(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		mem.Archive(h.Snapshot.String())
		if err := b.ShipDecisions(t.Context(), 7, lines(2)); !errors.Is(err, ErrWantsSnapshot) {
			t.Errorf("decisions behind it: %v", err)
		}
	})
}

// A delete of an old snapshot that is never answered holds up little, and only now and then; when it is answered again they go.
func TestADeleteWithoutAnAnswerHoldsUpNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := objecttest.NewMemory()
		mem.SetScript(func(r objecttest.Request) (f objecttest.Fault) {
			if r.Op == objecttest.Delete {
				f.Delay = 1000 * time.Hour
			}
			return f
		})
		b, _ := taken(t, mem, 1, Standing{})
		ship := func(n uint64) {
			if err := b.ShipSnapshot(t.Context(), n, fmt.Appendf(nil, "snapshot %d", n)); err != nil {
				t.Fatal(err)
			}
		}
		begin := time.Now()
		for n := range uint64(20) {
			ship(n + 1)
		}
		if took := time.Since(begin); took > 2*deletesWithin {
			t.Errorf("20 snapshots took %v", took)
		}
		if s := b.State(); s.Old != 18 || !errors.Is(s.Delete, context.DeadlineExceeded) {
			t.Errorf("%+v", s)
		}
		mem.SetScript(nil)
		<-time.After(2 * deletesAgain)
		ship(21)
		if s := b.State(); s.Old != 0 || s.Delete != nil {
			t.Errorf("%+v", s)
		}
	})
}

// The mover repeats DeleteOld at once if it succeeds and old snapshots are left.
func TestAnAdoptionEndsThePauseOfDeletes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := objecttest.NewMemory()
		b, _ := taken(t, mem, 1, Standing{})
		mem.SetScript(silent(objecttest.Delete))
		for n := range uint64(3) {
			if err := b.ShipSnapshot(t.Context(), n+1, []byte("snapshot")); err != nil {
				t.Fatal(err)
			}
		}
		mem.SetScript(nil)
		b.Release()
		claim, _, err := b.Claim(t.Context(), Standing{Store: storeID, Anew: true, Adopts: true})
		if err == nil {
			err = b.Adopt(t.Context(), claim, 2, 4, []byte("snapshot"))
		}
		if err == nil {
			err = b.DeleteOld(t.Context())
		}
		if old := b.State().Old; err != nil || old != 0 {
			t.Errorf("%d old snapshots are left: %v", old, err)
		}
	})
}

func TestTheLastTwoSnapshotsStay(t *testing.T) {
	mem := objecttest.NewMemory()
	b, claim := taken(t, mem, 1, Standing{})
	for n := range uint64(6) {
		if n == 3 {
			mem.Behave(objecttest.Server{NoDelete: true})
		}
		if err := b.ShipSnapshot(t.Context(), n+1, fmt.Appendf(nil, "snapshot %d", n+1)); err != nil {
			t.Fatal(err)
		}
	}
	if s := b.State(); s.Old != 3 || !errors.Is(s.Delete, object.ErrDenied) {
		t.Errorf("what cannot be deleted is told as %+v", s)
	}
	// The next life deletes what is listed.
	mem.Behave(objecttest.Server{})
	b, _ = taken(t, mem, 2, Standing{Terms: []Term{{claim, 8}}})
	if err := b.ShipDecisions(t.Context(), 7, lines(1)); err != nil {
		t.Fatal(err)
	}
	if s := b.State(); s.Old != 0 || s.Delete != nil {
		t.Errorf("%+v", s)
	}
	h, _ := b.Look(t.Context())
	want := []string{headKey, h.Former.String(), h.Snapshot.String()}
	if keys := mem.Keys(); !slices.Equal(keys, want) || h.Former.Seq != 5 || h.Snapshot.Seq != 6 {
		t.Errorf("these are there: %q, not %q", keys, want)
	}
}

func TestWhoeverTakesTheBucketFencesTheFormerOne(t *testing.T) {
	mem := objecttest.NewMemory()
	former, claim := taken(t, mem, 1, Standing{})
	if err := former.ShipDecisions(t.Context(), 1, lines(2)); err != nil {
		t.Fatal(err)
	}
	h, err := newBucket(mem, 2).TakeOver(t.Context())
	if err != nil || h.Claim <= claim || h.LastSeq() != 2 || h.Epoch != 3+EpochStep {
		t.Fatalf("%+v, %v", h, err)
	}
	for range 2 {
		if err := former.ShipDecisions(t.Context(), 3, lines(1)); !errors.Is(err, ErrFenced) || !errors.Is(former.State().Fenced, ErrFenced) {
			t.Fatal(err)
		}
		before := mem.Requests().Total()
		if err := former.ShipSnapshot(t.Context(), 3, []byte("more")); !errors.Is(err, ErrFenced) {
			t.Fatal(err)
		}
		if n := mem.Requests().Total() - before; n != 0 {
			t.Errorf("a fenced life makes %d requests", n)
		}
	}
	if err := newBucket(mem, 3).ShipDecisions(t.Context(), 1, lines(1)); !errors.Is(err, ErrNotTaken) {
		t.Error(err)
	}
}

// Whether the bucket is still its own a life finds out without changing anything there.
func TestABucketShowsWhoseItIs(t *testing.T) {
	mem := objecttest.NewMemory()
	if err := newBucket(mem, 3).Holds(t.Context()); !errors.Is(err, ErrNotTaken) {
		t.Error(err)
	}
	former, _ := taken(t, mem, 1, Standing{})
	before := mem.Requests()
	if err := former.Holds(t.Context()); err != nil || mem.Requests()[objecttest.Put] != before[objecttest.Put] {
		t.Errorf("%v, requests: %v, then %v", err, before, mem.Requests())
	}
	mem.SetScript(func(objecttest.Request) objecttest.Fault { return objecttest.Fault{Kind: objecttest.Refuse} })
	if err := former.Holds(t.Context()); err == nil || errors.Is(err, ErrFenced) {
		t.Errorf("it is away: %v", err)
	}
	mem.SetScript(nil)
	if _, err := newBucket(mem, 2).TakeOver(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := former.Holds(t.Context()); !errors.Is(err, ErrFenced) || !errors.Is(former.State().Fenced, ErrFenced) {
			t.Errorf("another has taken it: %v", err)
		}
	}
}

func TestASnapshotIsComparedWithWhatTheBucketHas(t *testing.T) {
	mem := objecttest.NewMemory()
	b, _ := taken(t, mem, 1, Standing{})
	mem.Behave(objecttest.Server{ForgetsChecksums: true, IgnoresChecksums: true})
	if err := b.ShipSnapshot(t.Context(), 1, []byte("whole")); err != nil {
		t.Fatal(err)
	}
	mem.Watch(func(r objecttest.Request, m objecttest.Moment) {
		if r.Op == objecttest.Put && m == objecttest.After && r.Key != headKey {
			mem.Tamper(r.Key, func(b []byte) []byte { b[0] ^= 1; return b })
		}
	})
	if err := b.ShipSnapshot(t.Context(), 2, []byte("not so")); !errors.Is(err, ErrDamaged) {
		t.Error(err)
	}
	mem.Watch(nil)
	if h, err := b.Look(t.Context()); err != nil || h.Snapshot.Seq != 1 {
		t.Errorf("%+v, %v", h, err)
	}
	// What it left is given up by the next ship, and deleted.
	if err := b.ShipSnapshot(t.Context(), 3, []byte("whole again")); err != nil {
		t.Fatal(err)
	}
	if keys := mem.Keys(); len(keys) != 3 || b.State().Old != 0 {
		t.Errorf("%q", keys)
	}
	h, _ := b.Look(t.Context())
	mem.Tamper(h.Snapshot.String(), func(b []byte) []byte { return b[1:] })
	if _, err := b.ReadSnapshot(t.Context(), h.Snapshot); !errors.Is(err, ErrDamaged) {
		t.Error(err)
	}
}

func TestAnEndedContextIsNoVerdict(t *testing.T) {
	mem := objecttest.NewMemory()
	b, _ := taken(t, mem, 1, Standing{})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := b.ShipDecisions(ctx, 1, lines(1)); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	if err := b.ShipDecisions(t.Context(), 1, lines(1)); err != nil || b.State().Shipped != 1 {
		t.Error(err)
	}
}

func TestAHeadThatComesLateIsGoneOnFrom(t *testing.T) {
	mem := objecttest.NewMemory()
	b, _ := taken(t, mem, 1, Standing{})
	mem.SetScript(objecttest.Nth(mem.Requests().Total()+1, objecttest.Fault{Kind: objecttest.Late, Later: 100}))
	if err := b.ShipDecisions(t.Context(), 1, lines(2)); !errors.Is(err, object.ErrUnavailable) || b.State().Shipped != 0 {
		t.Fatal(err)
	}
	mem.Settle()
	if err := b.ShipDecisions(t.Context(), 1, lines(3)); err != nil || b.State().Shipped != 3 {
		t.Error(err)
	}
	if h, err := b.Look(t.Context()); err != nil || h.LastSeq() != 3 {
		t.Errorf("%+v, %v", h, err)
	}
}

// A life asks for the bucket and ends without an answer, and so does the next one before it has asked. What the first one
// asked for comes then: the life after these knows it for its own.
func TestATakeThatComesLivesLaterFencesNobody(t *testing.T) {
	mem := objecttest.NewMemory()
	_, first := taken(t, mem, 1, Standing{})
	terms := []Term{{first, 5}}
	for life := range uint64(2) {
		b := newBucket(mem, life+2)
		claim, after, err := b.Claim(t.Context(), Standing{Store: storeID, Terms: terms})
		if err != nil || after != first {
			t.Fatalf("claim %x after %x, %v", claim, after, err)
		}
		terms = append(terms, Term{claim, 6 + life})
		if life == 0 {
			mem.SetScript(objecttest.Nth(mem.Requests().Total()+1, objecttest.Fault{Kind: objecttest.Late, Later: 100}))
			if err := b.Take(t.Context(), claim, 3); !errors.Is(err, object.ErrUnavailable) {
				t.Fatal(err)
			}
		}
	}
	mem.Settle()
	if h, err := newBucket(mem, 9).Look(t.Context()); err != nil || h.Claim != terms[1].Claim {
		t.Fatalf("%+v, %v", h, err)
	}
	taken(t, mem, 4, Standing{Terms: terms})
}
