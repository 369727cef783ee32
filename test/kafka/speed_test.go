//go:build all

package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aofkafka"
	"github.com/aof2/aof/object/objecttest"
)

// The benchmarks use franz-go's defaults (acks=all, idempotent) without compression or lingering, and records of 1 KiB.
// Each reports medians of interleaved runs.
const (
	speedRuns    = 5
	speedRecords = 200 << 10
	speedTopic   = "speed"
)

// payloads are records that compress as log lines do.
var payloads = sync.OnceValue(func() (all [][]byte) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 1024 {
		var b []byte
		for len(b) < 1024 {
			b = fmt.Appendf(b, "level=info host=web-%02d request=%016x route=/api/orders status=200 ", r.IntN(40), r.Uint64())
		}
		all = append(all, b[:1024])
	}
	return all
})

// init turns the test binary into kfake, so that it has a process of its own as aof has. It ends with its input.
func init() {
	port, dir, is := strings.Cut(os.Getenv("AOF_KFAKE"), " ")
	if !is {
		return
	}
	n, _ := strconv.Atoi(port)
	if _, err := kfake.NewCluster(kfake.Ports(n), kfake.DataDir(dir), kfake.SyncWrites()); err != nil {
		panic(err)
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
	os.Exit(0)
}

// measured is a broker with an empty topic.
type measured struct {
	*testing.B
	address string
	pid     int
	rest    func() // waits until the broker has no background work
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (m measured) client(opts ...kgo.Opt) *kgo.Client {
	return must(kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(m.address), kgo.DefaultProduceTopic(speedTopic), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	}, opts...)...))
}

func withTopic(b *testing.B, address string, pid int, partitions int32) measured {
	m := measured{b, address, pid, func() {}}
	c := m.client()
	defer c.Close()
	must(kadm.NewClient(c).CreateTopic(b.Context(), partitions, 1, nil, speedTopic))
	return m
}

// prime fills and frees the page cache. A virtual machine's memory is slow the first time, so otherwise a broker would
// profit from the files of the one before.
func prime(b *testing.B) {
	f := must(os.CreateTemp(b.TempDir(), ""))
	for chunk := make([]byte, 1<<20); must(f.Seek(0, io.SeekCurrent)) < 3*speedRecords<<10; {
		must(f.Write(chunk))
	}
	must(0, errors.Join(f.Close(), os.Remove(f.Name())))
}

// onAOF and onKfake call use with a new broker, and remove it afterwards.
func onAOF(b *testing.B, partitions int32, use func(measured, *server)) {
	prime(b)
	s := serve(b, "--guests")
	m := withTopic(b, s.kafka, s.pid, partitions)
	m.rest = func() {
		waitUntil(b, "all sealed files are compressed", func() bool {
			return s.metric(b, `aof_queue_length{queue="seal"}`)+s.metric(b, `aof_queue_length{queue="cut"}`) == 0
		})
	}
	use(m, s)
	s.kill(b)
	must(0, os.RemoveAll(s.dir))
}

func onKfake(b *testing.B, use func(measured)) {
	prime(b)
	address, dir := freeAddress(b), b.TempDir()
	cmd := exec.CommandContext(b.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), "AOF_KFAKE="+address[strings.Index(address, ":")+1:]+" "+dir)
	input := must(cmd.StdinPipe())
	must(0, cmd.Start())
	waitUntil(b, "kfake listens", func() bool {
		c, err := net.Dial("tcp", address)
		return err == nil && c.Close() == nil
	})
	use(withTopic(b, address, cmd.Process.Pid, 1))
	must(0, input.Close())
	must(0, cmd.Wait())
	must(0, os.RemoveAll(dir))
}

// cost returns the records per second, and the server's microseconds for each record.
func (m measured) cost(do func() (records int)) (rate, cpu float64) {
	ticks := func() float64 {
		f := strings.Fields(string(must(os.ReadFile(fmt.Sprintf("/proc/%d/stat", m.pid)))))
		return must(strconv.ParseFloat(f[13], 64)) + must(strconv.ParseFloat(f[14], 64))
	}
	before, began := ticks(), time.Now()
	n := float64(do())
	return n / time.Since(began).Seconds(), (ticks() - before) * 1e4 / n
}

// mebibytes returns a field of the server's status, such as VmRSS.
func (m measured) mebibytes(field string) float64 {
	status := must(os.ReadFile(fmt.Sprintf("/proc/%d/status", m.pid)))
	return must(strconv.ParseFloat(string(regexp.MustCompile(field + `:\s*(\d+)`).FindSubmatch(status)[1]), 64)) / 1024
}

// produce sends records, and waits for them after each group of that size.
func (m measured) produce(records, group int, opts ...kgo.Opt) int {
	c := m.client(opts...)
	defer c.Close()
	for i := range records {
		c.Produce(m.Context(), &kgo.Record{Value: payloads()[i%1024]}, func(_ *kgo.Record, err error) { must(0, err) })
		if (i+1)%group == 0 {
			must(0, c.Flush(m.Context()))
		}
	}
	return records
}

func (m measured) fetch(records int) (n int) {
	c := m.client(kgo.ConsumeTopics(speedTopic))
	defer c.Close()
	for n < records {
		got := c.PollFetches(m.Context())
		n += must(got.NumRecords(), got.Err())
	}
	return n
}

// singles has producers send one record at a time for two seconds, once all are connected. It returns the records per
// second, and their sorted latencies.
func (m measured) singles(producers int) (rate float64, all []time.Duration) {
	send := func(c *kgo.Client, i int) {
		must(0, c.ProduceSync(m.Context(), &kgo.Record{Value: payloads()[i%1024]}).FirstErr())
	}
	var running sync.WaitGroup
	clients, took := make([]*kgo.Client, producers), make([][]time.Duration, producers)
	for i := range clients {
		clients[i] = m.client()
		running.Go(func() { send(clients[i], 0) })
	}
	running.Wait()
	start := time.Now()
	for i, c := range clients {
		running.Go(func() {
			for began := time.Now(); began.Sub(start) < 2*time.Second; began = time.Now() {
				send(c, len(took[i]))
				took[i] = append(took[i], time.Since(began))
			}
		})
	}
	running.Wait()
	all = slices.Concat(took...)
	rate = float64(len(all)) / time.Since(start).Seconds()
	for _, c := range clients {
		c.Close()
	}
	slices.Sort(all)
	return rate, all
}

// figures are the values of each metric, run by run.
type figures map[string][]float64

func (f figures) add(name string, v float64) { f[name] = append(f[name], v) }

// ratio adds the quotient of the latest values of two metrics.
func (f figures) ratio(name, a, b string) { f.add(name, f[a][len(f[a])-1]/f[b][len(f[b])-1]) }

func (f figures) report(b *testing.B) {
	for name, values := range f {
		slices.Sort(values)
		b.ReportMetric(values[len(values)/2], name)
	}
}

func BenchmarkBesideKfake(b *testing.B) {
	f := figures{}
	run := func(side string, m measured) {
		rate, _ := m.cost(func() int { return m.produce(speedRecords, speedRecords) })
		f.add("pipelined/s-"+side, rate)
		rate, _ = m.cost(func() int { return m.fetch(speedRecords) })
		f.add("fetch-at-once/s-"+side, rate) // while aof compresses the records
		m.rest()
		rate, _ = m.cost(func() int { return m.fetch(speedRecords) })
		f.add("fetch/s-"+side, rate)
	}
	singles := func(side string, m measured) {
		rate, _ := m.singles(64)
		f.add("singles/s-"+side, rate)
	}
	for range speedRuns {
		for _, work := range []func(string, measured){run, singles} {
			onAOF(b, 1, func(m measured, _ *server) { work("aof", m) })
			onKfake(b, func(m measured) { work("kfake", m) })
		}
		for _, name := range []string{"pipelined", "fetch-at-once", "fetch", "singles"} {
			f.ratio(name+"-ratio", name+"/s-aof", name+"/s-kfake")
		}
	}
	f.report(b)
}

// BenchmarkBesideHTTP compares the server's processor time for each record, with appends in batches of 100.
func BenchmarkBesideHTTP(b *testing.B) {
	f := figures{}
	for range speedRuns {
		onAOF(b, 1, func(m measured, _ *server) {
			_, cpu := m.cost(func() int { return m.produce(speedRecords, 100, kgo.ManualFlushing()) })
			f.add("append-µs-kafka", cpu)
			m.rest()
			_, cpu = m.cost(func() int { return m.fetch(speedRecords) })
			f.add("read-µs-kafka", cpu)
		})
		onAOF(b, 1, func(m measured, s *server) {
			c := must(aofclient.New(s.url, nil))
			defer c.Close()
			_, cpu := m.cost(func() (n int) {
				for ; n < speedRecords; n += 100 {
					must(c.Stream(speedTopic).Append(b.Context(), payloads()[n%900:][:100]...))
				}
				return n
			})
			f.add("append-µs-http", cpu)
			m.rest()
			_, cpu = m.cost(func() (n int) {
				for rec, err := range c.Stream(speedTopic).Read(b.Context(), aof.ReaderOptions{ToNewest: true}) {
					n = int(must(rec.Seq, err))
				}
				return n
			})
			f.add("read-µs-http", cpu)
		})
		f.ratio("append-ratio", "append-µs-kafka", "append-µs-http")
		f.ratio("read-ratio", "read-µs-kafka", "read-µs-http")
	}
	f.report(b)
}

func BenchmarkIdleMemory(b *testing.B) {
	f := figures{}
	for range speedRuns {
		for name, args := range map[string][]string{"MiB-with": nil, "MiB-without": {"--kafka-listen", "none"}} {
			s := serve(b, args...)
			f.add(name, measured{B: b, pid: s.pid}.mebibytes("VmRSS"))
			s.kill(b)
		}
	}
	f.report(b)
}

// BenchmarkGrowth shows how the cost of a record changes with the number of partitions and of records.
func BenchmarkGrowth(b *testing.B) {
	for _, size := range [][2]int{{1, speedRecords / 10}, {1, speedRecords}, {1000, speedRecords / 10}, {1000, speedRecords}} {
		b.Run(fmt.Sprintf("partitions=%d/records=%d", size[0], size[1]), func(b *testing.B) {
			f := figures{}
			for range 3 {
				onAOF(b, int32(size[0]), func(m measured, _ *server) {
					spread := kgo.RecordPartitioner(kgo.RoundRobinPartitioner())
					rate, _ := m.cost(func() int { return m.produce(size[1], size[1], spread) })
					f.add("produce/s", rate)
					m.rest()
					rate, _ = m.cost(func() int { return m.fetch(size[1]) })
					f.add("fetch/s", rate)
					f.add("peak-MiB", m.mebibytes("VmHWM"))
				})
			}
			f.report(b)
		})
	}
}

// BenchmarkPair measures a leader whose bucket takes 50 ms for a put, and 10 ms for any other request.
func BenchmarkPair(b *testing.B) {
	bucket := objecttest.NewMemory()
	bucket.SetScript(func(r objecttest.Request) objecttest.Fault {
		if r.Op == objecttest.Put {
			return objecttest.Fault{Delay: 50 * time.Millisecond}
		}
		return objecttest.Fault{Delay: 10 * time.Millisecond}
	})
	store := must(aof.Open(b.Context(), b.TempDir(), &aof.Options{Cold: bucket, Lease: 15 * time.Second}))
	defer store.Close()
	broker, l := must(aofkafka.New(store, aofkafka.Options{Allow: aofhttp.Everybody})), must(net.Listen("tcp", "127.0.0.1:0"))
	var serving sync.WaitGroup
	serving.Go(func() { _ = broker.Serve(l) }) // it ends with Shutdown
	defer serving.Wait()
	defer broker.Shutdown(context.Background())
	m := withTopic(b, l.Addr().String(), os.Getpid(), 1)
	for _, producers := range []int{1, 64} {
		rate, took := m.singles(producers)
		b.ReportMetric(rate, fmt.Sprint("singles/s-", producers))
		b.ReportMetric(took[len(took)/2].Seconds()*1000, fmt.Sprint("p50-ms-", producers))
		b.ReportMetric(took[len(took)*99/100].Seconds()*1000, fmt.Sprint("p99-ms-", producers))
	}
	rate, _ := m.cost(func() int { return m.produce(speedRecords/2, speedRecords/2) })
	b.ReportMetric(rate, "pipelined/s")
}
