package aofcmd

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/aof2/aof/internal/settings"
)

// variablesSet lists the variables of the command that are set in this process.
func variablesSet() []string {
	names := []string{"AOF_DIR", serverVariable, tokenVariable, settings.FileVariable}
	for _, s := range settings.All {
		names = append(names, s.Variable())
	}
	return slices.DeleteFunc(names, func(name string) bool { return os.Getenv(name) == "" })
}

// testVariable is an environment variable of one test. Tests run in parallel, so they must not change the environment
// of the process.
type testVariable struct{ test, name string }

// testVariables maps each testVariable to its value.
var testVariables sync.Map

// setenv sets a variable for the commands that a test and its subtests run in this process.
func setenv(t *testing.T, name, value string) {
	key := testVariable{t.Name(), name}
	testVariables.Store(key, value)
	t.Cleanup(func() { testVariables.Delete(key) })
}

// getenv returns the value that the test, the nearest of its parents or the process has for a variable.
func getenv(t *testing.T, name string) string {
	for test := t.Name(); test != ""; test = test[:max(0, strings.LastIndexByte(test, '/'))] {
		if value, set := testVariables.Load(testVariable{test, name}); set {
			return value.(string)
		}
	}
	return os.Getenv(name)
}

// runIn is Run in the environment of a test. The variables in own take precedence.
func runIn(t *testing.T, own map[string]string, args []string, in io.Reader, out, errw io.Writer) int {
	ctx, stop := untilSignal(context.Background())
	defer stop()
	env := func(name string) string {
		if value, set := own[name]; set {
			return value
		}
		return getenv(t, name)
	}
	return (&app{in: in, out: out, err: errw, env: env}).execute(ctx, args)
}

func TestCommandsAtOnceLeaveNoVariableSet(t *testing.T) {
	t.Parallel()
	for _, stream := range []string{"orders", "payments"} {
		t.Run(stream, func(t *testing.T) {
			t.Parallel()
			c := newCLI(t)
			setenv(t, "AOF_DIR", c.dir)
			code := runIn(t, nil, []string{"append", stream}, strings.NewReader("one\n"), io.Discard, io.Discard)
			if got := c.ok("cat", stream); code != exitDone || got != "one\n" {
				t.Errorf("exit code %d, and the test's own store has %q", code, got)
			}
			if left := variablesSet(); len(left) > 0 {
				t.Error("set in the process:", left)
			}
		})
	}
}
