package aofcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/aof2/aof/internal/settings"
)

// help prints the help of a verb: first what most people look for, which is all that -h shows. The settings of the store come last, because
// they are the same for many verbs.
func (a *app) help(cmd *cobra.Command, _ []string) {
	w := cmd.OutOrStdout()
	use := cmd.UseLine()
	if cmd.HasSubCommands() {
		use = cmd.Name() + " COMMAND [ARGUMENTS] [flags]"
	}
	fmt.Fprintf(w, "%s\n\nUsage:\n  %s\n", cmd.Short, use)
	for _, old := range cmd.Aliases {
		fmt.Fprintf(w, "  (the former name, aof %s, also works)\n", old)
	}
	if cmd.Example != "" {
		fmt.Fprintf(w, "\nExamples:\n%s\n", cmd.Example)
	}
	if cmd.HasSubCommands() {
		helpCommands(w, cmd)
	}
	own, shared := ownFlags(cmd)
	fmt.Fprintf(w, "\nFlags:\n%s", own.FlagUsages())
	if cmd.HasParent() {
		fmt.Fprintf(w, "\nGlobal flags:\n%s", cmd.InheritedFlags().FlagUsages())
	}
	if slices.Contains(a.args, "-h") {
		fmt.Fprintf(w, "\nRun `%s --help` for details.\n", cmd.CommandPath())
		return
	}
	fmt.Fprintf(w, "\n%s\n", strings.TrimSpace(cmd.Long))
	helpSettings(w, shared)
}

func helpCommands(w io.Writer, root *cobra.Command) {
	group := ""
	for _, c := range commands() {
		if cmd, _, err := root.Find([]string{c.name}); err == nil && !cmd.Hidden {
			if c.group != group {
				group = c.group
				fmt.Fprintf(w, "\n%s:\n", group)
			}
			fmt.Fprintf(w, "  %-11s %s\n", c.name, cmd.Short)
		}
	}
}

// fewSettings is how many settings are listed with a verb.
const fewSettings = 4

func helpSettings(w io.Writer, shared *pflag.FlagSet) {
	n := 0
	shared.VisitAll(func(*pflag.Flag) { n++ })
	switch {
	case n == 0:
	case n <= fewSettings:
		fmt.Fprintf(w, "\nStore settings:\n%s", shared.FlagUsages())
	default:
		fmt.Fprintf(w, "\nThis command accepts %d more store settings as flags. `aof config --help` lists them.\n", n)
	}
}

// ownFlags are the flags of a verb, without and with those for the settings of every store. For aof config these are its own,
// and for the others those in its row of the table.
func ownFlags(cmd *cobra.Command) (own, shared *pflag.FlagSet) {
	cmd.InitDefaultHelpFlag()
	own, shared = pflag.NewFlagSet("", pflag.ContinueOnError), pflag.NewFlagSet("", pflag.ContinueOnError)
	cmd.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
		setting, is := f.Value.(*settings.Flag)
		usual := cmd.Name() == "config" || slices.Contains(strings.Fields(rowOf(cmd.Name()).settings), f.Name)
		if !usual && (f.Name == "config" || is && !setting.Setting.OfServer) {
			shared.AddFlag(f)
			return
		}
		own.AddFlag(f)
	})
	return own, shared
}
