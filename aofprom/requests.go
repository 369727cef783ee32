package aofprom

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/aof2/aof/aofhttp"
)

// Requests returns a collector of what a handler has answered, and of what its page says is wrong. Its labels are routes, codes and kinds, and never what a client sent.
func Requests(h *aofhttp.Handler) prometheus.Collector { return requests{h} }

type requests struct{ h *aofhttp.Handler }

var (
	requestsTotal = prometheus.NewDesc("aof_http_requests_total", "Requests answered.", []string{"method", "route", "code"}, nil)
	requestTime   = distribution{
		desc: prometheus.NewDesc("aof_http_request_seconds", "How long requests took, except those that follow a stream.", []string{"method", "route", "code"}, nil), unit: seconds,
	}
	liveReads = prometheus.NewDesc("aof_http_live_reads", "Requests that follow a stream or wait for its next record.", nil, nil)
	findings  = prometheus.NewDesc("aof_finding", "1 if the page of the store names a problem of this kind.", []string{"kind"}, nil)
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
