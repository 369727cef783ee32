package aofcmd

import (
	"strings"
	"testing"
	"time"
)

func TestTrimRemovesWhatIsOlderThanATime(t *testing.T) {
	t.Parallel()
	c := stored(t, day(1), day(2), day(3), day(3), day(4))
	for _, step := range []struct{ olderThan, would, left string }{
		{"2020-01-01", "0 records would be removed (none), leaving seq 1 to 5", "1 2 3 4 5"},
		{"2020-01-04T00:00:00Z", "2 records would be removed (seq 1 to 2), leaving seq 3 to 5", "3 4 5"},
		{"2020-01-03T00:00:00Z", "0 records would be removed (none), leaving seq 3 to 5", "3 4 5"}, // these have gone
		{"2020-01-04T00:00:00.001Z", "2 records would be removed (seq 3 to 4), leaving seq 5", "5"},
		{"1h", "1 record would be removed (seq 5), leaving none", ""},
		{"1h", "0 records would be removed (none), leaving none", ""},
	} {
		if would := c.ok("trim", "orders", "--older-than", step.olderThan, "--dry-run"); !strings.Contains(would, step.would) {
			t.Errorf("older than %s: %s", step.olderThan, would)
		}
		c.ok("trim", "orders", "--older-than", step.olderThan)
		c.prints(step.left, "")
	}
}

func TestTrimRefusesATimeThatIsNotMeant(t *testing.T) {
	t.Parallel()
	c := stored(t, day(1))
	next := time.Now().AddDate(1, 0, 0).Format(time.DateOnly)
	c.fails(exitUsage, []string{"--older-than " + next + " is in the future"}, "trim", "orders", "--older-than", next)
	c.fails(exitUsage, []string{"requires --before SEQ or --older-than TIME"}, "trim", "orders", "--older-than", "1h",
		"--before", "1")
	c.fails(exitUsage, []string{"must be a time"}, "trim", "orders", "--older-than", "1000")
	c.prints("1", "")
}
