package human

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Name writes a name so that it cannot be mistaken for anything else on a
// line: letters, digits and harmless signs as they are, all else quoted.
func Name(name string) string {
	if name == "" || !utf8.ValidString(name) || name[0] == '-' {
		return strconv.Quote(name)
	}
	for _, r := range name {
		if !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-/:@+", r) {
			return strconv.Quote(name)
		}
	}
	return name
}

// ShellWords writes a command line so that a shell reads it back.
func ShellWords(args []string) string {
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = arg
		if Visible(arg) != arg { // control characters must reach neither the terminal nor the log
			words[i] = "$'" + Visible(strings.NewReplacer(`\`, `\\`, "'", `\'`).Replace(arg)) + "'"
		} else if arg == "" || strings.ContainsFunc(arg, func(r rune) bool {
			return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-/:@+=,%", r)
		}) {
			words[i] = "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}

// Command returns a command line of aof that a shell reads back. The flags are not quoted. They follow the names,
// unless a name could be taken for a flag: then the names come last, after "--".
func Command(command string, names []string, flags ...string) string {
	words := append([]string{ShellWords(names)}, flags...)
	if slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "-") }) {
		words = append(words[1:], "--", words[0])
	}
	return "aof " + command + " " + strings.Join(words, " ")
}

// Visible makes a text safe for one line of a terminal or a log. It writes the bytes of control characters, marks of
// direction, line separators and invalid UTF-8 as \xNN.
func Visible(text string) string {
	if !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' }) {
		return text
	}
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if r == utf8.RuneError && size == 1 || unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			for _, c := range []byte(text[:size]) {
				fmt.Fprintf(&b, `\x%02x`, c)
			}
		} else {
			b.WriteString(text[:size])
		}
		text = text[size:]
	}
	return b.String()
}

// Suggest offers the candidate closest to word in the given form, or the
// fallback when none is close.
func Suggest(form, word string, candidates []string, fallback string) string {
	if len(word) > 40 {
		return fallback // to measure how far long ones are from each other takes seconds
	}
	best, bestDistance := "", 1+max(1, len(word)/3)
	for _, c := range candidates {
		d := distance(word, c)
		if len(word) >= 2 && strings.HasPrefix(c, word) {
			d = 1
		}
		if d < bestDistance {
			best, bestDistance = c, d
		}
	}
	if best == "" {
		return fallback
	}
	return "did you mean " + fmt.Sprintf(form, best) + "? " + fallback
}

// distance counts the letters to insert, delete, replace or swap with their
// neighbour to get from a to b.
func distance(a, b string) int {
	before, previous := make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range previous {
		previous[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row := make([]int, len(b)+1)
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(row[j-1]+1, previous[j]+1, previous[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, previous = previous, row
	}
	return previous[len(b)]
}

// IsAre writes a count with its noun and verb: "1 record is", "2 records are".
func IsAre(n uint64, noun string) string {
	if n == 1 {
		return "1 " + noun + " is"
	}
	return Plural(n, noun) + " are"
}
