package location_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/location"
	"github.com/aof2/aof/object/s3"
)

func TestAURLOpensAStore(t *testing.T) {
	dir := filepath.ToSlash(filepath.Join(t.TempDir(), "new", "dir"))
	if !strings.HasPrefix(dir, "/") {
		dir = "/" + dir // C:/...
	}
	for raw, is := range map[string]func(object.Store) bool{
		"file://" + dir: func(s object.Store) bool { _, ok := s.(*object.Directory); return ok },
		"s3://bucket/prefix?region=eu-central-1&endpoint=http://127.0.0.1:1": func(s object.Store) bool { _, ok := s.(*s3.Store); return ok },
	} {
		if err := location.Check(raw); err != nil {
			t.Errorf("%s: %v", raw, err)
		}
		s, err := location.Open(context.Background(), raw)
		if err != nil || !is(s) {
			t.Errorf("%s: %T, %v", raw, s, err)
			continue
		}
		if err := s.Close(); err != nil {
			t.Errorf("%s: %v", raw, err)
		}
	}
}

func TestWhatIsNotThereIsNotMade(t *testing.T) {
	parent := filepath.ToSlash(t.TempDir())
	dir := parent + "/none/dir"
	url := "file:///" + strings.TrimPrefix(dir, "/")
	if s, err := location.OpenExisting(t.Context(), url); !errors.Is(err, fs.ErrNotExist) || s != nil {
		t.Errorf("%v, %v", s, err)
	}
	if left, err := os.ReadDir(parent); err != nil || len(left) > 0 {
		t.Errorf("%v, %v", left, err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	s, err := location.OpenExisting(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

func TestURLsThatAreRefused(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for raw, says := range map[string]string{
		"":                         "want file:///directory",
		"/var/backup":              "neither file:// nor s3://",
		"gs://bucket":              "not a known URL scheme",
		"file://var/backup":        "file:///var/backup",
		"file:backup":              "whole path",
		"file://":                  "whole path",
		"file:///dir?region=x":     `unknown setting "region"`,
		"s3://bucket#frag":         "%23",
		"s3://bucket?regoin=x":     `did you mean "region"`,
		"s3://hunter2:x@bucket":    "credentials",
		"s3://hunter2:%zz@bucket/": "not a URL",
	} {
		err := location.Check(raw)
		if err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v, want something about %q", raw, err, says)
		}
		if s, err := location.Open(context.Background(), raw); err == nil || s != nil {
			t.Errorf("%q was opened: %v", raw, s)
		}
	}
	if s, err := location.Open(context.Background(), "file://"+filepath.ToSlash(file)+"/below"); err == nil || s != nil {
		t.Errorf("a directory below a file: %v, %v", s, err)
	}
}

func TestATildeIsAnsweredWithTheHomeDirectory(t *testing.T) {
	t.Setenv("HOME", "/home/ann")
	t.Setenv("USERPROFILE", "/home/ann")
	if err := location.Check("file://~/backup"); err == nil || !strings.HasSuffix(err.Error(), "want file:///home/ann/backup") {
		t.Errorf("got %v", err)
	}
}
