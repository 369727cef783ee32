package proxy

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// The sed command of the setup guide must make nginx use TLS to the servers, and verify their certificate.
func TestTheSetupGuideEnablesVerifiedTLSToTheServers(t *testing.T) {
	if _, err := exec.LookPath("nginx"); err != nil || os.Getenv("AOF_PROXIES") == "" {
		t.Skip("`.ci/run proxies` runs it, with nginx")
	}
	t.Parallel()
	guide, err := os.ReadFile("../../docs/server/setup.md")
	must(t, err)
	sed := regexp.MustCompile(`(?s)\nsed .*? ops/nginx/aof\.conf`).Find(guide)
	cmd := exec.CommandContext(t.Context(), "sh", "-c", string(sed))
	cmd.Dir = "../.."
	config, err := cmd.Output()
	must(t, err)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.StartTLS()
	t.Cleanup(server.Close)
	address := server.Listener.Addr().String()
	// The certificate of package httptest is valid for example.com only.
	for name, want := range map[string]int{"example.com": http.StatusOK, "logs.lan": http.StatusServiceUnavailable} {
		local := strings.NewReplacer(
			"logs-1.lan", "192.0.2.1", "logs-2.lan", "192.0.2.2", "logs.lan", name, "/etc/aof", "/etc/ssl/aof",
		)
		f := startProxyWith(t, "nginx", local.Replace(string(config)), [2]string{address, address})
		f.await("GET", records, want, "")
		f.await("POST", "/v1/command", want, "")
	}
}
