// Package s3 hides the protocol of S3: an object.Store in a bucket of Amazon's or of any server that speaks the same.
//
// Each call is one request, and none is sent again: the log above knows how long it may wait, counts what it sends, and
// must see that a first answer was lost, because the answer to the second request may be about the first one's effect.
// There are two exceptions, both behind an answer that says that nothing has happened. Head sends a second request when the
// first is turned down, to learn whether it is the object that is missing or the bucket, and when it does not say whether the
// object can be read: see archived. Put finds out how the server wants its headers: see form.
//
// Objects are put in one request, with the checksum the caller has, so that the body is read once; over plain http it is read
// twice, because there the signature has to cover it.
//
// Concurrency: nothing here starts a goroutine; net/http keeps some for its connections until Close.
package s3

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/logging"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/aof2/aof/object"
)

// Store is a prefix of a bucket.
type Store struct {
	client    *s3.Client
	cfg       Config
	transport http.RoundTripper
	learnt    learnt
	inHost    string // the bucket, if its name is put in front of the host of an endpoint that somebody has named
}

// Open returns the store. It sends no request: whether the bucket can be used is seen with the first one, or with
// object.ProbeStore.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	if cfg.IdleTimeout == 0 {
		cfg.IdleTimeout = DefaultIdleTimeout
	}
	options := []func(*awsconfig.LoadOptions) error{
		awsconfig.WithRequestChecksumCalculation(aws.RequestChecksumCalculationWhenRequired),
		awsconfig.WithResponseChecksumValidation(aws.ResponseChecksumValidationWhenRequired),
		awsconfig.WithLogger(logging.Nop{}), // else it writes to the standard error of whatever program this is
		awsconfig.WithCredentialsCacheOptions(renewEarly),
	}
	if cfg.Profile != "" {
		options = append(options, awsconfig.WithSharedConfigProfile(cfg.Profile))
	}
	if cfg.Region != "" {
		options = append(options, awsconfig.WithRegion(cfg.Region))
	}
	loaded, err := awsconfig.LoadDefaultConfig(ctx, options...)
	if err != nil {
		return nil, fmt.Errorf("settings of the client for %s: %w", cfg.Bucket, err)
	}
	if loaded.Region == "" {
		if cfg.Endpoint == "" {
			return nil, fmt.Errorf("no region for bucket %s: add region= to the URL, or set AWS_REGION", cfg.Bucket)
		}
		loaded.Region = "us-east-1"
	}
	loaded.Credentials = &credentials{from: loaded.Credentials, read: time.Now(), load: func(ctx context.Context) (aws.CredentialsProvider, error) {
		again, err := awsconfig.LoadDefaultConfig(ctx, options...)
		return again.Credentials, err
	}}
	st := &Store{cfg: cfg, transport: cfg.Transport}
	if st.transport == nil {
		st.transport = transport(loaded.HTTPClient)
	}
	st.client = s3.NewFromConfig(loaded, func(o *s3.Options) {
		o.HTTPClient = &http.Client{
			Transport: st.transport,
			// Where a server sends requests elsewhere, the region is wrong, and a signature would not hold there.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		}
		if cfg.Endpoint != "" {
			o.BaseEndpoint = aws.String(cfg.Endpoint)
		}
		o.UsePathStyle = cfg.PathStyle
		o.Retryer = aws.NopRetryer{} // see the package's comment
	})
	if !cfg.PathStyle && st.client.Options().BaseEndpoint != nil {
		st.inHost = cfg.Bucket
	}
	return st, nil
}

// watch begins a request.
func (s *Store) watch(ctx context.Context) *watcher {
	w := watch(ctx, s.cfg.IdleTimeout)
	w.inHost, w.timedOut = s.inHost, s.closeIdle
	return w
}

// Close implements object.Store.
func (s *Store) Close() error {
	s.closeIdle()
	return nil
}

// closeIdle closes the connections that wait for a request. It is also called after a timeout: a gateway that has
// forgotten one connection has probably forgotten all, and each would hold up another request.
func (s *Store) closeIdle() {
	if t, ok := s.transport.(interface{ CloseIdleConnections() }); ok {
		t.CloseIdleConnections()
	}
}

// Address implements object.Store.
func (s *Store) Address() string {
	return "s3://" + s.cfg.Bucket + "/" + s.cfg.Prefix + "?endpoint=" + aws.ToString(s.client.Options().BaseEndpoint)
}

// in is where a key lies in the bucket.
func (s *Store) in(key string) *string {
	if s.cfg.Prefix != "" {
		key = s.cfg.Prefix + "/" + key
	}
	return &key
}

// wantChecksum asks for the checksum an object was put with. It goes around the client's own option for that, which
// would verify bodies, with a slower sum than ours.
func wantChecksum(o *s3.Options) {
	o.APIOptions = append(o.APIOptions, smithyhttp.SetHeaderValue("x-amz-checksum-mode", "ENABLED"))
}

// put is one request.
func (s *Store) put(ctx context.Context, key string, body object.Body, opts object.PutOptions, f form) (object.Info, error) {
	w := s.watch(ctx)
	defer w.end()
	data := &upload{data: body.Data, size: body.Size, watcher: w}
	defer data.detach()
	in := &s3.PutObjectInput{
		Bucket: &s.cfg.Bucket, Key: s.in(key), Body: data, ContentLength: &body.Size,
		ContentType: aws.String("application/octet-stream"),
	}
	if !f.sumless {
		in.ChecksumCRC64NVME = aws.String(encodeChecksum(body.Checksum))
	}
	if opts.IfAbsent {
		in.IfNoneMatch = aws.String("*")
	}
	if opts.IfMatch != "" {
		in.IfMatch = aws.String(f.tag(opts.IfMatch))
	}
	if s.cfg.SSE != "" {
		in.ServerSideEncryption = types.ServerSideEncryption(s.cfg.SSE)
	}
	if s.cfg.SSEKMSKeyID != "" {
		in.SSEKMSKeyId = &s.cfg.SSEKMSKeyID
	}
	out, err := s.client.PutObject(w.ctx, in)
	if err != nil {
		if data.err != nil {
			err = data.err // the client hides what it could not read behind what it then could not send
		}
		return object.Info{}, w.failed("put", key, err, opts)
	}
	info := object.Info{Key: key, Size: body.Size, Version: aws.ToString(out.ETag), Checksum: body.Checksum}
	// A server that does not tell of the checksum may not know it; Head does not know it then either.
	_, info.HasChecksum = decodeChecksum(out.ChecksumCRC64NVME)
	info.Expires = expiry(aws.ToString(out.Expiration))
	return info, nil
}

// Head implements object.Store.
func (s *Store) Head(ctx context.Context, key string) (object.Info, error) {
	if err := object.CheckKey(key); err != nil {
		return object.Info{}, err
	}
	w := s.watch(ctx)
	defer w.end()
	out, err := s.client.HeadObject(w.ctx, &s3.HeadObjectInput{Bucket: &s.cfg.Bucket, Key: s.in(key)}, wantChecksum)
	if status := statusOf(err); status >= 300 && status < 500 && status != http.StatusTooManyRequests {
		return object.Info{}, s.reason(ctx, key)
	}
	if err != nil {
		return object.Info{}, w.failed("head", key, err, object.PutOptions{})
	}
	info := infoOf(key, aws.ToInt64(out.ContentLength), out.ETag, out.ChecksumCRC64NVME)
	if info.Archived, err = s.archived(ctx, key, out); err != nil {
		return object.Info{}, err
	}
	return info, nil
}

// reason says why there is nothing to tell of an object. The answer to a HEAD has no body, and so the same status for an
// object that is missing and for a bucket that is, for instance.
func (s *Store) reason(ctx context.Context, key string) error {
	body, _, err := s.Get(ctx, key, object.Range{Len: 1})
	if err == nil || errors.Is(err, object.ErrRange) {
		if err == nil {
			body.Close()
		}
		return &object.Error{Op: "head", Key: key, Kind: object.ErrUnavailable, Err: errors.New("it came while it was looked for")}
	}
	var e *object.Error
	if errors.As(err, &e) {
		e.Op = "head"
	}
	return err
}

// Get implements object.Store.
func (s *Store) Get(ctx context.Context, key string, r object.Range) (io.ReadCloser, object.Info, error) {
	if err := object.CheckKey(key); err != nil {
		return nil, object.Info{}, err
	}
	in := &s3.GetObjectInput{Bucket: &s.cfg.Bucket, Key: s.in(key)}
	if !r.Whole() {
		if r.Off < 0 || r.Len < 0 {
			_, err := r.Within(key, 0)
			return nil, object.Info{}, err
		}
		in.Range = aws.String(rangeHeader(r))
	}
	w := s.watch(ctx)
	out, err := s.client.GetObject(w.ctx, in, wantChecksum)
	if err != nil {
		defer w.end()
		return nil, object.Info{}, w.failed("get", key, err, object.PutOptions{})
	}
	body := &download{body: out.Body, key: key, watcher: w}
	size := aws.ToInt64(out.ContentLength)
	if r.Whole() {
		info := infoOf(key, size, out.ETag, out.ChecksumCRC64NVME)
		return object.VerifiedBody(body, info), info, nil
	}
	whole, err := answeredRange(key, r, size, aws.ToString(out.ContentRange))
	if err != nil {
		return nil, object.Info{}, errors.Join(err, body.Close())
	}
	return object.VerifiedBody(body, object.Info{Key: key, Size: size}), object.Info{Key: key, Size: whole}, nil
}

func rangeHeader(r object.Range) string {
	if r.Len == 0 {
		return fmt.Sprintf("bytes=%d-", r.Off)
	}
	return fmt.Sprintf("bytes=%d-%d", r.Off, r.Off+r.Len-1)
}

// answeredRange holds what a server answered against the range that was asked for, and returns the object's size.
func answeredRange(key string, r object.Range, n int64, header string) (size int64, err error) {
	var first, last int64
	if _, scanErr := fmt.Sscanf(header, "bytes %d-%d/%d", &first, &last, &size); scanErr != nil {
		err = fmt.Errorf("a range was requested, but the response has %q", header)
	} else if want, withinErr := r.Within(key, size); withinErr != nil || first != r.Off || last-first+1 != n || n != want {
		err = fmt.Errorf("%s was requested, but the response has %d bytes, %q", rangeHeader(r), n, header)
	}
	if err != nil {
		err = &object.Error{Op: "get", Key: key, Kind: object.ErrUnavailable, Err: err}
	}
	return size, err
}

// Delete implements object.Store.
func (s *Store) Delete(ctx context.Context, key string) error {
	if err := object.CheckKey(key); err != nil {
		return err
	}
	w := s.watch(ctx)
	defer w.end()
	_, err := s.client.DeleteObject(w.ctx, &s3.DeleteObjectInput{Bucket: &s.cfg.Bucket, Key: s.in(key)})
	if err == nil {
		return nil
	}
	if err = w.failed("delete", key, err, object.PutOptions{}); errors.Is(err, object.ErrNotFound) {
		return nil
	}
	return err
}

// List implements object.Store.
func (s *Store) List(ctx context.Context, prefix string) iter.Seq2[object.Info, error] {
	if !strings.HasSuffix(s.cfg.Bucket, "--x-s3") {
		return s.list(ctx, prefix)
	}
	return func(yield func(object.Info, error) bool) {
		if err := object.CheckPrefix(prefix); err != nil {
			yield(object.Info{}, err)
			return
		}
		// A bucket of S3 Express lists only whole directories, and in no order.
		var all []object.Info
		for info, err := range s.list(ctx, prefix[:strings.LastIndex(prefix, "/")+1]) {
			if err != nil {
				yield(info, err)
				return
			}
			if strings.HasPrefix(info.Key, prefix) {
				all = append(all, info)
			}
		}
		slices.SortFunc(all, func(a, b object.Info) int { return strings.Compare(a.Key, b.Key) })
		for _, info := range all {
			if !yield(info, nil) {
				return
			}
		}
	}
}

// list yields objects in the order of the server.
func (s *Store) list(ctx context.Context, prefix string) iter.Seq2[object.Info, error] {
	return func(yield func(object.Info, error) bool) {
		if err := object.CheckPrefix(prefix); err != nil {
			yield(object.Info{}, err)
			return
		}
		in := &s3.ListObjectsV2Input{Bucket: &s.cfg.Bucket, Prefix: s.in(prefix)}
		for {
			page, err := s.page(ctx, in, prefix)
			if err != nil {
				yield(object.Info{}, err)
				return
			}
			for _, o := range page.Contents {
				info, ours := s.listed(o)
				if ours && !yield(info, nil) {
					return
				}
			}
			if !aws.ToBool(page.IsTruncated) {
				return
			}
			in.ContinuationToken = page.NextContinuationToken
		}
	}
}

func (s *Store) page(ctx context.Context, in *s3.ListObjectsV2Input, prefix string) (*s3.ListObjectsV2Output, error) {
	w := s.watch(ctx)
	defer w.end()
	page, err := s.client.ListObjectsV2(w.ctx, in)
	if err != nil {
		return nil, w.failed("list", prefix, err, object.PutOptions{})
	}
	if aws.ToBool(page.IsTruncated) && aws.ToString(page.NextContinuationToken) == "" {
		err := errors.New("the listing is truncated, but has no continuation token")
		return nil, &object.Error{Op: "list", Key: prefix, Kind: object.ErrUnavailable, Err: err}
	}
	return page, nil
}

// listed is what stands in a list, if it can be one of the store's objects.
func (s *Store) listed(o types.Object) (object.Info, bool) {
	key := aws.ToString(o.Key)
	if s.cfg.Prefix != "" {
		key = strings.TrimPrefix(key, s.cfg.Prefix+"/")
	}
	return object.Info{Key: key, Size: aws.ToInt64(o.Size)}, object.CheckKey(key) == nil
}

func infoOf(key string, size int64, etag, checksum *string) object.Info {
	info := object.Info{Key: key, Size: size, Version: aws.ToString(etag)}
	info.Checksum, info.HasChecksum = decodeChecksum(checksum)
	return info
}

func encodeChecksum(crc uint64) string {
	return base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint64(nil, crc))
}

func decodeChecksum(s *string) (uint64, bool) {
	b, err := base64.StdEncoding.DecodeString(aws.ToString(s))
	if err != nil || len(b) != 8 {
		return 0, false
	}
	return binary.BigEndian.Uint64(b), true
}
