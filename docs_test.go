package aof_test

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/test/kit"
)

// exportedErrors returns the sentinels and the error types that the package declares.
func exportedErrors(t *testing.T) (sentinels, types []string) {
	t.Helper()
	var decls []ast.Decl
	for _, name := range []string{"errors.go", "commit_conditions.go"} {
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		decls = append(decls, f.Decls...)
	}
	for _, d := range decls {
		g, ok := d.(*ast.GenDecl)
		if !ok {
			continue
		}
		for _, spec := range g.Specs {
			switch spec := spec.(type) {
			case *ast.ValueSpec:
				for _, n := range spec.Names {
					if g.Tok == token.VAR && n.IsExported() {
						sentinels = append(sentinels, n.Name)
					}
				}
			case *ast.TypeSpec:
				if spec.Name.IsExported() && strings.HasSuffix(spec.Name.Name, "Error") {
					types = append(types, spec.Name.Name)
				}
			}
		}
	}
	return sentinels, types
}

func TestDocsListEveryError(t *testing.T) {
	page, err := os.ReadFile("docs/reference/errors.md")
	if err != nil {
		t.Fatal(err)
	}
	var listed []string
	for _, m := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\|(.*)\\|$").FindAllStringSubmatch(string(page), -1) {
		listed = append(listed, m[1])
		for cell := range strings.SplitSeq(m[2], "|") {
			if strings.TrimSpace(cell) == "" {
				t.Errorf("docs/reference/errors.md leaves something out about %s", m[1])
			}
		}
	}
	sentinels, types := exportedErrors(t)
	want := slices.Concat(sentinels, types)
	if len(sentinels) < 10 || len(types) < 5 {
		t.Fatalf("errors.go was not understood: %v", want)
	}
	slices.Sort(want)
	slices.Sort(listed)
	if !slices.Equal(listed, want) {
		t.Errorf("docs/reference/errors.md lists\n%v\nerrors.go declares\n%v", listed, want)
	}
}

// Each sentinel is a thing of its own, and each type matches its own only.
func TestErrorsAreTellableApart(t *testing.T) {
	names, types := exportedErrors(t)
	if len(names) != len(kit.Sentinels) {
		t.Errorf("errors.go has %d sentinels, this test knows %d", len(names), len(kit.Sentinels))
	}
	for _, name := range types {
		if !slices.ContainsFunc(kit.SomeErrors, func(e kit.SomeError) bool { return fmt.Sprintf("%T", e.Err) == "*aof."+name }) {
			t.Errorf("this test has no %s", name)
		}
	}
	for _, c := range kit.SomeErrors {
		for _, s := range kit.Sentinels {
			if got := errors.Is(fmt.Errorf("wrapped: %w", c.Err), s); got != (s == c.Want || s == c.Also) {
				t.Errorf("%v is %v: %v", c.Err, s, got)
			}
		}
		if !strings.Contains(c.Err.Error(), c.Text) {
			t.Errorf("%q does not say %q", c.Err, c.Text)
		}
	}
	if made := (&aof.WouldBlockError{Kind: aof.BlockTail}); !kit.IsClosed(made.Ready()) {
		t.Error("whoever waits for an error that no store has made waits for ever")
	}
	for k, want := range map[aof.BlockKind]string{
		aof.BlockRollover: "rollover", aof.BlockFlush: "flush", aof.BlockHydration: "hydration", aof.BlockTail: "tail", 0: "unknown",
	} {
		if k.String() != want {
			t.Errorf("kind %d is called %q", k, k)
		}
	}
}

// The page of events lists every kind there is, and says something in each column.
func TestDocsListEveryEvent(t *testing.T) {
	page, err := os.ReadFile("docs/reference/events.md")
	if err != nil {
		t.Fatal(err)
	}
	var listed []string
	for _, m := range regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\|(.*)\\|$").FindAllStringSubmatch(string(page), -1) {
		listed = append(listed, m[1])
		cells := strings.Split(m[2], "|")
		if len(cells) != 3 || slices.ContainsFunc(cells, func(c string) bool { return strings.TrimSpace(c) == "" }) {
			t.Errorf("docs/reference/events.md leaves something out about %s", m[1])
		}
	}
	if want := eventKinds(t); !slices.Equal(listed, want) {
		t.Errorf("docs/reference/events.md lists\n%v\ninfo.go declares\n%v", listed, want)
	}
}

// eventKinds are the values of the constants of type EventKind, in their order.
func eventKinds(t *testing.T) (kinds []string) {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), "info.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(f, func(n ast.Node) bool {
		spec, ok := n.(*ast.ValueSpec)
		if !ok {
			return true
		}
		if typ, ok := spec.Type.(*ast.Ident); ok && typ.Name == "EventKind" {
			value, err := strconv.Unquote(spec.Values[0].(*ast.BasicLit).Value)
			if err != nil {
				t.Fatal(err)
			}
			kinds = append(kinds, value)
		}
		return true
	})
	if len(kinds) < 5 {
		t.Fatalf("info.go was not understood: %v", kinds)
	}
	return kinds
}

var goExcerpt = regexp.MustCompile("(?ms)^```go\n(.*?)^```$")

// bare is a piece of code without what stands at the ends of its lines.
func bare(code string) string {
	var lines []string
	for line := range strings.Lines(code) {
		lines = append(lines, strings.TrimSpace(line))
	}
	return strings.Trim(strings.Join(lines, "\n"), "\n")
}

// exampleSources returns the code of all examples that the Go guide may quote, without indentation.
func exampleSources(t *testing.T) string {
	t.Helper()
	var code strings.Builder
	for _, pattern := range []string{
		"example_*_test.go", "aofclient/example*_test.go", "aofcmd/example_test.go", "object/location/example_test.go",
		"examples/bank/bank.go", "examples/resume/main.go",
	} {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			t.Fatalf("no example matches %s: %v", pattern, err)
		}
		for _, name := range files {
			b, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			code.WriteString(bare(string(b)) + "\n")
		}
	}
	return code.String()
}

// Every Go block in the Go guide is a line-by-line excerpt of a tested example.
func TestThePagesShowTheExamplesAsTheyAre(t *testing.T) {
	code := exampleSources(t)
	pages, err := filepath.Glob("docs/go/*.md")
	if err != nil || len(pages) < 8 {
		t.Fatalf("the Go guide has the pages %v: %v", pages, err)
	}
	for _, page := range pages {
		b, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		shown := goExcerpt.FindAllStringSubmatch(string(b), -1)
		if len(shown) < 2 || len(shown) != strings.Count(string(b), "```go") {
			t.Errorf("%s shows %d examples; it was not understood", page, len(shown))
		}
		for _, m := range shown {
			if !strings.Contains(code, bare(m[1])+"\n") {
				t.Errorf("%s shows code that no example has:\n%s", page, m[1])
			}
		}
	}
}
