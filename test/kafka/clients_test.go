package kafka_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// kafkaClient drives one client library. It keeps the library's defaults, except that a new group starts at the first
// record.
type kafkaClient struct {
	installed  func(ctx context.Context) error // nil for a library that is linked into the test
	needsTopic bool                            // the library cannot be expected to create a topic on first use
	produce    func(ctx context.Context, j clientJob, values []string) error
	consume    func(ctx context.Context, j clientJob, n int) ([]string, error) // it joins, reads, commits and leaves
	transact   func(ctx context.Context, j clientJob) error
}

// kafkaClients is filled by one file for each client. Only franz-go and kcat are there without the build tag "all".
var kafkaClients = map[string]kafkaClient{}

// clientJob tells a client what to use. The scripts in testdata get it as JSON.
type clientJob struct {
	Broker string `json:"broker"`
	Topic  string `json:"topic"` // also the name of the group
	CA     string `json:"ca"`    // a certificate file; if it is set, the client uses TLS and Token
	Token  string `json:"token"`
	Codec  string `json:"codec"`

	tls *tls.Config // trusts CA
}

func TestClientsProduceConsumeAndResume(t *testing.T) {
	t.Parallel()
	s := serve(t, "--guests")
	eachClient(t, func(t *testing.T, ctx context.Context, name string, c kafkaClient) {
		j := clientJob{Broker: s.kafka, Topic: name}
		if c.needsTopic {
			createClientTopic(t, j, 1, nil)
		}
		roundTrip(t, ctx, c, j, "one", "two", "three")
		roundTrip(t, ctx, c, j, "four", "five")
		if got := s.aof(t, "cat", name); got != "one\ntwo\nthree\nfour\nfive\n" {
			t.Errorf("aof cat printed %q", got)
		}
	})
}

func TestClientsUseTLSAndTokens(t *testing.T) {
	t.Parallel()
	certificate, key, trust := selfSigned(t)
	s := serve(t, "--tls-cert", certificate, "--tls-key", key)
	eachClient(t, func(t *testing.T, ctx context.Context, name string, c kafkaClient) {
		j := clientJob{Broker: s.kafka, Topic: name, CA: certificate, tls: trust}
		j.Token = strings.TrimSpace(s.aof(t, "token", "create", name,
			"--allow", "create:"+name, "--allow", "append:"+name, "--allow", "read:"+name, "--allow", "consume:"+name))
		if c.needsTopic {
			createClientTopic(t, j, 1, nil)
		}
		roundTrip(t, ctx, c, j, "secret")
		j.Token = "wrong"
		wantRefusal(t, ctx, c.produce(ctx, j, []string{"forged"}), `must be an aof token`)
		if got := s.aof(t, "cat", name); got != "secret\n" {
			t.Errorf("aof cat printed %q", got)
		}
	})
}

func TestClientsAreRefusedTransactions(t *testing.T) {
	t.Parallel()
	s := serve(t, "--guests")
	eachClient(t, func(t *testing.T, ctx context.Context, name string, c kafkaClient) {
		err := c.transact(ctx, clientJob{Broker: s.kafka, Topic: name})
		wantRefusal(t, ctx, err, `does not support transactions|transactional.?id.?authorization`)
	})
}

func TestClientsCompress(t *testing.T) {
	t.Parallel()
	s := serve(t, "--guests")
	value := strings.Repeat("0123456789", 10_000) // several blocks of Java's framing for snappy, which kafka-python uses
	for _, name := range []string{"franz-go", "kcat", "kafka-python"} {
		c, compiled := kafkaClients[name]
		if !compiled {
			continue
		}
		for _, codec := range []string{"gzip", "snappy", "lz4", "zstd"} {
			t.Run(name+"/"+codec, func(t *testing.T) {
				ctx, j := startClient(t, c), clientJob{Broker: s.kafka, Topic: name + "." + codec, Codec: codec}
				// The topic refuses the value unless the client really compresses it.
				createClientTopic(t, j, 1, map[string]*string{"max.message.bytes": new("20000")})
				if err := c.produce(ctx, j, []string{value}); err != nil {
					t.Fatal(err)
				}
				if got := s.aof(t, "cat", j.Topic); got != value+"\n" {
					t.Errorf("aof cat printed %d bytes: %.50q", len(got), got)
				}
			})
		}
	}
}

func eachClient(t *testing.T, scenario func(t *testing.T, ctx context.Context, name string, c kafkaClient)) {
	for name, c := range kafkaClients {
		t.Run(name, func(t *testing.T) { scenario(t, startClient(t, c), name, c) })
	}
}

// startClient makes a test parallel, and returns the context for its client. The test skips if the client is missing,
// unless AOF_KAFKA_CLIENTS is "required".
func startClient(t *testing.T, c kafkaClient) context.Context {
	t.Helper()
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	if c.installed == nil {
		return ctx
	}
	if err := c.installed(ctx); err != nil && os.Getenv("AOF_KAFKA_CLIENTS") == "required" {
		t.Fatalf("the client is not installed: %v", err)
	} else if err != nil {
		t.Skipf("the client is not installed; make kafka-clients installs it: %v", err)
	}
	return ctx
}

// roundTrip produces values, and requires that they are the next records of the group.
func roundTrip(t *testing.T, ctx context.Context, c kafkaClient, j clientJob, values ...string) {
	t.Helper()
	if err := c.produce(ctx, j, values); err != nil {
		t.Fatalf("producing: %v", err)
	}
	if got, err := c.consume(ctx, j, len(values)); err != nil || !slices.Equal(got, values) {
		t.Fatalf("the group read %q, want %q: %v", got, values, err)
	}
}

// wantRefusal requires that the client gave up by itself, with an error that matches the pattern.
func wantRefusal(t *testing.T, ctx context.Context, err error, pattern string) {
	t.Helper()
	if ctx.Err() != nil {
		t.Fatalf("the client did not give up: %v", err)
	}
	if err == nil || !regexp.MustCompile("(?i)"+pattern).MatchString(err.Error()) {
		t.Fatalf("got the error %v, want %s", err, pattern)
	}
	t.Logf("the client reported: %v", err)
}

// runClient runs a program with lines as its input, and returns the words of its output.
func runClient(ctx context.Context, lines []string, program string, args ...string) ([]string, error) {
	var stderr bytes.Buffer
	c := exec.CommandContext(ctx, program, args...)
	c.Stdin, c.Stderr = strings.NewReader(strings.Join(lines, "\n")), &stderr
	out, err := c.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %s", program, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return strings.Fields(string(out)), nil
}

// selfSigned writes a certificate for 127.0.0.1 and its key, and returns the files and a configuration that trusts it.
func selfSigned(t *testing.T) (certificate, key string, trust *tls.Config) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "127.0.0.1"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	write := func(kind string, der []byte, err error) (string, []byte) {
		name, text := filepath.Join(t.TempDir(), "file.pem"), pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
		if err != nil {
			t.Fatal(err)
		} else if err := os.WriteFile(name, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return name, text
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	key, _ = write("PRIVATE KEY", der, err)
	der, err = x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	certificate, text := write("CERTIFICATE", der, err)
	trust = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	trust.RootCAs.AppendCertsFromPEM(text)
	return certificate, key, trust
}
