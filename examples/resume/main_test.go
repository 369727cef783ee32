package main

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/aof2/aof"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// inEmptyDirectory moves the test to a new directory, and redirects standard output to the file "printed" in it.
func inEmptyDirectory(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	printed, err := os.Create("printed")
	must(t, err)
	stdout := os.Stdout
	os.Stdout = printed
	t.Cleanup(func() {
		os.Stdout = stdout
		must(t, printed.Close())
	})
}

func TestTheManualShowsTheWholeProgramAndTheOutputOfTwoRuns(t *testing.T) {
	page, err := os.ReadFile("../../docs/go/reading.md")
	must(t, err)
	source, err := os.ReadFile("main.go")
	must(t, err)
	_, program, _ := strings.Cut(string(source), "\n") // without the package comment
	if !strings.Contains(string(page), "```go\n"+program+"```") {
		t.Error("docs/go/reading.md does not show all of main.go")
	}

	inEmptyDirectory(t)
	must(t, run(t.Context()))
	must(t, run(t.Context()))
	printed, err := os.ReadFile("printed")
	must(t, err)
	if !strings.Contains(string(page), "```text\n"+string(printed)+"```") {
		t.Errorf("docs/go/reading.md does not show this output:\n%s", printed)
	}
}

func TestTheCursorOfAReplacedStoreIsRefused(t *testing.T) {
	inEmptyDirectory(t)
	must(t, run(t.Context()))
	must(t, os.RemoveAll("data"))
	if err := run(t.Context()); !errors.Is(err, aof.ErrDiverged) {
		t.Errorf("the second run returned %v, want ErrDiverged", err)
	}
}

func TestAFirstRunReportsTrimmedRecords(t *testing.T) {
	inEmptyDirectory(t)
	store, err := aof.Open(t.Context(), "data", nil)
	must(t, err)
	orders, err := store.OpenStream(t.Context(), "orders", nil)
	must(t, err)
	_, err = orders.Append(t.Context(), []byte("never read"))
	must(t, errors.Join(err, orders.TrimBefore(t.Context(), 2), store.Close()))
	if err := run(t.Context()); !errors.Is(err, aof.ErrTrimmed) {
		t.Errorf("the first run returned %v, want ErrTrimmed", err)
	}
}
