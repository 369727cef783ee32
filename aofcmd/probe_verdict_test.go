package aofcmd

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof/object/objecttest"
)

func TestAProbeTellsUnusableFromLimitedAndUnavailable(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		server objecttest.Server
		script objecttest.Script
		fails  bool
		says   string
	}{
		"no checksums":  {server: objecttest.Server{ForgetsChecksums: true}, says: "usable, with limitations"},
		"no deletes":    {server: objecttest.Server{NoDelete: true}, says: "aof: warning: deletes do not work"},
		"no conditions": {server: objecttest.Server{IgnoresIfMatch: true}, fails: true, says: "cannot use this bucket"},
		"a brief error": {script: objecttest.Storm(6, 3, 0), says: "delete     yes"},
		"a long error":  {script: objecttest.Storm(1, 1000, 0), fails: true, says: "the probe has no result"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				bucket := objecttest.NewMemory()
				bucket.Behave(c.server)
				bucket.SetScript(c.script)
				var out bytes.Buffer
				err := probeBucket(t.Context(), &app{out: &out, err: &out}, "s3://b", bucket)
				var failed *failure
				if errors.As(err, &failed) {
					out.WriteString(failed.what)
				}
				if (err != nil) != c.fails || !strings.Contains(out.String(), c.says) {
					t.Errorf("%v\n%s", err, &out)
				}
			})
		})
	}
}
