package settings

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/aof2/aof/internal/human"
)

// Mistake is a value, a key or a file that the user has to correct.
type Mistake struct {
	Text   string
	Advice string
}

func (m *Mistake) Error() string { return m.Text }

const seeHelp = "`aof config --help` lists the settings and their value formats"

func mistake(advice, format string, args ...any) error {
	return &Mistake{Text: fmt.Sprintf(format, args...), Advice: advice}
}

// FileError says that the file of settings cannot be read.
type FileError struct {
	Path    string
	Missing bool // --config or FileVariable names a file that does not exist.
	Err     error
}

func (e *FileError) Error() string { return e.Err.Error() }
func (e *FileError) Unwrap() error { return e.Err }

// People paste keys into two parts of a URL: before the host, and into the query.
var (
	userInfo = regexp.MustCompile(`://[^/\s"]*@`)
	query    = regexp.MustCompile(`(/[^\s"?]*\?)[^\s"]+`)
)

// WithoutSecrets blanks the parts of each URL in a text that may hold a key.
func WithoutSecrets(text string) string {
	return query.ReplaceAllString(userInfo.ReplaceAllString(text, "://...@"), "${1}...")
}

// WithKeys translates the text of an error of aof.Options.Effective. Names of fields become keys, and sizes get units.
func WithKeys(text string) string {
	text = strings.TrimPrefix(text, "invalid: ")
	// The name of one field can begin with the name of another, so the longest goes first.
	byLength := slices.SortedFunc(slices.Values(All), func(a, b *Setting) int { return len(b.field) - len(a.field) })
	for _, s := range byLength {
		if !s.OfServer {
			text = strings.ReplaceAll(text, s.field, s.Key)
		}
	}
	return numberOfBytes.ReplaceAllStringFunc(text, withUnit)
}

// numberOfBytes finds a size in an error of aof.Options.Effective.
var numberOfBytes = regexp.MustCompile(`\b\d{4,}\b( bytes)?`)

// withUnit writes a size as a setting has it, if that is short. Otherwise it writes the bytes and a rounded size.
func withUnit(bytes string) string {
	n, err := strconv.ParseInt(strings.TrimSuffix(bytes, " bytes"), 10, 64)
	if err != nil {
		return bytes
	}
	if short := human.ExactSize(n); len(short) <= len("1023MiB") {
		return short
	}
	return fmt.Sprintf("%d bytes (%s)", n, human.Size(n))
}
