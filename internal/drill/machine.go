package drill

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// Machine is one server of the pair. Its directory and its address outlast its processes.
type Machine struct {
	Name, Dir string
	Address   string // host and port
	Log       string // the file with all that its processes have logged

	program string
	flags   []string
	process *os.Process
	ended   chan struct{} // closed when the process has ended
	exit    error         // of the process, once it has ended
}

// Command is a verb of the program in the machine's directory, not started yet. It gets none of the settings in the
// environment, which could name a real store or bucket.
func (m *Machine) Command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, m.program, slices.Concat(args, []string{"--dir", m.Dir})...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "AOF_") || strings.HasPrefix(v, "NOTIFY_SOCKET=")
	})
	endWithParent(cmd)
	return cmd
}

// start runs the server, and returns when it leads or follows.
func (m *Machine) start(ctx context.Context) error {
	log, err := os.OpenFile(m.Log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	args := slices.Concat([]string{"serve", "--json", "--name", m.Name, "--listen", m.Address}, m.flags)
	cmd := m.Command(context.WithoutCancel(ctx), args...)
	cmd.Stderr = log
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", m.Name, err)
	}
	var said struct{ Address string }
	heard := make(chan error, 1)
	m.process, m.ended = cmd.Process, make(chan struct{})
	go func() {
		defer close(m.ended)
		heard <- json.NewDecoder(stdout).Decode(&said)
		m.exit = cmd.Wait()
	}()
	select {
	case err = <-heard:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		m.kill()
		return m.failure("did not start", errors.Join(err, m.exit))
	}
	m.Address = said.Address
	return nil
}

// Signal sends a signal to the machine's process.
func (m *Machine) Signal(s os.Signal) error { return m.process.Signal(s) }

// kill ends the process if there is one, and waits for that.
func (m *Machine) kill() {
	if m.process != nil {
		_ = m.process.Kill() // it may have ended
		<-m.ended
	}
}

// wait waits for the end of a process that was asked to end, which has to have the exit code 0.
func (m *Machine) wait(ctx context.Context) error {
	select {
	case <-m.ended:
		if m.exit != nil {
			return m.failure("did not end well", m.exit)
		}
		return nil
	case <-ctx.Done():
		return m.failure("did not end", ctx.Err())
	}
}

// failure adds the last line of the machine's log to an error, because the log may be removed.
func (m *Machine) failure(what string, err error) error {
	log, _ := os.ReadFile(m.Log) // the error stands without it
	log = bytes.TrimSpace(log)
	return fmt.Errorf("%s %s: %w; its log ends with: %s", m.Name, what, err, log[bytes.LastIndexByte(log, '\n')+1:])
}

// The checks of a server that a balancer would use.
const (
	ready = "/readyz"            // it leads, or could take over
	leads = "/readyz?for=append" // it takes appends
)

// is reports whether the machine passes a check.
func (m *Machine) is(ctx context.Context, check string) bool {
	ctx, done := context.WithTimeout(ctx, time.Second)
	defer done()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+m.Address+check, nil)
	if err != nil {
		return false
	}
	answer, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return false
	}
	defer answer.Body.Close()
	return answer.StatusCode == http.StatusOK
}
