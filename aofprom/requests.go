package aofprom

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/aof2/aof/aofhttp"
)

// Requests returns a collector of a handler's requests and health checks. No label value comes from a client.
func Requests(h *aofhttp.Handler) prometheus.Collector { return requests{h} }

type requests struct{ h *aofhttp.Handler }

var (
	requestsTotal = prometheus.NewDesc("aof_http_requests_total", "Requests served.",
		[]string{"method", "route", "code"}, nil)
	requestTime = distribution{
		desc: prometheus.NewDesc("aof_http_request_seconds", "Request duration, excluding live reads.",
			[]string{"method", "route", "code"}, nil), unit: seconds,
	}
	liveReads = prometheus.NewDesc("aof_http_live_reads", "Live reads and long polls in progress.", nil, nil)
	findings  = prometheus.NewDesc("aof_finding", "1 if this health check reports a problem.", []string{"kind"}, nil)
)

// Describe implements prometheus.Collector.
func (c requests) Describe(descs chan<- *prometheus.Desc) {
	descs <- requestsTotal
	descs <- requestTime.desc
	descs <- liveReads
	descs <- findings
}

// Collect implements prometheus.Collector.
func (c requests) Collect(metrics chan<- prometheus.Metric) {
	for _, r := range c.h.Requests() {
		code := strconv.Itoa(r.Status)
		metrics <- prometheus.MustNewConstMetric(requestsTotal, prometheus.CounterValue, float64(r.Count), r.Method, r.Route, code)
		if r.Time.Count > 0 {
			metrics <- requestTime.metric(r.Time, r.Method, r.Route, code)
		}
	}
	metrics <- prometheus.MustNewConstMetric(liveReads, prometheus.GaugeValue, float64(c.h.Live()))
	for kind, found := range c.h.Findings() {
		metrics <- prometheus.MustNewConstMetric(findings, prometheus.GaugeValue, truth(found), kind)
	}
}
