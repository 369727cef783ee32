package wire

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/state"
)

// KeyHeader carries an idempotency key, as it is or as a quoted string.
const KeyHeader = "Idempotency-Key"

// ParseKey reads the value of KeyHeader.
func ParseKey(value string) (key string, err error) {
	if key = value; strings.HasPrefix(value, `"`) {
		// Unquote would turn all invalid bytes into one character, and so different keys into one.
		if key, err = strconv.Unquote(value); err != nil || !utf8.ValidString(value) {
			return "", fmt.Errorf("%w: the %s begins with a quote, and is not a quoted string", aof.ErrInvalid, KeyHeader)
		}
	}
	if key == "" {
		return "", fmt.Errorf("%w: the %s is empty", aof.ErrInvalid, KeyHeader)
	}
	return key, nil
}

// RequestParam numbers a request. It is a parameter and not a header, so that a server which does not know it refuses
// the request.
const RequestParam = "request"

// FormatRequest returns the value of RequestParam.
func FormatRequest(client string, number, lowest uint64) string {
	return client + "." + strconv.FormatUint(number, 10) + "." + strconv.FormatUint(lowest, 10)
}

// ParseRequest reads the value of RequestParam.
func ParseRequest(value string) (o state.Origin, err error) {
	client, rest, _ := strings.Cut(value, ".")
	number, lowest, _ := strings.Cut(rest, ".")
	o.Client = client
	if o.Number, err = strconv.ParseUint(number, 10, 64); err == nil {
		o.Lowest, err = strconv.ParseUint(lowest, 10, 64)
	}
	if err != nil || len(client) < 16 || len(client) > 64 || o.Lowest == 0 || o.Lowest > o.Number {
		return state.Origin{}, fmt.Errorf("%w: %s must be CLIENT.NUMBER.LOWEST, with a random id of 16 to 64 "+
			"characters and 1 <= LOWEST <= NUMBER, not %.100q", aof.ErrInvalid, RequestParam, value)
	}
	return o, nil
}

// Lookup is the body of POST /v1/receipts.
type Lookup struct {
	Request []byte `json:"request_base64"`
}
