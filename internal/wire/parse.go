package wire

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/aof2/aof"
)

// ParseRecord reads a line that AppendRecord has written, to append its record again: what the store itself gives a record, such as its seq,
// is left out. A record without an event time gets the time at which it was stored, which would be lost otherwise.
//
// A field that is not known is refused, because it would be lost too.
func ParseRecord(line []byte) (e aof.Entry, err error) {
	if why := BrokenText(line); why != "" {
		return e, fmt.Errorf("it has %s", why)
	}
	dec := json.NewDecoder(bytes.NewReader(line))
	var stored time.Time
	e, err = DecodeRecord(dec, func(name json.Token) (known bool, err error) {
		switch name {
		case "time":
			stored, err = decodeTime(dec)
		case "name", "stream", "seq", "cursor", "commit":
			err = dec.Decode(new(json.RawMessage))
		default:
			return false, nil
		}
		return true, err
	})
	if err != nil {
		return e, err
	}
	if len(bytes.TrimSpace(line[dec.InputOffset():])) > 0 {
		return e, errors.New("unexpected data after the JSON object")
	}
	if e.EventTime.IsZero() {
		e.EventTime = stored
	}
	return e, nil
}

// DecodeRecord reads the next value, which has to be an object with the fields of an entry, each at most once. more reads the value of
// another field, if it knows that; without more there are no others.
func DecodeRecord(dec *json.Decoder, more func(name json.Token) (known bool, err error)) (e aof.Entry, err error) {
	if open, err := dec.Token(); err != nil || open != json.Delim('{') {
		return e, ForeignError("it is not a JSON object")
	}
	seen := map[json.Token]bool{}
	for dec.More() {
		name, err := dec.Token()
		if err != nil {
			return e, noJSON(err)
		}
		if seen[name] {
			return e, fmt.Errorf("it has %q twice", name)
		}
		seen[name] = true
		known := true
		switch name {
		case "data":
			e.Data, err = decodeText(dec)
		case "data_base64":
			err = dec.Decode(&e.Data)
		case "key":
			e.Key, err = decodeText(dec)
		case "key_base64":
			err = dec.Decode(&e.Key)
		case "null":
			if dec.Decode(&e.Null) != nil {
				err = errors.New(`its field "null" must be true or false`)
			}
		case "event_time":
			e.EventTime, err = decodeTime(dec)
		case "type":
			err = dec.Decode(&e.Type)
		case "headers":
			e.Headers, err = decodeHeaders(dec)
		default:
			if known = more != nil; known {
				known, err = more(name)
			}
		}
		if err != nil {
			return e, noJSON(err)
		}
		if !known {
			return e, ForeignError(fmt.Sprintf("it has a field %.40q, which cannot be stored", name))
		}
	}
	if _, err := dec.Token(); err != nil {
		return e, noJSON(err)
	}
	return e, checkFields(&e, seen)
}

// checkFields checks an entry that was read from the fields in seen.
func checkFields(e *aof.Entry, seen map[json.Token]bool) error {
	const either = "it must have either data or data_base64"
	switch lacks := !seen["data"] && !seen["data_base64"]; {
	case seen["key"] && seen["key_base64"]:
		return errors.New("it has both key and key_base64")
	case e.Null && e.Data == nil:
	case lacks && (seen["type"] || seen["headers"] || seen["key"]): // many programs' JSON has these
		return ForeignError(either)
	case seen["data"] == seen["data_base64"] || e.Data == nil:
		return errors.New(either + `, or "null":true`)
	}
	return e.Check()
}

// decodeText reads a string as bytes. Only null gives nil.
func decodeText(dec *json.Decoder) ([]byte, error) {
	var text *string
	if err := dec.Decode(&text); err != nil || text == nil {
		return nil, err
	}
	return []byte(*text), nil
}

// decodeHeaders reads an object of texts, in its order. null is no headers.
func decodeHeaders(dec *json.Decoder) (headers []aof.Header, err error) {
	open, err := dec.Token()
	if err != nil || open == nil {
		return nil, err
	}
	if open != json.Delim('{') {
		return nil, errors.New(`its headers must be an object such as {"by":"Ada"}`)
	}
	for dec.More() {
		if len(headers) == aof.MaxHeaders {
			return nil, fmt.Errorf("%w: a record can have at most %d headers", aof.ErrTooLarge, aof.MaxHeaders)
		}
		key, err := dec.Token()
		if err != nil {
			return nil, err
		}
		name, _ := key.(string) // the decoder refuses another key
		var value *string
		if err := dec.Decode(&value); err != nil {
			return nil, err
		} else if value == nil {
			return nil, fmt.Errorf("its header %.40q is null instead of a string", name)
		}
		headers = append(headers, aof.Header{Name: name, Value: *value})
	}
	_, err = dec.Token()
	return headers, err
}

// ForeignError says that a line was never meant to be a record in JSON, but is perhaps the data of one.
type ForeignError string

func (e ForeignError) Error() string { return string(e) }

// noJSON is what a decoder met, in words for whoever made the line.
func noJSON(err error) error {
	var kind *json.UnmarshalTypeError
	switch {
	case errors.As(err, &kind):
		article := "a"
		if strings.HasPrefix(kind.Value, "a") || strings.HasPrefix(kind.Value, "o") {
			article = "an"
		}
		return fmt.Errorf("it has %s %s where a string is expected", article, kind.Value)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("it is truncated")
	}
	return err
}

// decodeTime reads a time as AppendRecord writes it. null is none.
func decodeTime(dec *json.Decoder) (time.Time, error) {
	var text *string
	if err := dec.Decode(&text); err != nil || text == nil {
		return time.Time{}, err
	}
	t, err := parseTime(*text)
	if err != nil {
		return t, fmt.Errorf("%.40q is not a time such as 2026-12-15T10:00:00Z", *text)
	}
	return t, nil
}

// looseTime matches the variants of RFC 3339 that databases and strftime write: a space for T, and +0000 or +00.
var looseTime = regexp.MustCompile(`^([-+\d]+)[Tt ]([\d:.,]+) ?(?:[Zz]|UTC|([-+]\d\d)(?::?(\d\d))?)$`)

// parseTime reads RFC 3339 and the variants in looseTime, also with a year that has more than four digits or is below
// 0: callers may give any. A time without a zone is refused, because the zone of its writer is not known.
func parseTime(text string) (time.Time, error) {
	t, err := time.Parse(time.RFC3339Nano, text)
	if err == nil {
		return t, nil
	}
	m := looseTime.FindStringSubmatch(text)
	if m == nil {
		return t, err
	}
	text = m[1] + "T" + m[2] + cmp.Or(m[3], "Z")
	if m[3] != "" {
		text += ":" + cmp.Or(m[4], "00")
	}
	digits, rest, _ := strings.Cut(text[1:], "-")
	year, wrong := strconv.Atoi(text[:1] + digits)
	if wrong != nil {
		return time.Time{}, err
	}
	near := 2000 + (year%400+400)%400 // whose days are the same
	t, wrong = time.Parse(time.RFC3339Nano, strconv.Itoa(near)+"-"+rest)
	if wrong != nil {
		return time.Time{}, err
	}
	return t.AddDate(year-near, 0, 0), nil
}

// BrokenText says what of a JSON text is no character, "" if all is one. A decoder would put another one in its place, without a word.
func BrokenText(b []byte) (why string) {
	if !utf8.Valid(b) {
		return "bytes that are not UTF-8"
	}
	for i := bytes.IndexByte(b, '\\'); i >= 0 && i+1 < len(b); {
		next := i + 2 // behind an escape of two characters
		if b[i+1] == 'u' && i+6 <= len(b) {
			next = i + 6
			r := escaped(b[i+2 : i+6])
			if utf16.IsSurrogate(r) {
				if next+6 > len(b) || b[next] != '\\' || b[next+1] != 'u' || utf16.DecodeRune(r, escaped(b[next+2:next+6])) == utf8.RuneError {
					return fmt.Sprintf("an unpaired surrogate, \\u%s", b[i+2:i+6])
				}
				next += 6
			}
		}
		more := bytes.IndexByte(b[next:], '\\')
		if more < 0 {
			return ""
		}
		i = next + more
	}
	return ""
}

// escaped is the number in the escape of a character; the decoder refuses one that is none.
func escaped(digits []byte) rune {
	n, err := strconv.ParseUint(string(digits), 16, 32)
	if err != nil {
		return 0
	}
	return rune(n)
}

// Labels is an entry of which only the type, headers, key and mark as null count. It is for a package that does not
// import package aof.
type Labels aof.Entry

// ParseLabels returns a checked entry without data that has a type, and headers that are given as NAME=VALUE.
func ParseLabels(typ string, headers []string) (aof.Entry, error) {
	e := aof.Entry{Type: typ}
	for _, h := range headers {
		name, value, whole := strings.Cut(h, "=")
		if !whole {
			return e, fmt.Errorf("%w: a header must be NAME=VALUE, not %.40q", aof.ErrInvalid, h)
		}
		e.Headers = append(e.Headers, aof.Header{Name: name, Value: value})
	}
	return e, e.Check()
}
