package aofcmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/settings"
)

const configLong = `Show the effective settings and the source of each. Later sources override earlier ones:

  1. the defaults
  2. a TOML file: --config FILE, AOF_CONFIG, or aof.toml in the store's directory
  3. environment variables
  4. flags

A size is a number of bytes, with or without a unit (64MiB and 64MB differ). A duration needs a
unit: 10s, 1m30s, 500ms. 0 selects the default. A bucket is a URL or none. In a file, values are
strings, except for booleans and plain numbers of bytes. An unknown key is an error.

bench ignores the bucket. verify and cat --read-only use no setting other than the bucket.

`

const configLongJSON = `
With --json, bytes or seconds holds the numeric value, file is absent if none was read, and from
is default, a file and line, a variable or a flag:
  {"dir":"d","dir_from":"default","file":"d/aof.toml","settings":[
   {"key":"hot_file_size","value":"64MiB","bytes":67108864,"from":"default"},
   {"key":"close_timeout","value":"10s","seconds":10,"from":"AOF_CLOSE_TIMEOUT"}]}`

const configExample = `  aof config
  aof config --config /etc/aof.toml --json
  echo 'hot_file_size = "16MiB"' > aof-data/aof.toml; aof config`

func (a *app) configCommand() *cobra.Command {
	var table strings.Builder
	settingsTable(&table)
	list := "  " + strings.ReplaceAll(strings.TrimSpace(table.String()), "\n", "\n  ") + "\n"
	cmd := &cobra.Command{
		Use:     "config",
		Short:   "Show the settings and where each comes from",
		Long:    configLong + list + configLongJSON,
		Example: configExample,
		Args:    arguments(0, 0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.showConfig(cmd.Flags().Changed("dir"))
		},
	}
	return a.jsonFlag(a.settingFlags(cmd, storeSettings))
}

// settingsTable lists every setting for the help.
func settingsTable(w io.Writer) {
	rows := []string{"KEY\tVARIABLE\tFLAG\tWHAT"}
	for _, s := range settings.All {
		rows = append(rows, s.Name()+"\t"+s.Variable()+"\t--"+s.Flag()+"\t"+s.Help)
	}
	table(w, rows...)
}

type configReport struct {
	Dir      string         `json:"dir"`
	DirFrom  string         `json:"dir_from"`
	File     string         `json:"file,omitempty"`
	Settings []settings.Row `json:"settings"`
}

// showConfig prints the settings. Those that do not fit together are printed as
// they were given, because the user wants to see where they come from.
func (a *app) showConfig(dirGiven bool) error {
	noteUnknownVariables(a.note)
	e, failed := a.resolve()
	if e == nil {
		return failed
	}
	report := configReport{Dir: a.dir, DirFrom: "default", File: e.File}
	switch {
	case dirGiven:
		report.DirFrom = "--dir"
	case a.env.get("AOF_DIR") != "":
		report.DirFrom = "AOF_DIR"
	}
	for _, s := range settings.All {
		report.Settings = append(report.Settings, e.Row(s))
	}
	return errors.Join(a.report(report, report.text), failed)
}

func (r *configReport) text(w io.Writer) {
	rows := []string{"SETTING\tVALUE\tFROM", "dir\t" + r.Dir + "\t" + r.DirFrom}
	for i, s := range r.Settings {
		if settings.All[i].OfServer && s.From == "default" {
			continue // only the server has a use for them
		}
		rows = append(rows, s.Key+"\t"+s.Value+"\t"+s.From)
	}
	table(w, rows...)
	if r.File == "" {
		fmt.Fprintln(w, "no settings file was read")
		return
	}
	fmt.Fprintf(w, "the settings file is %s\n", r.File)
}

// noteUnknownVariables tells of variables that look as if they were meant for us.
func noteUnknownVariables(note noter) {
	known := []string{"AOF_DIR", settings.FileVariable, serverVariable, tokenVariable}
	for _, s := range settings.All {
		known = append(known, s.Variable())
	}
	for _, pair := range os.Environ() {
		name, _, _ := strings.Cut(pair, "=")
		if strings.HasPrefix(name, "AOF_") && !slices.Contains(known, name) {
			hint := human.Suggest("%s", name, known, "`aof config --help` lists the variables")
			note("the variable %s is not a setting and is ignored. %s", name, sentence(hint))
		}
	}
}
