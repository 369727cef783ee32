package aofcmd

import (
	"os"
	"slices"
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

// setForCommands sets variables, and unsets them at the end of the test. Setenv of package testing would put back the
// values that it saw. If two goroutines call it at once, one of these values stays set for all later tests.
func setForCommands(t *testing.T, values map[string]string) {
	for name, value := range values {
		t.Cleanup(func() { _ = os.Unsetenv(name) })
		if err := os.Setenv(name, value); err != nil {
			t.Error(err)
		}
	}
}

func TestCommandsAtOnceLeaveNoVariableSet(t *testing.T) {
	for range 2000 {
		t.Run("", func(t *testing.T) {
			var both sync.WaitGroup
			for range 2 {
				both.Go(func() { setForCommands(t, map[string]string{serverVariable: "x"}) })
			}
			both.Wait()
		})
		if left := variablesSet(); len(left) > 0 {
			t.Fatal("still set:", left)
		}
	}
}
