// Package aofprom exports the metrics of an open store to Prometheus. It hides how [aof.Stats] maps to metrics, and
// keeps cardinality low: no label value comes from a writer or a reader.
//
//	prometheus.MustRegister(aofprom.New(store, nil))
//
// testdata/names.txt lists every metric. The names are part of the API. A program with several stores tells them apart
// with [prometheus.WrapRegistererWith].
package aofprom

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// MostStreams is the maximum number of streams with per-stream metrics.
const MostStreams = 200

// Options configure a collector.
type Options struct {
	// Streams selects the streams with per-stream metrics, by name or by a prefix that ends in *. The first MostStreams
	// by name are exported, and aof_streams_not_shown counts the rest. By default there are no per-stream series.
	Streams []string
}

// New returns a collector of the store's metrics; o may be nil. The collector waits for the disk only to get the sizes
// of selected streams and the lag of consumers, checks the bucket at most every two minutes, and remains usable after
// the store is closed.
func New(store *aof.Store, o *Options) prometheus.Collector {
	c := &collector{store: store}
	if o != nil {
		c.selected = slices.Clone(o.Streams)
	}
	return c
}

// collector implements prometheus.Collector. All it has is fixed.
type collector struct {
	store    *aof.Store
	selected []string
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(descs chan<- *prometheus.Desc) {
	for _, m := range numbers {
		descs <- m.desc
	}
	for _, m := range distributions {
		descs <- m.desc
	}
	descs <- consumerLag
	descs <- consumerStalled
	if len(c.selected) > 0 {
		for _, d := range []*prometheus.Desc{streamNext, streamFirst, streamBytes, streamsNotShown} {
			descs <- d
		}
	}
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(metrics chan<- prometheus.Metric) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel() // the next look has what the bucket says to this one
	_ = c.store.CheckBucket(ctx)
	now := state{Stats: c.store.Stats(), writable: c.store.Writable(), pair: wire.OfPair(c.store)}
	for _, m := range numbers {
		m.read(&now, func(value float64, labels ...string) {
			metrics <- prometheus.MustNewConstMetric(m.desc, m.kind, value, labels...)
		})
	}
	for _, m := range distributions {
		m.read(&now, func(h aof.Histogram, labels ...string) {
			metrics <- m.metric(h, labels...)
		})
	}
	if len(c.selected) > 0 {
		c.streams(metrics)
	}
	if c.store.Turn().Leads {
		c.consumers(metrics)
	}
}

var (
	consumerLag = prometheus.NewDesc("aof_consumer_lag_seconds", "Age of the consumer's oldest unhandled record.",
		[]string{"consumer"}, nil)
	consumerStalled = prometheus.NewDesc("aof_consumer_stalled",
		"1 if the consumer has stopped, or has made no progress for five minutes.", []string{"consumer"}, nil)
)

// consumers collects the metrics of the consumers. If their lag cannot be found in time, they are left out.
func (c *collector) consumers(metrics chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	all, _ := c.store.Consumers(ctx) // the health check consumer-stalled reports an error
	for i := range all {
		info := &all[i]
		metrics <- prometheus.MustNewConstMetric(consumerLag, prometheus.GaugeValue, info.Lag.Seconds(), info.Name)
		metrics <- prometheus.MustNewConstMetric(consumerStalled, prometheus.GaugeValue, truth(info.Stalled), info.Name)
	}
}

var (
	streamNext = prometheus.NewDesc("aof_stream_next_seq", "Sequence number of the stream's next record.",
		[]string{"stream"}, nil)
	streamFirst = prometheus.NewDesc("aof_stream_first_seq", "Sequence number of the oldest record (the next, if empty).",
		[]string{"stream"}, nil)
	streamBytes     = prometheus.NewDesc("aof_stream_bytes", "Uncompressed size of the stream.", []string{"stream"}, nil)
	streamsNotShown = prometheus.NewDesc("aof_streams_not_shown", "Selected streams omitted as too many.", nil, nil)
)

// streams collects the metrics of the selected streams.
func (c *collector) streams(metrics chan<- prometheus.Metric) {
	names := c.names()
	shown := names[:min(len(names), MostStreams)]
	for _, name := range shown {
		st, err := c.store.Stream(context.Background(), name)
		if err != nil {
			continue // it has been deleted, or the store has been closed
		}
		info := st.Info()
		for desc, value := range map[*prometheus.Desc]float64{
			streamNext: float64(info.Bounds.Next), streamFirst: float64(info.Bounds.First), streamBytes: float64(info.Size),
		} {
			metrics <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, name)
		}
	}
	metrics <- prometheus.MustNewConstMetric(streamsNotShown, prometheus.GaugeValue, float64(len(names)-len(shown)))
}

// names are those of the selected streams that exist, sorted.
func (c *collector) names() (names []string) {
	for _, s := range c.selected {
		if prefix, many := strings.CutSuffix(s, "*"); many {
			names = append(names, c.store.StreamNames(prefix)...)
		} else if _, err := c.store.Stream(context.Background(), s); !errors.Is(err, aof.ErrNotFound) {
			names = append(names, s)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
