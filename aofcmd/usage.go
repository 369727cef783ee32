package aofcmd

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/settings"
)

// checkVerb refuses an unknown verb before its flags are looked at, because
// flags mean nothing without it.
func checkVerb(root *cobra.Command, args []string) error {
	root.InitDefaultHelpCmd()
	if completing(args) {
		return nil
	}
	found, rest, err := root.Find(args)
	if err == nil || found != root {
		return nil
	}
	word := firstWord(rest)
	if meant, ok := commandGuesses[word]; ok {
		return usagef("did you mean `aof "+meant+"`?", "unknown command %q", word)
	}
	var verbs []string
	for _, c := range visible(root) {
		verbs = append(verbs, c.Name())
	}
	return usagef(human.Suggest("`aof %s`", word, verbs, "`aof --help` lists the commands"), "unknown command %q", word)
}

// commandGuesses maps the names that other tools use to the commands of aof.
var commandGuesses = map[string]string{
	"tail": "cat -f", "grep": "cat --find", "search": "cat --find", "import": "append", "list": "ls", "delete": "rm",
	"erase": "forget", "failover": "promote",
}

// firstWord is the first argument that is neither a flag nor the value of one of the root.
func firstWord(args []string) string {
	for i := 0; i < len(args); i++ {
		switch {
		case args[i] == "--dir" || args[i] == "--server" || args[i] == "--token-file" || args[i] == "--bucket":
			i++
		case !strings.HasPrefix(args[i], "-"):
			return args[i]
		}
	}
	return ""
}

// flagError turns what the flag parser found into usage with a suggestion.
func flagError(cmd *cobra.Command, err error) error {
	help := "`" + cmd.CommandPath() + " --help` shows the flags"
	word, isLong := strings.CutPrefix(err.Error(), "unknown flag: --")
	if !isLong {
		if strings.HasPrefix(err.Error(), "unknown shorthand flag") {
			help += ". Put -- before a name that begins with -"
		}
		return usagef(help, "%s", settings.WithoutSecrets(err.Error()))
	}
	if word == "json" && cmd.Flags().Lookup("format") != nil {
		return usagef("did you mean --format json?", "%s", err)
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	if cmd == cmd.Root() {
		for _, c := range cmd.Commands() {
			if c.Name() == word {
				return usagef("did you mean `aof "+word+"`?", "%s", err)
			}
		}
	}
	return usagef(human.Suggest("--%s", word, names, help), "%s", err)
}

func helpCommand(root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND]",
		Short: "Show the help for a command",

		ValidArgsFunction: completeVerbs,
		RunE: func(_ *cobra.Command, args []string) error {
			if err := checkVerb(root, args); err != nil {
				return err
			}
			cmd, _, err := root.Find(args)
			if err != nil {
				return usagef("`aof --help` lists the commands", "%s", err)
			}
			return outputError(cmd.Help())
		},
	}
}

// arguments checks how many arguments a verb got; names is how its help calls
// them, most -1 for any number.
func arguments(least, most int, names string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		help := "usage: " + cmd.CommandPath() + " " + names + ". `" + cmd.CommandPath() + " --help` shows examples"
		if most == 0 {
			help = cmd.CommandPath() + " takes " + names + ". `" + cmd.CommandPath() + " --help` shows examples"
		}
		switch {
		case len(args) < least:
			return usagef(help, "%s requires %s", cmd.CommandPath(), names)
		case most >= 0 && len(args) > most:
			extra := make([]string, 0, len(args)-most)
			for _, arg := range args[most:] {
				extra = append(extra, quoteName(arg))
			}
			return usagef(help, "%s: unexpected argument %s", cmd.CommandPath(), strings.Join(extra, " "))
		}
		return nil
	}
}

// number is the value of a flag that counts: a whole number of at least least.
// Being a type of its own makes the message one sentence in our words.
type number struct {
	value uint64
	least uint64
	set   bool
}

func (n *number) String() string {
	if !n.set {
		return ""
	}
	return strconv.FormatUint(n.value, 10)
}

// Type is the word that help shows behind the flag.
func (n *number) Type() string { return "N" }

// Set parses a value from the command line.
func (n *number) Set(s string) error {
	v, err := strconv.ParseUint(s, 10, 64)
	if err != nil || v < n.least {
		return fmt.Errorf("must be a whole number, %d or more", n.least)
	}
	n.value, n.set = v, true
	return nil
}

// oneOf is the value of a flag that chooses.
type oneOf struct {
	value   string
	choices []string
}

func (o *oneOf) String() string { return o.value }

// Type is the word that help shows behind the flag.
func (o *oneOf) Type() string { return strings.Join(o.choices, "|") }

// Set parses a value from the command line.
func (o *oneOf) Set(s string) error {
	if s = strings.ToLower(s); !slices.Contains(o.choices, s) {
		return fmt.Errorf("must be one of: %s", strings.Join(o.choices, ", "))
	}
	o.value = s
	return nil
}

// endOfFlags is where flags can be added to a command line.
func endOfFlags(args []string) int {
	if end := slices.Index(args, "--"); end >= 0 {
		return end
	}
	return len(args)
}

// withoutFlags is a command line without some flags that take a value.
func withoutFlags(args []string, flags ...string) (rest []string) {
	end := endOfFlags(args)
	for i := 0; i < len(args); i++ {
		name, _, joined := strings.Cut(args[i], "=")
		if i >= end || !slices.Contains(flags, name) {
			rest = append(rest, args[i])
		} else if !joined {
			i++
		}
	}
	return rest
}
