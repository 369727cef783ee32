package checkup_test

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/checkup"
)

func TestAFailedKafkaRequestIsReportedForTwoMinutes(t *testing.T) {
	runbook, err := os.ReadFile("../../docs/runbook.md")
	if err != nil {
		t.Fatal(err)
	}
	failure := &checkup.Kafka{Request: "Fetch", Err: errors.New("no route"), At: noon}
	s := checkup.State{Now: noon.Add(2 * time.Minute), Stats: &aof.Stats{}, Kafka: failure}
	found := s.Findings()
	if len(found) != 1 {
		t.Fatalf("found %+v", found)
	}
	f := found[0]
	if f.Kind != "kafka" || !slices.Contains(checkup.Kinds, f.Kind) || !hasSection(runbook, f.Runbook) ||
		!strings.Contains(f.What, "Fetch") || !strings.Contains(f.Why, "no route") {
		t.Errorf("found %+v", f)
	}
	if s.Now = s.Now.Add(time.Second); len(s.Findings()) > 0 {
		t.Errorf("after two minutes, found %+v", s.Findings())
	}
}
