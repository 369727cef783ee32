package aofcmd

import (
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/aof2/aof"
)

func TestVersionTellsWhatTheBuildKnew(t *testing.T) {
	t.Parallel()
	info := &debug.BuildInfo{Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: "abc"}, {Key: "vcs.modified", Value: "true"}}}
	info.Main.Version = "v1.2.3"
	v := readVersion(info)
	if v.Version != "v1.2.3" || v.Revision != "abc" || !v.Modified || v.Format != aof.FormatVersion {
		t.Errorf("got %+v", v)
	}
	var out strings.Builder
	v.text(&out)
	if want := "revision  abc, modified\n"; !strings.Contains(out.String(), want) {
		t.Errorf("%q lacks %q", out.String(), want)
	}
	if v := readVersion(nil); v.Version != "(devel)" || v.Go != runtime.Version() {
		t.Errorf("without build information: %+v", v)
	}
}

// After go install, the build knows no revision: the module that was downloaded has none.
func TestVersionNamesTheRevisionOfAnInstalledProgram(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]string{
		"v0.1.0":                               "revision  that of the tag v0.1.0\n",
		"v0.2.0-rc.1":                          "revision  that of the tag v0.2.0-rc.1\n",
		"v0.0.0-20260102150405-abcdef123456":   "revision  abcdef123456\n",
		"v0.1.1-0.20260102150405-abcdef123456": "revision  abcdef123456\n",
		"(devel)":                              "revision  unknown\n",
	} {
		info := &debug.BuildInfo{}
		info.Main.Version = version
		var out strings.Builder
		readVersion(info).text(&out)
		if !strings.Contains(out.String(), want) {
			t.Errorf("%s: %q lacks %q", version, out.String(), want)
		}
	}
}

func TestVersionNeedsNoStore(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	if got := decode[versionReport](t, c.ok("version", "--json")); got.Go != runtime.Version() || got.Platform != runtime.GOOS+"/"+runtime.GOARCH {
		t.Errorf("got %+v", got)
	}
	if got := c.ok("version"); !strings.HasPrefix(got, "aof ") || strings.Count(got, "\n") != 4 {
		t.Errorf("got %q", got)
	}
}
