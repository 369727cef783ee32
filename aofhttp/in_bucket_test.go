package aofhttp_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/wire"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/pipes"
)

// bucketSite is a server in virtual time. Its stream "s" has one record, which is in the bucket.
type bucketSite struct {
	*site
	bucket *objecttest.Memory
	disk   *aoftest.Disk
}

func withBucket(t *testing.T, o aofhttp.Options, use func(s bucketSite)) {
	synctest.Test(t, func(t *testing.T) {
		bucket, disk := objecttest.NewMemory(), aoftest.NewDisk(t)
		store := disk.Open(&aof.Options{Cold: bucket, HotFileSize: 1 << 20, UploadEvery: aof.Forever})
		o.Allow = aofhttp.Everybody
		h, err := aofhttp.New(store, o)
		kit.Expect(t, "new", err, nil)
		server := pipes.Serve(&http.Server{Handler: h, ReadTimeout: time.Second, WriteTimeout: time.Second})
		defer server.Close(t)
		defer h.Drain()
		dial := func(context.Context, string, string) (net.Conn, error) { return server.Dial(), nil }
		client := &http.Client{Transport: &http.Transport{DialContext: dial}}
		defer client.CloseIdleConnections()
		s := bucketSite{&site{t, store, h, "http://store", client}, bucket, disk}
		equal(t, outcome(s.ask("POST", records+"?create=true&ack=Bucket", "one")), "201 1 true ")
		equal(t, store.Stats().OnlyHere.Records, uint64(0))
		use(s)
	})
}

func TestRecordsInTheJournalTailCountAsUploaded(t *testing.T) {
	withBucket(t, aofhttp.Options{}, func(s bucketSite) {
		equal(t, outcome(s.ask("POST", records+"?ack=bucket", "two")), "201 2 true ")
		equal(t, s.ask("POST", records, "three").StatusCode, http.StatusCreated)
		places := decode[wire.Places](t, s.ask("GET", "/v1/streams/s/places", "").body).Places
		if p := places[len(places)-1]; p.First != 2 || p.Last != 3 || p.Key != "" || p.Only != 1 {
			t.Errorf("only record 3 is not uploaded, but the last range is %+v", p)
		}
	})
}

// outcome is the status, the last seq, in_bucket, and the kind of the problem.
func outcome(a answer) string {
	got := decode[struct {
		Last     aof.Seq
		InBucket bool `json:"in_bucket"`
		Problem  aofhttp.Problem
	}](a.t, a.body)
	if got.Problem.Retry || a.Header.Get("Retry-After") != "" {
		a.t.Errorf("the answer asks for the request again: %s", a.body)
	}
	return fmt.Sprint(a.StatusCode, got.Last, got.InBucket, " ", got.Problem.Kind)
}

// later sends a request, and returns when it waits.
func (s bucketSite) later(method, path, body string) <-chan answer {
	answered := make(chan answer, 1)
	go func() { answered <- s.ask(method, path, body) }()
	pass(time.Millisecond)
	synctest.Wait()
	return answered
}

func TestAWaitForTheBucketThatEndsEarlyIsNoFailure(t *testing.T) {
	for kind, then := range map[string]func(bucketSite){
		"not-yet": func(bucketSite) {},
		"closing": func(s bucketSite) { s.h.Drain() },
		"fenced": func(s bucketSite) {
			s.bucket.SetScript(nil)
			kit.Restored(s.t, s.bucket)
		},
	} {
		withBucket(t, aofhttp.Options{}, func(s bucketSite) {
			s.bucket.SetScript(kit.Away)
			began, answered := time.Now(), s.later("POST", records+"?ack=bucket&wait=50s", "two")
			then(s)
			equal(t, outcome(<-answered), "202 2 false "+kind)
			equal(t, time.Since(began) >= 50*time.Second, kind == "not-yet")
			if kind == "fenced" {
				s.ask("POST", records+"?ack=bucket", "three").refused(503, "fenced")
				equal(t, s.ask("GET", records, "").texts(), []string{"one", "two"})
			}
		})
	}
}

func TestDamageToAnyRecordOfABatchIsNotAcknowledged(t *testing.T) {
	withBucket(t, aofhttp.Options{}, func(s bucketSite) {
		s.ask("POST", records+"?split=lines", "the second\n"+strings.Repeat("third", 50000)).gives(201)
		s.disk.ExpectDamage()
		for _, f := range s.store.Files() {
			if at := bytes.Index(s.disk.Read(f.Path), []byte("the second")); at >= 0 {
				s.disk.FlipBit(f.Path, int64(at)*8)
			}
		}
		equal(t, outcome(s.ask("GET", records+"/3/bucket?from=2", "")), "202 0 false corrupt")
		equal(t, outcome(s.ask("GET", records+"/3/bucket", "")), "200 0 true ")
	})
}

func TestARepeatedAppendWaitsForTheBucket(t *testing.T) {
	withBucket(t, aofhttp.Options{}, func(s bucketSite) {
		const again = records + "?ack=bucket&expect_next=2&repeat=true"
		s.bucket.SetScript(kit.Away)
		equal(t, outcome(s.ask("POST", again, "two")), "202 2 false not-yet")
		equal(t, outcome(s.ask("POST", again, "two")), "202 2 false not-yet")
		s.bucket.SetScript(nil)
		equal(t, outcome(s.ask("POST", again+"&wait=50", "two")), "200 2 true ")
		s.ask("GET", records+"/3/bucket", "").refused(400, "invalid")
	})
}

func TestWaitsForTheBucketKeepNobodyOut(t *testing.T) {
	withBucket(t, aofhttp.Options{MaxLive: 8, MaxMemory: 512 << 10}, func(s bucketSite) {
		s.bucket.SetScript(kit.Away)
		var waiting []<-chan answer
		for range 8 { // their bodies would not fit together
			waiting = append(waiting, s.later("POST", records+"?ack=bucket&wait=50s", strings.Repeat("x", 100<<10)))
		}
		began := time.Now()
		equal(t, outcome(s.ask("POST", records+"?ack=bucket", "one too many")), "202 10 false not-yet")
		equal(t, time.Since(began) < time.Second, true)
		s.ask("GET", records+"?last=0&wait=2s", "").gives(204)
		s.bucket.SetScript(nil)
		for i, answered := range waiting {
			equal(t, outcome(<-answered), fmt.Sprint("201 ", i+2, " true "))
		}
	})
}

func TestReadsWithInBucketEndWhereTheBucketDoes(t *testing.T) {
	for _, path := range []string{records, "/v1/records"} {
		withBucket(t, aofhttp.Options{}, func(s bucketSite) {
			s.ask("POST", records, "two").gives(201)
			path += "?in_bucket=true"
			for _, query := range []string{"", "&limit=all", "&wait=1s"} {
				equal(t, s.ask("GET", path+query, "").texts(), []string{"one"})
			}
			after := "&after=" + s.ask("GET", path, "").Header.Get("Aof-Cursor")
			page := s.later("GET", path+after+"&wait=50s", "")
			live := s.later("GET", path+after+"&follow=true&limit=1", "")
			pass(10 * time.Second)
			equal(t, len(page)+len(live), 0)
			s.ask("GET", records+"/2/bucket", "").gives(200)
			equal(t, append((<-page).texts(), (<-live).texts()...), []string{"two", "two"})
		})
	}
}

func TestAServerWithoutABucketRefusesToPromiseOne(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	p := s.ask("POST", records+"?create=true&ack=bucket", "one").refused(400, "invalid")
	equal(t, strings.Contains(p.Detail, "--cold"), true)
	s.ask("GET", records, "").refused(404, "not-found")
	s.ask("GET", "/v1/records?in_bucket=true", "").refused(400, "invalid")
	s.ask("POST", records+"?create=true&wait=1s", "one").refused(400, "invalid")
}
