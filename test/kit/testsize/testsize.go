// Package testsize says how much tests do. They run small unless AOF_TESTS is "whole", the size of make check,
// or "long", for hours.
package testsize

import (
	"errors"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// Variable is the variable of the environment that names the size.
const Variable = "AOF_TESTS"

// Notes is the variable of the environment that names a file. Each test that asks for the size adds its name to that, so that .ci/run need not run the
// others a second time.
const Notes = "AOF_TESTS_SIZED"

// Size is how much a run of the tests does.
type Size int

// The sizes. A small run shows that each promise holds; a whole one looks into every corner.
const (
	Small Size = iota
	Whole
	Long
)

// Of is the size of this run. A test fails when the variable names none.
func Of(tb testing.TB) Size {
	tb.Helper()
	name := os.Getenv(Variable)
	size := slices.Index([]string{"", "whole", "long"}, name)
	if size < 0 {
		tb.Fatalf("%s is %q; it is whole, long or not set", Variable, name)
	}
	if path := os.Getenv(Notes); path != "" {
		if err := note(path, tb.Name()); err != nil {
			tb.Fatal(err)
		}
	}
	return Size(size)
}

func note(path, test string) error {
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	test, _, _ = strings.Cut(test, "/")
	_, err = f.WriteString(test + "\n")
	return errors.Join(err, f.Close())
}

// Pick is the value for the size of this run. A long run takes the whole one unless it has its own.
func Pick[T any](tb testing.TB, small, whole T, long ...T) T {
	tb.Helper()
	switch size := Of(tb); {
	case size == Small:
		return small
	case size == Long && len(long) > 0:
		return long[0]
	}
	return whole
}

// NeedWhole skips what has no small size. The reason says why.
func NeedWhole(tb testing.TB, reason string) {
	tb.Helper()
	if Of(tb) == Small {
		tb.Skipf("%s: runs with %s=whole", reason, Variable)
	}
}

// Race reports whether the race detector is in this program. It makes everything slower and larger.
func Race() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// RelaxGC makes the garbage collector run less often, unless GOGC is set. Tests make much garbage and keep little, so
// this saves about a quarter of their processor time. It is called by TestMain.
func RelaxGC() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}
