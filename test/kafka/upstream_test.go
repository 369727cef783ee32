//go:build all

package kafka_test

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aofkafka"
	"github.com/aof2/aof/aoftest"
)

// upstreamPasses and upstreamExceptions are the 27 tests of franz-go's package kgo that create a topic. They are
// selected by name, because some of its other tests connect to fixed ports.
var upstreamPasses = strings.Fields(`
	TestAddRemovePartitions TestClient_Produce TestClient_ProduceLargeMessages TestDirectPartitionPurge
	TestGroupETL TestGroupSimple TestHookPollStart TestIssue325 TestIssue337 TestIssue434 TestIssue523 TestIssue769
	TestIssue810 TestIssue831 TestIssue865 TestIssueFetchLargerThanBrokerMaxReadBytes
	TestIssueProduceSyncManualPartitionNegativeDoesNotPanic TestPauseIssue489 TestPauseIssueOct2023
`)

// upstreamExceptions are the tests that do not pass, each with the output that shows the reason.
var upstreamExceptions = map[string]string{
	// These skip, because aof has no share groups.
	"TestShareGroup":             "broker does not support share groups",
	"TestShareGroupAckOnClose":   "broker does not support share groups",
	"TestShareGroupETL":          "broker does not support share groups",
	"TestShareGroupOffsetsAdmin": "broker does not support share groups",
	// This skips, because aof advertises Produce from version 0, without which librdkafka would not compress.
	"TestIssueProduceBrokerTooOldFailsRecords": "broker still takes produce v2",
	// This fails, because aof has no transactions. It then waits for the refused records until its timeout.
	"TestTxnEtl": "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
	// These fail, because they expect to decompress what they fetch, and aof's fetches are uncompressed.
	"TestConsumeMaxDecompressBatchBytes": "want ErrDecompressTooLarge",
	"TestPooling":                        "did not put decompress!",
}

func TestFranzGoIntegrationTests(t *testing.T) {
	binary := filepath.Join(t.TempDir(), "kgo.test")
	const kgo = "github.com/twmb/franz-go/pkg/kgo"
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-o", binary, kgo)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the tests: %v\n%s", err, out)
	}
	// Each test has a process of its own, so that a panic ends no other.
	run := func(name, want, timeout string, passes bool) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := exec.CommandContext(t.Context(), binary, "-test.v", "-test.timeout="+timeout, "-test.parallel=16",
				"-test.run=^"+name+"$")
			c.Env = append(os.Environ(), "KGO_SEEDS="+embedForUpstream(t),
				"KGO_TEST_RF=1", "KGO_TEST_RECORDS=10000", "KGO_LOG_LEVEL=none")
			out, err := c.CombinedOutput()
			if !strings.Contains(string(out), want) || passes && err != nil {
				t.Errorf("want %q in the output; the test ended with %v:\n%.6000s", want, err, out)
			}
		})
	}
	for _, name := range upstreamPasses {
		run(name, "--- PASS: "+name+" ", "3m", true)
	}
	for name, reason := range upstreamExceptions {
		run(name, reason, "30s", false)
	}
}

// embedForUpstream starts a broker that allows every request, since franz-go's tests cannot send a token.
func embedForUpstream(t *testing.T) (address string) {
	t.Helper()
	broker, err := aofkafka.New(aoftest.Dir(t, nil), aofkafka.Options{Allow: aofhttp.Everybody})
	if err != nil {
		t.Fatal(err)
	}
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- broker.Serve(listener) }()
	t.Cleanup(func() {
		broker.Shutdown(context.Background())
		if err := <-served; !errors.Is(err, aofkafka.ErrClosed) {
			t.Errorf("serving: %v", err)
		}
	})
	return listener.Addr().String()
}
