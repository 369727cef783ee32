package aof

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/aof2/aof/internal/segment"
)

// Limits of the type, the headers and the key of one record.
const (
	MaxType        = 255      // bytes of a type
	MaxHeaderName  = 255      // bytes of the name of a header
	MaxHeaders     = 256      // headers of a record
	MaxHeaderBytes = 32 << 10 // bytes of all header names and values of a record
	MaxKey         = 16 << 10 // bytes of a record's key
)

// Header is a name and a value that are stored with a record. Both are UTF-8, and both keep their letter case. The name
// is not empty and has no control characters. The value is any text.
type Header struct{ Name, Value string }

// Header returns the value of the header with exactly this name, or "" if the record has none.
func (r Record) Header(name string) string {
	for _, h := range r.Headers {
		if h.Name == name {
			return h.Value
		}
	}
	return ""
}

// Entry returns the entry that was appended for the record, so that it can be appended again. The entry shares the
// record's memory.
func (r Record) Entry() Entry {
	return Entry{Data: r.Data, EventTime: r.EventTime, Type: r.Type, Headers: r.Headers, Key: r.Key, Null: r.Null}
}

// Size returns the number of bytes that count against Options.MaxRecord: the data, plus the type, headers and key as
// stored. A type takes 2 bytes more than its text, and a header 3 more than its name and value. Headers and the key
// take another 2 for every 255 bytes, and Null takes 2.
func (e *Entry) Size() int {
	n := len(e.Data) + segment.TypeBytes(e.Type) + segment.KeyBytes(e.Key, e.Null)
	for _, h := range e.Headers {
		n += segment.HeaderAttributeBytes(h.Name, h.Value)
	}
	return n
}

// Check validates the entry as every store does. It returns ErrTooLarge if it exceeds MaxHeaders, MaxHeaderBytes or
// MaxKey, and ErrInvalid if another rule of Entry or Header is broken.
func (e *Entry) Check() error {
	if e.Null && len(e.Data) > 0 {
		return invalidf("a record with a null value cannot have data")
	}
	if n := len(e.Key); n > MaxKey {
		return fmt.Errorf("%w: the key of a record has at most %d bytes, not %d", ErrTooLarge, MaxKey, n)
	}
	if err := checkLabel("the type", e.Type, MaxType); err != nil {
		return err
	}
	if n := len(e.Headers); n > MaxHeaders {
		return fmt.Errorf("%w: a record has at most %d headers, not %d", ErrTooLarge, MaxHeaders, n)
	}
	names, size := make([]string, 0, 16), 0
	for _, h := range e.Headers {
		if h.Name == "" {
			return invalidf("a header has no name")
		}
		if err := checkLabel("the name of a header", h.Name, MaxHeaderName); err != nil {
			return err
		}
		if !utf8.ValidString(h.Value) {
			return invalidf("the value of the header %.40q is not UTF-8; encode such bytes, as base64 for instance", h.Name)
		}
		names, size = append(names, h.Name), size+len(h.Name)+len(h.Value)
	}
	if size > MaxHeaderBytes {
		return fmt.Errorf("%w: the headers of a record have at most %d bytes, not %d", ErrTooLarge, MaxHeaderBytes, size)
	}
	slices.Sort(names)
	for i := 1; i < len(names); i++ {
		if names[i] == names[i-1] {
			return invalidf("two headers have the name %.40q", names[i])
		}
	}
	return nil
}

// checkLabel checks a type, or the name of a header.
func checkLabel(what, text string, most int) error {
	switch {
	case len(text) > most:
		return invalidf("%s has at most %d bytes, and %.40q has %d", what, most, text, len(text))
	case !utf8.ValidString(text):
		return invalidf("%s is not UTF-8: %.40q", what, text)
	case strings.ContainsFunc(text, unicode.IsControl):
		return invalidf("%s has a control character: %.40q", what, text)
	}
	return nil
}

// attributes returns the stored form of all but the data. The entry must have passed its Check.
func (e *Entry) attributes() []byte {
	attrs := make([]byte, 0, segment.TimeAttributeBytes+e.Size()-len(e.Data))
	if !e.EventTime.IsZero() {
		attrs = segment.AppendTime(attrs, e.EventTime)
	}
	if e.Type != "" {
		attrs = segment.AppendType(attrs, e.Type)
	}
	for _, h := range e.Headers {
		attrs = segment.AppendRecordHeader(attrs, h.Name, h.Value)
	}
	return segment.AppendKey(attrs, e.Key, e.Null)
}

// setAttributes gives the record copies of its stored attributes. lastType is the type that the caller's previous
// record had: its string is used again.
func (r *Record) setAttributes(stored *segment.Record, lastType *string) error {
	var a segment.Attributes
	if err := a.Decode(stored.Attrs); err != nil {
		return err
	}
	r.EventTime, r.Commit, r.Null = a.Time, commitOf(stored), a.Null
	if a.HasKey {
		r.Key = segment.DecodeKey(stored.Attrs)
	}
	if a.Type != nil {
		if string(a.Type) != *lastType {
			*lastType = string(a.Type)
		}
		r.Type = *lastType
	}
	if a.Headers > 0 {
		r.Headers = segment.DecodeHeaders[Header](&a, stored.Attrs)
	}
	return nil
}

// TypeSet selects records by their Type. The zero TypeSet selects all records.
type TypeSet struct {
	types *[]string // a pointer, so that ReaderOptions can be compared
}

// MaxTypes is the largest number of types that a reader can select.
const MaxTypes = 256

// Types returns the set that selects the records with one of these types. The comparison is exact and case-sensitive.
// The type "" selects the records that have none. Without any type, the set selects all records.
func Types(types ...string) TypeSet {
	if len(types) == 0 {
		return TypeSet{}
	}
	return TypeSet{new(slices.Clone(types))}
}

// List returns the types that the set was built from, or nil if it selects all records.
func (s TypeSet) List() []string {
	if s.types == nil {
		return nil
	}
	return slices.Clone(*s.types)
}

// Has reports whether the set selects the records of this type.
func (s TypeSet) Has(typ string) bool { return s.types == nil || slices.Contains(*s.types, typ) }

// Check validates the set as every reader does. It returns ErrInvalid if the set has more than MaxTypes types, or a
// type that no record can have.
func (s TypeSet) Check() error {
	if s.types == nil {
		return nil
	}
	if n := len(*s.types); n > MaxTypes {
		return invalidf("a reader can select at most %d types, not %d", MaxTypes, n)
	}
	for _, typ := range *s.types {
		if err := checkLabel("the type", typ, MaxType); err != nil {
			return err
		}
	}
	return nil
}

// passes reports whether a set that is not zero leaves out the record with these attributes. It allocates nothing. A
// record whose attributes cannot be decoded is not left out, so that the reader reports it.
func (s TypeSet) passes(attrs []byte) bool {
	var a segment.Attributes
	if a.Decode(attrs) != nil {
		return false
	}
	for _, typ := range *s.types {
		if typ == string(a.Type) {
			return false
		}
	}
	return true
}

// errPassed says that a reader has moved over one record of a type that it was not asked for.
var errPassed = errors.New("a record of another type")

// mostPassed is how many records of other types one Try call passes at most.
const mostPassed = 4096

// passedMany returns the error of a Try call that has passed mostPassed records. The next call may follow at once.
func passedMany() error { return &WouldBlockError{Kind: BlockHydration} }
