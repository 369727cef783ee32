package aof_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"time"

	"github.com/aof2/aof"
)

const (
	roomWait = 2 * time.Second  // how long a request waits under backpressure
	tailWait = 20 * time.Second // how long a request waits for the next record
)

var (
	errBusy    = errors.New("no space for the records yet; nothing was appended")
	errNothing = errors.New("no further record yet")
)

// reply is the HTTP status and the gRPC code of a response. aof.Retryable reports whether the client may repeat the
// request.
type reply struct {
	HTTP int
	GRPC string
}

// replies maps errors to responses; the first match applies. ErrUnsettled comes first, because it also matches the
// error that ended the wait.
var replies = []struct {
	err error
	reply
}{
	{aof.ErrUnsettled, reply{http.StatusInternalServerError, "UNKNOWN"}},
	{errNothing, reply{http.StatusNoContent, "OK"}},
	{errBusy, reply{http.StatusServiceUnavailable, "UNAVAILABLE"}},
	{aof.ErrWouldBlock, reply{http.StatusServiceUnavailable, "UNAVAILABLE"}},
	{aof.ErrClosed, reply{http.StatusServiceUnavailable, "UNAVAILABLE"}},
	{aof.ErrLocked, reply{http.StatusServiceUnavailable, "UNAVAILABLE"}},
	{aof.ErrStale, reply{http.StatusServiceUnavailable, "UNAVAILABLE"}},
	{aof.ErrUnavailable, reply{http.StatusServiceUnavailable, "UNAVAILABLE"}},
	{aof.ErrFenced, reply{http.StatusServiceUnavailable, "FAILED_PRECONDITION"}},
	{aof.ErrNotLocal, reply{http.StatusNotFound, "OUT_OF_RANGE"}},
	{aof.ErrFull, reply{http.StatusInsufficientStorage, "RESOURCE_EXHAUSTED"}},
	{aof.ErrReadOnly, reply{http.StatusServiceUnavailable, "FAILED_PRECONDITION"}},
	{aof.ErrMismatch, reply{http.StatusPreconditionFailed, "ABORTED"}},
	{aof.ErrDiverged, reply{http.StatusConflict, "FAILED_PRECONDITION"}},
	{aof.ErrKeyReused, reply{http.StatusUnprocessableEntity, "INVALID_ARGUMENT"}},
	{aof.ErrTooMany, reply{http.StatusTooManyRequests, "RESOURCE_EXHAUSTED"}},
	{aof.ErrReplaced, reply{http.StatusConflict, "ABORTED"}},
	{aof.ErrNotFound, reply{http.StatusNotFound, "NOT_FOUND"}},
	{aof.ErrExists, reply{http.StatusConflict, "ALREADY_EXISTS"}},
	{aof.ErrInvalid, reply{http.StatusBadRequest, "INVALID_ARGUMENT"}},
	{aof.ErrTooLarge, reply{http.StatusRequestEntityTooLarge, "INVALID_ARGUMENT"}},
	{aof.ErrTrimmed, reply{http.StatusGone, "OUT_OF_RANGE"}},
	{aof.ErrCorrupt, reply{http.StatusInternalServerError, "DATA_LOSS"}},
	{aof.ErrVersion, reply{http.StatusInternalServerError, "FAILED_PRECONDITION"}},
	{context.DeadlineExceeded, reply{http.StatusServiceUnavailable, "DEADLINE_EXCEEDED"}},
	{context.Canceled, reply{http.StatusServiceUnavailable, "CANCELLED"}},
}

// replyTo returns the response for an error from package aof.
func replyTo(err error) reply {
	for _, r := range replies {
		if errors.Is(err, r.err) {
			return r.reply
		}
	}
	return reply{http.StatusInternalServerError, "INTERNAL"}
}

func refuse(w http.ResponseWriter, err error) {
	r := replyTo(err)
	if r.HTTP == http.StatusNoContent {
		w.WriteHeader(r.HTTP)
		return
	}
	if aof.Retryable(err) {
		w.Header().Set("Retry-After", "1")
	}
	http.Error(w, err.Error(), r.HTTP)
}

// post appends the body as one record. It waits briefly for the store to accept the record, and then waits for the
// fsync as long as the client stays connected.
func post(st *aof.Stream, maxRecord int64) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(w, req.Body, maxRecord))
		var large *http.MaxBytesError
		if errors.As(err, &large) {
			err = fmt.Errorf("%w: a record has at most %d bytes", aof.ErrTooLarge, large.Limit)
		}
		if err != nil {
			refuse(w, err)
			return
		}
		room, done := context.WithTimeoutCause(req.Context(), roomWait, errBusy)
		defer done()
		seq, err := st.AppendBatch(room, &aof.Batch{Records: []aof.Entry{{Data: body}}, Ack: aof.AckAccepted})
		if err == nil {
			err = st.WaitDurable(req.Context(), seq)
		}
		if err != nil {
			refuse(w, err)
			return
		}
		w.WriteHeader(http.StatusCreated)
		fmt.Fprintln(w, seq)
	}
}

// get returns the record after a cursor, and puts the next cursor in a header. It limits the wait for a new record,
// because proxies time out idle requests.
func get(st *aof.Stream) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		var o aof.ReaderOptions
		if text := req.FormValue("cursor"); text != "" {
			var err error
			if o.FromCursor, err = aof.ParseCursor(text); err != nil {
				refuse(w, err)
				return
			}
		}
		r, err := st.Reader(o)
		if err != nil {
			refuse(w, err)
			return
		}
		defer r.Close()
		ctx, done := context.WithTimeoutCause(req.Context(), tailWait, errNothing)
		defer done()
		rec, err := r.Next(ctx)
		if err != nil {
			refuse(w, err)
			return
		}
		w.Header().Set("Aof-Cursor", r.Cursor().String())
		_, _ = w.Write(rec.Data) // a disconnected client can request this record again
	}
}

// This example is an HTTP service on top of a store. It maps each error to a status, limits the wait under
// backpressure, and never invites a client to repeat an append that was accepted.
func Example_service() {
	dir, err := os.MkdirTemp("", "aof-example-")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	ctx := context.Background()
	store, err := aof.Open(ctx, dir, nil)
	if err != nil {
		log.Fatal(err)
	}
	orders, err := store.CreateStream(ctx, "orders", nil)
	if err != nil {
		log.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("POST /orders", post(orders, 1000))
	mux.Handle("GET /orders", get(orders))
	call := func(method, path, body string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
		fmt.Print(w.Code)
		if w.Code < 300 {
			fmt.Print(" ", strings.TrimSpace(w.Body.String()))
		}
		fmt.Println()
		return w
	}
	call("POST", "/orders", "first")
	call("POST", "/orders", "second")
	w := call("GET", "/orders", "")
	call("GET", "/orders?cursor="+w.Header().Get("Aof-Cursor"), "")
	call("POST", "/orders", strings.Repeat("x", 1001))
	if err := store.Close(); err != nil {
		log.Fatal(err)
	}
	call("POST", "/orders", "third")
	// Output:
	// 201 1
	// 201 2
	// 200 first
	// 200 second
	// 413
	// 503
}
