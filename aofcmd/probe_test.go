package aofcmd

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aof2/aof/object"
)

func TestAProbeSaysWhatABucketAllows(t *testing.T) {
	t.Parallel()
	c, dir := newCLI(t), filepath.Join(t.TempDir(), "bucket")
	c.golden("probe", c.run("probe", fileURL(dir)).stdout)
	if r := decode[probeReport](t, c.run("probe", fileURL(dir), "--json").stdout); !r.OK || !r.Write || !r.Read || !r.IfAbsent || !r.IfMatch || !r.Checksum || !r.Delete || r.Step != "" || r.URL != fileURL(dir) {
		t.Errorf("%+v", r)
	}
	if left := objects(t, dir); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// A bucket in which a deleted object keeps its key can be used, and whoever probes it hears what to mind.
func TestAProbeOfABucketThatKeepsVersions(t *testing.T) {
	t.Parallel()
	all := object.Probe{Write: true, Read: true, IfAbsent: true, IfMatch: true, Checksum: true, Delete: true, MarksCount: true}
	var out, stderr bytes.Buffer
	a := &app{out: &out, err: &stderr, json: true}
	if err := a.probed("s3://b", all); err != nil || !strings.Contains(out.String(), `"ok":true`) || !strings.Contains(out.String(), `"marks_count":true`) {
		t.Errorf("%v, %s", err, &out)
	}
	if !strings.Contains(stderr.String(), "delete all versions and delete markers") {
		t.Errorf("%s", &stderr)
	}
}

// A server that is not there, a place where nothing can be, and a URL that is none are
// told apart.
func TestAProbeThatFindsNoBucket(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.fails(exitUnavailable, []string{"the bucket cannot be opened"}, "probe", fileURL(c.file("bucket", "no directory")))
	c.fails(exitUsage, []string{`"s4" is not a known URL scheme`, "file:///directory or s3://bucket/prefix"},
		"probe", "s4://b")
	c.fails(exitUsage, []string{`unknown setting "regoin": did you mean "region"?`}, "probe", "s3://b?regoin=x")
	c.fails(exitUsage, []string{"requires URL"}, "probe")
	c.wantFailure(c.withKeys("probe", "s3://bucket/p?endpoint=http://127.0.0.1:1"), exitUnavailable,
		"the bucket does not respond", "check the scheme, host and port in the URL")
}

// Who tries a bucket of S3 for the first time has no credentials yet, and is told so, and
// not that the ones there are may not write.
func TestABucketWithoutCredentials(t *testing.T) {
	t.Parallel()
	c := ten(t)
	url := "s3://bucket/p?endpoint=http://127.0.0.1:1"
	without := func(args ...string) result {
		cmd := c.command(args...)
		none := filepath.Join(t.TempDir(), "none")
		for _, name := range []string{
			"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_PROFILE", "AWS_WEB_IDENTITY_TOKEN_FILE",
			"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI",
		} {
			cmd.Env = append(cmd.Env, name+"=")
		}
		cmd.Env = append(cmd.Env, "AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE="+none, "AWS_SHARED_CREDENTIALS_FILE="+none)
		return c.finish(cmd)
	}
	for _, args := range [][]string{{"probe", url}, {"upload", "--cold", url}} {
		c.wantFailure(without(args...), exitUnavailable, "there are no credentials for the bucket: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
}

// withKeys runs the program with credentials, which no server knows.
func (c *cli) withKeys(args ...string) result {
	c.t.Helper()
	return c.finish(c.keyed(args...))
}

func (c *cli) keyed(args ...string) *exec.Cmd {
	cmd := c.command(args...)
	cmd.Env = append(cmd.Env, "AWS_ACCESS_KEY_ID=a", "AWS_SECRET_ACCESS_KEY=b")
	return cmd
}

// A server that refuses what is to be written is not taken for one that is away, and
// what it says is turned into what to do: by probe, which names the step, and by every
// verb that needs the bucket. What is on the disk goes on.
func TestWhatAServerRefusesIsSaidWithAdvice(t *testing.T) {
	t.Parallel()
	for code, advice := range map[string]string{
		"AccessDenied":         "the credentials may not write here: allow it (s3:PutObject)",
		"InvalidAccessKeyId":   "the server does not know this access key",
		"ExpiredToken":         "the credentials have expired: renew them",
		"NoSuchBucket":         "there is no such bucket: create it",
		"RequestTimeTooSkewed": "the clocks of this machine and of the server differ",
		"PermanentRedirect":    "the bucket is in another region: set region= in the URL",
	} {
		t.Run(code, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method != http.MethodPut {
					w.Header().Set("Content-Type", "application/xml")
					w.WriteHeader(http.StatusNotFound)
					fmt.Fprint(w, "<Error><Code>NoSuchKey</Code></Error>")
					return
				}
				w.Header().Set("Content-Type", "application/xml")
				w.WriteHeader(http.StatusForbidden)
				fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
			}))
			defer server.Close()
			url := "s3://bucket/prefix?endpoint=" + server.URL
			c := ten(t)
			r := c.withKeys("probe", url)
			c.wantFailure(r, exitUnavailable, "step write failed", code, advice)
			c.wantText(r.stdout, "write      no\n")
			c.wantFailure(c.withKeys("upload", "--cold", url), exitUnavailable, "the bucket is not available", code, advice)
			if r := c.withKeys("append", "orders", "--cold", url); r.code != exitDone {
				t.Errorf("an append: %+v", r)
			}
			c.wantFailure(c.withKeys("restore", "--from", url, "--dir", filepath.Join(t.TempDir(), "r")), exitNotFound,
				"--from must include the prefix")
		})
	}
}
