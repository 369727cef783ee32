package cold

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
)

// What a bucket was seen to do decides what is done with it: nothing without conditions of puts that are honoured, and
// everything but what it cannot do without the rest.
func TestWhatAProbeAllows(t *testing.T) {
	for _, c := range []struct {
		name   string
		server objecttest.Server
		script objecttest.Script
		says   []string
		err    error
		left   int
	}{
		{"a good server", objecttest.Server{}, nil, []string{"put-if-match, checksums, and deletes work"}, nil, 0},
		{"puts whatever is there", objecttest.Server{IgnoresConditions: true}, nil, []string{"if absent does not work", "If-None-Match"}, ErrUnavailable, 0},
		{
			"checks before it has the body",
			objecttest.Server{ChecksEarly: true},
			nil,
			[]string{"if absent does not work", "4 of 4 concurrent PUTs"},
			ErrUnavailable, 0,
		},
		{"takes one put in a second", objecttest.Server{PutPause: time.Second}, nil, []string{"put-if-match, checksums, and deletes work"}, nil, 0},
		{"replaces any version", objecttest.Server{IgnoresIfMatch: true}, nil, []string{"if match does not work", "If-Match"}, ErrUnavailable, 0},
		{"believes checksums", objecttest.Server{BelievesChecksums: true}, nil, []string{Limited, "each pack is read back", "wrong checksum"}, nil, 0},
		{"keeps no checksums", objecttest.Server{ForgetsChecksums: true}, nil, []string{Limited, "each pack is read back", "does not keep checksums"}, nil, 0},
		{"creates nothing where an object was deleted", objecttest.Server{MarksCount: true}, nil, []string{Limited, "delete markers"}, nil, 0},
		{"forbids deletes", objecttest.Server{NoDelete: true}, nil, []string{Limited, "objects of dropped packs stay", "s3:DeleteObject"}, nil, 2},
		{"answers deletes and does none", objecttest.Server{}, lies(objecttest.Delete), []string{Limited, "objects of dropped packs stay", "still there"}, nil, 2},
		{"answers no deletes", objecttest.Server{}, silent(objecttest.Delete), []string{Limited, "objects of dropped packs stay", "drops DELETE requests"}, nil, 2},
		{"forbids writes", objecttest.Server{ReadOnly: true}, nil, []string{"write does not work"}, object.ErrDenied, 0},
		{"has no bucket", objecttest.Server{NoBucket: true}, nil, []string{"write does not work", "NoSuchBucket"}, object.ErrDenied, 0},
		{"has nothing of what was put", objecttest.Server{}, lies(objecttest.Put), []string{"read does not work"}, ErrUnavailable, 0},
		{"answers nothing", objecttest.Server{}, slow(time.Hour), []string{"probe the bucket"}, ErrUnavailable, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := objecttest.NewMemory()
				m.Behave(c.server)
				m.SetScript(c.script)
				tier := open(t, m, Config{})
				for range 2 { // what the first may have left is no reason to say anything else
					found, err := tier.Probe(t.Context())
					if !errors.Is(err, c.err) || err != nil && !errors.Is(err, ErrUnavailable) {
						t.Fatalf("%q, %v", found, err)
					}
					for _, words := range c.says {
						if !strings.Contains(found+fmt.Sprint(err), words) {
							t.Errorf("%q, %v: nothing of %q", found, err, words)
						}
					}
				}
				if keys := m.Keys(); len(keys) != c.left {
					t.Errorf("left behind: %q", keys)
				}
			})
		})
	}
}

// lies answers requests of a kind well, and does nothing.
func lies(op objecttest.Op) objecttest.Script {
	return func(r objecttest.Request) objecttest.Fault {
		if r.Op == op {
			return objecttest.Fault{Kind: objecttest.Lie}
		}
		return objecttest.Fault{}
	}
}

// silent gives no answer to requests of a kind.
func silent(op objecttest.Op) objecttest.Script {
	return func(r objecttest.Request) (f objecttest.Fault) {
		if r.Op == op {
			f.Delay = time.Hour
		}
		return f
	}
}

// A server that tells a checksum which it has not compared is found out, and from then on nothing counts as put that was
// not read back: neither a pack nor a snapshot.
func TestWhatIsPutIsReadBackWhereChecksumsAreBelieved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := makePack(t, 1, 3)
		m := objecttest.NewMemory()
		m.Behave(objecttest.Server{BelievesChecksums: true})
		tier := open(t, noisy{m}, Config{})
		upload := func(claim uint64) error {
			return tier.Upload(t.Context(), Known{Known: want.known.Known, Claim: claim}, bytes.NewReader(want.file))
		}
		if err := upload(1); err != nil {
			t.Fatalf("nobody has looked yet: %v", err)
		}
		tier.objects.Store = m // a bit that flips in everything would not let the probe begin
		if _, err := tier.Probe(t.Context()); err != nil {
			t.Fatal(err)
		}
		tier.objects.Store = noisy{m}
		if err := upload(2); !errors.Is(err, ErrForeign) {
			t.Errorf("a pack that came as another: %v", err)
		}
		b := NewBucket(tier.Objects(), func() uint64 { return 1 })
		if err := b.putSnapshot(t.Context(), SnapshotRef{SnapshotKey: SnapshotKey{Claim: 1, Number: 1}, Size: 5, Checksum: object.Checksum([]byte("state"))}, []byte("state")); !errors.Is(err, ErrDamaged) {
			t.Errorf("a snapshot that came as another: %v", err)
		}
		tier.objects.Store = m
		before := tier.Counters().BytesRead.Load()
		if err := upload(3); err != nil || tier.Counters().BytesRead.Load()-before < uint64(want.known.Size) {
			t.Errorf("a pack that came as it is: %v, %d of %d bytes were read back", err, tier.Counters().BytesRead.Load()-before, want.known.Size)
		}
	})
}

// Whatever a request of a probe meets, it is asked again as for packs, and the bucket is not taken for worse than it is.
// Nothing is left, or what came too late for this probe is gone behind the next.
func TestEachFaultOfAProbe(t *testing.T) {
	for _, kind := range []objecttest.Kind{objecttest.Refuse, objecttest.Lose, objecttest.Late, objecttest.Twice, objecttest.Cut, objecttest.Flip} {
		for nth := 1; ; nth++ {
			over := false
			synctest.Test(t, func(t *testing.T) {
				m := objecttest.NewMemory()
				m.SetScript(objecttest.Nth(nth, objecttest.Fault{Kind: kind, Later: 3, At: 3}))
				tier := open(t, m, Config{})
				found, err := tier.Probe(t.Context())
				if err != nil || !strings.Contains(found, "checksums, and deletes work") {
					t.Errorf("%s of request %d: %q, %v", kind, nth, found, err)
				}
				over = m.Requests().Total() < nth
				if m.Settle(); len(m.Keys()) > 0 && kind != objecttest.Late && kind != objecttest.Twice {
					t.Errorf("%s of request %d: left behind: %q", kind, nth, m.Keys())
				}
				if _, err := tier.Probe(t.Context()); err != nil || len(m.Keys()) > 0 {
					t.Errorf("%s of request %d: behind the next probe there is %q, %v", kind, nth, m.Keys(), err)
				}
			})
			if over {
				break
			}
		}
	}
}

// A probe that ends at any request, because the process does, misleads nobody: the next finds the same, and nothing stays.
func TestAProbeThatIsBrokenOff(t *testing.T) {
	for nth := 1; ; nth++ {
		over := false
		synctest.Test(t, func(t *testing.T) {
			m := objecttest.NewMemory()
			ctx, end := context.WithCancel(t.Context())
			m.Watch(func(r objecttest.Request, at objecttest.Moment) {
				if r.N == nth && at == objecttest.After {
					end()
				}
			})
			_, err := open(t, m, Config{}).Probe(ctx)
			if over = err == nil; !over && !errors.Is(err, context.Canceled) {
				t.Errorf("ended at request %d: %v", nth, err)
			}
			end()
			m.Watch(nil)
			if _, err := open(t, m, Config{}).Probe(t.Context()); err != nil || len(m.Keys()) > 0 {
				t.Errorf("behind one that ended at request %d: %v, and %q is there", nth, err, m.Keys())
			}
		})
		if over {
			break
		}
	}
}

// A delete by another probe in the middle of this one is not mistaken for a fault of the server.
func TestWhatComesLateDoesNotMisleadAProbe(t *testing.T) {
	for nth := 2; nth < 20; nth++ {
		synctest.Test(t, func(t *testing.T) {
			m := objecttest.NewMemory()
			m.Watch(func(r objecttest.Request, at objecttest.Moment) {
				if r.N == nth && at == objecttest.Before {
					m.Tamper(r.Key, func([]byte) []byte { return nil }) // a delete
				}
			})
			if found, err := open(t, m, Config{}).Probe(t.Context()); err != nil || len(m.Keys()) > 0 {
				t.Errorf("a delete came before request %d: %q, %v, %q", nth, found, err, m.Keys())
			}
		})
	}
}

// A probe counts among the requests, and takes as many as the documents say.
func TestWhatAProbeCosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := objecttest.NewMemory()
		m.SetScript(slow(time.Millisecond))
		tier := open(t, m, Config{})
		if _, err := tier.Probe(t.Context()); err != nil {
			t.Fatal(err)
		}
		c, n := tier.Counters(), m.Requests()
		counted := []uint64{c.Put.Requests.Load(), c.Get.Requests.Load(), c.Head.Requests.Load(), c.Delete.Requests.Load()}
		want := objecttest.Counts{
			objecttest.Put: 13, objecttest.Get: 5, objecttest.Head: 3, objecttest.Delete: 2, objecttest.List: 2,
		}
		if n != want || !slices.Equal(counted, []uint64{13, 5, 3, 2}) {
			t.Errorf("%v requests, %v counted", n, counted)
		}
	})
}
