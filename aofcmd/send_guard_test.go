package aofcmd

import (
	"strconv"
	"strings"
	"testing"

	"github.com/aof2/aof"
)

func TestVerbsSpareTheCursorsOfSenders(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.ok(s.sending("--once")...)
	centre, name := s.centre.c, aof.SendersStream
	id := decode[rmReport](t, centre.ok("rm", name, "--force", "--dry-run", "--json")).ID
	refused := func() {
		for _, args := range [][]string{
			{"rm", name, "--yes"},
			{"trim", name, "--older-than", "0s"},
			{"forget", name},
			{"forget", "sales", name},
			{"forget", "--id", strconv.Itoa(int(id))},
			{"forget", "--id", strconv.Itoa(int(id)), "--dry-run"},
			{"retention", "set", name, "--max-records", "1"},
			{"retention", "set", name, "--default"},
		} {
			centre.fails(exitUsage, []string{"a second time", "--force"}, args...)
		}
		centre.wantFailure(centre.pipe("x\n", "append", name), exitUsage, "reserved for the server's own state")
	}
	refused()
	s.wantText(s.ok(s.sending("--once")...), "sent 0 records")
	centre.ok("trim", name, "--older-than", "0s", "--force")
	s.centre.stop()
	refused()
	centre.ok("rm", name, "--force")
}

func TestAPlanNamesTheRecordsThatAreNotSent(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.ok(s.sending("--once")...)
	s.sell("sales", "c\nd\n")
	if plan := s.ok("trim", "sales", "--before", "3", "--dry-run"); strings.Contains(plan, "not sent") {
		t.Errorf("records that are sent: %s", plan)
	}
	s.wantText(s.ok("trim", "sales", "--before", "4", "--dry-run"), "1 record is not sent to "+s.centre.URL,
		"be sent: seq 3")
	s.wantText(s.ok("rm", "sales", "--dry-run"), "2 records are not sent", "be sent: seq 3 to 4")
}
