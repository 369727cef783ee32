package test

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aofprom"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
)

// interval is between two scrapes.
const interval = 15 * time.Second

var ctx = context.Background()

// scene is a store in virtual time that is appended to and scraped.
type scene struct {
	t      *testing.T
	disk   *aoftest.Disk
	bucket *objecttest.Memory
	random *rand.Rand
	store  *aof.Store
	http   *aofhttp.Handler
	hour   *aofhttp.History // of a program that keeps one
	dead   bool             // the program does not answer
	barred bool             // nor does it let anybody in
	last   map[model.Fingerprint]model.Metric
	got    model.Vector // of all scrapes
}

// open begins a life of the store.
func (s *scene) open(o aof.Options) {
	o.HotFileSize = aoftest.SmallFile
	s.store = s.disk.Open(&o)
	s.serve()
}

// pair goes on with a new store that is the leader of a pair, and returns its follower.
func (s *scene) pair() *aof.Store {
	s.close()
	s.disk, s.bucket = aoftest.NewDisk(s.t), objecttest.NewMemory()
	s.store = s.machine(s.disk, "this")
	s.serve()
	s.mustAppend(300)
	return s.machine(aoftest.NewDisk(s.t), "other")
}

// machine opens a store of a pair, and lets a minute pass: by then it leads or follows.
func (s *scene) machine(disk *aoftest.Disk, name string) *aof.Store {
	o := &aof.Options{Cold: s.bucket, Lease: 15 * time.Second, Name: name, HotFileSize: aoftest.SmallFile}
	store, err := aof.OpenOrFollow(ctx, disk.Path(), disk.Options(o))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = store.Close() }) // the bucket may be away
	<-time.After(time.Minute)
	return store
}

// serve makes the handler.
func (s *scene) serve() {
	var err error
	allow := func(r *http.Request) (aofhttp.Caller, error) {
		if s.barred {
			return aofhttp.Caller{}, errors.New("the server does not know this token")
		}
		return aofhttp.Everybody(r)
	}
	if s.http, err = aofhttp.New(s.store, aofhttp.Options{Allow: allow, History: s.hour}); err != nil {
		s.t.Fatal(err)
	}
}

// remember has the program keep a history, as aof serve does.
func (s *scene) remember() {
	s.hour = aofhttp.NewHistory(s.store)
	s.t.Cleanup(s.hour.Close)
	s.serve()
}

// get sends a request, and returns the status of the answer.
func (s *scene) get(path string) int {
	w := httptest.NewRecorder()
	s.http.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, path, nil))
	return w.Code
}

// close ends it, and the program with it.
func (s *scene) close() {
	s.t.Helper()
	if err := s.store.Close(); err != nil {
		s.t.Fatal(err)
	}
}

// append appends a record of so many bytes, which do not compress. The caller expects the error or not.
func (s *scene) append(bytes int) error {
	st, err := s.store.OpenStream(ctx, "orders", nil)
	if err != nil {
		return err
	}
	record := make([]byte, bytes)
	for i := range record {
		record[i] = byte(s.random.Uint32())
	}
	_, err = st.Append(ctx, record)
	return err
}

// mustAppend appends a record. If that fails, the test ends.
func (s *scene) mustAppend(bytes int) {
	s.t.Helper()
	if err := s.append(bytes); err != nil {
		s.t.Fatal(err)
	}
}

// work is what a healthy program does: it appends a little and is asked for something before each scrape, and uploads every ten minutes.
func (s *scene) work(d time.Duration) {
	s.t.Helper()
	for n := range int(d / interval) {
		s.mustAppend(300)
		s.get("/v1/streams/orders/records?last=1")
		s.get("/v1/streams/no-such-stream")
		if s.bucket != nil && n%40 == 39 {
			if err := s.store.Upload(ctx); err != nil {
				s.t.Fatal(err)
			}
		}
		s.pass(interval)
	}
}

// pass lets time go by, with scrapes.
func (s *scene) pass(d time.Duration) {
	for range int(d / interval) {
		<-time.After(interval)
		synctest.Wait()
		s.scrape()
	}
}

// scrape adds what Prometheus stores: the samples, whether the target is up, and where series have ended.
func (s *scene) scrape() {
	s.t.Helper()
	now := model.Now()
	var all model.Vector
	if !s.dead {
		r := prometheus.NewPedanticRegistry()
		r.MustRegister(aofprom.New(s.store, nil), aofprom.Requests(s.http))
		families, err := r.Gather()
		if err != nil {
			s.t.Fatal(err)
		}
		if all, err = expfmt.ExtractSamples(&expfmt.DecodeOptions{Timestamp: now}, families...); err != nil {
			s.t.Fatal(err)
		}
	}
	up := model.SampleValue(1)
	if s.dead {
		up = 0
	}
	all = append(all, &model.Sample{Metric: model.Metric{model.MetricNameLabel: "up"}, Value: up, Timestamp: now})
	ended := maps.Clone(s.last)
	s.last = map[model.Fingerprint]model.Metric{}
	for _, sample := range all {
		sample.Metric[model.JobLabel], sample.Metric[model.InstanceLabel] = "orders", "host:80"
		id := sample.Metric.Fingerprint()
		s.last[id] = sample.Metric
		delete(ended, id)
	}
	for _, metric := range ended {
		all = append(all, &model.Sample{Metric: metric, Value: stale, Timestamp: now})
	}
	s.got = append(s.got, all...)
}
