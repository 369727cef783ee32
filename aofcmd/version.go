package aofcmd

import (
	"fmt"
	"io"
	"regexp"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
)

func (a *app) versionCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the versions of aof, Go and the on-disk format",
		Long: `Print the versions of aof, Go and the on-disk format.

With --json, revision and modified are absent if they were not known at build time:
  {"version":"v1.0.0","go":"go1.26","format":1,"revision":"abc","modified":true,"platform":"linux/amd64"}`,
		Example: "  aof version\n  aof version --json",
		Args:    arguments(0, 0, "no arguments"),
		RunE: func(*cobra.Command, []string) error {
			info, _ := debug.ReadBuildInfo()
			v := readVersion(info)
			return a.report(v, v.text)
		},
	}
	return a.jsonFlag(cmd)
}

type versionReport struct {
	Version  string `json:"version"`
	Go       string `json:"go"`
	Format   int    `json:"format"`
	Revision string `json:"revision,omitempty"` // of the source, when the build knew it
	Modified bool   `json:"modified,omitempty"` // the source differed from the revision
	Platform string `json:"platform"`
}

// ofRevision finds the revision in a version that the go command has made of it, such as v0.1.1-0.20260102150405-abcdef123456.
var ofRevision = regexp.MustCompile(`[-.][0-9]{14}-([0-9a-f]{12})(?:\+.*)?$`)

// readVersion reads what the build left in the binary; info may be nil. Only a build in a clone leaves the revision. After go install, it is
// the one that the version names.
func readVersion(info *debug.BuildInfo) versionReport {
	v := versionReport{Version: "(devel)", Go: runtime.Version(), Format: aof.FormatVersion, Platform: runtime.GOOS + "/" + runtime.GOARCH}
	if info == nil {
		return v
	}
	if info.Main.Version != "" {
		v.Version = info.Main.Version
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			v.Revision = s.Value
		case "vcs.modified":
			v.Modified = s.Value == "true"
		}
	}
	if m := ofRevision.FindStringSubmatch(v.Version); m != nil && v.Revision == "" {
		v.Revision = m[1]
	}
	return v
}

func (v versionReport) text(w io.Writer) {
	revision := v.Revision
	switch {
	case revision == "" && v.Version != "(devel)":
		revision = "that of the tag " + v.Version
	case revision == "":
		revision = "unknown"
	case v.Modified:
		revision += ", modified"
	}
	table(w, "aof\t"+v.Version, "format\t"+fmt.Sprint(v.Format), "revision\t"+revision, "go\t"+v.Go+" "+v.Platform)
}
