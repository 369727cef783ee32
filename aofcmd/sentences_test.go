package aofcmd

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// An error says what happened in one line and what to do in the next, in sentences that can be read once: none is a chain of clauses. This looks
// at all texts in calls of usagef and in what and do, wherever these are set.
func TestErrorsAreNoChainsOfClauses(t *testing.T) {
	t.Parallel()
	files, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	set, texts := token.NewFileSet(), 0
	check := func(n ast.Node) {
		ast.Inspect(n, func(n ast.Node) bool {
			literal, is := n.(*ast.BasicLit)
			if !is || literal.Kind != token.STRING {
				return true
			}
			texts++
			if text, err := strconv.Unquote(literal.Value); err != nil || strings.Contains(text, "; ") {
				t.Errorf("%s: %s; %v", set.Position(literal.Pos()), literal.Value, err)
			}
			return true
		})
	}
	said := []string{"what", "do"}
	for _, f := range files {
		if strings.HasPrefix(f.Name(), "demo") || strings.HasPrefix(f.Name(), "top") { // which speak otherwise
			continue
		}
		if !strings.HasSuffix(f.Name(), ".go") || strings.HasSuffix(f.Name(), "_test.go") {
			continue
		}
		parsed, err := parser.ParseFile(set, f.Name(), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(parsed, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				if f, is := n.Fun.(*ast.Ident); is && f.Name == "usagef" {
					check(n)
				}
			case *ast.KeyValueExpr:
				if key, is := n.Key.(*ast.Ident); is && slices.Contains(said, key.Name) {
					check(n.Value)
				}
			case *ast.AssignStmt:
				for i, to := range n.Lhs {
					if f, is := to.(*ast.SelectorExpr); is && slices.Contains(said, f.Sel.Name) && i < len(n.Rhs) {
						check(n.Rhs[i])
					}
				}
			}
			return true
		})
	}
	for _, c := range causes {
		if texts++; strings.Contains(c.do, "; ") {
			t.Error(c.do)
		}
	}
	if texts < 300 {
		t.Errorf("only %d texts were found", texts)
	}
}
