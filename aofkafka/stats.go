package aofkafka

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/metric"
)

// Stats are the counters of a Server since New. No name in them comes from a client.
type Stats struct {
	Connections int                     // that are open
	Requests    map[string]RequestStats // by the name of the request, such as "Produce"
}

// RequestStats counts the completed requests of one type.
type RequestStats struct {
	// Results counts them by their first error code, such as "KAFKA_STORAGE_ERROR". "NONE" is a success, and
	// "CONNECTION_CLOSED" a request that got no response.
	Results map[string]uint64
	Time    aof.Histogram // in nanoseconds, including long polls and rebalances
}

type stats struct {
	connections atomic.Int64

	mu    sync.Mutex
	byAPI map[*api]*tally
}

type tally struct {
	results map[string]uint64
	time    metric.Histogram
}

func (s *stats) add(a *api, result string, began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byAPI == nil {
		s.byAPI = map[*api]*tally{}
	}
	t := s.byAPI[a]
	if t == nil {
		t = &tally{results: map[string]uint64{}}
		s.byAPI[a] = t
	}
	t.results[result]++
	t.time.Since(began)
}

// Stats returns the server's counters. aofprom.Kafka publishes them.
func (s *Server) Stats() Stats {
	all := Stats{Connections: int(s.stats.connections.Load()), Requests: map[string]RequestStats{}}
	s.stats.mu.Lock()
	defer s.stats.mu.Unlock()
	for a, t := range s.stats.byAPI {
		one := RequestStats{Results: maps.Clone(t.results), Time: aof.Histogram{Sum: t.time.Sum()}}
		for upper, count := range t.time.Buckets() {
			one.Time.Buckets = append(one.Time.Buckets, aof.Bucket{Upper: upper, Count: count})
			one.Time.Count += count
		}
		all.Requests[a.key.Name()] = one
	}
	return all
}
