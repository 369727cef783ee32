package wire

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/aof2/aof"
)

// PathName is the name of a stream as it stands in a path: percent-encoded, or "~" and the unpadded base64url of its bytes if it does not
// travel.
func PathName(name string) string {
	if !Travels(name) {
		return "~" + base64.RawURLEncoding.EncodeToString([]byte(name))
	}
	return url.PathEscape(name)
}

// Travels reports whether a name arrives as it was sent when it is percent-encoded. Proxies, browsers and routers change the others.
func Travels(name string) bool {
	return name != "." && name != ".." && !strings.HasPrefix(name, "~") &&
		!strings.ContainsFunc(name, func(r rune) bool { return r == '/' || r == '\\' || r == '%' || unicode.IsControl(r) })
}

// CheckName says why no stream can have that name, or returns "".
func CheckName(name string) (why string) {
	switch {
	case name == "":
		return "the name of the stream is empty"
	case len(name) > aof.MaxStreamName:
		return fmt.Sprintf("the name of the stream has %d bytes, more than %d", len(name), aof.MaxStreamName)
	case !utf8.ValidString(name):
		return fmt.Sprintf("the name %q is not valid UTF-8", name)
	case strings.IndexByte(name, 0) >= 0:
		return fmt.Sprintf("the name %q contains NUL", name)
	}
	return ""
}

// WhyReserved explains the refusal to change a stream for which aof.IsReservedStream is true.
func WhyReserved(name string) string {
	return "stream " + name + " is reserved for the server's own state, such as the cursors of its senders. " +
		"If that state is lost, records can arrive a second time"
}
