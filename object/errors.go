package object

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"syscall"
	"time"
)

// The kinds of errors. Every error of a Store is an *Error of one of these kinds, or an error of the context.
//
// After ErrNotFound, ErrExists, ErrChanged, ErrDenied, ErrChecksum, ErrRange and ErrInvalidKey nothing has happened;
// Refused recognises them. After ErrUnavailable, and after an error of the context, the effect is unknown, and may even
// come later than the error.
//
// ErrArchived and ErrTooOften are special cases of two others. A Store that does not tell them apart returns those.
var (
	// ErrNotFound: there is no such object. A bucket that does not exist is ErrDenied, so that nobody concludes that
	// its objects were deleted. A directory that the first put will create is ErrNotFound, and also fs.ErrNotExist.
	ErrNotFound = errors.New("no such object")
	// ErrExists: the object exists already, and was not to be replaced.
	ErrExists = errors.New("the object exists already")
	// ErrChanged: the object is not the one that was to be replaced, or is gone.
	ErrChanged = errors.New("the object has changed")
	// ErrDenied: the store cannot be used this way until somebody changes the credentials, permissions, bucket, region
	// or clock.
	ErrDenied = errors.New("not allowed")
	// ErrChecksum: the bytes do not match the checksum. Either they changed on the way to the store, which has then
	// accepted nothing, or they changed in the store.
	ErrChecksum = errors.New("the checksum does not match")
	// ErrRange: the object does not have the requested bytes.
	ErrRange = errors.New("the object has no such bytes")
	// ErrUnavailable: trying again later may help. The store is overloaded, unreachable or full, or the connection
	// broke.
	ErrUnavailable = errors.New("unavailable for now")
	// ErrInvalidKey: no object can have this key.
	ErrInvalidKey = errors.New("not a valid key")

	// ErrArchived is the ErrDenied of an object that is in an archive. It exists, and cannot be read until somebody
	// restores it from there.
	ErrArchived error = &special{"the object is in an archive", ErrDenied}
	// ErrTooOften is the ErrUnavailable of a put or delete that the store refuses only because the same object was changed
	// a moment ago. Nothing has happened.
	ErrTooOften error = &special{"the object is changed too often", ErrUnavailable}
)

// special is a kind of error that is a case of another one.
type special struct {
	says string
	of   error
}

func (s *special) Error() string { return s.says }
func (s *special) Unwrap() error { return s.of }

var refusals = []error{ErrNotFound, ErrExists, ErrChanged, ErrDenied, ErrChecksum, ErrRange, ErrInvalidKey}

// Refused reports whether nothing has happened, because the request was understood and refused.
func Refused(err error) bool {
	// What failed more than once may have failed in more than one way.
	if errors.Is(err, ErrUnavailable) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return false
	}
	for _, kind := range refusals {
		if errors.Is(err, kind) {
			return true
		}
	}
	return false
}

// The codes of errors for which no server has a code of its own.
const (
	CodeNoCredentials = "NoCredentials" // none were found, so no server was asked
	CodeNotTrusted    = "NotTrusted"    // the certificate of the server is not one that this machine trusts
	CodeMarked        = "Marked"        // the server takes an object for existing that was deleted; see Probe.MarksCount
	CodeNoHost        = "NoHost"        // no host has the name of the bucket in front of the endpoint's
	CodeTooLarge      = "TooLarge"      // status 413, mostly from a proxy in front of the server
	CodeNoRoom        = "NoRoom"        // status 507
)

// Error is the error that a Store returns.
type Error struct {
	Op         string // put, get, head, delete, list
	Key        string
	Kind       error         // one of the kinds above
	Code       string        // the server's own code for the error, or one of the above, if any
	RetryAfter time.Duration // how long the server asks to wait, if it does
	Err        error         // the cause; may be nil
}

func (e *Error) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "object %s %s: %v", e.Op, e.Key, e.Kind)
	if e.Code != "" {
		fmt.Fprintf(&b, " (%s)", e.Code)
	}
	if e.Err != nil {
		fmt.Fprintf(&b, ": %v", e.Err)
	}
	return b.String()
}

// Unwrap returns the kind and the cause. In place of io.EOF, which a closed connection gives, it returns
// io.ErrUnexpectedEOF: a reader would otherwise take the failure for the end of its records.
func (e *Error) Unwrap() []error {
	switch {
	case e.Err == nil:
		return []error{e.Kind}
	case errors.Is(e.Err, io.EOF):
		return []error{e.Kind, io.ErrUnexpectedEOF}
	}
	return []error{e.Kind, e.Err}
}

// RetryAfter returns how long the server asks to wait, or 0 if it does not.
func RetryAfter(err error) time.Duration {
	var e *Error
	if errors.As(err, &e) {
		return e.RetryAfter
	}
	return 0
}

func shortError(key string, size, want int64) error {
	return &Error{Op: "get", Key: key, Kind: ErrRange, Err: fmt.Errorf("it has %d bytes, and %d were to be read", size, want)}
}

func longError(key string, size, most int64) error {
	return &Error{Op: "get", Key: key, Kind: ErrRange, Err: fmt.Errorf("it has %d bytes, and %d are the most that are read", size, most)}
}

// brokenOff is the error of a body that could not be read to its end.
func brokenOff(op, key string, err error) error {
	var e *Error
	switch {
	case errors.As(err, &e), errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return err
	case err == nil:
		err = errors.New("more bytes than the object has")
	case err == io.EOF:
		err = io.ErrUnexpectedEOF
	}
	return &Error{Op: op, Key: key, Kind: ErrUnavailable, Err: err}
}

// diskError says what an error of the operating system means for a store, if nothing has happened before it.
func diskError(op, key string, err error) error {
	var e *Error
	if err == nil || errors.As(err, &e) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	kind := ErrUnavailable
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		kind = ErrDenied
	}
	return &Error{Op: op, Key: key, Kind: kind, Err: err}
}

// halfDone is the error of what had begun to take effect, whatever stopped it.
func halfDone(op, key string, err error) error {
	if err == nil {
		return nil
	}
	return &Error{Op: op, Key: key, Kind: ErrUnavailable, Err: err}
}

// notThere tells that a name has no file: it is missing, or something above it is a file, or it is a directory.
func notThere(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, fs.ErrInvalid)
}
