//go:build unix

package send_test

import (
	"bytes"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
)

var benchMiB = flag.Int("send.mib", 128, "MiB of lines that BenchmarkSend moves in each turn")

// BenchmarkSend sends a store of lines, and appends the same lines over HTTP in batches of 1,000, in turns. Each goes
// to a new server on loopback, with default options. The metric send/append is the ratio of the times.
func BenchmarkSend(b *testing.B) {
	batches := lineBatches(*benchMiB << 20)
	from := open(b)
	defer from.Close()
	st, err := from.OpenStream(b.Context(), "lines", nil)
	check(b, err)
	for _, batch := range batches {
		_, err := st.Append(b.Context(), bytes.Split(batch[:len(batch)-1], []byte("\n"))...)
		check(b, err)
	}
	check(b, from.Seal(b.Context()))
	var sending, appending cost
	for b.Loop() {
		appending.add(b, func(url string) {
			for _, batch := range batches {
				res, err := http.Post(url+"/v1/streams/lines/records?create=true", "application/x-ndjson",
					bytes.NewReader(batch))
				check(b, err)
				_, _ = new(bytes.Buffer).ReadFrom(res.Body)
				if res.Body.Close() != nil || res.StatusCode != http.StatusCreated {
					b.Fatal(res.Status)
				}
			}
		})
		sending.add(b, func(url string) {
			c, err := aofclient.New(url, nil)
			check(b, err)
			defer c.Close()
			_, err = c.Send(b.Context(), from, &aofclient.SendOptions{ToNewest: true})
			check(b, err)
		})
	}
	b.ReportMetric(sending.wall.Seconds()/float64(b.N), "s/send")
	b.ReportMetric(appending.wall.Seconds()/float64(b.N), "s/append")
	b.ReportMetric(sending.wall.Seconds()/appending.wall.Seconds(), "send/append")
	b.ReportMetric(sending.cpu.Seconds()/appending.cpu.Seconds(), "cpu-send/append")
}

// lineBatches returns lines of about 130 bytes, 1,000 in each element.
func lineBatches(size int) (all [][]byte) {
	for n := uint32(0); size > 0; {
		var batch []byte
		for range 1000 {
			n++
			batch = fmt.Appendf(batch, `10.0.%d.%d - - [26/Dec/2026:10:00:%02d +0000] "GET /shop/items/%d HTTP/1.1" 200 %d `+
				`"-" "Mozilla/5.0 (X11; Linux x86_64)" %08x`+"\n", n%7, n%251, n%60, n*31%9973, n*17%65521, n*2654435761)
		}
		all, size = append(all, batch), size-len(batch)
	}
	return all
}

func open(b *testing.B) *aof.Store {
	s, err := aof.Open(b.Context(), b.TempDir(), nil)
	check(b, err)
	return s
}

// cost is time on the clock, and on the processors of both ends.
type cost struct{ wall, cpu time.Duration }

func processorTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	check(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// add adds what a function takes with a new server.
func (c *cost) add(b *testing.B, use func(url string)) {
	store := open(b)
	defer store.Close()
	h, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody})
	check(b, err)
	server := httptest.NewServer(h)
	defer server.Close()
	began, before := time.Now(), processorTime(b)
	use(server.URL)
	c.wall, c.cpu = c.wall+time.Since(began), c.cpu+processorTime(b)-before
}
