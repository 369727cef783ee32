package cold

import (
	"context"
	"io"
	"iter"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
)

// quirky is a bucket with one of the peculiarities of real servers, policies and proxies.
type quirky struct {
	*objecttest.Memory
	quirk  string
	missed sync.Map // the keys that a get did not find
}

func (q *quirky) Put(ctx context.Context, key string, b object.Body, o object.PutOptions) (object.Info, error) {
	_, exists := q.Data(key)
	switch {
	case q.quirk == "matches absent" && !exists:
		o.IfMatch = ""
	case q.quirk == "needs conditions" && o == object.PutOptions{}, q.quirk == "refuses empty" && b.Size == 0:
		return object.Info{}, &object.Error{Op: "put", Key: key, Kind: object.ErrDenied}
	}
	return q.Memory.Put(ctx, key, b, o)
}

func (q *quirky) Get(ctx context.Context, key string, r object.Range) (io.ReadCloser, object.Info, error) {
	if _, exists := q.Data(key); !exists {
		q.missed.Store(key, true)
	}
	_, missed := q.missed.Load(key)
	switch {
	case q.quirk == "hides absent" && missed:
		return nil, object.Info{}, &object.Error{Op: "get", Key: key, Kind: object.ErrDenied}
	case q.quirk == "caches absent" && missed:
		return nil, object.Info{}, &object.Error{Op: "get", Key: key, Kind: object.ErrNotFound}
	}
	body, info, err := q.Memory.Get(ctx, key, r)
	if q.quirk == "weakens versions" {
		info.Version = "W/" + info.Version
	}
	return body, info, err
}

func (q *quirky) List(ctx context.Context, prefix string) iter.Seq2[object.Info, error] {
	return func(yield func(object.Info, error) bool) {
		switch {
		case q.quirk == "lists late":
		case q.quirk == "denies lists", q.quirk == "lists only the log" && strings.HasPrefix(prefix, "probe/"):
			yield(object.Info{}, &object.Error{Op: "list", Key: prefix, Kind: object.ErrDenied})
		default:
			q.Memory.List(ctx, prefix)(yield)
		}
	}
}

func TestAProbeTellsLimitationsFromUnusableBuckets(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		quirk            string
		script           objecttest.Script
		warning          string // of the only limitation
		unusable, refuse bool   // refuse: an existing store must not upload either
	}{
		{quirk: "none"},
		{quirk: "lists only the log"},
		{quirk: "lists late", warning: "listings lag"},
		{quirk: "denies lists", warning: "s3:ListBucket"},
		{quirk: "drops lists", script: silent(objecttest.List), warning: "listing fails"},
		{quirk: "matches absent", warning: "If-Match creates an absent object"},
		{quirk: "needs conditions"},
		{quirk: "refuses empty", warning: "empty objects"},
		{quirk: "caches absent", warning: "caching of 404"},
		{quirk: "hides absent", warning: "a new store cannot start", unusable: true},
		{quirk: "weakens versions", unusable: true, refuse: true},
	} {
		t.Run(c.quirk, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := objecttest.NewMemory()
				m.SetScript(c.script)
				tier := open(t, &quirky{Memory: m, quirk: c.quirk}, Config{})
				p, err := tier.Examine(t.Context())
				limits := p.Limitations()
				if err != nil || p.Usable() == c.unusable || len(limits) != min(len(c.warning), 1) {
					t.Fatalf("%+v, %v; limitations %q", p, err, limits)
				}
				found, err := tier.Probe(t.Context())
				if (err != nil) != c.refuse || !strings.Contains(found, c.warning) ||
					strings.HasPrefix(found, Limited) != (c.warning != "") {
					t.Errorf("%q, %v", found, err)
				}
				if keys := m.Keys(); len(keys) > 0 {
					t.Errorf("left behind: %q", keys)
				}
			})
		})
	}
}

func TestAProbeWarnsIfADeletedObjectCanNeverBePutAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := objecttest.NewMemory()
		m.Behave(objecttest.Server{MarksCount: true})
		found, err := open(t, &quirky{Memory: m, quirk: "needs conditions"}, Config{}).Probe(t.Context())
		if err != nil || !strings.Contains(found, "unconditional PUTs") {
			t.Errorf("%q, %v", found, err)
		}
	})
}

func TestProbesThatOverlapFindWhatASingleOneFinds(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		synctest.Test(t, func(t *testing.T) {
			m, rng := objecttest.NewMemory(), rand.New(rand.NewPCG(seed, 0))
			m.SetScript(func(objecttest.Request) objecttest.Fault {
				return objecttest.Fault{Delay: time.Duration(rng.IntN(20)) * time.Millisecond}
			})
			var machines sync.WaitGroup
			for i := range uint64(3) {
				tier := Open(Config{Store: m})
				machines.Go(func() {
					defer tier.Close()
					<-time.After(time.Duration(i*seed) * 3 * time.Millisecond)
					found, err := tier.Probe(t.Context())
					if puts := tier.Counters().Put.Requests.Load(); err != nil || strings.HasPrefix(found, Limited) || puts != 13 {
						t.Errorf("seed %d: %q, %v, after %d puts", seed, found, err, puts)
					}
				})
			}
			machines.Wait()
			if keys := m.Keys(); len(keys) > 0 {
				t.Errorf("seed %d: left behind: %q", seed, keys)
			}
		})
	}
}
