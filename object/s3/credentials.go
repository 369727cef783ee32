package s3

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// credentials are those that the client is to use now. Keys in a shared file may be renewed by another program: the file is read again every few
// seconds while there are requests. What comes from elsewhere sees to that itself. It also tells what goes wrong with having credentials from
// what goes wrong with the bucket.
type credentials struct {
	load func(context.Context) (aws.CredentialsProvider, error)

	mu   sync.Mutex
	from aws.CredentialsProvider
	read time.Time
}

// readAgain is how long a shared file counts as it was read.
const readAgain = 10 * time.Second

// renewEarly has a token renewed half a minute before it expires. Otherwise the client signs with it up to the last
// moment, and the server denies a request that arrives after that.
func renewEarly(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = max(o.ExpiryWindow, 30*time.Second) }

// Retrieve implements aws.CredentialsProvider.
func (c *credentials) Retrieve(ctx context.Context) (aws.Credentials, error) {
	from, due := c.present()
	found, err := from.Retrieve(ctx)
	if due && (err != nil || isShared(found)) {
		// A file that is just being written has no keys. The role of the machine must not take their place.
		if again, renewed, failed := c.reload(ctx); failed == nil && (err != nil || isShared(renewed)) {
			found, err = renewed, nil
			c.mu.Lock()
			c.from = again
			c.mu.Unlock()
		}
	}
	if err != nil {
		err = &credentialsError{err}
	}
	return found, err
}

func isShared(c aws.Credentials) bool { return strings.HasPrefix(c.Source, "SharedConfigCredentials") }

// reload looks anew for where credentials come from, and asks there.
func (c *credentials) reload(ctx context.Context) (from aws.CredentialsProvider, found aws.Credentials, err error) {
	if from, err = c.load(ctx); err == nil {
		found, err = from.Retrieve(ctx)
	}
	return from, found, err
}

// present is where the credentials come from, and whether it is time to read them again.
func (c *credentials) present() (from aws.CredentialsProvider, due bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if due = time.Since(c.read) >= readAgain; due {
		c.read = time.Now()
	}
	return c.from, due
}
