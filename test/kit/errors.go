package kit

import (
	"errors"

	"github.com/aof2/aof"
)

// Sentinels are all errors of package aof that callers compare with.
var Sentinels = []error{
	aof.ErrWouldBlock, aof.ErrClosed, aof.ErrNotFound, aof.ErrExists, aof.ErrInvalid, aof.ErrTrimmed,
	aof.ErrTooLarge, aof.ErrFull, aof.ErrLocked, aof.ErrCorrupt, aof.ErrReadOnly, aof.ErrStale, aof.ErrVersion,
	aof.ErrNotLocal, aof.ErrUnavailable, aof.ErrFenced,
	aof.ErrMismatch, aof.ErrDiverged, aof.ErrUnsettled, aof.ErrKeyReused, aof.ErrTooMany, aof.ErrReplaced,
}

// SomeError is an error, the sentinels that it matches, and a part of its text.
type SomeError struct {
	Err, Want, Also error
	Text            string
}

// SomeErrors are errors of every type, and the sentinels that they match.
var SomeErrors = []SomeError{
	{&aof.WouldBlockError{Kind: aof.BlockFlush}, aof.ErrWouldBlock, nil, "flush"},
	{&aof.FullError{Err: errors.New("no room")}, aof.ErrFull, nil, "no room"},
	{&aof.TrimmedError{First: 7}, aof.ErrTrimmed, nil, "7"},
	{&aof.MismatchError{Stream: "s", Expected: 3, Next: 9}, aof.ErrMismatch, nil, "expected record 3 to be the next one, but that is 9"},
	{&aof.ConditionError{Failed: make([]aof.FailedCondition, 1)}, aof.ErrMismatch, nil, "does not exist"},
	{&aof.DivergedError{Stream: "s", Seq: 3, Why: "because"}, aof.ErrDiverged, nil, "record 3: because"},
	{&aof.NotLocalError{Stream: "s", First: 3, Last: 4}, aof.ErrNotLocal, nil, "records 3..4"},
	{&aof.LockedError{Dir: "d", Holder: "pid 1"}, aof.ErrLocked, nil, "pid 1"},
	{&aof.DisplacedError{Name: "d/LOCK", What: "was removed"}, aof.ErrReadOnly, nil, "d/LOCK was removed while"},
	{&aof.CorruptError{File: "f", Offset: 9, Problem: "bad"}, aof.ErrCorrupt, nil, "f at offset 9: bad"},
	{&aof.CorruptError{File: "f", Stream: "s", First: 3, Last: 4}, aof.ErrCorrupt, nil, `stream "s", records 3..4`},
	{&aof.RemainsError{Files: []string{"f"}, Err: aof.ErrUnavailable}, aof.ErrUnavailable, nil, "in 1 file: the bucket"},
	{&aof.MissingError{Objects: []aof.MissingObject{{Key: "packs/1"}}}, aof.ErrCorrupt, nil, "packs/1"},
	{&aof.UnsettledError{First: 3, Last: 4, Err: aof.ErrClosed}, aof.ErrUnsettled, aof.ErrClosed, "records 3..4 accepted"},
	{&aof.UnsettledError{Err: aof.ErrReadOnly}, aof.ErrUnsettled, aof.ErrReadOnly, "accepted, durability unknown"},
}
