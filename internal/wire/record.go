package wire

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"io"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/aof2/aof"
)

// Record is a record, as one line of JSON.
type Record struct {
	Name      string  `json:"name,omitempty"`   // of its stream, where several are read as one
	Stream    uint32  `json:"stream,omitempty"` // the number of its stream, with Name, or for a record that was read without its store
	Seq       aof.Seq `json:"seq"`
	Time      string  `json:"time"`
	EventTime string  `json:"event_time,omitempty"` // when the appender gave one

	Type    string            `json:"type,omitempty"`
	Headers map[string]string `json:"headers,omitempty"` // written in the order of the record
	Commit  *RecordCommit     `json:"commit,omitempty"`

	Key       *string `json:"key,omitempty"`
	KeyBase64 []byte  `json:"key_base64,omitempty"` // when the key is not valid UTF-8
	Null      bool    `json:"null,omitempty"`       // the data is empty, and stands for no value

	Data   *string `json:"data,omitempty"`
	Base64 []byte  `json:"data_base64,omitempty"` // when the data is not valid UTF-8
	Cursor string  `json:"cursor,omitempty"`      // behind the record, when it was asked for
}

// RecordCommit is an aof.CommitRef.
type RecordCommit struct {
	Place   uint64 `json:"place"`
	Index   int    `json:"index"`
	Records int    `json:"records"`
}

// AppendRecord appends the record as a Record and the end of the line. An empty cursor is left out. It allocates nothing that dst
// has room for.
func AppendRecord(dst []byte, stream uint32, r *aof.Record, cursor string) []byte {
	dst = append(dst, '{')
	if stream != 0 {
		dst = append(dst, `"stream":`...)
		dst = append(strconv.AppendUint(dst, uint64(stream), 10), ',')
	}
	dst = append(dst, `"seq":`...)
	dst = strconv.AppendUint(dst, uint64(r.Seq), 10)
	dst = append(dst, `,"time":"`...)
	dst = r.Time.UTC().AppendFormat(dst, time.RFC3339Nano)
	dst = append(dst, '"')
	if !r.EventTime.IsZero() {
		dst = append(dst, `,"event_time":"`...)
		dst = r.EventTime.UTC().AppendFormat(dst, time.RFC3339Nano)
		dst = append(dst, '"')
	}
	dst = AppendLabels(dst, r.Type, r.Headers)
	if c := &r.Commit; c.Records != 0 {
		dst = strconv.AppendUint(append(dst, `,"commit":{"place":`...), c.Place, 10)
		dst = strconv.AppendInt(append(dst, `,"index":`...), int64(c.Index), 10)
		dst = append(strconv.AppendInt(append(dst, `,"records":`...), int64(c.Records), 10), '}')
	}
	if r.Key != nil {
		dst = appendBytes(append(dst, `,"key`...), r.Key)
	}
	if r.Null {
		dst = append(dst, `,"null":true`...)
	}
	dst = appendBytes(append(dst, `,"data`...), r.Data)
	if cursor != "" {
		dst = append(dst, `,"cursor":"`...)
		dst = append(dst, cursor...)
		dst = append(dst, '"')
	}
	return append(dst, '}', '\n')
}

// appendBytes ends the name of a field, with _base64 unless b is UTF-8, and appends b as its value.
func appendBytes(dst, b []byte) []byte {
	if utf8.Valid(b) {
		return appendText(append(dst, `":`...), b)
	}
	return append(base64.StdEncoding.AppendEncode(append(dst, `_base64":"`...), b), '"')
}

// AppendLabels appends the fields "type" and "headers" to an object, each behind a comma, unless it is empty.
func AppendLabels(dst []byte, typ string, headers []aof.Header) []byte {
	if typ != "" {
		dst = appendText(append(dst, `,"type":`...), typ)
	}
	if len(headers) == 0 {
		return dst
	}
	dst = append(dst, `,"headers":{`...)
	for _, h := range headers {
		dst = append(appendText(append(appendText(dst, h.Name), ':'), h.Value), ',')
	}
	dst[len(dst)-1] = '}'
	return dst
}

// MostLabels is how many bytes the type, headers, key and commit of a record take at most, in JSON or as items.
func MostLabels(r *aof.Record) int {
	n := len(r.Type)
	for _, h := range r.Headers {
		n += len(h.Name) + len(h.Value) + 1
	}
	const commit = len(`,"commit":{"place":,"index":,"records":}`) + 3*20
	n = n*MostEscaped + min(n, 1)*len(`,"type":"","headers":{}`) + min(r.Commit.Records, 1)*commit
	if r.Key != nil || r.Null {
		n += len(r.Key)*MostEscaped + len(`,"key_base64":"","null":true`)
	}
	return n
}

// AppendNamed is AppendRecord for a record among those of other streams.
func AppendNamed(dst []byte, name string, id uint32, r *aof.Record, cursor string) []byte {
	dst = appendText(append(dst, `{"name":`...), name)
	at := len(dst)
	dst = AppendRecord(dst, id, r, cursor)
	dst[at] = ',' // where the object began
	return dst
}

// WriteWith writes text that ends with the line of a record without data, and the data in its place. It holds little of that at a time: the whole
// line can be MostEscaped times as long as the data.
func WriteWith(w io.Writer, text, data []byte) error {
	const none, piece = `"data":""`, 12 << 10 // base64 has no padding behind a multiple of three
	at, isText := bytes.LastIndex(text, []byte(none)), utf8.Valid(data)
	if _, err := w.Write(text[:at]); err != nil {
		return err
	}
	out := []byte(`"data_base64":"`)
	if isText {
		out = []byte(`"data":"`)
	}
	for len(data) > 0 {
		n := min(len(data), piece)
		if isText {
			for n < len(data) && !utf8.RuneStart(data[n]) {
				n--
			}
			from := len(out)
			out = appendText(out, data[:n])
			out = append(out[:from], out[from+1:len(out)-1]...) // without its quotes
		} else {
			out = base64.StdEncoding.AppendEncode(out, data[:n])
		}
		if _, err := w.Write(out); err != nil {
			return err
		}
		out, data = out[:0], data[n:]
	}
	_, err := w.Write(append(out, text[at+len(none)-1:]...))
	return err
}

// MostEscaped is how many bytes of JSON one byte of data becomes at most.
const MostEscaped = 6

// MostData is how long the data of a record is in a line of JSON at most.
func MostData(data []byte) int {
	n := len(data)
	for i, c := range data {
		switch {
		case c >= ' ' && c != '"' && c != '\\' && c != 0xe2:
		case c == '"' || c == '\\' || c >= '\b' && c <= '\r' && c != '\v':
			n++
		case c < ' ':
			n += MostEscaped - 1
		case i+2 < len(data) && data[i+1] == 0x80 && data[i+2]&^1 == 0xa8: // the separators of lines
			n += MostEscaped - 3
		}
	}
	return max(n, base64.StdEncoding.EncodedLen(len(data))) + len(`""`)
}

// AppendWhole adds to the line of a record, which dst ends with, how many bytes the record has: more than those in the line.
func AppendWhole(dst []byte, bytes int) []byte {
	dst = append(dst[:len(dst)-len("}\n")], `,"bytes":`...)
	return append(strconv.AppendInt(dst, int64(bytes), 10), '}', '\n')
}

// AppendText appends a JSON string. The text must be valid UTF-8.
func AppendText(dst []byte, text string) []byte { return appendText(dst, text) }

// appendText escapes what encoding/json escapes without HTML: control characters, quotes, backslashes, and the two separators
// that JavaScript takes for the end of a line.
func appendText[T string | []byte](dst []byte, text T) []byte {
	const hex = "0123456789abcdef"
	dst = append(slices.Grow(dst, len(text)+2), '"')
	from := 0
	for i := 0; i < len(text); i++ {
		for i%8 == 0 && i+8 < len(text) && isPlain(text[i:i+8]) {
			i += 8
		}
		c := text[i]
		escape := escapes[c]
		if escape == 0 || c == 0xe2 && (i+2 >= len(text) || text[i+1] != 0x80 || text[i+2]&^1 != 0xa8) {
			continue
		}
		dst = append(dst, text[from:i]...)
		switch {
		case c == 0xe2:
			i += 2
			dst = append(dst, '\\', 'u', '2', '0', '2', hex[text[i]&15])
		case escape == 'u':
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		default:
			dst = append(dst, '\\', escape)
		}
		from = i + 1
	}
	dst = append(dst, text[from:]...)
	return append(dst, '"')
}

// isPlain reports whether the eight bytes are ASCII, and none of them needs an escape.
func isPlain[T string | []byte](b T) bool {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	w := binary.LittleEndian.Uint64([]byte(b))
	// A subtraction sets the high bit of a byte that is below a space, a quote, or a backslash.
	return (w|(w-ones*' ')|((w^ones*'"')-ones)|((w^ones*'\\')-ones))&highs == 0
}

// escapes has the letter behind the backslash for each byte that may need one, and 0 for all others.
var escapes = func() (letters [256]byte) {
	for c := range ' ' {
		letters[c] = 'u'
	}
	letters['"'], letters['\\'], letters[0xe2] = '"', '\\', 'u'
	letters['\b'], letters['\t'], letters['\n'], letters['\f'], letters['\r'] = 'b', 't', 'n', 'f', 'r'
	return letters
}()

// Same reports whether the record is the one that an append of the entry makes.
func Same(r *aof.Record, e *aof.Entry) bool {
	return bytes.Equal(r.Data, e.Data) && r.EventTime.Equal(e.EventTime) && r.Type == e.Type &&
		slices.Equal(r.Headers, e.Headers) && bytes.Equal(r.Key, e.Key) && (r.Key == nil) == (e.Key == nil) &&
		r.Null == e.Null
}
