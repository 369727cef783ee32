package kafka_test

import (
	"context"
	"fmt"
	"os/exec"
)

func init() {
	kafkaClients["kcat"] = kafkaClient{
		installed: func(context.Context) error {
			_, err := exec.LookPath("kcat")
			return err
		},
		produce: func(ctx context.Context, j clientJob, values []string) error {
			_, err := runKcat(ctx, j, values, "-P", "-t", j.Topic)
			return err
		},
		consume: func(ctx context.Context, j clientJob, n int) ([]string, error) {
			return runKcat(ctx, j, nil, "-G", j.Topic, "-X", "auto.offset.reset=earliest", "-c", fmt.Sprint(n), j.Topic)
		},
		transact: func(ctx context.Context, j clientJob) error {
			_, err := runKcat(ctx, j, []string{"one"}, "-P", "-t", j.Topic, "-X", "transactional.id=payments")
			return err
		},
	}
}

func runKcat(ctx context.Context, j clientJob, lines []string, args ...string) ([]string, error) {
	flags := []string{"-F", "/dev/null", "-b", j.Broker} // -F keeps kcat from reading the user's settings
	if j.CA != "" {
		flags = append(flags, "-X", "security.protocol=SASL_SSL", "-X", "ssl.ca.location="+j.CA,
			"-X", "sasl.mechanism=PLAIN", "-X", "sasl.username=aof", "-X", "sasl.password="+j.Token)
	}
	if j.Codec != "" {
		flags = append(flags, "-X", "compression.codec="+j.Codec)
	}
	return runClient(ctx, lines, "kcat", append(flags, args...)...)
}
