package aofcmd

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"iter"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/settings"
	"github.com/aof2/aof/internal/wire"
)

// shells are those that completion knows, with what writes their script.
var shells = []struct {
	name  string
	write func(root *cobra.Command, w io.Writer) error
}{
	{"bash", func(root *cobra.Command, w io.Writer) error { return root.GenBashCompletionV2(w, true) }},
	{"zsh", func(root *cobra.Command, w io.Writer) error { return root.GenZshCompletion(w) }},
	{"fish", func(root *cobra.Command, w io.Writer) error { return root.GenFishCompletion(w, true) }},
	{"powershell", func(root *cobra.Command, w io.Writer) error { return root.GenPowerShellCompletionWithDesc(w) }},
}

func shellNames() (names []string) {
	for _, s := range shells {
		names = append(names, s.name)
	}
	return names
}

func (a *app) completionCommand() *cobra.Command {
	names := strings.Join(shellNames(), "|")
	return &cobra.Command{
		Use:   "completion " + names,
		Short: "Print a shell completion script",
		Long: `Print a script that completes commands, flags and stream names, also with --server. Completion
takes no lock and changes nothing. To enable it in the current shell:

  bash        source <(aof completion bash)
  zsh         source <(aof completion zsh)
  fish        aof completion fish | source
  powershell  aof completion powershell | Out-String | Invoke-Expression

To enable it permanently, add that line to the shell's startup file. bash needs the
bash-completion package, and zsh must run compinit first.`,
		Example: `  source <(aof completion bash)
  aof completion fish > ~/.config/fish/completions/aof.fish`,
		Args:              arguments(1, 1, names),
		ValidArgsFunction: cobra.FixedCompletions(shellNames(), cobra.ShellCompDirectiveNoFileComp),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, s := range shells {
				if s.name == args[0] {
					return outputError(s.write(cmd.Root(), a.out))
				}
			}
			return usagef(human.Suggest("aof completion %s", args[0], shellNames(), "`aof completion --help` shows how to use it"),
				"there is no completion for %s, only for %s", quoteName(args[0]), strings.Join(shellNames(), ", "))
		},
	}
}

// completing reports whether a shell asks for completions with these arguments.
func completing(args []string) bool {
	return len(args) > 0 && (args[0] == cobra.ShellCompRequestCmd || args[0] == cobra.ShellCompNoDescRequestCmd)
}

// completeAll says for every verb and flag what a shell may offer.
func (a *app) completeAll(root *cobra.Command) {
	for _, cmd := range root.Commands() {
		word, rest, _ := strings.Cut(strings.TrimPrefix(cmd.Use, cmd.Name()+" "), " ")
		switch {
		case cmd.ValidArgsFunction != nil: // its constructor has set one
		case strings.HasPrefix(strings.TrimPrefix(word, "["), "STREAM"):
			cmd.ValidArgsFunction = a.completeStreams(strings.Contains(word, "..."), rest == "[FILE...]")
		case cmd.Use == cmd.Name():
			cmd.ValidArgsFunction = cobra.NoFileCompletions
		}
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			switch v := f.Value.(type) {
			case *oneOf:
				offer(cmd, f.Name, cobra.FixedCompletions(v.choices, cobra.ShellCompDirectiveNoFileComp))
			case *settings.Flag:
				var words []string // those of a setting that has nothing but words
				if strings.Contains(v.Type(), "|") {
					words = strings.Split(v.Type(), "|")
				}
				offer(cmd, f.Name, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp))
			case *number, *streamNumber, *moment, *cursorFlag, *ageFlag, *keptFlag, *countFlag:
				offer(cmd, f.Name, cobra.NoFileCompletions)
			}
		})
	}
	offer(root, "server", cobra.NoFileCompletions)
	offer(root, "dir", func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		return nil, cobra.ShellCompDirectiveFilterDirs
	})
}

// offer registers what completes a flag, which fails only for a flag that is not
// there or for the second time.
func offer(cmd *cobra.Command, flag string, f cobra.CompletionFunc) {
	if err := cmd.RegisterFlagCompletionFunc(flag, f); err != nil {
		panic(err)
	}
}

// completeRetention offers the actions, and streams behind those that are about one.
func (a *app) completeRetention(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	switch {
	case len(args) == 0:
		return retentionActions, cobra.ShellCompDirectiveNoFileComp
	case args[0] == "show" || args[0] == "set":
		return a.completeStreams(false, false)(cmd, args[1:], begun)
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}

func completeVerbs(cmd *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
	for _, verb := range cmd.Root().Commands() {
		if len(args) == 0 && !verb.Hidden {
			names = append(names, cobra.CompletionWithDesc(verb.Name(), verb.Short))
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

// completeStreams offers the streams of the store for the first argument, or for
// many, and files, or nothing, for further ones. Whatever keeps the store from being looked
// into is silence here: the verb will say it.
func (a *app) completeStreams(many, files bool) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, begun string) (names []string, _ cobra.ShellCompDirective) {
		if len(args) > 0 && !many {
			if files {
				return nil, cobra.ShellCompDirectiveDefault
			}
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		for name, records := range a.streamsToOffer(cmd) {
			if strings.HasPrefix(name, begun) && completable(name) && !slices.Contains(args, name) {
				names = append(names, cobra.CompletionWithDesc(name, plural(records, "record")))
			}
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

// streamsToOffer yields the streams of the store that a command line names, with how many records each has.
func (a *app) streamsToOffer(cmd *cobra.Command) iter.Seq2[string, uint64] {
	return func(yield func(string, uint64) bool) {
		if a.serverNamed(cmd.Flags()) != "" {
			for _, s := range a.streamsAway(cmd) {
				if !yield(s.Name, s.Records) {
					return
				}
			}
			return
		}
		v, err := aof.Inspect(cmd.Context(), a.dir, nil)
		if err != nil {
			return
		}
		defer func() { _ = v.Close() }()
		for name, info := range v.Streams() {
			if !yield(name, info.Records()) {
				return
			}
		}
	}
}

// completionWait is for how long somebody who presses a key waits for a server.
const completionWait = 3 * time.Second

// streamsAway asks the server for the streams that the token lets see.
func (a *app) streamsAway(cmd *cobra.Command) []wire.Stream {
	if a.chooseServer(cmd) != nil || a.server == nil {
		return nil
	}
	ctx, done := context.WithTimeout(cmd.Context(), completionWait)
	defer done()
	var out bytes.Buffer
	none := func() (io.Reader, error) { return nil, io.EOF }
	code, err := aofhttp.RunAt(ctx, a.server, a.secret, &aofhttp.Command{Args: []string{"ls", "--json"}, Dir: a.server.String(), Input: none, Out: &out, Err: io.Discard})
	var report lsReport
	if err != nil || code != exitDone || json.Unmarshal(out.Bytes(), &report) != nil {
		return nil
	}
	return report.Streams
}

// completable reports whether a name can go through a shell's completion, which
// has one on a line and takes what begins with - for a flag.
func completable(name string) bool {
	return name[0] != '-' && utf8.ValidString(name) && strings.IndexFunc(name, unicode.IsControl) < 0
}
