package aofcmd

import (
	"io"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/human"
)

// checkName says what is wrong with a stream name, before a store is touched.
func checkName(name string) error {
	const rule = "a stream name is 1 to 255 bytes of UTF-8 without NUL"
	switch {
	case name == "":
		return usagef(rule, "the stream name is empty")
	case len(name) > aof.MaxStreamName:
		return usagef(rule, "the stream name has %d bytes, more than %d", len(name), aof.MaxStreamName)
	case !utf8.ValidString(name):
		return usagef(rule, "the stream name %s is not valid UTF-8", strconv.Quote(name))
	case strings.ContainsRune(name, 0):
		return usagef(rule, "the stream name %s contains NUL", strconv.Quote(name))
	}
	return nil
}

// The forms of package human, which the demo has too.
func sizeText(n int64) string             { return human.Size(n) }
func quoteName(name string) string        { return human.Name(name) }
func isAre(n uint64, noun string) string  { return human.IsAre(n, noun) }
func seqRange(first, last aof.Seq) string { return human.Seqs(uint64(first), uint64(last)) }
func sizeCell(n int64) string             { return human.SizeCell(n) }
func secondsText(d time.Duration) string  { return human.Seconds(d) }
func table(w io.Writer, rows ...string)   { human.Table(w, rows...) }

// sentence is a text with a capital letter.
func sentence(text string) string {
	first, size := utf8.DecodeRuneInString(text)
	return string(unicode.ToUpper(first)) + text[size:]
}

// sentences makes sentences of clauses with semicolons between them. Quoted names, and paths at the beginning of a clause, stay as they are.
func sentences(text string) string {
	var b strings.Builder
	quoted := false
	for i := 0; i < len(text); i++ {
		if text[i] == '"' && (i == 0 || text[i-1] != '\\') {
			quoted = !quoted
		}
		if quoted || !strings.HasPrefix(text[i:], "; ") {
			b.WriteByte(text[i])
			continue
		}
		i++
		b.WriteString(". ")
		word, _, _ := strings.Cut(text[i+1:], " ")
		if word != "" && !strings.ContainsFunc(word, func(r rune) bool { return r < 'a' || r > 'z' }) {
			i++
			b.WriteByte(text[i] - 'a' + 'A')
		}
	}
	return b.String()
}

// plural is that of package human.
func plural[N int | int64 | uint64](n N, one string, many ...string) string {
	return human.Plural(n, one, many...)
}

// cell is a word in a table, or what stands for none.
func cell(word string) string {
	if word == "" {
		return "-"
	}
	return word
}

// commandFor returns a command to suggest for one stream or URL, quoted for a shell.
func commandFor(command, name string, flags ...string) string {
	return human.Command(command, []string{name}, flags...)
}
