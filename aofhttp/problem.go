package aofhttp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/state"
	"github.com/aof2/aof/internal/wire"
)

// Problem is an RFC 9457 error response. It implements error, so Options.Allow can return one.
type Problem struct {
	Type   string `json:"type"`   // the path of a page about this kind
	Title  string `json:"title"`  // of the kind
	Status int    `json:"status"` // of HTTP
	Detail string `json:"detail"` // what failed, and what to do about it
	Kind   string `json:"kind"`   // one word, for programs
	// Retry reports that the request had no effect and may succeed later. The Retry-After header gives the delay.
	Retry bool `json:"retry"`

	First  aof.Seq  `json:"first,omitempty"`  // the oldest record, or the first affected record
	Last   aof.Seq  `json:"last,omitempty"`   // the last affected record
	Next   aof.Seq  `json:"next,omitempty"`   // the seq that the next record gets
	Stream string   `json:"stream,omitempty"` // that has the damaged or trimmed records
	Limit  int64    `json:"limit,omitempty"`  // that was exceeded
	Pinned []string `json:"pinned,omitempty"` // streams to trim in order to free space

	Failed []wire.FailedCondition `json:"failed,omitempty"` // every condition that has refused a commit
	Parts  []wire.PartReceipt     `json:"parts,omitempty"`  // of a commit that is accepted, and not known to be durable

	Leader string `json:"leader,omitempty"` // the address of the pair's leader

	Why     string `json:"why,omitempty"`     // the part of Detail that no other field contains
	Used    int64  `json:"used,omitempty"`    // bytes that a full store uses
	Budget  int64  `json:"budget,omitempty"`  // bytes that it may use
	Backlog int64  `json:"backlog,omitempty"` // bytes awaiting compression, if they are why the store is full
	File    string `json:"file,omitempty"`    // that is damaged
	Offset  int64  `json:"offset,omitempty"`  // of the damage in it

	err error
}

// Error is the detail.
func (p *Problem) Error() string { return p.Detail }

func (p *Problem) Unwrap() error { return p.err }

// kind is what all problems of one kind have in common.
type kind struct {
	name   string
	status int
	err    error // of the store; nil if it arises here
	retry  bool
	title  string
	do     string // what the client does about it
}

// kinds are tried from the top. Those of the store answer as the table in docs/go/blocking.md says: a test compares them.
var kinds = []kind{
	{"unsettled", 500, aof.ErrUnsettled, false, "The records were accepted, " +
		"but may not be durable", "Do not resend them yet. Read the end of the stream to check whether they were stored."},
	{"would-block", 503, aof.ErrWouldBlock, true, "There is no space yet", "Nothing was changed. Retry later."},
	{"closing", 503, aof.ErrClosed, true, "The server is shutting down", "Nothing was changed. Retry shortly."},
	{"locked", 503, aof.ErrLocked, true, "Another program has the store open", "Retry after that program exits."},
	{"stale", 503, aof.ErrStale, true, "The store changed during the request", "Retry the request."},
	{"unavailable", 503, aof.ErrUnavailable, true, "The bucket is unavailable", "Retry later. Nothing is lost, " +
		"and newer records can still be read."},
	{"fenced", 503, aof.ErrFenced, false, "The bucket belongs to another store", "Decide which store should own it."},
	{"not-local", 404, aof.ErrNotLocal, false, "The records are only in the bucket", "Allow reads from the bucket."},
	{"full", 507, aof.ErrFull, true, "The store is full", "Nothing was changed. Trim or delete streams, or add space."},
	{"read-only", 503, aof.ErrReadOnly, false, "The store is read-only", "Check the server's disk. Reads still work."},
	{"mismatch", 412, aof.ErrMismatch, false, "The next sequence number is not the expected one", "Read the records " +
		"that you missed, then retry with the new expect_next if the append still applies."},
	{"diverged", 409, aof.ErrDiverged, false, "The stream's history has diverged from the cursor", "Review any state " +
		"derived from the records up to the cursor, then start reading again."},
	{"not-found", 404, aof.ErrNotFound, false, "There is no such stream or record", "Check the name. " +
		"To create a stream, use PUT, or append with create=true."},
	{"exists", 409, aof.ErrExists, false, "The stream already exists", "Use it, or choose another name."},
	{"invalid", 400, aof.ErrInvalid, false, "The request is invalid", "Correct it as the detail field describes."},
	{"too-large", 413, aof.ErrTooLarge, false, "The request is too large", "Split it into smaller requests."},
	{"trimmed", 410, aof.ErrTrimmed, false, "The records have been trimmed", "Resume at the seq in the field first."},
	{"corrupt", 500, aof.ErrCorrupt, false, "Records are damaged", "The fields first and last give the damaged range; " +
		"resume after it. Run aof verify to list all damage."},
	{"version", 500, aof.ErrVersion, false, "The store was written by a newer version", "Use that version, or a later one."},
	{
		"key-reused", 422, aof.ErrKeyReused, false, "The idempotency key was used with other contents",
		"Nothing was changed. Use a new key for a new request.",
	},
	{
		"too-many", 429, aof.ErrTooMany, true, "The limit on idempotency keys or consumers is reached",
		"Nothing was changed. Retry later, raise max_keys, or delete unused consumers.",
	},
	{
		"replaced", 409, aof.ErrReplaced, false, "The session is not the active one of its consumer",
		"Nothing was committed. Discard the fetched records, and fetch again.",
	},
	{
		"unnumbered", 409, state.ErrUnnumbered, false, "The request's number cannot be stored",
		"Nothing was changed. Send the request without the parameter request.",
	},
	{"busy", 503, context.DeadlineExceeded, true, "The server is overloaded", "Nothing was changed. Retry later."},
	{"gone", 503, context.Canceled, true, "The client disconnected", "No action is needed."},

	{
		"not-yet", 202, nil, false, "The records are durable on the server, but may not be in the bucket yet",
		"Do not append them again. To keep waiting, use GET /v1/streams/NAME/records/SEQ/bucket.",
	},
	{
		"not-leader", 503, nil, true, "This machine is not the leader",
		"Nothing was changed. Send the request to the other machine, or retry later.",
	},
	{"starting", 503, nil, true, "The server is starting", "Retry shortly."},
	{"token", 401, nil, false, "A token is required", "Send Authorization: Bearer SECRET. See aof token create."},
	{"forbidden", 403, nil, false, "The token lacks a permission", "Use a token that has the permission."},
	{"no-route", 404, nil, false, "There is no such route", "Check the path."},
	{"method", 405, nil, false, "The method is not allowed", "The Allow header lists the supported methods."},
	{"slow", 408, nil, true, "The request body timed out", "Nothing was changed. Retry the request."},
	{"media-type", 415, nil, false, "The media type or encoding is not supported", "Use another format."},
	{"host", 421, nil, false, "The host name is not allowed", "Use the address that the server listens on."},
	{"internal", 500, nil, false, "An internal error occurred", "See the server's log for details."},
}

func kindNamed(name string) *kind {
	for i := range kinds {
		if kinds[i].name == name {
			return &kinds[i]
		}
	}
	return &kinds[len(kinds)-1]
}

// kindOf is the kind of an error of the store.
func kindOf(err error) *kind {
	for i := range kinds {
		if k := &kinds[i]; k.err != nil && errors.Is(err, k.err) {
			return k
		}
	}
	return kindNamed("internal")
}

// problem is one that arises here.
func problem(name, format string, args ...any) *Problem {
	k := kindNamed(name)
	return &Problem{Title: k.title, Status: k.status, Detail: fmt.Sprintf(format, args...), Kind: k.name, Retry: k.retry}
}

// NewProblem returns a problem of a kind in docs/reference/http.md, so that Options.Allow can choose the status.
func NewProblem(kind, format string, args ...any) *Problem { return problem(kind, format, args...) }

// limited is a problem with a limit, which it names.
func limited(limit int64, format string, args ...any) *Problem {
	p := problem("too-large", format, args...)
	p.Limit = limit
	return p
}

// ProblemOf converts an error from package aof to a Problem, for use in your own handlers. Its Type is empty.
func ProblemOf(err error) *Problem {
	var p *Problem
	if errors.As(err, &p) {
		return p
	}
	k := kindOf(err)
	p = &Problem{Title: k.title, Status: k.status, Detail: strings.TrimPrefix(err.Error(), "aof: "), Kind: k.name, Retry: k.retry, err: err}
	p.tell(err)
	return p
}

// tell copies what the error's type says.
func (p *Problem) tell(err error) {
	var (
		unsettled *aof.UnsettledError
		mismatch  *aof.MismatchError
		failed    *aof.ConditionError
		trimmed   *aof.TrimmedError
		corrupt   *aof.CorruptError
		elsewhere *aof.NotLocalError
		full      *aof.FullError
		diverged  *aof.DivergedError
	)
	switch {
	case errors.As(err, &unsettled):
		p.First, p.Last = unsettled.First, unsettled.Last
		if unsettled.Err != nil {
			p.Why = unsettled.Err.Error()
		}
	case errors.As(err, &failed):
		p.Failed = wire.OfFailed(failed)
	case errors.As(err, &mismatch):
		p.Next = mismatch.Next
	case errors.As(err, &trimmed):
		p.First, p.Stream = trimmed.First, trimmed.Stream
	case errors.As(err, &corrupt):
		p.First, p.Last = corrupt.First, corrupt.Last
		p.Stream, p.File, p.Offset, p.Why = corrupt.Stream, corrupt.File, corrupt.Offset, corrupt.Problem
	case errors.As(err, &elsewhere):
		p.First, p.Last = elsewhere.First, elsewhere.Last
	case errors.As(err, &full):
		p.Pinned, p.Used, p.Budget, p.Backlog = full.Pinned, full.Used, full.Budget, full.Backlog
		if full.Err != nil {
			p.Why = full.Err.Error()
		}
	case errors.As(err, &diverged):
		p.Why = diverged.Why
	}
}

// mostUnread is how much of a body that was refused is read to its end. A client that is still sending would meet a closed connection, and
// never see the answer.
const (
	mostUnread = 64 << 20
	unreadWait = 5 * time.Second
)

func (c *call) discard() {
	if c.r.Body == nil || c.r.ContentLength > mostUnread {
		return
	}
	c.readBy(time.Now().Add(unreadWait))
	_, _ = io.CopyN(io.Discard, c.r.Body, mostUnread)
	c.readBy(time.Time{})
}

// refuse answers with what went wrong. Behind the first byte of an answer it breaks the connection: an end would look complete.
func (c *call) refuse(err error) {
	c.report(ProblemOf(err))
	p := *ProblemOf(c.visible(err))
	if c.status != 0 {
		panic(http.ErrAbortHandler)
	}
	if p.Type == "" {
		p.Type = c.prefix() + "/problems/" + p.Kind
	}
	if p.Retry && c.isEventSource() {
		c.sendBack(&p)
		return
	}
	if p.Kind == "not-leader" { // a handover takes about that long
		c.w.Header().Set("Retry-After", "1")
	} else if p.Retry {
		c.w.Header().Set("Retry-After", strconv.Itoa(1+rand.IntN(3))) // spread, so that clients do not return together
	}
	if p.Status == http.StatusUnauthorized {
		c.w.Header().Set("WWW-Authenticate", `Bearer realm="aof"`)
	}
	c.w.Header().Del("Trailer")
	talks, expects := c.route != nil && c.route.talks, c.r.Header.Get("Expect") != ""
	if talks {
		_ = http.NewResponseController(c.w).EnableFullDuplex() // or HTTP/1.1 waits for the end of the request
	} else if p.Kind != "slow" && !expects {
		c.discard()
	}
	_ = c.send(p.Status, "application/problem+json", problemJSON(&p))
	if !talks && p.Kind != "slow" && expects { // the client may wait for this answer, or be sending: to read first would invite it to
		_ = http.NewResponseController(c.w).Flush()
		c.discard()
	}
}

// visible is an error without the names of streams that the caller may not see.
func (c *call) visible(err error) error {
	var full *aof.FullError
	if !errors.As(err, &full) {
		return err
	}
	own := *full
	own.Pinned = slices.DeleteFunc(slices.Clone(full.Pinned), func(name string) bool { return !c.isOwner() && c.may(List, name) != nil })
	if len(own.Pinned) == len(full.Pinned) {
		return err
	}
	return &own
}

// prefix is what the path had before the handler's own part, as http.StripPrefix takes it away.
func (c *call) prefix() string {
	whole, _, _ := strings.Cut(c.r.RequestURI, "?")
	prefix, _ := strings.CutSuffix(whole, c.r.URL.EscapedPath())
	if !strings.HasPrefix(prefix, "/") {
		return ""
	}
	return strings.TrimSuffix(prefix, "/")
}

// report logs what the server is to blame for.
func (c *call) report(p *Problem) {
	if p.Status < 500 || p.Kind == "gone" || p.Kind == "not-leader" || errors.Is(c.r.Context().Err(), context.Canceled) {
		return
	}
	c.h.warn(p.Kind, "a request failed", slog.String("method", c.r.Method), slog.String("route", c.label()),
		slog.Int("status", p.Status), slog.String("kind", p.Kind), slog.String("error", p.Detail))
}

// explain is the page about a kind of problem.
func (c *call) explain() error {
	for i := range kinds {
		if k := &kinds[i]; k.name == c.name {
			retry := "no"
			if k.retry {
				retry = "yes"
			}
			text := fmt.Sprintf("%s (%s, HTTP status %d)\n\n%s.\n%s\n\nSafe to retry: %s.\n", k.title, k.name, k.status, k.title,
				k.do, retry)
			return c.send(http.StatusOK, "text/plain; charset=utf-8", []byte(text))
		}
	}
	return problem("no-route", "unknown problem kind %.40q", c.name)
}
