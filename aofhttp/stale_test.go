package aofhttp_test

import (
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof/internal/wire"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

func TestAReadThatAsksForItIsCurrentOrRefused(t *testing.T) {
	t.Parallel()
	inPair(t, 0, func(bucket *objecttest.Memory, one, two *site) {
		kit.PassTime(100 * time.Millisecond) // between two looks of the follower
		one.ask("POST", records+"?ack=bucket", "second").gives(201)
		equal(two.t, two.ask("GET", records, "", wire.CurrentHeader, "true").texts(), []string{"first", "second"})
		bucket.SetScript(kit.Away)
		defer bucket.SetScript(nil)
		for _, s := range []*site{one, two} {
			for _, path := range []string{records, records + "/1", "/v1/streams/s", "/v1/streams", "/v1/records", "/v1/lines"} {
				s.ask("GET", path, "", wire.CurrentHeader, "true").refused(503, "not-leader")
			}
			s.ask("POST", "/v1/command", "", wire.CurrentHeader, "true").refused(503, "not-leader")
			s.ask("GET", "/v1/store", "", wire.CurrentHeader, "true").gives(200)
		}
	})
}

func TestAStaleMachineIsNotReadyAndEndsItsLiveReaders(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"leader", "follower"} {
		inPair(t, 0, func(bucket *objecttest.Memory, s, two *site) {
			if role == "follower" {
				s = two
			}
			cursor := s.ask("GET", records, "").Header.Get("Aof-Cursor")
			bucket.SetScript(kit.Away)
			kit.PassTime(lease)
			live := []string{records + "?follow=true", "/v1/records?follow=true", records + "?from=2&wait=50s"}
			ended := make(chan string, len(live))
			for _, path := range live {
				go func() { ended <- string(s.ask("GET", path, "").body) }()
			}
			kit.PassTime(lease)
			equal(s.t, len(ended), 0)
			for range live {
				if body := <-ended; !strings.Contains(body, "may be out of date") {
					s.t.Errorf("a live reader of the %s ends with %q", role, body)
				}
			}
			s.ask("GET", "/readyz", "").refused(503, "not-leader")
			s.ask("GET", records+"?follow=true&after="+cursor, "").refused(503, "not-leader")
			s.ask("GET", records+"?from=2&wait=1s", "").refused(503, "not-leader")
			s.ask("GET", "/livez", "").gives(200)
			s.ask("GET", "/v1/events?after=1000000&wait=10s", "").gives(200)
			equal(s.t, s.ask("GET", records+"?limit=all", "").texts(), []string{"first"})
			if now, kinds := s.now(); !strings.Contains(kinds, "stale") || !strings.Contains(now.Pair.Stale, "bucket") {
				s.t.Errorf("the %s finds %q, and says %q", role, kinds, now.Pair.Stale)
			}
			bucket.SetScript(nil)
			kit.PassTime(lease)
			s.ask("GET", "/readyz", "").gives(200)
		})
	}
}
