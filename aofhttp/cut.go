package aofhttp

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"strings"
	"unsafe"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// Types of bodies that hold more than one record. Any other body is one record.
const (
	typeRecords     = "application/vnd.aof.records"      // each behind its length, 4 bytes, big-endian
	typeRecordsJSON = "application/vnd.aof.records+json" // {"records":[{"data":"..."},{"data_base64":"..."}]}
	typeLines       = "application/x-ndjson"
)

// records is what a body is cut into.
type records struct {
	body    *buffer
	most    int // a batch has no more
	entries []aof.Entry
	owed    int64 // memory of types and headers that is not held yet
}

// leastRecord is what a record takes in a batch at least: its header.
const leastRecord = 16

// entryBytes is what an entry takes beside its data.
const entryBytes = int64(unsafe.Sizeof(aof.Entry{}))

// add appends a record.
func (rs *records) add(e aof.Entry) error {
	if n := len(rs.entries); n == rs.most {
		return limited(int64(rs.most), "a request can have at most %d records: split it. Nothing was appended", rs.most)
	} else if n == cap(rs.entries) {
		if err := rs.grow(max(n, 16)); err != nil {
			return err
		}
	}
	rs.entries = append(rs.entries, e)
	if e.Size() == len(e.Data) {
		return nil
	}
	// The entry has a copy of its texts, and the store makes another one. A list of headers grows by doubling.
	return rs.owe(2*int64(e.Size()-len(e.Data)) + int64(cap(e.Headers))*headerBytes + storedBytes)
}

// label gives each record the type and the headers of an entry. A short body can so become a long batch, of which
// there are at most maxBatch bytes.
func (rs *records) label(with *aof.Entry, maxBatch int64) error {
	each := int64(with.Size())
	if each == 0 {
		return nil
	}
	n := int64(len(rs.entries))
	if n*each > maxBatch {
		return limited(maxBatch, "the types and headers of %d records take %d bytes, but a batch can have at most %d: "+
			"split the request. Nothing was appended", n, n*each, maxBatch)
	}
	for i := range rs.entries {
		e := &rs.entries[i]
		if e.Type != "" || len(e.Headers) > 0 {
			return problem("invalid", "record %d has its own type or headers, so omit the type and header parameters. "+
				"Nothing was appended", i+1)
		}
		e.Type, e.Headers = with.Type, with.Headers
	}
	return rs.owe(n * (each + storedBytes))
}

// headerBytes is what a header takes beside its texts. storedBytes is what the store takes for the attributes of a
// record beside their texts, while it accepts the batch.
const (
	headerBytes = int64(unsafe.Sizeof(aof.Header{}))
	storedBytes = 48
)

// owe holds memory in steps, because all requests share one lock for that.
func (rs *records) owe(bytes int64) error {
	if rs.owed += bytes; rs.owed < leastBuffer {
		return nil
	}
	bytes, rs.owed = rs.owed, 0
	return rs.body.in.Hold(bytes)
}

// badRecord refuses a part of a body.
func badRecord(err error, format string, number int) *Problem {
	kind := "invalid"
	if errors.Is(err, aof.ErrTooLarge) {
		kind = "too-large"
	}
	return problem(kind, format+" is invalid, and nothing was appended: %v", number, err)
}

// grow makes room for more records. The entries of very short ones take many times as much as their data, so they count too.
func (rs *records) grow(more int) error {
	more = min(more, rs.most-len(rs.entries))
	if err := rs.body.in.Hold(int64(more) * entryBytes); err != nil {
		return err
	}
	rs.entries = append(make([]aof.Entry, 0, len(rs.entries)+more), rs.entries...)
	return nil
}

// cutter says how the body becomes records: by the parameter split, or else by its type.
func (c *call) cutter() (func(*records) error, error) {
	kind := c.r.Header.Get("Content-Type")
	if kind != "" {
		if parsed, _, err := mime.ParseMediaType(kind); err == nil {
			kind = parsed
		}
	}
	structured := kind == "application/cloudevents+json" || kind == "application/cloudevents-batch+json"
	for name := range c.r.Header {
		if !structured && strings.HasPrefix(name, "Ce-") {
			return nil, problem("media-type", "binary-mode CloudEvents are not supported, "+
				"because HTTP headers are not stored: use structured mode (application/cloudevents+json)")
		}
	}
	switch split := strings.ToLower(c.query.Get("split")); split {
	case "lines":
		return cutLines, nil
	case "array":
		return cutArray, nil
	case "":
	default:
		return nil, problem("invalid", "split must be lines or array, not %.40q", split)
	}
	switch kind {
	case typeLines, "application/ndjson", "application/jsonl":
		return cutLines, nil
	case typeRecords:
		return cutPrefixed, nil
	case typeRecordsJSON:
		return cutJSON, nil
	case wire.TypeItems:
		return cutItems, nil
	}
	return cutNothing, nil
}

// cutNothing makes one record of the whole body.
func cutNothing(rs *records) error {
	rs.entries = []aof.Entry{{Data: rs.body.data}}
	return nil
}

// cutLines makes a record of each line that is not empty, without its end.
func cutLines(rs *records) error {
	body := rs.body.data
	if lines := bytes.Count(body, newline) + 1; lines <= rs.most { // more may be too many, and may be empty
		if err := rs.grow(lines); err != nil {
			return err
		}
	}
	for len(body) > 0 {
		line, rest, _ := bytes.Cut(body, newline)
		body = rest
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		if err := rs.add(aof.Entry{Data: bytes.TrimSuffix(line, []byte{'\r'})}); err != nil {
			return err
		}
	}
	return nil
}

var newline = []byte{'\n'}

// cutArray makes a record of each value in an array, as it was written.
func cutArray(rs *records) error {
	body := rs.body.data
	if err := rs.body.in.Hold(int64(len(body))); err != nil { // the decoder holds the longest value twice
		return err
	}
	dec := json.NewDecoder(bytes.NewReader(body))
	if open, err := dec.Token(); err != nil || open != json.Delim('[') {
		return problem("invalid", "the body is not a JSON array; nothing was appended")
	}
	var value json.RawMessage
	for dec.More() {
		if err := dec.Decode(&value); err != nil {
			return noJSON(err, len(rs.entries)+1)
		}
		end := int(dec.InputOffset())
		if err := rs.add(aof.Entry{Data: body[end-len(value) : end]}); err != nil {
			return err
		}
	}
	if _, err := dec.Token(); err != nil {
		return noJSON(err, len(rs.entries)+1)
	}
	return behindJSON(dec)
}

func noJSON(err error, number int) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return problem("invalid", "the JSON is truncated at value %d; nothing was appended", number)
	}
	return problem("invalid", "value %d is not valid JSON, and nothing was appended: %v", number, err)
}

// behindJSON refuses what follows a whole value.
func behindJSON(dec *json.Decoder) error {
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return problem("invalid", "unexpected data after the JSON; nothing was appended")
	}
	return nil
}

// cutPrefixed cuts where the lengths say.
func cutPrefixed(rs *records) error {
	for body, at := rs.body.data, 0; at < len(body); {
		number := len(rs.entries) + 1
		if len(body)-at < 4 {
			return problem("invalid", "the body is truncated in the length prefix of record %d; nothing was appended", number)
		}
		length := int64(binary.BigEndian.Uint32(body[at:]))
		if at += 4; length > int64(len(body)-at) {
			return problem("invalid", "record %d (length prefix at byte %d) declares %d bytes, but only %d remain; "+
				"nothing was appended", number, at-4, length, len(body)-at)
		}
		if err := rs.add(aof.Entry{Data: body[at : at+int(length)]}); err != nil {
			return err
		}
		at += int(length)
	}
	return nil
}

// cutJSON reads records with times of their own, or with any bytes.
func cutJSON(rs *records) error {
	body := rs.body.data
	if err := rs.body.in.Hold(2 * int64(len(body))); err != nil { // the records are copies, and so is the decoder's buffer
		return err
	}
	if why := wire.BrokenText(body); why != "" {
		return problem("invalid", "the JSON contains %s; send such data as data_base64. Nothing was appended", why)
	}
	dec := json.NewDecoder(bytes.NewReader(body))
	for _, want := range []json.Token{json.Delim('{'), "records", json.Delim('[')} {
		if got, err := dec.Token(); err != nil || got != want {
			return problem("invalid", `the body is not {"records":[{"data":"..."},...]}; nothing was appended`)
		}
	}
	for dec.More() {
		e, err := wire.DecodeRecord(dec, nil)
		if err != nil {
			return badRecord(err, "record %d", len(rs.entries)+1)
		}
		if err := rs.add(e); err != nil {
			return err
		}
	}
	for _, want := range []json.Token{json.Delim(']'), json.Delim('}')} {
		if got, err := dec.Token(); err != nil || got != want {
			return problem("invalid", `unexpected data after the records array; nothing was appended`)
		}
	}
	return behindJSON(dec)
}
