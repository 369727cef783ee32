package aofcmd

import (
	"net"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/aof2/aof/internal/drill"
)

func TestTheDemoOfAPairTakesOverAndMissesNothing(t *testing.T) {
	t.Parallel()
	c, dir := newCLI(t), t.TempDir()
	r := c.run("demo", "--pair", "--takeovers", "1", "--dir", dir, "--json")
	if r.code != exitDone {
		t.Fatalf("%+v", r)
	}
	c.wantText(r.stderr, "kill -9 logs-", "took over after", "nothing that was acknowledged is missing")
	report := decode[drill.Report](t, r.stdout)
	if !report.OK || len(report.Takeovers) == 0 || len(report.Streams) != 4 {
		t.Errorf("got %+v", report)
	}
	for _, s := range report.Streams {
		if s.InLog == 0 || s.InLog+s.Kept != s.Acknowledged {
			t.Errorf("got %+v", s)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	c.fails(exitUsage, []string{"accepts neither a text"}, "demo", "--pair", dir)
	c.fails(exitUsage, []string{"add --pair"}, "demo", "--takeovers", "1")
}

func TestAnInterruptedDemoOfAPairLeavesNoServerAndNoFile(t *testing.T) {
	t.Parallel()
	needSignals(t)
	c, dir := newCLI(t), t.TempDir()
	p := c.start("demo", "--pair", "--dir", dir)
	line := ""
	for !strings.Contains(line, " is the leader at ") {
		line = p.line()
	}
	c.wantFailure(p.signal(syscall.SIGINT), interrupted, "aof: interrupted: ")
	for _, address := range regexp.MustCompile(`127\.0\.0\.1:\d+`).FindAllString(line, -1) {
		if conn, err := net.Dial("tcp", address); err == nil {
			conn.Close()
			t.Errorf("a server still listens at %s", address)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
