package rules

import (
	"go/ast"
	"testing"
)

// A Stream exists only through its Store: one is made where a stream is created and where its handle is first asked for,
// and nowhere else, tests and other packages included.
func TestStreamsComeFromAStoreOnly(t *testing.T) {
	makers := map[string]int{"add": 0, "handle": 0}
	for _, s := range repository(t).sources {
		for _, d := range s.ast.Decls {
			name := ""
			if f, ok := d.(*ast.FuncDecl); ok && (s.path == "store.go" || s.path == "create.go") {
				name = f.Name.Name
			}
			ast.Inspect(d, func(n ast.Node) bool {
				if !makesStream(n, s.dir()) {
					return true
				}
				if _, allowed := makers[name]; !allowed {
					t.Errorf("%s makes a Stream: ask a Store for it", s.path)
				}
				makers[name]++
				return true
			})
		}
	}
	for name, n := range makers {
		if n != 1 {
			t.Errorf("%s makes %d Streams: has it changed its name?", name, n)
		}
	}
}

// makesStream reports whether a node of a package is a Stream of its own: a literal, a new one, or a variable that is one
// and not a pointer to one.
func makesStream(n ast.Node, dir string) bool {
	switch n := n.(type) {
	case *ast.CompositeLit:
		return isStream(n.Type, dir)
	case *ast.CallExpr:
		f, ok := n.Fun.(*ast.Ident)
		return ok && f.Name == "new" && len(n.Args) == 1 && isStream(n.Args[0], dir)
	case *ast.ValueSpec:
		return isStream(n.Type, dir)
	}
	return false
}

// isStream reports whether an expression in a package is the root package's type.
func isStream(e ast.Expr, dir string) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return dir == "" && e.Name == "Stream"
	case *ast.SelectorExpr:
		x, ok := e.X.(*ast.Ident)
		return ok && x.Name == "aof" && e.Sel.Name == "Stream"
	}
	return false
}
