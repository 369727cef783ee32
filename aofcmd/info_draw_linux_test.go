package aofcmd

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// terminal opens a new one, and what somebody who sits there has of it.
func (c *cli) terminal(width uint16) (terminal, screen *os.File) {
	c.t.Helper()
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		c.t.Skip("there are no terminals here: ", err)
	}
	c.t.Cleanup(func() { _ = screen.Close() })
	number, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		err = unix.IoctlSetWinsize(int(screen.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: width})
	}
	if err != nil {
		c.t.Fatal(err)
	}
	if terminal, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0); err != nil {
		c.t.Skip("there are no terminals here: ", err)
	}
	return terminal, screen
}

// onTerminal runs the program with its stdout on a terminal of this width, and returns what it shows.
func (c *cli) onTerminal(width uint16, environment []string, args ...string) string {
	c.t.Helper()
	terminal, screen := c.terminal(width)
	cmd := c.command(args...)
	cmd.Env = append(append(cmd.Env, "TERM=xterm", "NO_COLOR="), environment...)
	cmd.Stdout = terminal
	shown := make(chan string)
	go func() {
		b, _ := io.ReadAll(screen) // it ends with an error once nobody has the terminal any more
		shown <- string(b)
	}()
	err := cmd.Run()
	terminal.Close()
	text := <-shown
	if err != nil {
		c.t.Fatalf("%q: %v\n%s", args, err, text)
	}
	return strings.ReplaceAll(text, "\r\n", "\n")
}

func TestInfoDrawsOnATerminal(t *testing.T) {
	t.Parallel()
	c := paced(t, start, 10)
	for _, args := range [][]string{{"info"}, {"info", "orders"}} {
		if got := c.onTerminal(60, nil, args...); !strings.Contains(got, "\x1b[31m███") {
			t.Errorf("%q shows\n%s", args, got)
		}
		plain := c.onTerminal(60, []string{"NO_COLOR=1"}, args...)
		if strings.Contains(plain, "\x1b") || !strings.Contains(plain, "███") || widest(strings.Split(plain, "\n")[0]) >= 60 {
			t.Errorf("%q shows without colours\n%s", args, plain)
		}
		if got := c.onTerminal(60, []string{"TERM=dumb"}, args...); strings.Contains(got, "█") {
			t.Errorf("%q shows on a dumb terminal\n%s", args, got)
		}
		if got := c.onTerminal(60, nil, append(args, "--json")...); !strings.HasPrefix(got, "{") {
			t.Errorf("%q shows as JSON\n%s", args, got)
		}
	}
}
