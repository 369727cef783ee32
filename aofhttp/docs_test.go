package aofhttp_test

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
)

func page(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile("../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// The program that the page shows is the one that runs as an example.
func TestThePageShowsTheExampleAsItIs(t *testing.T) {
	_, shown, _ := strings.Cut(page(t, "server/handler.md"), "```go\n")
	shown, _, found := strings.Cut(shown, "```\n")
	example, err := os.ReadFile("example_test.go")
	if err != nil || !found || !strings.Contains(string(example), shown) {
		t.Errorf("the page shows another program, %v:\n%s", err, shown)
	}
}

// What a service should answer stands in docs/go/blocking.md, and this package is such a service.
func TestErrorsHaveTheStatusThatThePageSays(t *testing.T) {
	errs := map[string]error{
		"ErrUnsettled": aof.ErrUnsettled, "ErrWouldBlock": aof.ErrWouldBlock, "ErrFull": aof.ErrFull, "ErrClosed": aof.ErrClosed, "ErrLocked": aof.ErrLocked,
		"ErrStale": aof.ErrStale, "ErrUnavailable": aof.ErrUnavailable, "ErrFenced": aof.ErrFenced, "ErrNotLocal": aof.ErrNotLocal, "ErrReadOnly": aof.ErrReadOnly,
		"ErrMismatch": aof.ErrMismatch, "ErrDiverged": aof.ErrDiverged, "ErrTrimmed": aof.ErrTrimmed, "ErrNotFound": aof.ErrNotFound, "ErrExists": aof.ErrExists,
		"ErrInvalid": aof.ErrInvalid, "ErrTooLarge": aof.ErrTooLarge, "ErrCorrupt": aof.ErrCorrupt, "ErrVersion": aof.ErrVersion,
		"ErrKeyReused": aof.ErrKeyReused, "ErrTooMany": aof.ErrTooMany, "ErrReplaced": aof.ErrReplaced,
	}
	rows := regexp.MustCompile("(?m)^\\| `(Err[A-Za-z]+)` \\| (\\d+) \\| `[A-Z_]+` \\| (yes|no) \\|").FindAllStringSubmatch(page(t, "go/blocking.md"), -1)
	if len(rows) != len(errs) {
		t.Errorf("the page has %d errors, and %d are known here", len(rows), len(errs))
	}
	for _, row := range rows {
		p := aofhttp.ProblemOf(errs[row[1]])
		if strconv.Itoa(p.Status) != row[2] || p.Retry != (row[3] == "yes") || p.Retry != aof.Retryable(errs[row[1]]) {
			t.Errorf("%s is answered with %d and retry %v, and the page says %s and %s", row[1], p.Status, p.Retry, row[2], row[3])
		}
	}
}

func TestThePageHasEveryRouteWithItsParameters(t *testing.T) {
	text := page(t, "reference/http.md")
	routes := aofhttp.Routes()
	for _, r := range routes {
		line := regexp.MustCompile("(?m)^\\| `" + regexp.QuoteMeta(r.Method+" "+r.Path) + "[?`].*$").FindString(text)
		if line == "" {
			t.Errorf("docs/reference/http.md has no row for %s %s", r.Method, r.Path)
			continue
		}
		right := "none"
		if r.Right != 0 {
			right = r.Right.String()
		}
		if !regexp.MustCompile("` \\| " + right + " \\|").MatchString(line) {
			t.Errorf("%s %s needs %s: %s", r.Method, r.Path, right, line)
		}
		for _, name := range r.Params {
			if !regexp.MustCompile("\\b" + name + "=").MatchString(text) {
				t.Errorf("docs/reference/http.md does not say what %s of %s is", name, r.Path)
			}
		}
	}
	for _, m := range regexp.MustCompile("(?m)^\\| `([A-Z]+) (/[^?`]*)").FindAllStringSubmatch(text, -1) {
		if !slices.ContainsFunc(routes, func(r aofhttp.Route) bool { return r.Method == m[1] && r.Path == m[2] }) {
			t.Errorf("docs/reference/http.md has a route that does not exist: %s %s", m[1], m[2])
		}
	}
}
