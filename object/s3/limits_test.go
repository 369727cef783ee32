package s3_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/s3"
)

// A put that is refused for its size, or for want of room, says who refused it, and the advice is about that limit.
func TestALimitIsNamed(t *testing.T) {
	const page = "<html>\r\n<head><title>413 Request Entity Too Large</title></head>\r\n<body>\r\n<hr><center>nginx</center>\r\n</body>\r\n</html>\r\n"
	for _, row := range []struct {
		status     int
		body, says string
	}{
		{413, page, `"nginx/1.26" responded with status 413: the object is too large`},
		{413, "", "client_max_body_size"},
		{400, "<Error><Code>EntityTooLarge</Code></Error>", "accepts only small objects"},
		{403, "<Error><Code>QuotaExceeded</Code></Error>", "raise its quota"},
		{507, "", "the bucket is full"},
	} {
		st, _ := open(t, s3.Config{}, func(*http.Request) (*http.Response, error) {
			return response(row.status, row.body, "Server", "nginx/1.26"), nil
		})
		_, err := st.Put(ctx, "packs/1", object.Bytes([]byte("pack")), object.PutOptions{})
		if err == nil || !strings.Contains(err.Error()+object.Advice(err), row.says) {
			t.Errorf("status %d: %v; advice: %s", row.status, err, object.Advice(err))
		}
	}
}

func TestABucketOfS3ExpressIsListedInOrder(t *testing.T) {
	environment(t)
	t.Setenv("AWS_S3_DISABLE_EXPRESS_SESSION_AUTH", "true")
	w := &wire{answer: func(r *http.Request) (*http.Response, error) {
		page := "<Contents><Key>b</Key></Contents><IsTruncated>true</IsTruncated><NextContinuationToken>on</NextContinuationToken>"
		if r.URL.Query().Has("continuation-token") {
			page = "<Contents><Key>c</Key></Contents><Contents><Key>a</Key></Contents>"
		}
		return response(200, "<ListBucketResult>"+page+"</ListBucketResult>"), nil
	}}
	st, err := s3.Open(ctx, s3.Config{Bucket: "logs--use1-az4--x-s3", Region: "us-east-1", Transport: w})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	var keys []string
	for info, err := range st.List(ctx, "") {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, info.Key)
	}
	if !slices.Equal(keys, []string{"a", "b", "c"}) {
		t.Errorf("got %q", keys)
	}
}

// A bucket of S3 Express refuses a prefix that does not end with a slash.
func TestABucketOfS3ExpressIsListedByAnyPrefix(t *testing.T) {
	environment(t)
	t.Setenv("AWS_S3_DISABLE_EXPRESS_SESSION_AUTH", "true")
	w := &wire{answer: func(r *http.Request) (*http.Response, error) {
		if r.URL.Query().Get("prefix") != "p/tail/" {
			return refusal(400, "InvalidRequest"), nil
		}
		const page = "<Contents><Key>p/tail/2-1</Key></Contents><Contents><Key>p/tail/1-1</Key></Contents>"
		return response(200, "<ListBucketResult>"+page+"</ListBucketResult>"), nil
	}}
	st, err := s3.Open(ctx, s3.Config{Bucket: "logs--use1-az4--x-s3", Prefix: "p", Region: "us-east-1", Transport: w})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	var keys []string
	for info, err := range st.List(ctx, "tail/1-") {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, info.Key)
	}
	if !slices.Equal(keys, []string{"tail/1-1"}) {
		t.Errorf("got %q", keys)
	}
}

func TestAnErrorKeepsTheCodeAndMessageOfTheBucket(t *testing.T) {
	const body = "<Error><Code>VendorCode</Code><Message>the vendor's reason</Message></Error>"
	for _, status := range []int{400, 403, 404, 409, 412, 413, 429, 500, 501, 503, 507} {
		st, _ := open(t, s3.Config{}, func(*http.Request) (*http.Response, error) { return response(status, body), nil })
		_, put := st.Put(ctx, "owner", object.Bytes([]byte("x")), object.PutOptions{IfMatch: "1"})
		_, _, get := st.Get(ctx, "owner", object.Range{})
		errs := []error{put, get, st.Delete(ctx, "owner")}
		for _, err := range st.List(ctx, "packs/") {
			errs = append(errs, err)
		}
		for _, err := range errs {
			if err == nil || !strings.Contains(err.Error(), "VendorCode") || !strings.Contains(err.Error(), "vendor's reason") {
				t.Errorf("status %d: %v", status, err)
			}
		}
	}
}
