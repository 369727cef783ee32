package aofprom

import (
	"context"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/metric"
	"github.com/aof2/aof/object/objecttest"
)

var ctx = context.Background()

// gather is what a scrape of the collector gets. The registry refuses what Describe does not announce.
func gather(t *testing.T, c prometheus.Collector) (families map[string]*dto.MetricFamily, series int) {
	t.Helper()
	r := prometheus.NewPedanticRegistry()
	r.MustRegister(c)
	all, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	families = map[string]*dto.MetricFamily{}
	for _, f := range all {
		families[f.GetName()] = f
		for _, m := range f.GetMetric() {
			series++
			if h := m.GetHistogram(); h != nil {
				series += len(h.GetBucket()) + 2 // +Inf, sum and count
			}
		}
	}
	return families, series
}

// value is that of the only series with this label, or of the only one.
func value(t *testing.T, families map[string]*dto.MetricFamily, name, label string) float64 {
	t.Helper()
	for _, m := range families[name].GetMetric() {
		if label == "" || len(m.GetLabel()) == 1 && m.GetLabel()[0].GetValue() == label {
			return m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount())
		}
	}
	t.Fatalf("there is no %s %q", name, label)
	return 0
}

// appendTo appends a record to a stream, which is made if need be.
func appendTo(t *testing.T, s *aof.Store, name string) {
	t.Helper()
	st, err := s.OpenStream(ctx, name, nil)
	if err == nil {
		_, err = st.Append(ctx, []byte("record"))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Dashboards and alerts of others use the names, types and labels. If one has to change, publish the old metric beside the
// new one for a release.
func TestNamesStay(t *testing.T) {
	o := &aof.Options{Cold: objecttest.NewMemory(), HotBudget: 1 << 30, WarmBudget: 1 << 30, Lease: time.Hour}
	s := aoftest.Memory(t, o)
	appendTo(t, s, "a")
	if err := s.SetConsumer(ctx, "c", aof.ConsumerOptions{}); err != nil {
		t.Fatal(err)
	}
	families, _ := gather(t, New(s, &Options{Streams: []string{"*"}}))
	h, err := aofhttp.New(s, aofhttp.Options{Allow: aofhttp.Everybody})
	if err != nil {
		t.Fatal(err)
	}
	h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, "/livez", nil))
	requests, _ := gather(t, Requests(h)) // one, whose labels stand for those of all
	maps.Copy(families, requests)
	broker := kafkaAfterOneRequest(t, s)
	broker.Shutdown(ctx)
	kafka, _ := gather(t, Kafka(broker))
	maps.Copy(families, kafka)
	var lines []string
	for name, f := range families {
		line := name + " " + strings.ToLower(f.GetType().String())
		for i, l := range f.GetMetric()[0].GetLabel() {
			var values []string
			for _, m := range f.GetMetric() {
				values = append(values, m.GetLabel()[i].GetValue())
			}
			slices.Sort(values)
			line += fmt.Sprintf(" %s=%s", l.GetName(), strings.Join(values, ","))
		}
		lines = append(lines, line+"\n")
	}
	slices.Sort(lines)
	golden, err := os.ReadFile("testdata/names.txt")
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(lines, ""); got != string(golden) {
		t.Errorf("testdata/names.txt has other metrics than these:\n%s", got)
	}
}

// The scrapes of an idle store notice that its bucket has gone.
func TestScrapesNoticeThatTheBucketHasGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		s := aoftest.Memory(t, &aof.Options{Cold: bucket})
		appendTo(t, s, "a")
		if err := s.Upload(ctx); err != nil {
			t.Fatal(err)
		}
		for _, want := range []float64{0, 1} {
			<-time.After(time.Hour)
			gather(t, New(s, nil))
			synctest.Wait()
			if families, _ := gather(t, New(s, nil)); value(t, families, "aof_upload_blocked", "") != want {
				t.Errorf("aof_upload_blocked is not %v", want)
			}
			bucket.Tamper("owner", func([]byte) []byte { return nil })
		}
	})
}

// Whoever creates streams must not fill the monitoring.
func TestStreamsAddNoSeries(t *testing.T) {
	s := aoftest.Memory(t, nil)
	c := New(s, nil)
	appendTo(t, s, "first")
	_, one := gather(t, c)
	for i := range 10_000 {
		st, err := s.CreateStream(ctx, fmt.Sprintf("stream %d", i), nil)
		if err == nil {
			_, err = st.TryAppend([]byte("record"))
		}
		if err != nil && !aof.Retryable(err) {
			t.Fatal(err)
		}
	}
	families, many := gather(t, c)
	if one != many || many >= 1500 {
		t.Errorf("%d series with one stream, %d with many", one, many)
	} else {
		t.Logf("%d series", many)
	}
	if n := value(t, families, "aof_streams", ""); n != 10_001 {
		t.Errorf("%v streams", n)
	}
}

func TestSelectedStreams(t *testing.T) {
	s := aoftest.Memory(t, nil)
	for _, name := range []string{"orders", "orders.old", "payments.eu", "payments.us", "a/\"b\"\n"} {
		appendTo(t, s, name)
	}
	appendTo(t, s, "orders")
	if err := stream(t, s, "orders").TrimBefore(ctx, 2); err != nil {
		t.Fatal(err)
	}
	families, _ := gather(t, New(s, &Options{Streams: []string{"orders", "payments.*", "payments.eu", "missing"}}))
	if n := len(families["aof_stream_bytes"].GetMetric()); n != 3 || value(t, families, "aof_streams_not_shown", "") != 0 {
		t.Errorf("%d streams are shown", n)
	}
	for name, want := range map[string]float64{"aof_stream_next_seq": 3, "aof_stream_first_seq": 2, "aof_stream_bytes": float64(stream(t, s, "orders").Info().Size)} {
		if got := value(t, families, name, "orders"); got != want || got == 0 {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
	for i := range MostStreams {
		appendTo(t, s, fmt.Sprintf("z%d", i))
	}
	families, _ = gather(t, New(s, &Options{Streams: []string{"*"}}))
	if n := len(families["aof_stream_bytes"].GetMetric()); n != MostStreams || value(t, families, "aof_streams_not_shown", "") != 5 {
		t.Errorf("%d of many streams are shown", n)
	}
}

func stream(t *testing.T, s *aof.Store, name string) *aof.Stream {
	t.Helper()
	st, err := s.Stream(ctx, name)
	if err != nil {
		t.Fatal(err)
	}
	return st
}

// The numbers are those of the store, and a store that has been closed can still be asked.
func TestNumbersOfTheStore(t *testing.T) {
	d := aoftest.NewDisk(t)
	d.ExpectDamage()
	s := d.Open(nil)
	c := New(s, nil)
	for range 3 {
		appendTo(t, s, "a")
	}
	families, _ := gather(t, c)
	for name, want := range map[string]float64{
		"aof_appends_total": 3, "aof_appended_records_total": 3, "aof_append_seconds": 3, "aof_only_here_records": 3, "aof_streams": 1, "aof_read_only": 0, "aof_full": 0,
	} {
		if got := value(t, families, name, ""); got != want {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
	if got := value(t, families, "aof_events_total", "prepared"); got == 0 {
		t.Error("files were prepared, and no event was counted")
	}
	for _, name := range []string{"aof_bucket_bytes", "aof_upload_blocked", "aof_disk_budget_bytes"} {
		if families[name] != nil {
			t.Errorf("without a bucket and budgets, there is %s", name)
		}
	}
	d.FailSyncs(-1)
	if _, err := stream(t, s, "a").Append(ctx, nil, nil); err == nil {
		t.Fatal("every sync fails, and an append does not")
	}
	families, _ = gather(t, c)
	if value(t, families, "aof_read_only", "") != 1 || value(t, families, "aof_write_failures_total", "") == 0 {
		t.Error("every sync fails, and no metric says so")
	}
	_ = s.Close() // it cannot sync either
	gather(t, c)
}

// No event is left out: info.go has them all.
func TestEveryEventIsCounted(t *testing.T) {
	source, err := os.ReadFile("../info.go")
	if err != nil {
		t.Fatal(err)
	}
	var all []aof.EventKind
	for _, m := range regexp.MustCompile(`(?m)^\tEvent\w+ +EventKind = "(.*)"`).FindAllSubmatch(source, -1) {
		all = append(all, aof.EventKind(m[1]))
	}
	if !slices.Equal(all, events) {
		t.Errorf("the events are %v, and these are counted: %v", all, events)
	}
}

// Each value is in the buckets with bounds that are not below it, and in no other: what the store counts together ends exactly
// at the bounds.
func TestBucketsAreExact(t *testing.T) {
	for _, u := range []unit{seconds, bytes} {
		d := distribution{desc: prometheus.NewDesc("h", "h", nil, nil), unit: u}
		for n := u.first - 2; n <= u.last+2; n++ {
			for _, v := range []uint64{1<<n - 1, 1 << n, 1<<n + 1<<(n-1)} {
				var h metric.Histogram
				h.Record(v)
				counted := aof.Histogram{Count: 1, Sum: h.Sum()}
				for upper, count := range h.Buckets() {
					counted.Buckets = append(counted.Buckets, aof.Bucket{Upper: upper, Count: count})
				}
				var m dto.Metric
				if err := d.metric(counted).Write(&m); err != nil {
					t.Fatal(err)
				}
				for _, b := range m.GetHistogram().GetBucket() {
					bound := math.Round(b.GetUpperBound() / u.scale)
					if is := b.GetCumulativeCount() == 1; is != (float64(v)+1-u.below <= bound) {
						t.Errorf("%d counts up to %v: %v", v, bound, is)
					}
				}
			}
		}
	}
}
