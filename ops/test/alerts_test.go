package test

import (
	"log/slog"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/teststorage"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
)

// stale is what Prometheus stores where a series ends.
var stale = model.SampleValue(math.Float64frombits(value.StaleNaN))

const rulesFile = "../prometheus/alerts.yml"

func away(objecttest.Request) objecttest.Fault { return objecttest.Fault{Kind: objecttest.Refuse} }

// incidents are what happens to a store that has been healthy, and the alerts that this is worth.
var incidents = []struct {
	name    string
	options aof.Options
	bucket  bool
	happens func(s *scene)
	fires   []string
}{
	{name: "a healthy night without a bucket", happens: func(s *scene) { s.work(8 * time.Hour) }},
	{name: "a healthy night with a bucket", bucket: true, happens: func(s *scene) { s.remember(); s.work(8 * time.Hour) }},
	{
		name: "a healthy night with budgets", bucket: true, options: aof.Options{HotBudget: 600 << 10, WarmBudget: 200 << 10},
		happens: func(s *scene) { s.work(8 * time.Hour) },
	},
	{name: "a restart", bucket: true, happens: func(s *scene) {
		s.close()
		s.dead = true
		s.pass(time.Minute)
		s.dead = false
		s.open(aof.Options{Cold: s.bucket, UploadEvery: aof.Forever})
		s.work(time.Hour)
	}},
	{name: "the program has ended", fires: []string{"AofDown"}, happens: func(s *scene) {
		s.dead = true
		s.pass(10 * time.Minute)
	}},
	{name: "the program crashes again and again", fires: []string{"AofRestarts"}, happens: func(s *scene) {
		for range 5 {
			s.dead = true
			s.pass(time.Minute)
			s.dead = false
			s.pass(2 * time.Minute)
		}
	}},
	{name: "the disk fails", fires: []string{"AofDamage", "AofReadOnly"}, happens: func(s *scene) {
		s.disk.ExpectDamage()
		s.disk.FailSyncs(-1)
		s.refused()
		s.pass(5 * time.Minute)
		_ = s.store.Close() // which fails too
	}},
	{name: "one sync fails", fires: []string{"AofDamage"}, happens: func(s *scene) {
		s.disk.FailSyncs(1)
		s.work(10 * time.Minute)
	}},
	{name: "Open finds damage", fires: []string{"AofDamage"}, happens: func(s *scene) {
		s.disk.ExpectDamage()
		s.close()
		for _, f := range s.store.Files() {
			if f.State == aof.FileOpen { // Open reads no other
				s.disk.FlipBit(f.Path, 8*(f.DataBytes/2))
			}
		}
		s.open(aof.Options{})
		s.pass(10 * time.Minute)
	}},
	{name: "the disk is full", fires: []string{"AofFull"}, happens: func(s *scene) {
		s.disk.SetFree(0)
		s.refused()
		s.pass(5 * time.Minute)
	}},
	{
		name: "a budget is used up in some hours", options: aof.Options{HotBudget: 600 << 10, WarmBudget: 1 << 20}, fires: []string{"AofFillsUp"},
		happens: func(s *scene) {
			for s.store.Stats().WarmNeeded < 650<<10 {
				s.mustAppend(1200)
				s.pass(interval)
			}
		},
	},
	{name: "the bucket is away", bucket: true, fires: []string{"AofNotUploading"}, happens: func(s *scene) {
		s.bucket.SetScript(away)
		for range 120 {
			s.mustAppend(1000)
			s.pass(interval)
		}
		s.bucket.SetScript(nil)
	}},
	{name: "the bucket refuses every put", bucket: true, fires: []string{"AofNotUploading"}, happens: func(s *scene) { s.denied(objecttest.Put) }},
	{name: "the bucket deletes nothing", bucket: true, fires: []string{"AofFinding"}, happens: func(s *scene) { s.denied(objecttest.Delete) }},
	{name: "other files fill the disk", fires: []string{"AofDiskFills"}, happens: func(s *scene) {
		s.disk.SetFree(900 << 10)
		s.work(5 * time.Minute)
	}},
	{name: "a service goes silent", fires: []string{"AofSilent"}, happens: func(s *scene) {
		s.remember()
		s.work(time.Hour)
		s.pass(12 * time.Minute)
	}},
	{name: "no process runs a consumer", fires: []string{"AofConsumerStalled"}, happens: func(s *scene) {
		if err := s.store.SetConsumer(ctx, "mailer", aof.ConsumerOptions{}); err != nil {
			s.t.Fatal(err)
		}
		s.work(10 * time.Minute)
	}},
	{name: "nobody uploads", bucket: true, fires: []string{"AofOnlyHere"}, happens: func(s *scene) {
		s.mustAppend(1000)
		s.pass(2 * time.Hour)
	}},
	{name: "too much is due at once", fires: []string{"AofRetentionHeld"}, happens: func(s *scene) {
		s.close()
		<-time.After(60 * 24 * time.Hour)
		s.open(aof.Options{Retention: aof.Retention{MaxAge: 30 * 24 * time.Hour}})
		s.mustAppend(1000)
		s.pass(10 * time.Minute)
	}},
	{name: "a record cannot be read", fires: []string{"AofDamage", "AofErrors"}, happens: func(s *scene) {
		s.disk.ExpectDamage()
		s.mustAppend(1000)
		for _, f := range s.store.Files() {
			if f.State == aof.FileOpen {
				s.disk.FlipBit(f.Path, 8*(f.DataBytes-500))
			}
		}
		for range 80 {
			if status := s.get("/v1/streams/orders/records?last=1"); status != http.StatusInternalServerError {
				s.t.Fatalf("the damaged record is answered with %d", status)
			}
			for range 50 {
				s.get("/v1/streams/orders")
			}
			s.pass(interval)
		}
	}},
	{name: "somebody mistypes a token", happens: func(s *scene) {
		s.work(time.Minute)
		s.barred = true
		s.get("/v1/streams")
		s.barred = false
		s.work(time.Hour)
	}},
	{name: "no client gets in", fires: []string{"AofRefused"}, happens: func(s *scene) {
		s.barred = true
		s.work(20 * time.Minute)
	}},
	{name: "a healthy pair", bucket: true, happens: func(s *scene) { s.pair(); s.work(time.Hour) }},
	{name: "the follower is gone", bucket: true, fires: []string{"AofNoFollower"}, happens: func(s *scene) {
		_ = s.pair().Close()
		s.work(10 * time.Minute)
	}},
	{name: "a pair loses its bucket", bucket: true, fires: []string{"AofLeaseRunOut"}, happens: func(s *scene) {
		_ = s.pair().Close()
		s.bucket.SetScript(away)
		s.pass(2 * time.Minute)
		s.bucket.SetScript(nil)
		s.pass(time.Minute)
	}},
	{
		name: "the follower loses the bucket", bucket: true,
		fires: []string{"AofFinding", "AofFollowerStuck"}, // AofFinding reports that its data is stale
		happens: func(s *scene) {
			s.store = s.pair()
			s.serve()
			s.bucket.SetScript(away)
			s.pass(10 * time.Minute)
			s.bucket.SetScript(nil)
			<-time.After(time.Minute)
		},
	},
	{name: "the line to the bucket is full", bucket: true, fires: []string{"AofBucketBehind"}, happens: func(s *scene) {
		s.pair()
		s.bucket.SetScript(func(r objecttest.Request) (f objecttest.Fault) {
			if r.Op == objecttest.Put && (strings.HasPrefix(r.Key, "packs/") || strings.HasPrefix(r.Key, "tail/")) {
				f.Delay = 50 * time.Second
			}
			return f
		})
		for range 60 {
			s.mustAppend(300)
			s.pass(interval)
		}
		s.bucket.SetScript(nil)
	}},
	{name: "the leader is stopped", bucket: true, fires: []string{"AofTakeover"}, happens: func(s *scene) {
		other := s.pair()
		s.close()
		s.store = other
		s.serve()
		s.pass(2 * time.Minute)
	}},
	{name: "the leader is killed", bucket: true, fires: []string{"AofKept"}, happens: func(s *scene) {
		other := s.pair()
		s.bucket.SetScript(away) // so that closing uploads nothing, and keeps the lease
		s.mustAppend(300)
		_, _ = s.store.Close(), other.Close()
		s.bucket.SetScript(nil)
		s.machine(aoftest.NewDisk(s.t), "other")
		s.store = s.machine(s.disk, "this")
		s.serve()
		s.pass(2 * time.Minute)
	}},
	{name: "the disk is slow", fires: []string{"AofSlowDisk"}, happens: func(s *scene) {
		for range 80 {
			hold := s.disk.HoldSyncs()
			go func() {
				<-time.After(400 * time.Millisecond)
				hold.Release()
			}()
			s.mustAppend(100)
			s.pass(interval)
		}
	}},
}

// denied has the bucket refuse one kind of request for 20 minutes, in which there is something to put and to delete.
func (s *scene) denied(op objecttest.Op) {
	s.bucket.SetScript(func(r objecttest.Request) (f objecttest.Fault) {
		if r.Op == op {
			f.Kind = objecttest.Deny
		}
		return f
	})
	if err := s.store.DeleteStream(ctx, "orders"); err != nil {
		s.t.Fatal(err)
	}
	for range 20 {
		s.mustAppend(300)
		_ = s.store.Upload(ctx) // as upload_every does
		s.pass(time.Minute)
	}
	s.bucket.SetScript(nil)
}

// refused appends until the store refuses that.
func (s *scene) refused() {
	s.t.Helper()
	for range 1000 {
		if s.append(1000) != nil {
			return
		}
	}
	s.t.Fatal("no append was refused")
}

// Each alert fires for what it is about, and none fires for anything else, not even for a restart.
func TestAlerts(t *testing.T) {
	fired := map[string]bool{}
	for _, in := range incidents {
		t.Run(in.name, func(t *testing.T) {
			var got model.Vector
			synctest.Test(t, func(t *testing.T) {
				s := &scene{t: t, disk: aoftest.NewDisk(t), random: rand.New(rand.NewPCG(1, 1))}
				o := in.options
				if in.bucket {
					s.bucket = objecttest.NewMemory()
					o.Cold, o.UploadEvery = s.bucket, aof.Forever
				}
				s.open(o)
				s.work(30 * time.Minute)
				in.happens(s)
				got = s.got
			})
			if fires := alertsOf(t, got); !slices.Equal(fires, in.fires) {
				t.Errorf("%v fired, want %v", fires, in.fires)
			}
		})
		for _, name := range in.fires {
			fired[name] = true
		}
	}
	for _, rule := range rules(t) {
		if !fired[rule.Alert] {
			t.Errorf("nothing above makes %s fire", rule.Alert)
		}
	}
}

func rules(t *testing.T) (all []rulefmt.Rule) {
	t.Helper()
	groups, errs := rulefmt.ParseFile(rulesFile, false, model.UTF8Validation, parser.NewParser(parser.Options{}), slog.New(slog.DiscardHandler))
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	for _, g := range groups.Groups {
		all = append(all, g.Rules...)
	}
	return all
}

// alertsOf are the alerts that fire at any time in what was scraped, sorted.
func alertsOf(t *testing.T, scraped model.Vector) (fire []string) {
	t.Helper()
	storage := teststorage.New(t)
	app := storage.Appender(ctx)
	for _, s := range scraped {
		b := labels.NewScratchBuilder(len(s.Metric))
		for name, v := range s.Metric {
			b.Add(string(name), string(v))
		}
		b.Sort()
		if _, err := app.Append(0, b.Labels(), int64(s.Timestamp), float64(s.Value)); err != nil {
			t.Fatal(err)
		}
	}
	if err := app.Commit(); err != nil {
		t.Fatal(err)
	}
	engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 50_000_000, Timeout: time.Minute, Parser: parser.NewParser(parser.Options{})})
	first, last := scraped[0].Timestamp.Time(), scraped[len(scraped)-1].Timestamp.Time()
	for _, rule := range rules(t) {
		q, err := engine.NewRangeQuery(ctx, storage, nil, rule.Expr, first, last, interval)
		if err != nil {
			t.Fatal(err)
		}
		series, err := q.Exec(ctx).Matrix()
		if err != nil {
			t.Fatalf("%s: %v", rule.Alert, err)
		}
		if slices.ContainsFunc(series, func(s promql.Series) bool { return lasts(s, time.Duration(rule.For)) }) {
			fire = append(fire, rule.Alert)
		}
		q.Close()
	}
	slices.Sort(fire)
	return fire
}

// lasts reports whether a series goes on without a gap for as long as an alert waits.
func lasts(s promql.Series, wait time.Duration) bool {
	since := int64(0)
	for i, p := range s.Floats {
		if i == 0 || p.T-s.Floats[i-1].T > interval.Milliseconds() {
			since = p.T
		}
		if p.T-since >= wait.Milliseconds() {
			return true
		}
	}
	return false
}
