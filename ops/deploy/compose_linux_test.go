package deploy

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// service is a service as `docker-compose config` prints it.
type service struct {
	Command     []string
	Environment map[string]string
	Healthcheck struct{ Test []string }
	Ports       []struct{ Target int }
	Grace       string `json:"stop_grace_period"`
}

func (s *service) container(dir string, local ...string) *container {
	c := &container{dir: dir, local: strings.NewReplacer(append(local, "$$", "$")...)}
	for name, value := range s.Environment {
		c.env = append(c.env, name+"="+value)
	}
	return c
}

func (s *service) awaitHealth(t *testing.T, c *container) {
	t.Helper()
	words := s.Healthcheck.Test[1:]
	if s.Healthcheck.Test[0] == "CMD-SHELL" {
		words = []string{"sh", "-c", words[0]}
	}
	await(t, func() error { _, err := output(c.command(t, words...)); return err })
}

func composeServices(t *testing.T) map[string]*service {
	t.Helper()
	if _, err := exec.LookPath("docker-compose"); err != nil {
		t.Skip("docker-compose is not installed")
	}
	cmd := exec.Command("docker-compose", "-f", "../compose/compose.yaml", "config", "--format=json")
	cmd.Env = []string{"S3_SECRET_KEY=secret", "HOME=" + t.TempDir(), "DOCKER_HOST=unix://" + t.TempDir() + "/none"}
	text, err := output(cmd)
	must(t, err)
	var project struct{ Services map[string]*service }
	must(t, json.Unmarshal([]byte(text), &project))
	return project.Services
}

func TestTheComposeFileIsValid(t *testing.T) {
	if grace, err := time.ParseDuration(composeServices(t)["aof"].Grace); err != nil || grace <= longestShutdown {
		t.Errorf("stop_grace_period is %v (%v), but a shutdown can take %v", grace, err, longestShutdown)
	}
}

func TestTheComposeServicesSurviveTheLossOfTheStoreVolume(t *testing.T) {
	services, dir := composeServices(t), prepare(t, "weed")
	s3, restore, server := services["s3"], services["restore"], services["aof"]
	port, s3IP := fmt.Sprint(server.Ports[0].Target), loopback(t, "8333")
	weed := s3.container(dir, "127.0.0.1", s3IP, "0.0.0.0", s3IP, "/data", t.TempDir())
	line := append([]string{"weed"}, s3.Command...)
	start(t, weed.command(t, append(line, "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock")...))
	s3.awaitHealth(t, weed)

	for round, want := range []string{"0", "0\n1"} { // each round begins with an empty volume
		ip := loopback(t, port)
		local := []string{"/usr/bin/aof", dir + "/aof", "/var/lib/aof", t.TempDir(), "//s3:", "//" + s3IP + ":"}
		first, c := restore.container(dir, local...), server.container(dir, local...)
		first.useImage(t, ip)
		c.useImage(t, ip)
		run := func(in *container, args ...string) string {
			out, err := output(in.command(t, append([]string{"/usr/bin/aof"}, args...)...))
			must(t, err)
			return out
		}
		if round == 0 {
			t.Log(run(c, "probe", server.Environment["AOF_COLD"]))
		}
		run(first, restore.Command...)
		stop := start(t, c.command(t, append([]string{"/usr/bin/aof"}, server.Command...)...))
		server.awaitHealth(t, c)
		token := run(c, "token", "create", "app", "--allow", "all")
		url := "http://" + ip + ":" + port + "/v1/streams/orders/records?create=true"
		must(t, curl("-H", "Authorization: Bearer "+token, "-d", fmt.Sprint(round), url))
		if got := run(c, "cat", "orders"); got != want {
			t.Fatalf("round %d: the stream has %q, want %q", round, got, want)
		}
		run(c, "upload") // the first upload probes the bucket, which can take SeaweedFS longer than a shutdown waits
		stop()
	}
}
