package s3_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aof2/aof/object"
)

// fake is a server with one bucket. It does what is asked of it as Amazon does, but for its fields.
type fake struct {
	bareTags    bool // compares If-Match with a version without quotation marks
	noChecksums bool // refuses puts with a checksum, and tells none
	early       bool // looks whether a condition is met before the body has come, and not again
	onceASecond bool // takes one put of an object in a second

	mu      sync.Mutex
	objects map[string]fakeObject
	last    map[string]time.Time
	counts  map[string]int // requests by method
}

type fakeObject struct{ body, sum string }

func newFake() *fake {
	return &fake{objects: map[string]fakeObject{}, last: map[string]time.Time{}, counts: map[string]int{}}
}

// tag is the version of an object, in quotation marks.
func (o fakeObject) tag() string { return fmt.Sprintf(`"%x"`, object.Checksum([]byte(o.body))) }

// RoundTrip answers without a network.
func (f *fake) RoundTrip(r *http.Request) (*http.Response, error) {
	answer := httptest.NewRecorder()
	if r.Body == nil { // a server would see an empty one
		r = r.Clone(r.Context())
		r.Body = http.NoBody
	}
	f.ServeHTTP(answer, r)
	return answer.Result(), r.Context().Err()
}

// ServeHTTP implements http.Handler.
func (f *fake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	f.counts[r.Method]++
	f.mu.Unlock()
	if r.URL.Query().Has("list-type") {
		f.list(w, r.URL.Query().Get("prefix"))
		return
	}
	switch r.Method {
	case http.MethodPut:
		f.put(w, r)
	case http.MethodDelete:
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.objects, r.URL.Path)
		w.WriteHeader(http.StatusNoContent)
	default:
		f.mu.Lock()
		o, there := f.objects[r.URL.Path]
		f.mu.Unlock()
		if !there {
			refuse(w, http.StatusNotFound, "NoSuchKey")
			return
		}
		w.Header().Set("ETag", o.tag())
		if o.sum != "" {
			w.Header().Set("x-amz-checksum-crc64nvme", o.sum)
		}
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(o.body))
	}
}

func (f *fake) list(w io.Writer, prefix string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fmt.Fprint(w, "<ListBucketResult>")
	for _, path := range slices.Sorted(maps.Keys(f.objects)) {
		if key := strings.TrimPrefix(path, "/bucket/"); strings.HasPrefix(key, prefix) {
			fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", key)
		}
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

func (f *fake) put(w http.ResponseWriter, r *http.Request) {
	const checksum = "x-amz-checksum-crc64nvme"
	if f.noChecksums && r.Header.Get(checksum) != "" {
		refuse(w, http.StatusBadRequest, "InvalidArgument")
		return
	}
	if f.early && !f.met(r) {
		refuse(w, http.StatusPreconditionFailed, "PreconditionFailed")
		return
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		refuse(w, http.StatusBadRequest, "IncompleteBody")
		return
	}
	o := fakeObject{string(body), r.Header.Get(checksum)}
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.onceASecond && time.Since(f.last[r.URL.Path]) < time.Second:
		refuse(w, http.StatusTooManyRequests, "TooManyRequests")
		return
	case !f.early && !f.metLocked(r):
		refuse(w, http.StatusPreconditionFailed, "PreconditionFailed")
		return
	case o.sum != "" && o.sum != encoded(body):
		refuse(w, http.StatusBadRequest, "BadDigest")
		return
	}
	f.last[r.URL.Path] = time.Now()
	f.objects[r.URL.Path] = o
	w.Header().Set("ETag", o.tag())
	if o.sum != "" {
		w.Header().Set(checksum, o.sum)
	}
}

func (f *fake) met(r *http.Request) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.metLocked(r)
}

func (f *fake) metLocked(r *http.Request) bool {
	o, there := f.objects[r.URL.Path]
	tag := o.tag()
	if f.bareTags {
		tag = strings.Trim(tag, `"`)
	}
	want := r.Header.Get("If-Match")
	return !(there && r.Header.Get("If-None-Match") == "*") && (want == "" || there && want == tag)
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>why</Message></Error>", code)
}
