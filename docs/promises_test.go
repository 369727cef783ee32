package docs_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
)

// Whichever way somebody reads, what is not durable is given only to who asks for it by name.
func TestNoReadReturnsWhatIsNotDurable(t *testing.T) {
	disk := aoftest.NewDisk(t)
	s := disk.Open(nil)
	st, err := s.CreateStream(t.Context(), "s", nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := st.Append(t.Context(), []byte("durable")); err != nil {
		t.Fatal(err)
	}
	held := disk.HoldSyncs()
	defer held.Release()
	if _, err := st.TryAppend([]byte("accepted")); err != nil {
		t.Fatal(err)
	}
	<-held.Reached() // it is written, and the disk has not confirmed it

	h, err := aofhttp.New(s, aofhttp.Options{Allow: aofhttp.Everybody})
	if err != nil {
		t.Fatal(err)
	}
	v := disk.Inspect(nil)
	defer v.Close()
	for how, got := range map[string]string{
		"a reader":      readAll(t, st.Reader, aof.ReaderOptions{ToNewest: true}),
		"the last one":  readAll(t, st.Reader, aof.ReaderOptions{ToNewest: true, Last: 1}),
		"over HTTP":     get(h, "/v1/streams/s/records/1") + get(h, "/v1/streams/s/records/2"),
		"a page of it":  get(h, "/v1/streams/s/records"),
		"Stream.Bounds": strings.Repeat("durable", int(st.Bounds().Durable)),
	} {
		if !strings.Contains(got, "durable") || strings.Contains(got, "accepted") || strings.Contains(got, "durabledurable") {
			t.Errorf("%s gives %q", how, got)
		}
	}
	beside := func(o aof.ReaderOptions) (*aof.Reader, error) { return v.Reader("s", o) }
	if got := readAll(t, beside, aof.ReaderOptions{ToNewest: true}); strings.Contains(got, "accepted") {
		t.Errorf("a view gives %q", got)
	}
	if got := readAll(t, st.Reader, aof.ReaderOptions{ToNewest: true, Undurable: true}); got != "durableaccepted" {
		t.Errorf("who asks for all gets %q", got)
	}
}

func readAll(t *testing.T, reader func(aof.ReaderOptions) (*aof.Reader, error), o aof.ReaderOptions) string {
	t.Helper()
	r, err := reader(o)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for all := ""; ; {
		rec, err := r.Next(t.Context())
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		all += string(rec.Data)
	}
}

func get(h *aofhttp.Handler, path string) string {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, http.NoBody))
	return w.Body.String()
}

// No format is ever dropped: for each that was released there are stores that it wrote, which package released opens with this version.
func TestEveryReleasedFormatIsStillOpened(t *testing.T) {
	page, err := os.ReadFile("dev/formats.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile(`(?m)^\| \d+.* \| (?:commit )?([0-9a-f]{7,}|v[0-9.]+|the next release) \|$`).FindAllStringSubmatch(string(page), -1)
	if len(rows) != aof.FormatVersion {
		t.Fatalf("format.md lists %d formats, and FormatVersion is %d", len(rows), aof.FormatVersion)
	}
	for _, row := range rows {
		stores, err := filepath.Glob("../test/released/testdata/" + row[1] + "/*.json")
		if err != nil || len(stores) == 0 && row[1] != "the next release" {
			t.Errorf("there is no store that %s wrote: %v", row[1], err)
		}
	}
}
