package aofcmd

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aof2/aof/test/kit/testsize"
)

// carrier is the last commit whose command has its append and cat run where the store is open.
const carrier = "cf052ecd"

// buildCarrier builds the command of that commit.
func buildCarrier(t *testing.T) string {
	t.Helper()
	if testsize.Of(t) == testsize.Small {
		t.Skip("builds an earlier commit: " + testsize.Variable + "=whole")
	}
	needSignals(t)
	sources := t.TempDir()
	archive := filepath.Join(sources, "sources.tar")
	if out, err := exec.Command("git", "-C", "..", "archive", "-o", archive, carrier).CombinedOutput(); err != nil {
		t.Skipf("needs the history of the repository: %v: %s", err, out)
	}
	for _, cmd := range []*exec.Cmd{exec.Command("tar", "-xf", archive), exec.Command("go", "build", "-o", "carrier", "./cmd/aof")} {
		cmd.Dir = sources
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", cmd, err, out)
		}
	}
	return filepath.Join(sources, "carrier")
}

// The commands of that commit work with this server, and these commands with its server.
func TestCommandsAndServersOfTwoVersions(t *testing.T) {
	t.Parallel()
	newCLI(t)
	earlier := buildCarrier(t)
	for name, programs := range map[string][2]string{"its command": {earlier, ""}, "its server": {"", earlier}} {
		meet := func(t *testing.T, flags ...string) (client *cli, restart func(meanwhile func())) {
			c := newCLI(t)
			c.program = programs[1]
			s := c.serve(flags...)
			client = s.away()
			client.program = programs[0]
			return client, func(meanwhile func()) {
				if code := s.stop(); code != exitDone {
					t.Fatalf("the server: exit code %d\n%s", code, s.stderr.String())
				}
				meanwhile()
				s = c.serve(append(flags, "--listen", s.Address)...)
			}
		}
		if programs[1] != "" {
			t.Run(name+" and the bucket", func(t *testing.T) {
				c, _ := meet(t, "--cold", fileURL(t.TempDir()))
				c.okPipe("1\n", "append", "orders")
				c.wantFailure(c.pipe("2\n", "append", "orders", "--ack", "bucket"), exitUsage, "too old")
				c.fails(exitUsage, []string{"too old"}, "cat", "orders", "--in-bucket")
			})
		}
		t.Run(name+" and a pipe", func(t *testing.T) {
			c, restart := meet(t)
			writer := c.start("append", "orders", "--skip", "1")
			write := func(text string) {
				_, err := io.WriteString(writer.stdin, text)
				c.must(err)
			}
			write("0\n1\n2\nhal")
			for !strings.Contains(c.run("ls").stdout, " 2 ") { // until it is there
				continue
			}
			restart(func() { write("f\n4") })
			c.must(writer.stdin.Close())
			if r := writer.wait(); r.code != exitDone || !strings.Contains(r.stdout, "4 records are durable, seq 1 to 4") {
				t.Errorf("%+v", r)
			}
			if got := c.ok("cat", "orders", "--to", "3") + c.ok("cat", "o*", "--last", "1"); got != "1\n2\nhalf\norders\t4\n" {
				t.Errorf("%q", got)
			}
		})
		t.Run(name+" and a followed file", func(t *testing.T) {
			c, restart := meet(t, "--max-record", "1KiB", "--hot-file-size", "64KiB")
			s := c.followsLog()
			s.write("1", "2")
			older := filepath.Join(t.TempDir(), "older")
			restart(func() {
				c.must(os.CopyFS(older, os.DirFS(c.dir)))
				s.only(strings.Repeat("x", 2<<10) + "\n")
			})
			var many []string // more than one batch can have
			for i := range 5000 {
				many = append(many, fmt.Sprint("line ", i))
			}
			s.write(many...)
			restart(func() { c.put(older) })
			s.write("last")
			notes := []string{"skipped a line of 2 KiB", "being sent again"}
			if c.program != "" { // the earlier command has its own wording
				notes = []string{"left out a line of 2 KiB", "is sent again"}
			}
			s.wantText(s.end(), notes...)
		})
		t.Run(name+" and a record that is too long", func(t *testing.T) {
			c, _ := meet(t, "--max-record", "1KiB")
			c.wantFailure(c.pipe("1\n"+strings.Repeat("x", 2<<10)+"\n", "append", "orders"), exitUsage, "1 record is durable", "--skip 1`")
		})
	}
}
