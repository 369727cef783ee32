package s3_test

import (
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/s3"
)

func parse(t *testing.T, raw string) (s3.Config, error) {
	t.Helper()
	u, err := url.Parse(raw)
	if err != nil {
		t.Fatal(err)
	}
	return s3.Parse(u)
}

func TestURLs(t *testing.T) {
	for raw, want := range map[string]s3.Config{
		"s3://bucket":              {Bucket: "bucket"},
		"s3://bucket/":             {Bucket: "bucket"},
		"s3://my.bucket-1/a/b/":    {Bucket: "my.bucket-1", Prefix: "a/b"},
		"s3://bucket?region=eu-w1": {Bucket: "bucket", Region: "eu-w1"},
		"s3://bucket/p?endpoint=http://127.0.0.1:9000":                {Bucket: "bucket", Prefix: "p", Endpoint: "http://127.0.0.1:9000", PathStyle: true},
		"s3://bucket?endpoint=https://oss.example&path-style=false":   {Bucket: "bucket", Endpoint: "https://oss.example"},
		"s3://bucket?path-style=true&profile=backup&idle-timeout=90s": {Bucket: "bucket", PathStyle: true, Profile: "backup", IdleTimeout: 90 * time.Second},
		"s3://bucket?sse=aws:kms&sse-kms-key-id=arn:aws:kms:x":        {Bucket: "bucket", SSE: "aws:kms", SSEKMSKeyID: "arn:aws:kms:x"},
	} {
		if got, err := parse(t, raw); err != nil || got != want {
			t.Errorf("%s: %+v, %v; want %+v", raw, got, err, want)
		}
	}
}

func TestURLsThatAreRefused(t *testing.T) {
	for raw, says := range map[string]string{
		"s3://b":                                            "not a valid bucket name",
		"s3://Bucket":                                       "not a valid bucket name",
		"s3://bucket/a//b":                                  "prefix",
		"s3://bucket/ä":                                     "prefix",
		"s3://key:secret@bucket":                            "credentials",
		"s3://bucket?secret-access-key=hunter2":             "credentials",
		"s3://bucket?AccessKeyId=hunter2":                   "credentials",
		"s3://bucket?endpoint=https://hunter2:x@host":       "credentials",
		"s3://bucket?endpoint=key:hunter2@host:9000":        "credentials",
		"s3://bucket?endpoint=https://key:hunter2%252@host": "credentials",
		"s3://bucket?endpoint=https://key:hunter2%2F2@host": "credentials",
		"s3://bucket?endpoint=https://key:hunter2":          "want https://",
		"s3://bucket?endpoint=https://host%3Ft=hunter2":     "nothing may follow",
		"s3://bucket?endpont=http://host":                   `did you mean "endpoint"`,
		"s3://bucket?pathstyle=true":                        `did you mean "path-style"`,
		"s3://bucket?path-style=maybe":                      "path-style",
		"s3://bucket?region=a&region=b":                     "region is set 2 times",
		"s3://bucket?region=":                               "region is empty",
		"s3://bucket?endpoint=host:9000":                    "want https://",
		"s3://bucket?endpoint=https://host%3Fa=b":           "nothing may follow",
		"s3://bucket?sse=rot13":                             "AES256",
		"s3://bucket?sse-kms-key-id=x":                      "sse=aws:kms",
		"s3://bucket?idle-timeout=fast":                     "idle-timeout",
		"s3://bucket?idle-timeout=1ms":                      "a second or more",
	} {
		_, err := parse(t, raw)
		if err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want something about %q", raw, err, says)
		}
	}
}

func TestEverySettingIsExplained(t *testing.T) {
	if got := strings.Join(s3.Settings(), " "); got != "endpoint idle-timeout path-style profile region sse sse-kms-key-id" {
		t.Errorf("settings %s: docs/storage/providers.md has a table of them", got)
	}
}

func TestWithoutARegion(t *testing.T) {
	environment(t)
	if _, err := s3.Open(ctx, s3.Config{Bucket: "bucket"}); err == nil || !strings.Contains(err.Error(), "AWS_REGION") {
		t.Errorf("no region: %v", err)
	}
	st, err := s3.Open(ctx, s3.Config{Bucket: "bucket", Endpoint: "https://host"})
	if err != nil {
		t.Errorf("an endpoint and no region: %v", err)
	} else {
		st.Close()
	}
}

// Where the endpoint comes from the environment, the name of the bucket is put in front of its host. Many servers have no such host, and
// then the advice is to put it into the path.
func TestABucketThatIsNoHost(t *testing.T) {
	for _, c := range []struct {
		endpoint  string // of the environment
		pathStyle bool
		advised   bool
	}{
		{"http://localhost:9000", false, true},
		{"http://localhost:9000", true, false},
		{"", false, false}, // Amazon's are there: this machine has no network
	} {
		environment(t)
		t.Setenv("AWS_ENDPOINT_URL", c.endpoint)
		nowhere := &wire{answer: func(r *http.Request) (*http.Response, error) {
			return nil, &net.DNSError{Err: "no such host", Name: r.URL.Hostname(), IsNotFound: true}
		}}
		st, err := s3.Open(ctx, s3.Config{Bucket: "plain", Region: "us-east-1", PathStyle: c.pathStyle, Transport: nowhere})
		if err != nil {
			t.Fatal(err)
		}
		_, err = st.Head(ctx, "a")
		if advised := strings.Contains(object.Advice(err), "path-style=true"); !errors.Is(err, object.ErrUnavailable) || advised != c.advised {
			t.Errorf("%+v: %v; %s", c, err, object.Advice(err))
		}
	}
}
