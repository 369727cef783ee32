package wire_test

import (
	"testing"
	"time"

	"github.com/aof2/aof/internal/wire"
)

func TestAnEventTimeMayHaveASpaceAndAShortOffset(t *testing.T) {
	t.Parallel()
	for text, valid := range map[string]bool{
		"2024-07-02 10:00:00Z": true, "2024-07-02T10:00:00+0000": true, "2024-07-02 15:30:00.000+0530": true,
		"2024-07-02 03:00:00 -0700": true, "2024-07-02 12:00:00+02": true, "2024-07-02 10:00:00 UTC": true,
		"2024-07-02t10:00:00z": true, "2024-07-02 10:00:00": false, "2024-07-02 10:00:00+020": false,
		"2024-07-02 10:00:00 PST": false, "2024-07-02 10:00:00+9900": false, "2023-02-29 10:00:00Z": false, "": false,
	} {
		e, err := wire.ParseRecord([]byte(`{"data":"x","event_time":"` + text + `"}`))
		if (err == nil) != valid || valid && !e.EventTime.Equal(time.Date(2024, 7, 2, 10, 0, 0, 0, time.UTC)) {
			t.Errorf("%q: %s, %v", text, e.EventTime, err)
		}
	}
}
