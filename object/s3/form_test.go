package s3_test

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"maps"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/s3"
)

func encoded(b []byte) string {
	return base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint64(nil, object.Checksum(b)))
}

// faked is a store on a server that has no network.
func faked(t *testing.T, f *fake) *s3.Store {
	t.Helper()
	st, err := s3.Open(ctx, s3.Config{Bucket: "bucket", Endpoint: "https://host", PathStyle: true, Transport: f})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { st.Close() })
	return st
}

// Whatever a server wants that a log can do without, a probe finds that it can be used.
func TestProbesOfServersThatDiffer(t *testing.T) {
	environment(t)
	for name, row := range map[string]struct {
		change func(f *fake)
		step   string
		advice string
	}{
		"Amazon's way":               {func(*fake) {}, "", ""},
		"versions without quotes":    {func(f *fake) { f.bareTags = true }, "", ""},
		"no checksums":               {func(f *fake) { f.noChecksums = true }, "checksum", "read back"},
		"neither":                    {func(f *fake) { f.bareTags, f.noChecksums = true, true }, "checksum", "read back"},
		"one put in a second":        {func(f *fake) { f.onceASecond = true }, "", ""},
		"conditions before the body": {func(f *fake) { f.early = true }, "if absent", "concurrent PUTs"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake()
			row.change(f)
			p, err := object.ProbeStore(t.Context(), faked(t, f), "probe")
			if err != nil || p.Step != row.step || !strings.Contains(p.Advice, row.advice) || len(f.objects) > 0 {
				t.Errorf("%s: %v, %v, and %d objects are left", name, p, err, len(f.objects))
			}
		})
	}
}

// What a server wants is found out once. Behind that each put is one request again, also one that is refused.
func TestTheFormOfPutsIsRemembered(t *testing.T) {
	environment(t)
	f := newFake()
	f.bareTags, f.noChecksums = true, true
	st := faked(t, f)
	put := func(text string, opts object.PutOptions) (object.Info, error) {
		return st.Put(ctx, "a", object.Bytes([]byte(text)), opts)
	}
	first, err := put("1", object.PutOptions{IfAbsent: true})
	if err != nil || first.HasChecksum {
		t.Fatalf("%+v, %v", first, err)
	}
	second, err := put("2", object.PutOptions{IfMatch: first.Version})
	if err != nil {
		t.Fatal(err)
	}
	clear(f.counts)
	if _, err = put("3", object.PutOptions{IfMatch: first.Version}); !errors.Is(err, object.ErrChanged) {
		t.Errorf("over a version that was replaced: %v", err)
	}
	if _, err = put("3", object.PutOptions{IfMatch: second.Version}); err != nil {
		t.Error(err)
	}
	if want := map[string]int{http.MethodPut: 2}; !maps.Equal(f.counts, want) {
		t.Errorf("requests %v, want %v", f.counts, want)
	}
}

// What Amazon says of objects that a rule is going to delete.
func TestWhenAnObjectExpires(t *testing.T) {
	for header, want := range map[string]time.Time{
		`expiry-date="Fri, 21 Dec 2012 00:00:00 GMT", rule-id="old%20logs"`: time.Date(2012, 12, 21, 0, 0, 0, 0, time.UTC),
		"NotImplemented":      {},
		`expiry-date="later"`: {},
		"":                    {},
	} {
		st, _ := open(t, s3.Config{}, func(*http.Request) (*http.Response, error) {
			return response(200, "", "x-amz-expiration", header), nil
		})
		if info, err := st.Put(ctx, "a", object.Bytes(nil), object.PutOptions{}); err != nil || !info.Expires.Equal(want) {
			t.Errorf("%q: expires %v, %v", header, info.Expires, err)
		}
	}
}
