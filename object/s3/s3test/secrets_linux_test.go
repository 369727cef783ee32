package s3test_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/s3/s3test"
)

const secretPrefix = "secret-"

var (
	secretPattern = regexp.MustCompile(secretPrefix + "[A-Z2-7]{26}")
	zstdMagic     = []byte{0x28, 0xb5, 0x2f, 0xfd}
)

// objects searches the files of the S3 server for secrets. It knows no format but zstd.
type objects struct {
	t       *testing.T
	dir     string
	bucket  object.Store // is searched instead if the server has a format of its own
	decoder *zstd.Decoder
	known   map[string][]string // the secrets in each version of a file
}

func newObjects(t *testing.T, server *s3test.Server) *objects {
	t.Helper()
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	must(t, err)
	t.Cleanup(decoder.Close)
	o := &objects{t: t, dir: server.Dir, decoder: decoder, known: map[string][]string{}}
	if o.dir == "" {
		o.bucket = bucketOf(t, server.Endpoint, owner, "pair")
	}
	return o
}

// holding returns the files that have one of the secrets.
func (o *objects) holding(secrets ...string) (paths []string) {
	if o.bucket != nil {
		return o.keysHolding(secrets)
	}
	must(o.t, filepath.WalkDir(o.dir, func(path string, entry fs.DirEntry, err error) error {
		var found []string
		if err == nil && entry.Type().IsRegular() {
			found, err = o.secretsIn(path)
		}
		if slices.ContainsFunc(found, func(s string) bool { return slices.Contains(secrets, s) }) {
			paths = append(paths, path)
		}
		if errors.Is(err, fs.ErrNotExist) { // the leader goes on meanwhile
			return nil
		}
		return err
	}))
	return paths
}

// keysHolding returns the objects that have one of the secrets.
func (o *objects) keysHolding(secrets []string) (keys []string) {
	for info, err := range o.bucket.List(ctx, "") {
		must(o.t, err)
		version := fmt.Sprint(info.Key, " ", info.Size) // records are in objects that can only be emptied
		found, ok := o.known[version]
		if !ok {
			if !strings.Contains(info.Key, "/") || strings.HasPrefix(info.Key, "probe/") ||
				strings.HasPrefix(info.Key, "followers/") {
				continue // it has no records, and may be replaced during a read
			}
			b, _, err := object.ReadAll(ctx, o.bucket, info.Key, 1<<30)
			if errors.Is(err, object.ErrNotFound) { // the leader goes on meanwhile
				continue
			}
			must(o.t, err)
			found, err = o.search(version, b)
			must(o.t, err)
		}
		if slices.ContainsFunc(found, func(s string) bool { return slices.Contains(secrets, s) }) {
			keys = append(keys, info.Key)
		}
	}
	return keys
}

// secretsIn returns the secrets in a file.
func (o *objects) secretsIn(path string) ([]string, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	version := fmt.Sprint(path, info.Size(), info.ModTime())
	if found, ok := o.known[version]; ok {
		return found, nil
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return o.search(version, b)
}

// search searches bytes as they are, and each frame of zstd in them.
func (o *objects) search(version string, b []byte) ([]string, error) {
	found := secretPattern.FindAllString(string(b), -1)
	for i := bytes.Index(b, zstdMagic); i >= 0; i = bytes.Index(b, zstdMagic) {
		if err := o.decoder.Reset(bytes.NewReader(b[i:])); err != nil {
			return nil, err
		}
		unpacked, _ := io.ReadAll(o.decoder) // other bytes follow a frame
		found, b = append(found, secretPattern.FindAllString(string(unpacked), -1)...), b[i+1:]
	}
	o.known[version] = found
	return found, nil
}
