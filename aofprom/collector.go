// Package aofprom publishes the numbers of an open store for Prometheus. It hides how those of [aof.Stats] become
// metrics, and keeps their number small: no value of a label comes from whoever appends or reads.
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

	"github.com/prometheus/client_golang/prometheus"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// MostStreams is how many streams have metrics of their own at most.
const MostStreams = 200

// Options configure a collector.
type Options struct {
	// Streams selects the streams that have metrics of their own: names, and prefixes that end in *. Without any, the
	// number of series does not depend on the streams. The first MostStreams by name are shown, and aof_streams_not_shown
	// counts the rest.
	Streams []string
}

// New returns a collector of the store's numbers. A nil o selects no streams. The collector never waits for the disk,
// except to learn the sizes of selected streams, has the bucket asked every two minutes at most whether it is there, and may be used until the store is closed, and after that.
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
}

var (
	streamNext      = prometheus.NewDesc("aof_stream_next_seq", "The seq that the next record of the stream will get.", []string{"stream"}, nil)
	streamFirst     = prometheus.NewDesc("aof_stream_first_seq", "The oldest record of the stream, or the next one if there is none.", []string{"stream"}, nil)
	streamBytes     = prometheus.NewDesc("aof_stream_bytes", "Size of the stream's records before compression, each counted once.", []string{"stream"}, nil)
	streamsNotShown = prometheus.NewDesc("aof_streams_not_shown", "Selected streams that have no metrics of their own, because there are too many.", nil, nil)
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
