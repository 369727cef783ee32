package aofcmd

import (
	"strings"
	"testing"
)

// `aof serve` shows how the store is, and lets administrators change that, on its address only if that was said.
func TestAServerIsLookedAfterOverHTTP(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	s := c.serve("--remote-admin")
	s.gives(201, "POST", "/v1/streams/orders/records?create=true", "a")
	if events := s.gives(200, "GET", "/v1/events", ""); !strings.Contains(events, `"event":"prepared"`) {
		t.Errorf("the events are %s", events)
	}
	s.gives(200, "GET", "/v1/history", "")
	if sealed := s.gives(200, "POST", "/v1/store/seal", ""); !strings.Contains(sealed, `"report":{"sealed":[{"id":1,`) {
		t.Errorf("sealing reports %s", sealed)
	}
	if code := s.stop(); code != 0 {
		t.Errorf("exit code %d", code)
	}
	if log := s.stderr.String(); !strings.Contains(log, "audit: asked for") || !strings.Contains(log, `"caller":"first"`) {
		t.Errorf("the log does not say who sealed the store: %s", log)
	}
	s = c.serve()
	s.gives(200, "GET", "/v1/store", "")
	s.gives(403, "POST", "/v1/store/seal", "")
}
