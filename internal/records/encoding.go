package records

import "bytes"

// ByteOrderMark is the mark with which some editors begin a text in UTF-8.
const ByteOrderMark = "\xef\xbb\xbf"

// IsUTF16 reports whether a text begins with a byte-order mark of UTF-16.
func IsUTF16(text []byte) bool {
	return bytes.HasPrefix(text, []byte("\xff\xfe")) || bytes.HasPrefix(text, []byte("\xfe\xff"))
}

// Warning looks at the first bytes of an input of the kind Text. If its records will not be the lines that an editor
// shows, Warning says why and how to get these. The name of the input goes before that text. Otherwise it returns "".
func Warning(begin []byte) string {
	has := func(offset int, magic string) bool {
		return bytes.HasPrefix(begin[min(offset, len(begin)):], []byte(magic))
	}
	compressed := func(kind, tool string) string {
		return "appears to be " + kind + ", and its bytes are appended unchanged. " +
			"To append its lines, pipe it through `" + tool + "`"
	}
	switch {
	case IsUTF16(begin):
		return "appears to be UTF-16, so its records are split in the middle of characters. " +
			"To append its lines, pipe it through `iconv -f UTF-16 -t UTF-8`"
	case has(0, ByteOrderMark):
		return "begins with a byte-order mark, which is now part of the first record. " +
			"To remove it, pipe the input through `tail -c +4`"
	case has(0, "\x1f\x8b\x08"):
		return compressed("gzip", "zcat")
	case has(0, "\x28\xb5\x2f\xfd"):
		return compressed("zstd", "zstdcat")
	case has(0, "\xfd7zXZ\x00"):
		return compressed("xz", "xzcat")
	case has(0, "BZh") && has(4, "1AY&SY"):
		return compressed("bzip2", "bzcat")
	}
	return ""
}
