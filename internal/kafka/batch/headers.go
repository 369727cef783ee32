package batch

import (
	"encoding/base64"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/memory"
)

const (
	// typeHeader is the first Kafka header of a record that has a Type.
	typeHeader = "aof-type"
	// wholeHeader holds a list of Kafka headers that breaks aof's rules, because it has binary, null or repeated ones.
	// Its value is the list as in a record batch, in base64. Being an ordinary header, it survives export and import.
	wholeHeader = "aof-kafka-headers"
)

// eachHeader calls do for each header of a list, and reports whether the list is well-formed.
func eachHeader(list []byte, do func(name, value []byte)) bool {
	r := kbin.Reader{Src: list}
	n := r.VarintArrayLen()
	for range n {
		name, value := r.VarintBytes(), r.VarintBytes()
		if name == nil || !r.Ok() {
			return false
		}
		do(name, value)
	}
	return n >= 0 && r.Ok() && len(r.Src) == 0
}

// decodeHeaders gives an entry the headers of a list.
func decodeHeaders(e *aof.Entry, list []byte, account memory.Account) error {
	if len(list) == 1 && list[0] == 0 {
		return nil
	}
	count, plain := 0, true
	if !eachHeader(list, func(name, value []byte) {
		count, plain = count+1, plain && value != nil && string(name) != wholeHeader
	}) {
		return errMalformed
	}
	if err := account.Hold(int64(3*len(list) + 32*min(count, aof.MaxHeaders))); err != nil {
		return err
	}
	if plain && count <= aof.MaxHeaders {
		labels := aof.Entry{Headers: make([]aof.Header, 0, count)}
		eachHeader(list, func(name, value []byte) {
			if len(labels.Headers) == 0 && labels.Type == "" && len(value) > 0 && string(name) == typeHeader {
				labels.Type = string(value)
			} else {
				labels.Headers = append(labels.Headers, aof.Header{Name: string(name), Value: string(value)})
			}
		})
		if labels.Check() == nil {
			e.Type, e.Headers = labels.Type, labels.Headers
			return nil
		}
	}
	if len(wholeHeader)+base64.StdEncoding.EncodedLen(len(list)) > aof.MaxHeaderBytes {
		return refusef(kerr.MessageTooLarge, "its headers have %d bytes; the limit is 32 KiB, or 24 KiB if any header is "+
			"binary, null or repeated", len(list))
	}
	e.Headers = []aof.Header{{Name: wholeHeader, Value: base64.StdEncoding.EncodeToString(list)}}
	return nil
}

// appendHeaders appends the list of a record's Kafka headers.
func appendHeaders(dst []byte, rec *aof.Record) []byte {
	var whole []byte
	count := len(rec.Headers)
	at := slices.IndexFunc(rec.Headers, func(h aof.Header) bool { return h.Name == wholeHeader })
	if at >= 0 { // other writers can use the name too, so the value may be anything
		list, err := base64.StdEncoding.DecodeString(rec.Headers[at].Value)
		if n := 0; err == nil && eachHeader(list, func(_, _ []byte) { n++ }) {
			_, skip := kbin.Varint(list)
			whole, count = list[skip:], count-1+n
		} else {
			at = -1
		}
	}
	if rec.Type == "" {
		dst = kbin.AppendVarint(dst, int32(count))
	} else {
		dst = kbin.AppendVarintString(kbin.AppendVarintString(kbin.AppendVarint(dst, int32(count+1)), typeHeader), rec.Type)
	}
	for i, h := range rec.Headers {
		if i == at {
			dst = append(dst, whole...)
		} else {
			dst = kbin.AppendVarintString(kbin.AppendVarintString(dst, h.Name), h.Value)
		}
	}
	return dst
}
