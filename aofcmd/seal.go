package aofcmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
)

func (a *app) sealCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "seal",
		Short: "Seal the open journal file and all earlier ones",
		Long: `Start a new journal file and seal all earlier ones. A sealed file has an index and checksums, and
never changes. Files are sealed automatically when they are full; this command does it now.

With --json, each file is described as in aof segments:
  {"sealed":[{"id":1,"path":"...","state":"sealed",...}],"seconds":0.01}`,
		Example: "  aof seal\n  aof seal --json",
		Args:    arguments(0, 0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withStore(cmd.Context(), false, func(s *aof.Store) error { return a.seal(cmd.Context(), s) })
		},
	}
	return a.jsonFlag(a.changeFlags(cmd))
}

type sealReport struct {
	Sealed  []fileReport `json:"sealed"` // by this command
	Seconds float64      `json:"seconds"`
}

func (a *app) seal(ctx context.Context, s *aof.Store) error {
	start := time.Now()
	before := map[uint64]bool{}
	for _, f := range s.Files() {
		before[f.ID] = f.State == aof.FileSealed
	}
	if err := s.Seal(ctx); err != nil {
		return err
	}
	var sealed []aof.FileInfo
	for _, f := range s.Files() {
		if f.State == aof.FileSealed && !before[f.ID] {
			sealed = append(sealed, f)
		}
	}
	report := sealReport{Sealed: reportFiles(sealed, ""), Seconds: time.Since(start).Seconds()}
	return a.report(report, func(w io.Writer) {
		if len(sealed) == 0 {
			fmt.Fprintln(w, "nothing to seal")
			return
		}
		filesTable(w, report.Sealed)
	})
}
