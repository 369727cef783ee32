package s3test_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/aof2/aof/internal/drill"
	"github.com/aof2/aof/object/s3/s3test"
)

// startInstalled runs the minio or the weed on PATH until the test ends, and creates the bucket "bucket". The server
// listens on loopback only, with update checks and telemetry turned off. Its Dir is empty: it has a format of its own.
func startInstalled(t *testing.T, program string) *s3test.Server {
	t.Helper()
	dir, ports := t.TempDir(), freePorts(t, 8)
	data, address := filepath.Join(dir, "data"), "127.0.0.1:"+ports[0]
	must(t, os.Mkdir(data, 0o700))
	var args []string
	version := "version"
	switch program {
	case "minio":
		args, version = []string{"server", data, "--quiet", "--address", address}, "--version"
	case "weed":
		args = []string{
			"server", "-dir=" + data, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
			"-master.volumeSizeLimitMB=64", "-volume.max=100",
			"-s3", "-s3.port=" + ports[0], "-s3.port.grpc=" + ports[1], "-s3.port.iceberg=0",
			"-master.port=" + ports[2], "-master.port.grpc=" + ports[3],
			"-volume.port=" + ports[4], "-volume.port.grpc=" + ports[5],
			"-filer.port=" + ports[6], "-filer.port.grpc=" + ports[7],
			"-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock",
		}
	default:
		t.Fatalf("AOF_SOAK_SERVER is %q: set it to minio or weed", program)
	}
	command := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		cmd.Env = []string{
			"HOME=" + dir, "PATH=" + os.Getenv("PATH"),
			"MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off",
			"MINIO_ROOT_USER=" + s3test.AccessKey, "MINIO_ROOT_PASSWORD=" + s3test.SecretKey,
			"AWS_ACCESS_KEY_ID=" + s3test.AccessKey, "AWS_SECRET_ACCESS_KEY=" + s3test.SecretKey,
		}
		return cmd
	}
	said, err := command(version).Output()
	must(t, err)
	t.Logf("%s", said)
	log, err := os.Create(filepath.Join(dir, "log"))
	must(t, err)
	defer log.Close()
	cmd := command(args...)
	cmd.Stdout, cmd.Stderr = log, log
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // it was killed

	server := &s3test.Server{Endpoint: "http://" + address}
	starting, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for _, path := range []string{"/bucket", "/bucket/ready"} { // SeaweedFS accepts objects later than buckets
		for err := putEmpty(starting, server.Endpoint+path); err != nil; err = putEmpty(starting, server.Endpoint+path) {
			if drill.Pause(starting, 200*time.Millisecond) != nil {
				said, _ := os.ReadFile(log.Name())
				t.Fatalf("%s did not start: %v\n%s", program, err, said)
			}
		}
	}
	return server
}

// freePorts returns different ports of loopback that were free a moment ago.
func freePorts(t *testing.T, n int) (ports []string) {
	t.Helper()
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		defer l.Close()
		ports = append(ports, fmt.Sprint(l.Addr().(*net.TCPAddr).Port))
	}
	return ports
}

// putEmpty creates a bucket or an empty object, as the server's owner. It is no error if the bucket exists.
func putEmpty(ctx context.Context, url string) error {
	const unsigned = "UNSIGNED-PAYLOAD"
	r, err := http.NewRequestWithContext(ctx, http.MethodPut, url, http.NoBody)
	if err != nil {
		return err
	}
	r.Header.Set("X-Amz-Content-Sha256", unsigned)
	keys := aws.Credentials{AccessKeyID: s3test.AccessKey, SecretAccessKey: s3test.SecretKey}
	if err := v4.NewSigner().SignHTTP(ctx, keys, r, unsigned, "s3", s3test.Region, time.Now()); err != nil {
		return err
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK && res.StatusCode != http.StatusConflict {
		return fmt.Errorf("put %s: %s", url, res.Status)
	}
	return nil
}
