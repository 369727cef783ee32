package aofclient

import (
	"crypto/rand"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// askAgain is how long the client does without request numbers before it asks the server about them again.
const askAgain = time.Minute

// retries is what the client needs to repeat a request whose response was lost: the server's promises, and the numbers
// of its own requests.
type retries struct {
	mu      sync.Mutex
	heard   time.Time     // when the server last stated the next three; zero if never
	numbers time.Duration // how long a numbered request may be repeated; 0 if the server takes no numbers
	keys    time.Duration // the same for a request with an idempotency key
	paired  bool

	id   string
	last uint64   // the newest number
	open []uint64 // the numbers of the requests that may still be repeated, in order
}

// hear notes the server's response to GET /v1/caller.
func (r *retries) hear(who *wire.CallerAnswer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	seconds := func(s float64) time.Duration { return time.Duration(min(s, 1e9) * float64(time.Second)) }
	r.heard, r.paired = time.Now(), who.Role != ""
	r.numbers, r.keys = seconds(who.RetrySeconds), seconds(who.KeyAgeSeconds)/2 // the rest is for requests in transit
}

// learn asks the server for its promises with send, unless they are known. A response from anything but a recent aof
// server promises nothing.
func (c *Client) learn(send func(*request) error) error {
	r := &c.retries
	r.mu.Lock()
	known := !r.heard.IsZero() && (r.numbers > 0 || time.Since(r.heard) < askAgain)
	r.mu.Unlock()
	if known {
		return nil
	}
	var who wire.CallerAnswer
	rq := &request{method: http.MethodGet, url: c.urlOf("/v1/caller"), probes: true}
	rq.take = func(res *http.Response) error { return takeJSON(rq, res, &who) }
	err := send(rq)
	if answer := (*AnswerError)(nil); errors.As(err, &answer) && answer.Status < http.StatusInternalServerError {
		err = nil
	}
	if err == nil {
		r.hear(&who)
	}
	return err
}

// guard makes a request safe to repeat, by its key or else by a number, if the server supports that. The caller calls
// release once it will not send the request again.
func (r *retries) guard(rq *request, numbered bool) (release func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if rq.key != "" {
		rq.window = r.keys
	}
	if rq.key != "" || !numbered || r.numbers == 0 {
		return func() {}
	}
	if r.id == "" {
		r.id = rand.Text()
	}
	r.last++
	number := r.last
	r.open = append(r.open, number)
	rq.url = with(rq.url, url.Values{wire.RequestParam: {wire.FormatRequest(r.id, number, r.open[0])}})
	rq.window = r.numbers
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if i, found := slices.BinarySearch(r.open, number); found {
			r.open = slices.Delete(r.open, i, i+1)
		}
	}
}

// refusesNumber reports whether err says that a request had no effect because of its number. If the server takes no
// numbers at all, later requests go without one for a while.
func (r *retries) refusesNumber(err error) bool {
	var answer *AnswerError
	if !errors.As(err, &answer) || errors.Is(err, aof.ErrUnsettled) {
		return false
	}
	older := strings.HasPrefix(answer.Detail, `there is no parameter "`+wire.RequestParam+`"`)
	if older || answer.Kind == "unnumbered" {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.heard = time.Time{} // the next request asks whether that is the rule
		return true
	}
	return false
}

// mayRepeat reports whether the request may be sent again although an earlier attempt may have been applied. It also
// reads the wall clock, because the monotonic one stands still while the machine sleeps.
func (rq *request) mayRepeat() bool {
	if rq.window == 0 {
		return rq.again
	}
	return max(time.Since(rq.sent), time.Now().Round(0).Sub(rq.sent.Round(0))) < rq.window
}

// resends reports whether a wait for the bucket has ended because another instance of the server is running, and that
// instance can be asked for the request's outcome. A rolled-back stream is missing there, but so is a deleted one.
func (rq *request) resends(err error) bool {
	missing := errors.Is(err, aof.ErrNotFound) && !rq.missed
	rq.missed, rq.applied = errors.Is(err, aof.ErrNotFound), rq.changes
	return rq.window != 0 && rq.mayRepeat() && (missing || errors.Is(err, aof.ErrClosed) || errors.Is(err, aof.ErrFenced))
}
