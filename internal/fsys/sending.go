package fsys

import "strings"

// A store has two files for each server that it sends to: see package unsent. The name of each is one of these
// prefixes, and a key of KeyDigits hexadecimal digits.
const (
	SendPrefix = "send-"
	SentPrefix = "sent-"
	KeyDigits  = 16
)

// OfSending reports whether a name is that of such a file, of its temporary file or of its lock. Processes without the
// lock of the store change these files, so no budget counts them.
func OfSending(name string) bool {
	name = strings.TrimSuffix(strings.TrimSuffix(name, ".tmp"), LockSuffix)
	return KeyIn(name, SendPrefix) != "" || KeyIn(name, SentPrefix) != ""
}

// KeyIn returns the key in a name with that prefix, or "" if it is another name.
func KeyIn(name, prefix string) string {
	key, is := strings.CutPrefix(name, prefix)
	if !is || len(key) != KeyDigits || strings.Trim(key, "0123456789abcdef") != "" {
		return ""
	}
	return key
}
