package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

const sendHelp = `Forward the store's records to the server at URL (URL,URL for a pair). Each record arrives once
and in order, with its headers and event time, and commits stay atomic. Without STREAM, all
current and future streams are sent. A name that ends in * matches a prefix.

send runs until it is stopped, and retries while the server is unreachable. With --once, it exits
when the server (and its bucket, if any) has all the records that existed at the start. It takes
no lock, and is safe to kill at any time, because the server tracks the progress.

The token comes from AOF_TOKEN or --token-file, and needs the append and create permissions on
the server. For a private certificate authority, set SSL_CERT_FILE.

After the first run, retention keeps unsent records even while send is not running, so the store
can fill up and reject appends. --stop releases them and stops any send to that URL. aof info
shows the progress for each URL.

The exit code is 4 if the server rejects the token or is too old, and 2 if it serves this same
store. With --once, it is also 4 if the server or its bucket is unreachable, and non-zero if a
stream could not be sent. Gaps and diverged histories are reported, but do not stop the command.

With --json, the final report counts what this run sent; gaps and parted are as in aof info.
--stop reports the number of unsent records that it released:
  {"server":"https://centre","records":2,"bytes":90,"seconds":0.2,
   "gaps":[{"stream":"s","first":1,"last":9}],
   "parted":[{"stream":"s","after":20,"into":"s@1a2b3c4d"}]}
  {"server":"https://centre","unsent_records":3}`

const sendExample = `  aof send https://centre.example:4637 --prefix till-7/ --token-file till-7.token
  aof send https://centre.example:4637 sales 'returns/*' --once
  aof send --stop https://centre.example:4637`

func sendCommand(a *app) *cobra.Command {
	s, stop := &sender{app: a, told: map[string]bool{}}, false
	cmd := a.jsonFlag(a.settingFlags(&cobra.Command{
		Use:     "send URL [STREAM...]",
		Short:   "Forward records to a server whenever it is reachable",
		Long:    sendHelp,
		Example: sendExample,
		Args: func(cmd *cobra.Command, args []string) error {
			if a.serverURL != "" {
				return usagef("for example: aof send https://centre.example:4637 --dir DIR",
					"aof send takes the URL as its first argument, without --server")
			}
			return arguments(1, mostSendArguments, "URL [STREAM...]")(cmd, args)
		},
		ValidArgsFunction: completeSend(a),
		RunE: func(cmd *cobra.Command, args []string) error {
			all := wire.Addresses(args[0])
			for i := range all {
				all[i] = strings.TrimRight(all[i], "/")
			}
			s.url = strings.Join(all, ",")
			if !stop {
				return s.run(cmd.Context(), args[1:])
			}
			if len(args) > 1 || s.once || cmd.Flags().Changed("prefix") {
				return usagef("for example: aof send --stop https://centre.example:4637",
					"--stop accepts only the URL, and applies to all streams")
			}
			return a.withView(cmd.Context(), func(v *aof.View) error { return stopSending(a, v, args[0], s.url) })
		},
	}, bucketSetting))
	cmd.Flags().StringVar(&s.options.Prefix, "prefix", "", "prefix each stream name on the server with `TEXT`")
	cmd.Flags().StringVar(&s.options.Name, "name", "", "the `NAME` under which the server lists this store; "+
		"the default is the host name")
	cmd.Flags().BoolVar(&s.once, "once", false, "exit when everything is sent, or when the server is unreachable")
	cmd.Flags().BoolVar(&stop, "stop", false, "stop sending to URL, and let retention trim unsent records")
	return cmd
}

const mostSendArguments = 1000

// choose checks the command line, and fills in the options that follow from it.
func (s *sender) choose(names []string) error {
	if !strings.Contains(s.url, "://") {
		return usagef("for example: aof send https://centre.example:4637 sales", "%s is not a valid server URL",
			quoteName(s.url))
	}
	s.far = &app{env: s.app.env, tokenFile: s.app.tokenFile}
	s.far.at = atServer{atDirectory{s.far}}
	if err := parseServers(s.far, s.url); err != nil {
		if f, is := errors.AsType[*failure](err); is {
			f.do = strings.Replace(f.do, "--server", "aof send", 1)
		}
		return err
	}
	for _, name := range names {
		if err := checkName(name); err != nil {
			return err
		}
		s.options.Names = append(s.options.Names, name)
	}
	if s.options.Prefix != "" {
		if err := checkName(s.options.Prefix + "s"); err != nil {
			return usagef("for example: --prefix till-7/", "a stream name cannot begin with %s", quoteName(s.options.Prefix))
		}
	}
	if s.options.Name == "" {
		s.options.Name, _ = os.Hostname() // without one, the server shows the name of the token
	}
	return s.far.readSecret()
}

// greet tells of mistakes that cannot be refused: names that match nothing, and other URLs that records are kept for.
func (s *sender) greet(v *aof.View) error {
	for _, name := range s.options.Names {
		if _, err := v.Stream(name); err != nil && !strings.HasSuffix(name, "*") {
			s.app.note("there is no stream %s yet; it will be sent once it exists", quoteName(name))
		}
	}
	servers, err := v.Sending().Servers()
	for _, other := range servers {
		if other.Server != s.url && other.Reached.IsZero() {
			s.app.note("the store also keeps records for %s, which has never responded. If that URL is wrong, run `%s`",
				quoteName(other.Server), commandFor("send --stop", other.Server))
		}
	}
	return err
}

type stopReport struct {
	Server string `json:"server"`
	Unsent uint64 `json:"unsent_records"`
}

// stopSending takes any of the spellings of a URL, because a program may have given another one than send does.
func stopSending(a *app, v *aof.View, spellings ...string) error {
	servers, err := v.Sending().Servers()
	if err != nil {
		return err
	}
	var known []string
	for _, to := range servers {
		if known = append(known, to.Server); !slices.Contains(spellings, to.Server) {
			continue
		}
		if err := v.Sending().Stop(to.Server); err != nil {
			return err
		}
		return a.report(stopReport{to.Server, to.Unsent}, func(w io.Writer) {
			fmt.Fprintf(w, "the store no longer sends to %s", quoteName(to.Server))
			if to.Unsent > 0 {
				fmt.Fprintf(w, "; %s unsent, and retention may now trim them", isAre(to.Unsent, "record"))
			}
			fmt.Fprintln(w)
		})
	}
	do := "there is nothing to stop: it has no destinations"
	if len(known) > 0 {
		do = "use one of its destinations: " + quoteNames(known)
	}
	what := fmt.Sprintf("the store in %s does not send to %s", a.dir, quoteName(spellings[0]))
	return &failure{code: exitNotFound, what: what, do: do, err: aof.ErrNotFound}
}

// token reads the secret anew for each request, because its file may get another one while send runs.
func (s *sender) token(context.Context) (string, error) {
	now := &app{env: s.far.env, tokenFile: s.far.tokenFile}
	err := now.readSecret()
	return now.secret, err
}

// completeSend offers the URLs that the store sends to, and then its streams.
func completeSend(a *app) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, begun string) (urls []string, _ cobra.ShellCompDirective) {
		if len(args) > 0 {
			return a.completeStreams(true, false)(cmd, args, begun)
		}
		if v, err := aof.Inspect(cmd.Context(), a.dir, nil); err == nil {
			servers, _ := v.Sending().Servers() // the verb will say what is wrong
			for _, to := range servers {
				urls = append(urls, to.Server)
			}
			_ = v.Close()
		}
		return urls, cobra.ShellCompDirectiveNoFileComp
	}
}
