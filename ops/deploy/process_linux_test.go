package deploy

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// longestShutdown is serve.EndWait plus serve.Closings times aof.DefaultCloseTimeout.
const longestShutdown = 45 * time.Second

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

// prepare builds aof into a directory that every user can enter. It skips the test if another program is missing.
func prepare(t *testing.T, programs ...string) (dir string) {
	t.Helper()
	for _, name := range append(programs, "curl") {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("%s is not installed", name)
		}
	}
	dir = t.TempDir()
	must(t, os.Chmod(filepath.Dir(dir), 0o755))
	must(t, os.Chmod(dir, 0o755))
	_, err := output(exec.Command("go", "build", "-C", "../..", "-o", dir+"/aof", "./cmd/aof"))
	must(t, err)
	return dir
}

// loopback returns an address that stands in for a container's, with the given port free.
func loopback(t *testing.T, port string) string {
	t.Helper()
	ip := fmt.Sprintf("127.%d.%d.%d", 1+rand.N(250), rand.N(250), 1+rand.N(250))
	l, err := net.Listen("tcp", ip+":"+port)
	must(t, err)
	must(t, l.Close())
	return ip
}

// container describes processes that run in place of a container.
type container struct {
	dir   string
	env   []string
	local *strings.Replacer // maps the container's paths and addresses to those of the test
	user  *syscall.Credential
}

// useImage adds the environment of the aof image, and makes the server listen on ip instead of all addresses.
func (c *container) useImage(t *testing.T, ip string) {
	t.Helper()
	if !strings.Contains(strings.Join(c.env, "\n"), "AOF_PLAIN_HTTP=true") {
		t.Error("without AOF_PLAIN_HTTP, aof refuses to listen on any address but loopback")
	}
	image := regexp.MustCompile(`(?m)^ENV (.*)`).FindStringSubmatch(read(t, "../container/Containerfile"))[1]
	c.env = append(strings.Fields(strings.Replace(image, "AOF_LISTEN=:", "AOF_LISTEN="+ip+":", 1)), c.env...)
}

func (c *container) command(t *testing.T, words ...string) *exec.Cmd {
	var args []string
	for _, word := range words {
		args = append(args, c.local.Replace(word))
	}
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir, cmd.SysProcAttr = c.dir, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Credential: c.user}
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + c.dir, "AWS_EC2_METADATA_DISABLED=true"}
	for _, variable := range c.env {
		cmd.Env = append(cmd.Env, c.local.Replace(variable))
	}
	return cmd
}

func output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

// start runs a server until the test ends. stop sends SIGTERM, and expects the exit code 0.
func start(t *testing.T, cmd *exec.Cmd) (stop func()) {
	t.Helper()
	var log strings.Builder
	cmd.Stdout, cmd.Stderr = &log, &log
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // it was killed or stopped
		if t.Failed() {
			t.Logf("%s:\n%s", cmd, &log)
		}
	})
	return func() {
		must(t, cmd.Process.Signal(syscall.SIGTERM))
		must(t, cmd.Wait())
	}
}

// await repeats a probe until it succeeds, as an orchestrator does.
func await(t *testing.T, probe func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	for err := probe(); err != nil; err = probe() {
		select {
		case <-ctx.Done():
			t.Fatal(err)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// curl fails unless the request succeeds.
func curl(args ...string) error {
	_, err := output(exec.Command("curl", append([]string{"-fsS", "--noproxy", "*", "-m", "60"}, args...)...))
	return err
}
