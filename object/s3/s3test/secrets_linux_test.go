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
	"testing"

	"github.com/klauspost/compress/zstd"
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
	decoder *zstd.Decoder
	known   map[string][]string // the secrets in each version of a file
}

func newObjects(t *testing.T, dir string) *objects {
	t.Helper()
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	must(t, err)
	t.Cleanup(decoder.Close)
	return &objects{t: t, dir: dir, decoder: decoder, known: map[string][]string{}}
}

// holding returns the files that have one of the secrets.
func (o *objects) holding(secrets ...string) (paths []string) {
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

// secretsIn searches a file as it is, and each frame of zstd in it.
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
