// Package location opens the store that a URL names, and hides which kind of store that is. It is separate from package
// object so that a program with a store of its own links no client for another one.
//
//	file:///var/backup/orders
//	s3://bucket/prefix?region=eu-central-1
//	s3://bucket/prefix?endpoint=https://minio.example:9000&sse=AES256
//
// The settings of s3 URLs are those of s3.Parse. A URL never contains credentials.
package location

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/internal/setting"
	"github.com/aof2/aof/object/s3"
)

// Open opens the store that a URL names. It sends no request to a server. If a directory does not exist, the first put
// creates it.
func Open(ctx context.Context, rawURL string) (object.Store, error) {
	open, err := parse(rawURL)
	if err != nil {
		return nil, err
	}
	return open(ctx)
}

// OpenExisting is Open for callers that need something that exists already. If a directory does not exist, the error is
// fs.ErrNotExist, and the directory is never created.
func OpenExisting(ctx context.Context, rawURL string) (object.Store, error) {
	if err := Check(rawURL); err != nil {
		return nil, err
	}
	if u, err := url.Parse(rawURL); err == nil && u.Scheme == "file" {
		dir, err := directory(u)
		if err == nil {
			_, err = os.Stat(dir)
		}
		if err != nil {
			return nil, err
		}
	}
	return Open(ctx, rawURL)
}

// Check returns what is wrong with a URL, without opening anything.
func Check(rawURL string) error {
	_, err := parse(rawURL)
	return err
}

func parse(rawURL string) (func(context.Context) (object.Store, error), error) {
	u, err := url.Parse(rawURL)
	if err != nil {
		// The error repeats the URL, in which there may be what nobody should see.
		return nil, fmt.Errorf("not a URL; want file:///directory or s3://bucket/prefix")
	}
	fail := func(err error) (func(context.Context) (object.Store, error), error) {
		return nil, fmt.Errorf("%s://%s%s: %w", u.Scheme, u.Host, u.Path, err)
	}
	switch {
	case u.Fragment != "":
		return fail(fmt.Errorf("a # has no meaning here; write %%23"))
	case u.Scheme == "file":
		dir, err := directory(u)
		if err != nil {
			return fail(err)
		}
		return func(context.Context) (object.Store, error) { return opened(object.OpenDirectory(dir)) }, nil
	case u.Scheme == "s3":
		cfg, err := s3.Parse(u)
		if err != nil {
			return fail(err)
		}
		return func(ctx context.Context) (object.Store, error) { return opened(s3.Open(ctx, cfg)) }, nil
	}
	if u.Scheme == "" {
		return nil, fmt.Errorf("the URL begins with neither file:// nor s3://; want file:///directory or s3://bucket/prefix")
	}
	return nil, fmt.Errorf("%q is not a known URL scheme; want file:///directory or s3://bucket/prefix", u.Scheme)
}

// opened keeps a nil pointer from becoming a store that is not nil.
func opened[S object.Store](s S, err error) (object.Store, error) {
	if err != nil {
		return nil, err
	}
	return s, nil
}

// directory is the path in a file URL.
func directory(u *url.URL) (string, error) {
	for name := range u.Query() {
		return "", setting.Unknown(name, nil)
	}
	if home, err := os.UserHomeDir(); u.Host == "~" && err == nil {
		return "", fmt.Errorf("only a shell knows ~: want file:///%s%s", strings.TrimPrefix(filepath.ToSlash(home), "/"), u.Path)
	}
	if u.Host != "" && u.Host != "localhost" || u.User != nil {
		below, err := filepath.Abs(u.Host + u.Path)
		if err != nil {
			below = "/directory"
		}
		return "", fmt.Errorf("want three slashes and the whole path: file:///%s%s, or file://%s for a directory below this one", u.Host, u.Path, filepath.ToSlash(below))
	}
	path := u.Path
	// file:///C:/dir
	if len(path) > 2 && path[2] == ':' {
		path = strings.TrimPrefix(path, "/")
	}
	if path = filepath.FromSlash(path); !filepath.IsAbs(path) {
		return "", fmt.Errorf("want a whole path: file:///directory")
	}
	return path, nil
}
