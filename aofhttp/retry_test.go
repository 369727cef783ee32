package aofhttp_test

import (
	"context"
	"crypto/sha256"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/wire"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/pipes"
)

const (
	creating      = records + "?create=true"
	requestNumber = "request=0123456789abcdef."
)

// servePiped is serveStored for a test in virtual time.
func servePiped(t *testing.T, store *aof.Store, o aofhttp.Options) *site {
	t.Helper()
	if o.Allow == nil {
		o.Allow = aofhttp.Everybody
	}
	h, err := aofhttp.New(store, o)
	kit.Expect(t, "new", err, nil)
	server := pipes.Serve(&http.Server{Handler: h, ReadHeaderTimeout: time.Second})
	dial := func(context.Context, string, string) (net.Conn, error) { return server.Dial(), nil }
	client := &http.Client{Transport: &http.Transport{DialContext: dial}}
	t.Cleanup(func() { client.CloseIdleConnections(); h.Drain(); server.Close(t) })
	return &site{t, store, h, "http://store", client}
}

// keyed sends a POST with an idempotency key.
func (s *site) keyed(key, path, body string, header ...string) answer {
	s.t.Helper()
	return s.ask("POST", path, body, append(header, wire.KeyHeader, key)...)
}

// repeats checks that the response is that to a repeat of a request whose first record got the seq first.
func (a answer) repeats(first aof.Seq) {
	a.t.Helper()
	got := decode[struct {
		First    aof.Seq
		Parts    []wire.PartReceipt
		Repeated bool
	}](a.t, a.gives(200).body)
	if len(got.Parts) > 0 {
		got.First = got.Parts[0].First
	}
	if header := a.Header.Get("Aof-Repeated"); got.First != first || !got.Repeated || header != "true" {
		a.t.Errorf("want a repeat of record %d, got Aof-Repeated %q and %s", first, header, a.body)
	}
}

// contains checks the records of stream "s", which have spaces between them.
func (s *site) contains(want string, header ...string) {
	s.t.Helper()
	equal(s.t, strings.Join(s.ask("GET", records, "", header...).gives(200).texts(), " "), want)
}

// appendRoute is one of the two routes that append. Its body is the record "x" for stream "s", and other differs.
type appendRoute struct{ path, body, other string }

// onAppendRoutes runs a test in virtual time for an append and for a commit. A parameter can be added to the path.
func onAppendRoutes(t *testing.T, test func(*testing.T, appendRoute)) {
	t.Helper()
	t.Parallel()
	kit.Run(t, "append", func(t *testing.T) { test(t, appendRoute{creating + "&", "x", "y"}) })
	kit.Run(t, "commit", func(t *testing.T) {
		test(t, appendRoute{commits + "?", commitTo("", "s"), commitTo("", "s", "t")})
	})
}

func TestARepeatedKeyGetsTheFirstResult(t *testing.T) {
	onAppendRoutes(t, func(t *testing.T, r appendRoute) {
		_, o := kit.WithBucket()
		s := servePiped(t, aoftest.Memory(t, o), aofhttp.Options{})
		equal(t, s.keyed(`a "key"`, r.path, r.body).gives(201).Header.Get("Aof-Repeated"), "")
		s.keyed("another", r.path+"ack=accepted", r.body).gives(202)
		for _, ack := range []string{"accepted", "durable", "bucket"} {
			s.keyed(`a "key"`, r.path+"ack="+ack, r.body).repeats(1)
			s.keyed(`"a \"key\""`, r.path+"ack="+ack, r.body).repeats(1)
		}
		s.keyed("another", r.path+"ack=bucket", r.body).repeats(2)
		equal(t, s.store.Stats().OnlyHere.Records, 0)
		equal(t, s.keyed("another", r.path, r.other).refused(422, "key-reused").Retry, false)
		s.contains("x x")

		s.ask("DELETE", "/v1/streams/s", "").gives(204)
		s.keyed("another", r.path, r.body).repeats(2)
		equal(t, len(kit.StreamNames(s.store)), 0)
	})
}

func TestARepeatIsRecognisedBeforeItsConditions(t *testing.T) {
	t.Parallel()
	s := serve(t, aofhttp.Options{})
	s.keyed("a", creating+"&expect_next=1", "one").gives(201)
	s.keyed("a", creating+"&expect_next=1", "one").repeats(1)
	equal(t, s.keyed("b", records+"?expect_next=1", "two").refused(412, "mismatch").Next, 2)
	s.keyed("b", records+"?expect_next=2", "two").gives(201) // the refusal has not used the key
	commit := commitTo(`{"stream":"s","next":3}`, "s")
	s.keyed("c", commits, commit).gives(201)
	s.keyed("c", commits, commit).repeats(3)
	s.keyed("d", commits, commit).refused(412, "mismatch")
	s.contains("one two x")
}

// A key or a number changes nothing about the refusal of a request that is not a repeat.
func TestAGuardedAppendIsRefusedLikeAnyOther(t *testing.T) {
	t.Parallel()
	s := serve(t, aofhttp.Options{Allow: allowing("append:*", "create:s")})
	for _, path := range []string{
		records + "?", records + "?expect_next=1", records + "?expect_next=2", creating + "&expect_next=2",
		"/v1/streams/t/records?create=true", "/v1/streams/_aof.sent/records?create=true",
	} {
		want := decode[aofhttp.Problem](t, s.ask("POST", path, "x").body)
		for _, a := range []answer{s.keyed("k", path, "x"), s.ask("POST", path+"&"+requestNumber+"1.1", "x")} {
			if got := decode[aofhttp.Problem](t, a.body); got.Kind != want.Kind || got.Next != want.Next {
				t.Errorf("%s: got %+v instead of %+v", a.Request.URL, got, want)
			}
		}
	}
	equal(t, len(kit.StreamNames(s.store)), 0)
}

// doubledKey sends the Idempotency-Key of each request twice.
type doubledKey struct{ http.RoundTripper }

func (d doubledKey) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Add(wire.KeyHeader, r.Header.Get(wire.KeyHeader))
	return d.RoundTripper.RoundTrip(r)
}

func TestAnInvalidKeyAppendsNothing(t *testing.T) {
	onAppendRoutes(t, func(t *testing.T, r appendRoute) {
		s := servePiped(t, aoftest.Memory(t, nil), aofhttp.Options{})
		longest := strings.Repeat("k", aof.MaxIdempotencyKey)
		for key, says := range map[string]string{
			"": "empty", `""`: "empty", `"open`: "quote", `"a"b`: "quote", longest + "k": "256 bytes",
		} {
			if p := s.keyed(key, r.path, r.body).refused(400, "invalid"); !strings.Contains(p.Detail, says) {
				t.Errorf("key %q: %q does not say %q", key, p.Detail, says)
			}
		}
		twice := *s
		twice.client = &http.Client{Transport: doubledKey{s.client.Transport}}
		twice.keyed("k", r.path, r.body).refused(400, "invalid")
		s.keyed(`"`+longest+`"`, r.path, r.body).gives(201) // the quotes do not count
		s.contains("x")
	})
}

func bearerOf(name string) []string { return []string{"Authorization", "Bearer secret of " + name} }

func TestKeysBelongToTheNameOfTheCaller(t *testing.T) {
	onAppendRoutes(t, func(t *testing.T, r appendRoute) {
		rotated := token(t, "ann", time.Time{}, "all")
		rotated.Hash = sha256.Sum256([]byte("secret of ann, rotated"))
		with := func(store *aof.Store, tokens ...aofhttp.Token) *site {
			return servePiped(t, store, aofhttp.Options{Allow: aofhttp.NewTokens(tokens).Allow})
		}
		s := with(aoftest.Memory(t, nil), token(t, "ann", time.Time{}, "all"), token(t, "bob", time.Time{}, "all"))
		s.keyed("k", r.path, r.body, bearerOf("ann")...).gives(201)
		s.keyed("k", r.path, r.body, bearerOf("bob")...).gives(201)
		s.keyed("k", r.path, r.body, bearerOf("bob")...).repeats(2)
		embedded := &aof.Batch{Records: []aof.Entry{{Data: []byte("own")}}, IdempotencyKey: "k"}
		_, err := kit.Stream(t, s.store, "s").AppendBatch(t.Context(), embedded)
		kit.Expect(t, "append with the same key", err, nil)

		s = with(s.store, rotated)
		s.keyed("k", r.path, r.body, bearerOf("ann, rotated")...).repeats(1)
		s.contains("x x own", bearerOf("ann, rotated")...)
	})
}

func TestTheLimitOnKeysLeavesOtherCallersAShare(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tokens := aofhttp.NewTokens([]aofhttp.Token{token(t, "ann", time.Time{}, "all"), token(t, "bob", time.Time{}, "all")})
		store := aoftest.Memory(t, &aof.Options{MaxKeys: 20, KeyAge: time.Minute})
		s, ann := servePiped(t, store, aofhttp.Options{Allow: tokens.Allow}), bearerOf("ann")
		operator := servePiped(t, store, aofhttp.Options{})
		for used := 1; used <= 18; used++ {
			s.keyed(strconv.Itoa(used), creating, "x", ann...).gives(201)
			if _, kinds := operator.now(); strings.Contains(kinds, "keys") != (used >= 16) {
				t.Errorf("with %d of 20 keys, the problems are %q", used, kinds)
			}
		}
		for _, a := range []answer{s.keyed("new", records, "x", ann...), s.keyed("new", commits, commitTo("", "s"), ann...)} {
			if p := a.refused(429, "too-many"); !p.Retry || a.Header.Get("Retry-After") == "" {
				t.Errorf("the refusal does not ask for a retry: %v %s", a.Header, a.body)
			}
		}
		s.keyed("1", records, "x", ann...).repeats(1)
		s.ask("POST", records, "x", ann...).gives(201)
		s.keyed("1", records, "x", bearerOf("bob")...).gives(201)

		pass(time.Minute)
		if _, kinds := operator.now(); strings.Contains(kinds, "keys") {
			t.Errorf("after the keys have expired, the problems are %q", kinds)
		}
		s.keyed("new", records, "x", ann...).gives(201)
		equal(t, kit.Stream(t, store, "s").Bounds().Durable, 21)
	})
}

func TestANumberedRequestIsAppliedOnce(t *testing.T) {
	onAppendRoutes(t, func(t *testing.T, r appendRoute) {
		s := servePiped(t, aoftest.Memory(t, nil), aofhttp.Options{})
		send := func(numbers string) answer { return s.ask("POST", r.path+requestNumber+numbers, r.body) }
		equal(t, decode[wire.CallerAnswer](t, s.ask("GET", "/v1/caller", "").body).RetrySeconds, 300)
		for _, malformed := range []string{"", "1", "1.", "1.0", "0.0", "1.2", "-1.1", "1.1.1", "18446744073709551616.1"} {
			send(malformed).refused(400, "invalid")
		}
		s.ask("POST", r.path+"request=short.1.1", r.body).refused(400, "invalid")
		send("3.1").gives(201)
		send("1.1").gives(201) // requests may overtake each other
		send("3.1").repeats(1)
		send("1.1").repeats(2)
		send("4.3").gives(201)
		send("3.1").repeats(1)
		send("1.1").refused(400, "invalid") // a late copy of a request with which the client has finished
		send("2.1").refused(400, "invalid") // a request that the client has given up
		s.contains("x x x")
	})
}

func TestNoRequestNumbersLeavesTheFormatAsItIs(t *testing.T) {
	onAppendRoutes(t, func(t *testing.T, r appendRoute) {
		o := new(aof.Options)
		upgrades := kit.Events(o, aof.EventUpgraded)
		s := servePiped(t, aoftest.Memory(t, o), aofhttp.Options{NoRequestNumbers: true})
		s.ask("POST", r.path, r.body).gives(201)
		synctest.Wait()
		before := len(upgrades())
		equal(t, decode[wire.CallerAnswer](t, s.ask("GET", "/v1/caller", "").body).RetrySeconds, 0)
		s.ask("POST", r.path+requestNumber+"1.1", r.body).refused(409, "unnumbered")
		s.ask("GET", "/v1/consumers", "").gives(200)
		s.ask("DELETE", "/v1/consumers/none", "").refused(404, "not-found")
		s.keyed("k", "/v1/receipts", `{"request_base64":"eA=="}`).refused(404, "not-found")
		s.now()
		s.contains("x")
		synctest.Wait()
		equal(t, len(upgrades()), before)

		servePiped(t, s.store, aofhttp.Options{}).ask("POST", r.path+requestNumber+"1.1", r.body).gives(201)
		synctest.Wait()
		equal(t, len(upgrades()) > before, true)
	})
}
