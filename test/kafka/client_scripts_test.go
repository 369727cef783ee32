//go:build all

package kafka_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"testing"
)

// clientScript is a program in testdata. Its arguments are an action, a clientJob and a number of records.
type clientScript struct{ interpreter, file string }

var (
	clientPython    = cmp.Or(os.Getenv("AOF_KAFKA_PYTHON"), "python3")
	confluentScript = clientScript{clientPython, "testdata/with_confluent_kafka.py"}
)

func init() {
	kafkaClients["confluent-kafka"] = confluentScript.client()
	kafkaClients["kafka-python"] = clientScript{clientPython, "testdata/with_kafka_python.py"}.client()
	kafkaClients["kafkajs"] = clientScript{"node", "testdata/with_kafkajs.js"}.client()
}

func (s clientScript) run(ctx context.Context, action string, j clientJob, n int, lines ...string) ([]string, error) {
	job, err := json.Marshal(j)
	if err != nil {
		return nil, err
	}
	return runClient(ctx, lines, s.interpreter, s.file, action, string(job), fmt.Sprint(n))
}

func (s clientScript) do(ctx context.Context, action string, j clientJob, lines ...string) error {
	_, err := s.run(ctx, action, j, 0, lines...)
	return err
}

func (s clientScript) client() kafkaClient {
	return kafkaClient{
		installed: func(ctx context.Context) error { return s.do(ctx, "installed", clientJob{}) },
		produce:   func(ctx context.Context, j clientJob, v []string) error { return s.do(ctx, "produce", j, v...) },
		consume:   func(ctx context.Context, j clientJob, n int) ([]string, error) { return s.run(ctx, "consume", j, n) },
		transact:  func(ctx context.Context, j clientJob) error { return s.do(ctx, "transact", j) },
	}
}

func TestConfluentIsRefusedTheNewGroupProtocol(t *testing.T) {
	ctx := startClient(t, confluentScript.client())
	j := clientJob{Broker: serve(t, "--guests").kafka, Topic: "orders"}
	createClientTopic(t, j, 1, nil)
	wantRefusal(t, ctx, confluentScript.do(ctx, "consume_848", j), `ConsumerGroupHeartbeat.*not supported`)
}

func TestConfluentAdministers(t *testing.T) {
	ctx := startClient(t, confluentScript.client())
	s := serve(t, "--remote-admin")
	j := clientJob{Broker: s.kafka, Topic: "orders", Token: adminToken(t, s)}
	if err := confluentScript.do(ctx, "administer", j); err != nil {
		t.Fatal(err)
	}
}
