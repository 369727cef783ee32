//go:build all

package kafka_test

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// These tests run the text of docs/kafka/guide.md with the real programs.

// guideBlock returns a block of the guide with some words replaced. Each must occur, so that no program is started with
// the address of the page.
func guideBlock(t *testing.T, language string, n int, replacements ...string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/kafka/guide.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```$").FindAllStringSubmatch(string(page), -1)
	if len(blocks) <= n {
		t.Fatalf("the guide has only %d blocks of %s", len(blocks), language)
	}
	for i := 0; i < len(replacements); i += 2 {
		if !strings.Contains(blocks[n][1], replacements[i]) {
			t.Fatalf("the block lacks %q:\n%s", replacements[i], blocks[n][1])
		}
	}
	return strings.NewReplacer(replacements...).Replace(blocks[n][1])
}

func recipeFile(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// recipeServer starts a server with TLS, and returns its certificate's file and a token with these two permissions.
func recipeServer(t *testing.T, first, second string) (s *server, ca, token string) {
	t.Helper()
	lender := httptest.NewTLSServer(nil) // its certificate is valid for 127.0.0.1
	lender.Close()
	key, err := x509.MarshalPKCS8PrivateKey(lender.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	ca = recipeFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: lender.Certificate().Raw})))
	keyFile := recipeFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	s = serve(t, "--tls-cert", ca, "--tls-key", keyFile)
	created := s.aof(t, "token", "create", "client", "--allow", first, "--allow", second)
	s.stop(t) // a running server would take a moment to read the token
	s.start(t)
	return s, ca, regexp.MustCompile(`aof_\S+`).FindString(created)
}

// recipeProgram returns the path of a program, or skips the test.
func recipeProgram(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Skip(err)
	}
	return path
}

// startRecipe runs a program until the test ends, and returns its output.
func startRecipe(t *testing.T, program string, args ...string) *output {
	t.Helper()
	c, out := exec.CommandContext(t.Context(), program, args...), new(output)
	c.Stdout, c.Stderr = out, out
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = c.Wait() // the end of the test kills it
		if t.Failed() {
			t.Logf("%s printed:\n%s", program, out)
		}
	})
	return out
}

// shippedLines is the length of the log file that a shipper sends.
const shippedLines = 1000

func shippedFile(t *testing.T) string {
	t.Helper()
	var text strings.Builder
	for i := range shippedLines {
		fmt.Fprintln(&text, "line", i)
	}
	return recipeFile(t, text.String())
}

// wantShipped waits until a stream has each line of shippedFile once. The pattern captures a line's number.
func wantShipped(t *testing.T, s *server, stream, pattern string) {
	t.Helper()
	var records []string
	waitUntil(t, "all lines have arrived", func() bool {
		out, _ := s.command(t.Context(), "cat", stream).Output() // it fails until the shipper has created the stream
		records = strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
		return len(records) >= shippedLines
	})
	seen, form := map[string]bool{}, regexp.MustCompile(pattern)
	for _, record := range records {
		m := form.FindStringSubmatch(record)
		if m == nil || seen[m[1]] {
			t.Fatalf("the record %q is unexpected or repeated", record)
		}
		seen[m[1]] = true
	}
}

func TestTheRecipeForRsyslogWorks(t *testing.T) {
	t.Parallel()
	rsyslogd := recipeProgram(t, "rsyslogd")
	s, ca, token := recipeServer(t, "create:syslog", "append:syslog")
	input := fmt.Sprintf(`global(workDirectory=%q)
		module(load="imfile")
		input(type="imfile" file=%q tag="app: ")
		if $inputname != "imfile" then stop
		`, t.TempDir(), shippedFile(t))
	recipe := guideBlock(t, "rsyslog", 0, "logs.lan:9092", s.kafka, "/etc/ssl/ca.pem", ca, "TOKEN", token)
	startRecipe(t, rsyslogd, "-n", "-iNONE", "-f", recipeFile(t, input+recipe))
	wantShipped(t, s, "syslog", `^\d{4}-\S+ \S+ app: line (\d+)$`)
}

// The Collector is $AOF_OTELCOL, and needs the receiver file_log and the exporter kafka.
func TestTheRecipeForTheCollectorWorks(t *testing.T) {
	t.Parallel()
	collector := recipeProgram(t, os.Getenv("AOF_OTELCOL"))
	s, ca, token := recipeServer(t, "create:app", "append:app")
	recipe := guideBlock(t, "yaml", 0, "logs.lan:9092", s.kafka, "/etc/ssl/ca.pem", ca, "TOKEN", token,
		"/var/log/app.log", shippedFile(t))
	startRecipe(t, collector, "--config", recipeFile(t, recipe))
	wantShipped(t, s, "app", `^"line (\d+)"$`)
}

// printsHello runs a script whose last line is a kcat that consumes, and waits for the record "hello".
func printsHello(t *testing.T, script string, times int) {
	t.Helper()
	i := strings.LastIndex("\n"+script, "\nkcat ")
	out := startRecipe(t, "sh", "-ec", script[:i]+"exec kcat -u"+script[i+len("kcat"):])
	waitUntil(t, "the record is printed", func() bool { return strings.Count(out.String(), "hello\n") == times })
}

func TestTheFirstCommandsOfTheGuideWork(t *testing.T) {
	t.Parallel()
	recipeProgram(t, "kcat")
	s := serve(t, "--guests")
	printsHello(t, guideBlock(t, "sh", 0, "aof serve --guests --kafka-listen 127.0.0.1:9092\n", "",
		"-b 127.0.0.1:9092", "-b "+s.kafka, "aof cat", fmt.Sprintf("%q --dir %q cat", aofBinary, s.dir)), 2)
}

func TestTheCommandsOfTheGuideForTLSWork(t *testing.T) {
	t.Parallel()
	recipeProgram(t, "kcat")
	s, ca, token := recipeServer(t, "read:orders", "consume:billing")
	s.aofWithInput(t, "hello\n", "append", "orders")
	printsHello(t, guideBlock(t, "sh", 1, "aof serve --kafka-listen :9092 --tls-cert cert.pem --tls-key key.pem\n", "",
		"aof token create billing --allow read:orders --allow consume:billing\n", "",
		"logs.lan:9092", s.kafka, "ca.pem", ca, "TOKEN", token), 1)
}
