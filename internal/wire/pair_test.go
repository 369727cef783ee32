package wire_test

import (
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// A follower that has died still counts for three minutes, so its last report must not read as current.
func TestTheLeaderShowsTheAgeOfItsFollowersReport(t *testing.T) {
	turn := &aof.Turn{Lease: 15 * time.Second, Leads: true, Followers: []aof.Follower{{Name: "two", Seen: time.Minute}}}
	if got := wire.OfTurn(turn, "one", 0).Says; !strings.HasSuffix(got, "(reported "+wire.Ago(time.Minute)+" ago)") {
		t.Errorf("the leader says %q", got)
	}
}
