package segment

import (
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"time"
)

// MaxAttributeBytes bounds the attributes of one record.
const MaxAttributeBytes = math.MaxUint16

const (
	attrHeaderBytes = 2
	attrOptional    = 0x80
	attrTime        = 1
	attrTimeBytes   = 12
	attrHeader      = 0x83
	attrType        = 0x85
	attrKey         = 0x86
	attrNull        = 0x87
	attrFull        = math.MaxUint8 // a header goes on behind an attribute of this length
)

// TimeAttributeBytes is the size of the caller's time in a record.
const TimeAttributeBytes = attrHeaderBytes + attrTimeBytes

// AppendTime appends the attribute of a time that the caller gave. It keeps every instant that a time.Time has, and
// neither its location nor its monotonic reading.
func AppendTime(dst []byte, t time.Time) []byte {
	dst = append(dst, attrTime, attrTimeBytes)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(t.Unix()))
	return binary.LittleEndian.AppendUint32(dst, uint32(t.Nanosecond()))
}

// TypeBytes is the size of a record's type among its attributes. The empty type takes none.
func TypeBytes(typ string) int {
	if typ == "" {
		return 0
	}
	return attrHeaderBytes + len(typ)
}

// AppendType appends the attribute of a record's type, which has 1 to 255 bytes.
func AppendType(dst []byte, typ string) []byte {
	return append(append(dst, attrType, byte(len(typ))), typ...)
}

// KeyBytes is the size of a record's key and of its mark as null among its attributes. A nil key takes none.
func KeyBytes(key []byte, null bool) (n int) {
	if key != nil {
		n = len(key) + attrHeaderBytes*max(1, (len(key)+attrFull-1)/attrFull)
	}
	if null {
		n += attrHeaderBytes
	}
	return n
}

// AppendKey appends the attributes of a record's key, unless that is nil, and of its mark as null.
func AppendKey(dst, key []byte, null bool) []byte {
	for more := key != nil; more; more = len(key) > 0 {
		n := min(len(key), attrFull)
		dst, key = append(append(dst, attrKey, byte(n)), key[:n]...), key[n:]
	}
	if null {
		dst = append(dst, attrNull, 0)
	}
	return dst
}

// RecordHeader is a header of a record, in the type of any package.
type RecordHeader interface{ ~struct{ Name, Value string } }

// HeaderAttributeBytes is the size of one header among the attributes of its record.
func HeaderAttributeBytes(name, value string) int {
	n := 1 + len(name) + len(value)
	return n + attrHeaderBytes*(n/attrFull+1)
}

// AppendRecordHeader appends the attributes of one header. The name has 1 to 255 bytes.
func AppendRecordHeader(dst []byte, name, value string) []byte {
	left := 1 + len(name) + len(value)
	room := min(left, attrFull) // in the attribute that is being written
	dst = append(dst, attrHeader, byte(room), byte(len(name)))
	left, room = left-1, room-1
	full := left+1 >= attrFull
	for _, text := range [...]string{name, value} {
		for {
			n := min(len(text), room)
			dst, text, left, room = append(dst, text[:n]...), text[n:], left-n, room-n
			if room > 0 || !full {
				break
			}
			room = min(left, attrFull)
			dst, full = append(dst, attrHeader, byte(room)), room == attrFull
		}
	}
	return dst
}

// Attributes is what the attributes of a record say.
type Attributes struct {
	Time    time.Time // the caller's; zero if the caller gave none
	Type    []byte    // a part of the decoded bytes
	Headers int       // how many DecodeHeaders returns
	HasKey  bool      // DecodeKey returns it
	Null    bool
	// Labels is the size of the type, the headers, the key and the mark as null, as they are stored.
	Labels int
}

// Decode reads the attributes of a record into a, which must be zero. It allocates nothing. The error is ErrVersion if
// a required attribute is unknown, or ErrDamaged.
func (a *Attributes) Decode(attrs []byte) error {
	var lacks int   // bytes of the present header's name that have not come yet
	goesOn := false // the last attribute was a full one of a header
	for len(attrs) > 0 {
		if len(attrs) < attrHeaderBytes || int(attrs[1]) > len(attrs)-attrHeaderBytes || goesOn && attrs[0] != attrHeader {
			return fmt.Errorf("attributes of a record: %w", ErrDamaged)
		}
		typ, value := attrs[0], attrs[attrHeaderBytes:][:attrs[1]]
		attrs = attrs[attrHeaderBytes+len(value):]
		switch {
		case typ == attrTime:
			le := binary.LittleEndian
			if len(value) != attrTimeBytes || le.Uint32(value[8:]) >= uint32(time.Second) || !a.Time.IsZero() {
				return fmt.Errorf("the time of a record: %w", ErrDamaged)
			}
			a.Time = time.Unix(int64(le.Uint64(value)), int64(le.Uint32(value[8:])))
		case typ == attrType:
			if len(value) == 0 || a.Type != nil {
				return fmt.Errorf("the type of a record: %w", ErrDamaged)
			}
			a.Type, a.Labels = value, a.Labels+attrHeaderBytes+len(value)
		case typ == attrHeader:
			if !goesOn {
				if len(value) == 0 || value[0] == 0 {
					return errHeader
				}
				a.Headers, lacks = a.Headers+1, 1+int(value[0])
			}
			lacks, goesOn, a.Labels = lacks-len(value), len(value) == attrFull, a.Labels+attrHeaderBytes+len(value)
			if lacks > 0 && !goesOn || goesOn && len(attrs) == 0 {
				return errHeader
			}
		case typ == attrKey, typ == attrNull:
			a.HasKey, a.Null = a.HasKey || typ == attrKey, a.Null || typ == attrNull
			a.Labels += attrHeaderBytes + len(value)
		case typ&attrOptional == 0:
			return fmt.Errorf("attribute %d of a record: %w", typ, ErrVersion)
		}
	}
	return nil
}

var errHeader = fmt.Errorf("a header of a record: %w", ErrDamaged)

// DecodeKey returns a copy of the key in attributes that were decoded without an error. It is never nil.
func DecodeKey(attrs []byte) []byte {
	key := []byte{}
	for len(attrs) > 0 {
		typ, value := attrs[0], attrs[attrHeaderBytes:][:attrs[1]]
		if attrs = attrs[attrHeaderBytes+len(value):]; typ == attrKey {
			key = append(key, value...)
		}
	}
	return key
}

// DecodeHeaders returns copies of the headers in attributes that a has decoded without an error.
func DecodeHeaders[H RecordHeader](a *Attributes, attrs []byte) []H {
	headers := make([]H, 0, a.Headers)
	var text strings.Builder // all names and values share its memory
	text.Grow(a.Labels)
	for begin := 0; len(attrs) > 0; {
		typ, value := attrs[0], attrs[attrHeaderBytes:][:attrs[1]]
		if attrs = attrs[attrHeaderBytes+len(value):]; typ != attrHeader {
			continue
		}
		if text.Write(value); len(value) < attrFull {
			h := text.String()[begin:]
			name := 1 + int(h[0])
			headers, begin = append(headers, H{h[1:name], h[name:]}), text.Len()
		}
	}
	return headers
}
