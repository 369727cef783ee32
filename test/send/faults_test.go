package send_test

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

func answer(status int, typ, body string) *http.Response {
	return &http.Response{
		StatusCode: status, Status: fmt.Sprint(status), Header: http.Header{"Content-Type": {typ}},
		Body: io.NopCloser(strings.NewReader(body)),
	}
}

// faults are what can become of a request. later runs a function in some seconds.
func faults(later func(func())) map[string]line {
	return map[string]line{
		"lost": func(*http.Request, func() *http.Response) (*http.Response, error) { return nil, errCut },
		"its answer is lost": func(_ *http.Request, pass func() *http.Response) (*http.Response, error) {
			pass()
			return nil, errCut
		},
		"twice": func(_ *http.Request, pass func() *http.Response) (*http.Response, error) {
			pass()
			return pass(), nil
		},
		"late": func(_ *http.Request, pass func() *http.Response) (*http.Response, error) {
			later(func() { pass() })
			return answer(http.StatusGatewayTimeout, "text/html", ""), nil
		},
		"once more later": func(_ *http.Request, pass func() *http.Response) (*http.Response, error) {
			later(func() { pass() })
			return pass(), nil
		},
		"never answered": func(r *http.Request, pass func() *http.Response) (*http.Response, error) {
			pass()
			<-r.Context().Done()
			return nil, r.Context().Err()
		},
	}
}

func TestNoFaultOfARequestDoublesOrLosesARecord(t *testing.T) {
	for name := range faults(nil) {
		t.Run(name, func(t *testing.T) {
			between(t, func(t *testing.T, till, centre *node) {
				var late sync.WaitGroup
				fault := faults(func(f func()) { late.Go(func() { <-time.After(5 * time.Second); f() }) })[name]
				var loads atomic.Int64
				centre.setLine(func(r *http.Request, pass func() *http.Response) (*http.Response, error) {
					if isLoad(r) && loads.Add(1)%2 == 1 {
						return fault(r, pass)
					}
					return pass(), nil
				})
				want := till.fill("a", 1, 250)
				till.send(centre)
				late.Wait()
				centre.has("*", want)
			})
		})
	}
}

// The late request would pass the checks of its lives alone: the server has no record of that life.
func TestALateRequestDoesNotFillAGap(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		till.add("a", "1").send(centre)
		var late func() *http.Response
		centre.setLine(func(r *http.Request, pass func() *http.Response) (*http.Response, error) {
			if !isLoad(r) {
				return pass(), nil
			}
			late = pass
			return answer(http.StatusForbidden, "text/html", ""), nil
		})
		_, _ = till.restart().add("a", "2").trySend(centre, aofclient.SendOptions{})
		centre.setLine(nil)
		check(t, till.restart().add("a", "3").stream("a").TrimBefore(t.Context(), 3))
		till.send(centre)
		equal(t, "status", late().StatusCode, http.StatusPreconditionFailed)
		centre.has("*", "1 3")
	})
}

func TestTwoSendsAtOnce(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		want := till.fill("a", 1, 200)
		var both sync.WaitGroup
		for range 2 {
			both.Go(func() {
				_, err := till.trySend(centre, aofclient.SendOptions{})
				kit.Expect(t, "send", err, nil)
			})
		}
		both.Wait()
		one, two := till.keepSending(centre, aofclient.SendOptions{}), till.keepSending(centre, aofclient.SendOptions{})
		till.add("a", "x").add("new", "y z")
		pass(time.Minute)
		centre.has("*", want+" x y z")
		equal(t, "errors", []error{one.progress().Err, two.progress().Err}, []error{nil, nil})
	})
}

func TestAServerThatCrashesBeforeItsSync(t *testing.T) {
	for seed := range uint64(4) {
		between(t, func(t *testing.T, till, centre *node) {
			r := till.add("a", "1").add("b", "2").keepSending(centre, aofclient.SendOptions{})
			hold := centre.disk.HoldSyncs()
			till.commit("a", "3", "b", "4")
			equal(t, "acknowledged", r.progress().Records, 2)
			centre.on(centre.disk.Crash(seed))
			hold.Release()
			pass(2 * time.Minute)
			centre.has("*", "1 2 3 4")
		})
	}
}

func TestASenderIsAwayForAYear(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := options()
		o.Retention.MaxAge = 24 * time.Hour
		till, centre := newNode(t, o), newNode(t, o)
		check(t, centre.stream("a").SetRetention(t.Context(), &aof.Retention{}))
		till.add("a", "first").send(centre)
		centre.setLine(func(*http.Request, func() *http.Response) (*http.Response, error) {
			return nil, &net.DNSError{IsNotFound: true}
		})
		r := till.keepSending(centre, aofclient.SendOptions{})
		want := till.fill("a", 1, 200)
		pass(time.Hour)
		kit.Expect(t, "meanwhile", r.progress().Err, aof.ErrUnavailable)
		centre.setLine(func(*http.Request, func() *http.Response) (*http.Response, error) {
			return answer(http.StatusOK, "text/html", "Welcome on board"), nil
		})
		pass(time.Minute)
		equal(t, "calls that have ended", len(r.ended), 0)
		r.stop()
		check(t, errors.Join(till.store.Close(), centre.store.Close()))
		pass(kit.Year)
		for _, n := range []*node{till, centre} {
			n.on(n.disk).fill("other", 1, 150)
			_, err := n.store.RunRetention(t.Context(), aof.RetentionRun{Confirmed: true})
			check(t, err)
		}
		centre.setLine(nil)
		equal(t, "gaps", till.send(centre.restart()).Gaps, nil)
		centre.has("a", "first "+want)
	})
}

// Machines are cloned, restarted and put back at random, while requests fail.
func TestRandomHistoriesArriveOnce(t *testing.T) {
	for seed := range uint64(testsize.Pick(t, 6, 300)) {
		between(t, func(t *testing.T, till, centre *node) {
			w := &world{dice: rand.New(rand.NewPCG(seed, 1)), tills: []*node{till}, centre: centre}
			w.live(60)
			w.verify(t, seed)
		})
	}
}

type world struct {
	dice   *rand.Rand
	tills  []*node
	centre *node
	late   sync.WaitGroup
	made   int
}

func (w *world) live(steps int) {
	var kinds []line
	for _, name := range []string{"lost", "its answer is lost", "twice", "late", "once more later"} {
		kinds = append(kinds, faults(func(f func()) { w.late.Go(func() { <-time.After(time.Second); f() }) })[name])
	}
	var requests atomic.Uint64
	w.centre.setLine(func(r *http.Request, pass func() *http.Response) (*http.Response, error) {
		if n := requests.Add(1) * 0x9e3779b97f4a7c15 >> 60; n < uint64(len(kinds)) {
			return kinds[n](r, pass)
		}
		return pass(), nil
	})
	backup := w.centre.image()
	for range steps {
		till := w.tills[w.dice.IntN(len(w.tills))]
		switch n := w.dice.IntN(20); {
		case n < 9:
			w.made++
			till.add([]string{"a", "b"}[n%2], fmt.Sprint(w.made))
		case n < 14:
			till.send(w.centre)
		case n < 16:
			till.restart()
		case n < 18 && len(w.tills) < 5:
			w.tills = append(w.tills, till.clone())
		case n == 18:
			backup = w.centre.image()
		default:
			w.late.Wait()
			w.centre.on(backup.Copy())
		}
	}
	for _, till := range w.tills {
		till.send(w.centre)
	}
	w.late.Wait()
}

func (w *world) verify(t *testing.T, seed uint64) {
	seen, last := map[string]bool{}, map[string]int{}
	for _, rec := range w.centre.records() {
		var n int
		_, _ = fmt.Sscan(string(rec.Data), &n)
		if seen[string(rec.Data)] || strings.Contains(rec.Stream, "@") && n < last[rec.Stream] {
			t.Errorf("seed %d: record %d is doubled, or out of order in %s", seed, n, rec.Stream)
		}
		seen[string(rec.Data)], last[rec.Stream] = true, n
	}
	if len(seen) != w.made {
		t.Errorf("seed %d: the server has %d records of %d", seed, len(seen), w.made)
	}
}

func TestAFullServerGetsTheRecordsLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		till, centre := newNode(t, nil), newNode(t, kit.HotOnly())
		r := till.add("a", "0").keepSending(centre, aofclient.SendOptions{})
		centre.disk.SetFree(0)
		want := till.fill("a", 1, 200)
		pass(time.Minute)
		kit.Expect(t, "meanwhile", r.progress().Err, aof.ErrFull)
		centre.disk.SetFree(1 << 30)
		pass(time.Minute)
		centre.has("a", "0 "+want)
		equal(t, "at last", r.progress().Err, nil)
	})
}

// Each answer is of another life, as behind a balancer with two servers.
func TestASenderPausesWhileTheServerKeepsChanging(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		var requests atomic.Int64
		centre.setLine(func(_ *http.Request, pass func() *http.Response) (*http.Response, error) {
			if requests.Add(1) < 1000 {
				centre.serve(aofhttp.Options{})
			}
			return pass(), nil
		})
		r := till.add("a", "1").keepSending(centre, aofclient.SendOptions{})
		pass(time.Minute)
		kit.ExpectSays(t, "why", r.progress().Err, aof.ErrMismatch, "not the one that responded before")
	})
}

// machines are the two of a pair, behind one transport.
type machines map[string]*node

func (m machines) RoundTrip(r *http.Request) (*http.Response, error) {
	return m[r.URL.Host].RoundTrip(r)
}

func TestATakeoverTakesBackRecordsAndCursorsTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		o.Lease, o.UploadEvery = 15*time.Second, 0
		till, one := newNode(t, nil), newNode(t, o)
		two := &node{t: t, disk: aoftest.NewDisk(t)}
		var err error
		two.store, err = aof.OpenOrFollow(t.Context(), two.disk.Path(), two.disk.Options(o))
		check(t, err)
		defer two.store.Close()
		two.serve(aofhttp.Options{})
		c, err := aofclient.New("http://two,http://one",
			&aofclient.Options{HTTP: &http.Client{Transport: machines{"one": one, "two": two}}})
		check(t, err)
		var sending sync.WaitGroup
		defer sending.Wait()
		defer c.Close()
		sending.Go(func() { _, _ = c.Send(t.Context(), till.store, nil) })

		till.commit("a", "1", "b", "2")
		pass(10 * time.Second)
		equal(t, "the follower knows of", two.senders()[0].Records, 2)
		bucket.SetScript(kit.Away)
		till.commit("a", "3", "b", "4")
		one.has("*", "1 2 3 4")
		one.setLine(func(*http.Request, func() *http.Response) (*http.Response, error) { return nil, errCut })
		_ = one.store.Close() // it fails to upload
		bucket.SetScript(nil)
		pass(3 * time.Minute)
		two.has("*", "1 2 3 4")
		equal(t, "safe", till.noted().Safe, 2)
	})
}
