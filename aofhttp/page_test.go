package aofhttp_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/wire"
	"github.com/aof2/aof/object/objecttest"
)

// allowing lets everybody in with some grants, or refuses everybody if there are none.
func allowing(grants ...string) func(*http.Request) (aofhttp.Caller, error) {
	return func(*http.Request) (aofhttp.Caller, error) {
		if len(grants) == 0 {
			return aofhttp.Caller{}, aof.ErrInvalid
		}
		return aofhttp.Caller{Name: "somebody", May: func(right aofhttp.Right, stream string) bool {
			for _, text := range grants {
				if g, err := aofhttp.ParseGrant(text); err != nil || g.Covers(right, stream) {
					return err == nil
				}
			}
			return false
		}}, nil
	}
}

// The page is there for everybody, with all that it names, and asks nobody else.
func TestThePageHasWhatItNeeds(t *testing.T) {
	s := serve(t, aofhttp.Options{Allow: allowing()})
	start := s.ask("GET", "/", "").gives(200)
	if policy := start.Header.Get("Content-Security-Policy"); !strings.Contains(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
		t.Errorf("the policy is %q", policy)
	}
	named := regexp.MustCompile(`(?:href|src)="([^#"][^"]*)"`).FindAllStringSubmatch(start.body, -1)
	if len(named) < 10 {
		t.Fatalf("the page names only %v", named)
	}
	for _, n := range named {
		file := s.ask("GET", "/"+n[1], "").gives(200)
		for _, other := range regexp.MustCompile(`from '\./([^']+)'`).FindAllStringSubmatch(file.body, -1) {
			s.ask("GET", "/page/"+other[1], "").gives(200)
		}
		if strings.Contains(file.body, "http://") && n[1] != "page/icon.svg" && !strings.Contains(file.body, "www.w3.org") || strings.Contains(file.body, "innerHTML") {
			t.Errorf("%s leads elsewhere, or reads text as markup", n[1])
		}
		s.ask("GET", "/"+n[1], "", "If-None-Match", file.Header.Get("ETag")).gives(304)
	}
	s.ask("GET", "/page/other.js", "").refused(404, "no-route")
}

func TestACallerIsToldWhatItMayDo(t *testing.T) {
	for _, row := range []struct {
		grants, path, want string
	}{
		{"list:* read:orders", "", `{"name":"somebody","may":[],"max_record":16777216,"max_batch":33554432}`},
		{"list:* read:orders", "?stream=orders", `{"name":"somebody","may":["list","read"],"max_record":16777216,"max_batch":33554432}`},
		{"admin", "", `{"name":"somebody","may":["admin","watch"],"max_record":16777216,"max_batch":33554432}`},
		{"watch", "?stream=x", `{"name":"somebody","may":["watch"],"max_record":16777216,"max_batch":33554432}`},
		{"", "", `{"name":"","may":[],"refused":"aof: invalid"}`},
	} {
		s := serve(t, aofhttp.Options{Allow: allowing(strings.Fields(row.grants)...)})
		before, after, found := strings.Cut(s.ask("GET", "/v1/caller"+row.path, "").gives(200).body,
			`"retry_seconds":300,"key_age_seconds":3600,`)
		equal(t, []any{strings.TrimSpace(before + after), found}, []any{row.want, true})
	}
}

// pass lets virtual time go by.
func pass(d time.Duration) { <-time.After(d) }

type sorted struct {
	Streams []struct {
		Name    string   `json:"name"`
		Rate    *float64 `json:"rate"`
		Trouble []string `json:"trouble"`
	} `json:"streams"`
	Total    int `json:"total"`
	Troubled int `json:"troubled"`
}

func (s *sorted) names() (all string) {
	for _, st := range s.Streams {
		all += st.Name + " "
	}
	return all
}

func TestStreamsAreSortedByWhatMatters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := sit(t, aofhttp.Options{})
		list := func(query string) sorted { return decode[sorted](t, d.get("/v1/streams?"+query)) }
		for i, name := range []string{"many", "Large", "late"} {
			d.fill(name, []int{30, 3, 1}[i], []int{1, 3000, 1}[i])
			pass(time.Second)
		}
		for query, want := range map[string]string{
			"sort=records": "many Large late ", "sort=size": "Large many late ", "sort=newest": "late Large many ", "sort=name": "Large late many ",
			"sort=name&contains=LA": "Large late ", "sort=records&skip=1&limit=1": "Large ", "sort=records&skip=9": "",
		} {
			got := list(query)
			equal(t, got.names(), want)
		}
		first := list("sort=rate")
		if first.Total != 3 {
			t.Errorf("there are %d streams", first.Total)
		}
		d.fill("late", 20, 1)
		pass(2 * time.Second)
		if got := list("sort=rate"); got.names()[:5] != "late " || got.Streams[0].Rate == nil || *got.Streams[0].Rate != 10 || *got.Streams[1].Rate != 0 {
			t.Errorf("after 20 records in two seconds: %+v", got)
		}
	})
}

// A sorted list has no stream that the caller may not see, and does not count it.
func TestASortedListShowsOnlyWhatTheCallerMaySee(t *testing.T) {
	s := serve(t, aofhttp.Options{Allow: allowing("list:mine*")})
	for _, name := range []string{"mine", "mine.too", "secret"} {
		if _, err := s.store.OpenStream(t.Context(), name, nil); err != nil {
			t.Fatal(err)
		}
	}
	for _, order := range []string{"name", "rate", "size", "records", "newest"} {
		got := decode[sorted](t, s.ask("GET", "/v1/streams?sort="+order, "").gives(200).body)
		if got.names() != "mine mine.too " || got.Total != 2 {
			t.Errorf("by %s: %+v", order, got)
		}
	}
}

func TestRecordsAreFoundByTheirText(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	var all []string
	for i := range 20 {
		all = append(all, fmt.Sprintf("line %d %s", i+1, strings.Repeat("é", i)))
	}
	all[6] = "An ERROR of the disk"
	s.ask("POST", "/v1/streams/s/records?create=true&split=lines", strings.Join(all, "\n")).gives(201)
	found := s.ask("GET", "/v1/streams/s/records?contains=error", "").gives(200)
	equal(t, found.texts(), []string{all[6]})
	equal(t, found.Header.Get("Aof-Searched"), "20")
	found = s.ask("GET", "/v1/streams/s/records?contains=line&limit=2&from=6", "").gives(200)
	equal(t, found.texts(), []string{all[5], all[7]})
	equal(t, found.Header.Get("Aof-Searched"), "8")
	s.ask("GET", "/v1/streams/s/records?contains=x&follow=true", "").refused(400, "invalid")

	cut := s.ask("GET", "/v1/streams/s/records?cut=12&from=9&to=9", "").gives(200) // the 12th byte is in the middle of a character
	equal(t, cut.texts(), []string{"line 9 éé"})
	equal(t, decode[struct{ Bytes int }](t, cut.body).Bytes, len(all[8]))
	equal(t, strings.Contains(s.ask("GET", "/v1/streams/s/records?cut=1000", "").gives(200).body, `"bytes"`), false)
}

// Whoever wants only the beginnings of records gets as many as if the records were no longer than that.
func TestAPageOfBeginningsIsNotShortenedByLargeRecords(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	for _, size := range []int{1, 3 << 20, 3 << 20, 1} {
		s.ask("POST", "/v1/streams/s/records?create=true", strings.Repeat("x", size)).gives(201)
	}
	equal(t, len(s.ask("GET", "/v1/streams/s/records?last=4&cut=10", "").gives(200).texts()), 4)
	equal(t, len(s.ask("GET", "/v1/streams/s/records?last=4", "").gives(200).texts()), 2)
}

// A search that ends at a time says how far it has looked.
func TestASearchSaysHowFarItHasLooked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := sit(t, aofhttp.Options{})
		d.fill("s", 3, 1)
		pass(time.Minute)
		until := time.Now().UTC().Format(time.RFC3339)
		pass(time.Minute)
		d.fill("s", 1, 1)
		w := httptest.NewRecorder()
		d.h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), "GET", "/v1/streams/s/records?contains=none&until="+until, http.NoBody))
		equal(t, w.Header().Get("Aof-Searched"), "3")
	})
}

// What is wrong is said with what to do, and each finding leads to a section of the runbook that there is.
func TestAStoreSaysWhatIsWrong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := sit(t, aofhttp.Options{})
		now := func() wire.Now { return decode[wire.Now](t, d.get("/v1/store")) }
		d.fill("orders", 3, 100)
		if found := now().Findings; len(found) != 0 {
			t.Errorf("in a store that is well: %+v", found)
		}
		pass(2 * time.Hour)
		found := now().Findings
		if len(found) != 1 || found[0].Kind != "only-here" || found[0].Urgent {
			t.Fatalf("two hours after the last record: %+v", found)
		}
		runbook, anchor := page(t, "runbook.md"), strings.ReplaceAll(strings.ToLower(found[0].Runbook), " ", "-")
		if !strings.Contains(runbook, "\n## "+found[0].Runbook+"\n") && !strings.Contains(runbook, `id="`+anchor+`"`) {
			t.Errorf("the runbook has no section %q", found[0].Runbook)
		}
	})
}

// A store with nothing to upload notices that its bucket has gone at the first look, and says when it last was there.
func TestWhoeverLooksIsToldThatTheBucketHasGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := sit(t, aofhttp.Options{})
		now := func() wire.Now { return decode[wire.Now](t, d.get("/v1/store")) }
		d.fill("orders", 3, 100)
		d.ask(t.Context(), 200, "POST", "/v1/store/upload", "")
		if got := now(); len(got.Findings) != 0 || got.BucketSeen == "" {
			t.Errorf("a bucket that is there: seen %q, %+v", got.BucketSeen, got.Findings)
		}
		seen := now().BucketSeen
		d.bucket.Tamper("owner", func([]byte) []byte { return nil })
		pass(time.Hour)
		if got := now(); len(got.Findings) != 1 || got.Findings[0].Kind != "not-uploading" || got.BucketSeen != seen {
			t.Errorf("an hour after it was emptied: seen %q, before %q, %+v", got.BucketSeen, seen, got.Findings)
		}
	})
}

// A bucket that does not answer holds nobody up who looks at the store.
func TestNobodyWaitsForASilentBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := sit(t, aofhttp.Options{})
		d.bucket.SetScript(func(objecttest.Request) objecttest.Fault { return objecttest.Fault{Kind: objecttest.Refuse} })
		began := time.Now()
		if got := decode[wire.Now](t, d.get("/v1/store")); got.BucketSeen != "" || len(got.Findings) != 1 || time.Since(began) > time.Second {
			t.Errorf("after %s: seen %q, %+v", time.Since(began), got.BucketSeen, got.Findings)
		}
		pass(time.Minute)
		if found := decode[wire.Now](t, d.get("/v1/store")).Findings; len(found) != 1 || found[0].Kind != "not-uploading" {
			t.Errorf("a minute later: %+v", found)
		}
	})
}

// The page shows why something failed as it comes from here.
func TestEventsSayWhyWithoutTheNamesOfPackages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := sit(t, aofhttp.Options{})
		d.bucket.SetScript(func(objecttest.Request) objecttest.Fault { return objecttest.Fault{Kind: objecttest.Refuse} })
		d.fill("s", 1, 1)
		if err := d.store.Seal(t.Context()); err != nil {
			t.Fatal(err)
		}
		pass(time.Minute)
		failed := 0
		for _, e := range decode[wire.Events](t, d.get("/v1/events")).Events {
			equal(t, e.Why, strings.TrimPrefix(e.Error, "aof: "))
			if e.Error != e.Why {
				failed++
			}
		}
		if failed == 0 {
			t.Error("no event has an error with the name of a package")
		}
	})
}

// Whoever has to make room is led to the stream that takes most, whatever keeps the oldest file.
func TestAFullStoreNamesTheLargestStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		so := aoftest.Small()
		so.HotOnly, so.HotBudget = true, 480<<10
		store := aoftest.Memory(t, so)
		h, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody})
		if err != nil {
			t.Fatal(err)
		}
		d := &desk{t: t, store: store, h: h, api: describedBy(t, h)}
		for i, name := range []string{"a", "b", "c", "d"} {
			d.fill(name, 1, 1+i)
		}
		large, err := store.OpenStream(t.Context(), "large", nil)
		warned := false
		for err == nil {
			synctest.Wait()
			found := decode[wire.Now](t, d.get("/v1/store")).Findings
			warned = warned || len(found) == 1 && found[0].Kind == "fills-up" && strings.Contains(found[0].Do, `"large"`)
			_, err = large.Append(t.Context(), make([]byte, 10_000))
		}
		if !warned {
			t.Error("nothing said before that the budget has no room for another file")
		}
		found := decode[wire.Now](t, d.get("/v1/store")).Findings
		if len(found) != 1 || !strings.HasPrefix(found[0].Do, `Trim the streams that free the most space: "large" (`) || strings.Contains(found[0].Do, `"a"`) {
			t.Errorf("%v: %+v", err, found)
		}
	})
}

// Damage is told until everything was found intact.
func TestDamageIsToldUntilItIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := aoftest.NewDisk(t)
		disk.ExpectDamage()
		store := disk.Open(aoftest.Small())
		h, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody})
		if err != nil {
			t.Fatal(err)
		}
		d := &desk{t: t, store: store, h: h, api: describedBy(t, h)}
		d.fill("s", 9, 1000)
		if err := store.Seal(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		file := store.Files()[0]
		flip := func() { disk.FlipBit(file.Path, 8*(file.DataBytes/2)+3) }
		verify := func() []wire.Finding {
			d.ask(t.Context(), 200, "POST", "/v1/store/verify", "")
			return decode[wire.Now](t, d.get("/v1/store")).Findings
		}
		flip()
		d.get("/v1/streams/s/records?limit=100")
		if found := verify(); len(found) != 1 || found[0].Kind != "damage" {
			t.Errorf("damaged: %+v", found)
		}
		flip()
		if found := verify(); len(found) != 0 {
			t.Errorf("intact again: %+v", found)
		}
	})
}
