package s3

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/aof2/aof/object"
)

// kindOfCode says what an answer means whose status alone does not say it, by the names servers give their errors.
var kindOfCode = map[string]error{
	"NoSuchKey": object.ErrNotFound,

	"BadDigest":                   object.ErrChecksum,
	"InvalidDigest":               object.ErrChecksum,
	"XAmzContentSHA256Mismatch":   object.ErrChecksum,
	"XAmzContentChecksumMismatch": object.ErrChecksum,

	"InvalidRange": object.ErrRange,

	"InvalidObjectState": object.ErrArchived,

	"KeyTooLongError":           object.ErrInvalidKey,
	"ObjectParentIsFile":        object.ErrInvalidKey, // servers over a file system: a part of it is an object
	"ExistingObjectIsDirectory": object.ErrInvalidKey,

	"RequestTimeout":             object.ErrUnavailable, // 400
	"IncompleteBody":             object.ErrUnavailable, // 400
	"ConditionalRequestConflict": object.ErrUnavailable, // 409: another request under the same condition is under way
	"OperationAborted":           object.ErrUnavailable, // 409
	"SlowDown":                   object.ErrUnavailable,
	"Throttling":                 object.ErrUnavailable,
	"ThrottlingException":        object.ErrUnavailable,
	"KMS.ThrottlingException":    object.ErrUnavailable,
	"RequestLimitExceeded":       object.ErrUnavailable,
	"QuotaExceeded":              object.ErrUnavailable, // like a full disk: room may come
	"XMinioStorageFull":          object.ErrUnavailable,

	"XMinioAdminBucketQuotaExceeded": object.ErrUnavailable, // 400
}

// codeOfStatus has the answers whose status says it all. Proxies give them with a page for people, and no code.
var codeOfStatus = map[int]string{http.StatusRequestEntityTooLarge: object.CodeTooLarge, http.StatusInsufficientStorage: object.CodeNoRoom}

// failed turns an error of the client into one of a Store.
func (w *watcher) failed(op, key string, err error, opts object.PutOptions) error {
	if outer := w.outer.Err(); outer != nil {
		return &object.Error{Op: op, Key: key, Kind: outer, Err: err}
	}
	if cause := w.cause(); cause != nil {
		return &object.Error{Op: op, Key: key, Kind: object.ErrUnavailable, Err: cause}
	}
	response := &answer{err: err}
	e := &object.Error{Op: op, Key: key, Err: response}
	var api smithy.APIError
	if errors.As(err, &api) {
		e.Code = api.ErrorCode()
	}
	status := statusOf(err)
	e.Kind = kindOf(e.Code, status, err)
	e.RetryAfter = retryAfter(err)
	if code, said := codeOfStatus[status]; said && kindOfCode[e.Code] == nil {
		// For a response without an error document, the client derives a code and a message from the status.
		if api != nil && api.ErrorMessage() != http.StatusText(status) {
			response.own = e.Code
		}
		e.Code = code
	}
	if e.Code == "" && untrusted(err) {
		e.Code = object.CodeNotTrusted
	}
	var unknown *net.DNSError
	if w.inHost != "" && errors.As(err, &unknown) && unknown.IsNotFound && strings.HasPrefix(unknown.Name, w.inHost+".") {
		e.Code = object.CodeNoHost
	}
	var none *credentialsError
	if errors.As(err, &none) {
		// The code, if there is one, came from whoever was asked for credentials, and says nothing of the bucket.
		e.Code, e.Err = object.CodeNoCredentials, none.err
		return e
	}
	if status == http.StatusTooManyRequests && (op == "put" || op == "delete") {
		e.Kind, e.RetryAfter = object.ErrTooOften, max(e.RetryAfter, time.Second)
	}
	if op != "put" {
		return e
	}
	// What a condition comes to depends on which it was.
	switch {
	case status == http.StatusPreconditionFailed && opts.IfAbsent:
		e.Kind = object.ErrExists
	case status == http.StatusPreconditionFailed, e.Kind == object.ErrNotFound && opts.IfMatch != "":
		e.Kind = object.ErrChanged
	case e.Kind == object.ErrNotFound:
		e.Kind = object.ErrDenied
	}
	return e
}

// answer is an error of the client that begins with what was said. The client has that at the end, behind what it did and
// the numbers by which the server knows the request.
type answer struct {
	err error
	own string // the server's code, if object.Error has a general one in its place
}

func (e *answer) Unwrap() error { return e.err }

func (e *answer) Error() string {
	var (
		said   smithy.APIError
		known  s3.ResponseError
		unsent *url.Error
		got    *smithyhttp.ResponseError
	)
	switch status := statusOf(e.err); {
	case e.own != "" && errors.As(e.err, &said):
		return fmt.Sprintf("%s (code %s, status %d)", said.ErrorMessage(), e.own, status)
	case status == http.StatusRequestEntityTooLarge && errors.As(e.err, &got):
		return fmt.Sprintf("%.60q responded with status %d: the object is too large",
			cmp.Or(got.Response.Header.Get("Server"), "the server"), status)
	case errors.As(e.err, &said) && said.ErrorMessage() != "" && errors.As(e.err, &known):
		return fmt.Sprintf("%s (status %d, request %s, host %s)", said.ErrorMessage(), status, known.ServiceRequestID(), known.ServiceHostID())
	case errors.As(e.err, &unsent):
		return unsent.Err.Error() // the rest repeats the URL
	}
	return e.err.Error()
}

// credentialsError says why there are no credentials, so that no request was sent.
type credentialsError struct{ err error }

func (e *credentialsError) Error() string { return e.err.Error() }
func (e *credentialsError) Unwrap() error { return e.err }

func kindOf(code string, status int, err error) error {
	if kind, ok := kindOfCode[code]; ok {
		return kind
	}
	switch {
	case status == http.StatusRequestedRangeNotSatisfiable:
		return object.ErrRange
	case status == http.StatusTooManyRequests, status == http.StatusRequestTimeout,
		status >= 500 && status != http.StatusNotImplemented, status >= 200 && status < 300:
		return object.ErrUnavailable
	case brokeOff(err):
		return object.ErrUnavailable
	case status >= 300:
		// Also a 404 that does not say that the object is missing: the bucket, or the whole server, is another one.
		return object.ErrDenied
	case permanent(err):
		return object.ErrDenied
	}
	return object.ErrUnavailable
}

// brokeOff tells that an answer has not come whole, so that it does not say what kind of error it is.
func brokeOff(err error) bool {
	var answered *smithy.DeserializationError
	var network net.Error
	return errors.As(err, &answered) && (errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, &network))
}

// untrusted tells that the certificate of the server is not one that this machine trusts.
func untrusted(err error) bool {
	var (
		unknown x509.UnknownAuthorityError
		host    x509.HostnameError
		invalid x509.CertificateInvalidError
		verify  *tls.CertificateVerificationError
	)
	return errors.As(err, &unknown) || errors.As(err, &host) || errors.As(err, &invalid) || errors.As(err, &verify)
}

// permanent tells that no request was answered, and that none will be before somebody changes something.
func permanent(err error) bool {
	var identity interface{ IdentityError() bool }
	if untrusted(err) || errors.As(err, &identity) {
		return true
	}
	var sent *smithyhttp.RequestSendError
	var answered *smithy.DeserializationError
	return !errors.As(err, &sent) && !errors.As(err, &answered) // it was not sent: no credentials
}

// statusOf is the status of the answer, 0 if there was none.
func statusOf(err error) int {
	var answer *smithyhttp.ResponseError
	if errors.As(err, &answer) && answer.Response != nil {
		return answer.HTTPStatusCode()
	}
	return 0
}

// retryAfter is what the server asks for, in seconds or as a date.
func retryAfter(err error) time.Duration {
	var answer *smithyhttp.ResponseError
	if !errors.As(err, &answer) || answer.Response == nil {
		return 0
	}
	value := answer.Response.Header.Get("Retry-After")
	if seconds, err := strconv.Atoi(value); err == nil && seconds > 0 {
		return time.Duration(seconds) * time.Second
	}
	if date, err := http.ParseTime(value); err == nil {
		return max(time.Until(date), 0)
	}
	return 0
}
