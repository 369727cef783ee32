package s3

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/internal/setting"
)

// DefaultIdleTimeout is how long a request may go without any data moving, in either direction. A server may take that
// long to answer a request that it has received in full.
const DefaultIdleTimeout = time.Minute

// Config says where the bucket is and how to access it. It has no credentials: they come from the environment, the
// shared files, or the instance, in the same order as for Amazon's other tools.
type Config struct {
	Bucket string
	Prefix string // of all keys, without a slash at either end; may be empty

	Region      string        // if empty, that of the environment or the shared files; if they have none, us-east-1 with an endpoint
	Endpoint    string        // http or https URL of a server other than Amazon's
	PathStyle   bool          // the bucket is in the path instead of the host name
	Profile     string        // the profile in the shared files
	SSE         string        // AES256, aws:kms, or aws:kms:dsse
	SSEKMSKeyID string        // the key for aws:kms and aws:kms:dsse; if empty, the bucket's
	IdleTimeout time.Duration // 0 means DefaultIdleTimeout

	// Transport sends the requests; nil means one of the store's own. Tests use it to inject faults.
	Transport http.RoundTripper
}

// settings are the keys of a URL's query.
var settings = map[string]func(c *Config, value string) error{
	"region":   func(c *Config, v string) error { c.Region = v; return nil },
	"profile":  func(c *Config, v string) error { c.Profile = v; return nil },
	"endpoint": func(c *Config, v string) error { c.Endpoint = v; return nil },
	"path-style": func(c *Config, v string) (err error) {
		c.PathStyle, err = strconv.ParseBool(v)
		return err
	},
	"sse":            func(c *Config, v string) error { c.SSE = v; return nil },
	"sse-kms-key-id": func(c *Config, v string) error { c.SSEKMSKeyID = v; return nil },
	"idle-timeout": func(c *Config, v string) (err error) {
		c.IdleTimeout, err = time.ParseDuration(v)
		return err
	},
}

// Settings lists the keys that may appear in the query of a URL.
func Settings() []string {
	names := make([]string, 0, len(settings))
	for name := range settings {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// errSecret says where credentials come from.
var errSecret = errors.New("credentials must not be in the URL, which is shown and logged: " +
	"set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, name a profile of ~/.aws/credentials, or give the instance a role")

// Parse reads a URL like s3://bucket/prefix?endpoint=https://host:9000&region=eu-central-1.
func Parse(u *url.URL) (Config, error) {
	if u.User != nil {
		return Config{}, errSecret
	}
	c := Config{Bucket: u.Host, Prefix: strings.Trim(u.Path, "/")}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return Config{}, fmt.Errorf("the settings after the question mark: %w", err)
	}
	// With an endpoint the host rarely knows the names of the buckets.
	c.PathStyle = query.Has("endpoint")
	for name, values := range query {
		set, known := settings[name]
		switch {
		case known && len(values) > 1:
			return Config{}, fmt.Errorf("%s is set %d times", name, len(values))
		case known && values[0] == "":
			return Config{}, fmt.Errorf("%s is empty", name)
		case known:
			if err := set(&c, values[0]); err != nil {
				return Config{}, fmt.Errorf("%s: %w", name, err)
			}
		case secret(name):
			return Config{}, errSecret
		default:
			return Config{}, setting.Unknown(name, Settings())
		}
	}
	return c, c.check()
}

// secret tells whether a setting is meant to carry credentials.
func secret(name string) bool {
	name = strings.ToLower(strings.NewReplacer("-", "", "_", "").Replace(name))
	for _, word := range []string{"accesskey", "secret", "password", "token", "credential"} {
		if strings.Contains(name, word) {
			return true
		}
	}
	return false
}

func (c *Config) check() error {
	if !bucketName(c.Bucket) {
		return fmt.Errorf("%q is not a valid bucket name: 3 to 63 lower-case letters, digits, hyphens, and dots", c.Bucket)
	}
	if c.Prefix != "" {
		if err := object.CheckKey(c.Prefix); err != nil {
			return fmt.Errorf("the prefix: %w", err)
		}
	}
	if c.Endpoint != "" {
		if err := checkEndpoint(c.Endpoint); err != nil {
			return err
		}
	}
	if c.SSE != "" && !slices.Contains(types.ServerSideEncryption("").Values(), types.ServerSideEncryption(c.SSE)) {
		return fmt.Errorf("sse %q: want AES256, aws:kms, or aws:kms:dsse", c.SSE)
	}
	if c.SSEKMSKeyID != "" && !strings.HasPrefix(c.SSE, "aws:kms") {
		return errors.New("sse-kms-key-id is for sse=aws:kms and sse=aws:kms:dsse")
	}
	if c.IdleTimeout < 0 || c.IdleTimeout > 0 && c.IdleTimeout < time.Second {
		return fmt.Errorf("idle-timeout %v: want a second or more", c.IdleTimeout)
	}
	return nil
}

// checkEndpoint never repeats the endpoint: what is wrong with it may be that there are credentials in it.
func checkEndpoint(endpoint string) error {
	u, err := url.Parse(endpoint)
	switch {
	case strings.Contains(endpoint, "@"):
		return errSecret
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		return errors.New("endpoint: want https://host:port, or http for a server nearby")
	case u.RawQuery != "" || u.Fragment != "":
		return errors.New("endpoint: nothing may follow the host and the path")
	}
	return nil
}

func bucketName(name string) bool {
	outside := func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' && c != '.'
	}
	return len(name) >= 3 && len(name) <= 63 && !strings.ContainsFunc(name, outside)
}
