package aofprom

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/aof2/aof/aofkafka"
)

// Kafka returns a collector of a Kafka server's requests and connections. No label value comes from a client.
func Kafka(s *aofkafka.Server) prometheus.Collector { return kafka{s} }

type kafka struct{ s *aofkafka.Server }

var (
	kafkaRequests = prometheus.NewDesc("aof_kafka_requests_total", "Kafka requests served, by their first error code.",
		[]string{"request", "error"}, nil)
	kafkaTime = distribution{
		desc: prometheus.NewDesc("aof_kafka_request_seconds", "Kafka request duration, including long polls.",
			[]string{"request"}, nil), unit: seconds,
	}
	kafkaConnections = prometheus.NewDesc("aof_kafka_connections", "Open connections of Kafka clients.", nil, nil)
)

// Describe implements prometheus.Collector.
func (c kafka) Describe(descs chan<- *prometheus.Desc) {
	descs <- kafkaRequests
	descs <- kafkaTime.desc
	descs <- kafkaConnections
}

// Collect implements prometheus.Collector.
func (c kafka) Collect(metrics chan<- prometheus.Metric) {
	stats := c.s.Stats()
	for name, r := range stats.Requests {
		for result, count := range r.Results {
			metrics <- prometheus.MustNewConstMetric(kafkaRequests, prometheus.CounterValue, float64(count), name, result)
		}
		metrics <- kafkaTime.metric(r.Time, name)
	}
	metrics <- prometheus.MustNewConstMetric(kafkaConnections, prometheus.GaugeValue, float64(stats.Connections))
}
