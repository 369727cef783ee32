package aofclient

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// AnswerError is an error response from a server. If the store refused the request, it wraps the error that the same
// call in package aof would return, with its fields, for errors.Is and errors.As.
type AnswerError struct {
	Status int    // the HTTP status code
	Kind   string // see "Problems" in docs/reference/http.md; "" if a proxy or another non-aof server responded
	Detail string // what happened

	err   error
	first aof.Seq // the oldest record, if a conditional append cannot be compared with the stream any more

	parts []wire.PartReceipt // of a commit that is unsettled
}

func (e *AnswerError) Error() string { return "aof: " + e.Detail }

// Unwrap returns the error of package aof, if there is one.
func (e *AnswerError) Unwrap() error { return e.err }

// LostError reports that the outcome of a request is unknown because its response was lost: the connection broke, the
// context ended, or a proxy responded instead of the server. The records of an append may be in the stream, so check it
// before you append them again.
//
// It matches aof.ErrUnsettled, and errors.As finds an *aof.UnsettledError in it, as in the errors of package aof after
// which records must not be appended again.
type LostError struct {
	Stream string // "" for a commit
	// First and Last are the seqs that the records would have, if ExpectNext determines them, and 0 otherwise.
	First, Last aof.Seq
	Err         error // why the response was lost
}

func (e *LostError) Error() string {
	if e.Stream == "" {
		return fmt.Sprintf("aof: the request may or may not have been applied, because the response was lost: %v", e.Err)
	}
	if e.First != 0 {
		return fmt.Sprintf("aof: stream %q: records %d..%d may or may not have been appended, "+
			"because the response was lost: %v", e.Stream, e.First, e.Last, e.Err)
	}
	return fmt.Sprintf("aof: stream %q: the request may or may not have been applied, because the response was lost: %v",
		e.Stream, e.Err)
}

// Is matches aof.ErrUnsettled.
func (e *LostError) Is(target error) bool { return matches(aof.ErrUnsettled, target) }

// As finds an *aof.UnsettledError with the same fields.
func (e *LostError) As(target any) bool {
	u, ok := target.(**aof.UnsettledError)
	if ok {
		*u = &aof.UnsettledError{First: e.First, Last: e.Last, Err: e.Err}
	}
	return ok
}

// Unwrap returns Err.
func (e *LostError) Unwrap() error { return e.Err }

// behindError is a MismatchError and a DivergedError: the server lacks records that it had acknowledged to this client.
type behindError struct {
	aof.MismatchError
	known  aof.Seq // the last of those records
	goesOn aof.Seq // the server's next record; beyond Next if a commit has appended since
}

func (e *behindError) Error() string { return fmt.Sprintf("aof: stream %q: %s", e.Stream, e.why()) }

func (e *behindError) why() string {
	return fmt.Sprintf("the server lacks records %d..%d, which it had acknowledged to this client: a failover rolled "+
		"them back, its store was restored from an older copy, "+
		"or the stream was deleted and recreated. Nothing was appended; the next append continues at record %d",
		e.Next, e.known, e.goesOn)
}

// Unwrap is what errors.Is and errors.As find.
func (e *behindError) Unwrap() []error {
	return []error{&e.MismatchError, &aof.DivergedError{Stream: e.Stream, Seq: e.known, Why: e.why()}}
}

// matches reports whether an error that stands for one of package aof is target. That may also be what all errors of package aof match.
func matches(own, target error) bool { return errors.Is(own, target) }

// unreachableError says that there was no answer. Nothing has happened, or a LostError is around it.
type unreachableError struct{ err error }

// unreachable never matches io.EOF, which a closed connection gives: the caller of a reader would take it for the end of the records.
func unreachable(err error) error {
	if errors.Is(err, io.EOF) {
		err = fmt.Errorf("the connection was closed: %w", io.ErrUnexpectedEOF)
	}
	return &unreachableError{err}
}

func (e *unreachableError) Error() string {
	return "aof: the server does not respond: " + e.err.Error()
}

// Is matches aof.ErrUnavailable, so that aof.Retryable is true.
func (e *unreachableError) Is(target error) bool { return matches(aof.ErrUnavailable, target) }

func (e *unreachableError) Unwrap() error { return e.err }

// lost is the error of a request that may have been done. That somebody was faster is not said any more: it may have been this request.
func (rq *request) lost(err error) error {
	if errors.Is(err, aof.ErrMismatch) {
		err = errors.New(err.Error())
	}
	return &LostError{Stream: rq.stream, First: rq.expect, Last: rq.last, Err: err}
}

// settles reports whether a refusal says that nothing was done before either: other records stand where these would be.
// An append that expects a seq which no record gets was never done.
func (rq *request) settles(err error) bool {
	var answer *AnswerError
	if !errors.As(err, &answer) {
		return false
	}
	refused := answer.Kind == "mismatch"
	if rq.window != 0 { // the server looks for an earlier attempt before anything that can give these refusals
		return refused || answer.Kind == "key-reused" || answer.Kind == "unsettled"
	}
	return refused && (rq.expect == never || rq.repeats && answer.first <= rq.expect)
}

// failedTo reports whether it was connecting, "dial", or sending, "write", that failed. What could not be written did not arrive as a whole.
func failedTo(what string, err error) bool {
	for op := (*net.OpError)(nil); errors.As(err, &op); err = op.Err {
		if op.Op == what {
			return true
		}
	}
	return false
}

// closedBefore reports whether the server had closed a connection before the request was written to it, as one does that is being stopped. Then
// nothing was done. net/http does not export this error, which it returns in no other case.
func closedBefore(err error) bool {
	for ; err != nil; err = errors.Unwrap(err) {
		if err.Error() == "http: server closed idle connection" {
			return true
		}
	}
	return false
}

// passes reports whether a connection that could not be made, or broke, may be better next time. A wrong name or certificate stays wrong.
func passes(err error) bool {
	var name *net.DNSError
	if errors.As(err, &name) {
		return !name.IsNotFound
	}
	return !distrusts(err) && !errors.As(err, new(tls.AlertError)) && !errors.Is(err, fs.ErrPermission)
}

// distrusts reports whether it was the client that ended the connection, because the other side is not who it should be. It sends nothing then.
func distrusts(err error) bool {
	return errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(x509.UnknownAuthorityError)) || errors.As(err, new(x509.HostnameError)) ||
		errors.As(err, new(tls.RecordHeaderError)) || errors.Is(err, http.ErrSchemeMismatch)
}

// problem is aofhttp.Problem as it travels.
type problem struct {
	Kind   string `json:"kind"`
	Detail string `json:"detail"`
	Status int    `json:"status"`
	Retry  bool   `json:"retry"`

	First   aof.Seq  `json:"first"`
	Last    aof.Seq  `json:"last"`
	Stream  string   `json:"stream"`
	Next    aof.Seq  `json:"next"`
	Pinned  []string `json:"pinned"`
	Why     string   `json:"why"`
	Used    int64    `json:"used"`
	Budget  int64    `json:"budget"`
	Backlog int64    `json:"backlog"`
	File    string   `json:"file"`
	Offset  int64    `json:"offset"`

	Failed []wire.FailedCondition `json:"failed"`
	Parts  []wire.PartReceipt     `json:"parts"`
}

// refusal is what an answer other than success means.
func refusal(rq *request, res *http.Response) *failure {
	after := retryAfter(res)
	if isType(res, "application/problem+json") {
		b, err := io.ReadAll(io.LimitReader(res.Body, mostAnswer))
		var p problem
		if err == nil && json.Unmarshal(b, &p) == nil && p.Kind != "" {
			if p.Kind == "token" && res.Request != nil && res.Request.Header.Get("Authorization") == "" {
				p.Detail = "the server requires a token: set Options.Token to what `aof token create` printed"
			}
			unknown := strings.HasPrefix(p.Detail, "there is no parameter ") && !strings.Contains(p.Detail, `"request"`)
			if rq.bucket && (p.Kind == "no-route" || unknown) {
				p.Kind, p.Detail = "invalid", "the server is too old to report which records are in its bucket: upgrade it"
			}
			if rq.commit != nil && rq.changes && p.Kind == "no-route" {
				p.Kind, p.Detail = "invalid", "the server is too old for commits: upgrade it"
			}
			f := rq.refused(&p)
			f.after = after
			return f
		}
		if err != nil {
			return &failure{err: unreachable(fmt.Errorf("the response was truncated: %w", err)), maybe: rq.changes, passes: true}
		}
	}
	unread := isUnread(res)
	f := &failure{err: foreign(rq, res), after: after}
	switch code := res.StatusCode; {
	case code == http.StatusTooManyRequests:
		f.passes, f.reached = true, true
	case unread:
		f.passes, f.maybe = true, rq.changes && res.Header.Get("Date") != "" // which is there if a proxy has passed it on, or a handler has made it
	case code == http.StatusNotImplemented, code == http.StatusHTTPVersionNotSupported, code == http.StatusNetworkAuthenticationRequired:
		f.maybe = rq.changes
	case code == http.StatusRequestTimeout, code >= 500:
		f.passes, f.maybe = true, rq.changes
	}
	return f // the others refuse: the address or the token is wrong, or the request too large
}

// isUnread reports whether an answer is the one that net/http gives to a request that did not arrive in time, or not as a whole, before any handler
// sees it. A server does so that had too much to do, or was stopped for a while.
func isUnread(res *http.Response) bool {
	const answer = "400 Bad Request"
	if res.StatusCode != http.StatusBadRequest || !isType(res, "text/plain") {
		return false
	}
	text, _ := io.ReadAll(io.LimitReader(res.Body, 300)) // as far as it comes
	res.Body = io.NopCloser(bytes.NewReader(text))       // the caller closes the other one
	return string(text) == answer
}

func retryAfter(res *http.Response) time.Duration {
	value := res.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 31); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(value); err == nil {
		return max(0, time.Until(at))
	}
	return 0
}

// foreign is an answer that no aof server gives.
func foreign(rq *request, res *http.Response) error {
	text, _ := io.ReadAll(io.LimitReader(res.Body, 300)) // as far as it comes
	asked := rq.url
	if rq.at != nil && res.Request != nil {
		asked = res.Request.URL
	}
	detail := fmt.Sprintf("%s %s was not answered by an aof server, but with %s", rq.method, asked.Redacted(), res.Status)
	for _, name := range []string{"Server", "Location", "Content-Type"} {
		if value := res.Header.Get(name); value != "" {
			detail += fmt.Sprintf(", %s: %.200s", name, value)
		}
	}
	if words := strings.Join(strings.Fields(string(text)), " "); words != "" {
		detail += fmt.Sprintf(": %.200q", words)
	}
	return &AnswerError{Status: res.StatusCode, Detail: detail}
}

// refused is a problem that the server has told of.
func (rq *request) refused(p *problem) *failure {
	e := &AnswerError{Status: p.Status, Kind: p.Kind, Detail: p.Detail, err: rq.typed(p), parts: p.Parts}
	f := &failure{err: e, passes: p.Retry, reached: true}
	switch p.Kind {
	case "starting", "closing", "not-leader":
		f.reached, f.follows = false, true
	case "full", "unavailable", "too-many": // as the store says it, which has waited already
		f.passes = false
	case "mismatch":
		e.first = p.First
	case "unsettled": // another attempt finds out
		f.maybe = (rq.repeats || rq.window != 0) && !rq.unsure
		f.passes, rq.unsure = f.maybe, true
	}
	return f
}

// kinds are the problems whose errors have no fields.
var kinds = map[string]error{
	"would-block": aof.ErrWouldBlock, "closing": aof.ErrClosed, "locked": aof.ErrLocked, "stale": aof.ErrStale, "unavailable": aof.ErrUnavailable,
	"fenced": aof.ErrFenced, "read-only": aof.ErrReadOnly, "not-found": aof.ErrNotFound, "exists": aof.ErrExists, "invalid": aof.ErrInvalid,
	"too-large": aof.ErrTooLarge, "version": aof.ErrVersion, "not-leader": aof.ErrWouldBlock,
	"key-reused": aof.ErrKeyReused, "too-many": aof.ErrTooMany, "replaced": aof.ErrReplaced,
}

// typed is the error of package aof that the store returned on the other side; nil if it was none.
func (rq *request) typed(p *problem) error {
	switch p.Kind {
	case "unsettled":
		return &aof.UnsettledError{First: p.First, Last: p.Last, Err: errors.New(p.Why)}
	case "mismatch":
		if rq.commit != nil {
			return conditionError(rq.commit, p.Failed)
		}
		return &aof.MismatchError{Stream: rq.stream, Expected: rq.expect, Next: p.Next}
	case "trimmed":
		return &aof.TrimmedError{First: p.First, Stream: p.Stream}
	case "diverged":
		if rq.stream == "" { // it was a position among all of them
			return aof.ErrDiverged
		}
		return &aof.DivergedError{Stream: rq.stream, Seq: rq.cursor.Seq, Why: p.Why}
	case "not-local":
		return &aof.NotLocalError{Stream: rq.stream, First: p.First, Last: p.Last}
	case "corrupt":
		return &aof.CorruptError{File: p.File, Offset: p.Offset, Stream: cmp.Or(p.Stream, rq.stream), First: p.First, Last: p.Last, Problem: p.Why}
	case "full":
		return &aof.FullError{Used: p.Used, Budget: p.Budget, Backlog: p.Backlog, Pinned: p.Pinned, Err: errors.New(p.Why)}
	}
	return kinds[p.Kind]
}
