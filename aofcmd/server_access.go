package aofcmd

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/memory"
	"github.com/aof2/aof/internal/records"
	"github.com/aof2/aof/internal/settings"
)

// permission returns the right that a remote caller needs for these arguments, and its stream, or "" for the store.
// With the right 0, the command checks the rights itself.
type permission func(args []string) (right aofhttp.Right, stream string, err error)

func ofStore(right aofhttp.Right) permission {
	return func([]string) (aofhttp.Right, string, error) { return right, "", nil }
}

func ofStream(right aofhttp.Right) permission {
	return func(args []string) (aofhttp.Right, string, error) { return right, args[0], checkName(args[0]) }
}

// ofStreams is for cat, which looks at the rights itself where several streams may be meant.
func ofStreams(args []string) (aofhttp.Right, string, error) {
	if isMany(args) {
		return 0, "", nil
	}
	return ofStream(aofhttp.Read)(args)
}

func ofInfo(args []string) (aofhttp.Right, string, error) {
	if len(args) == 0 {
		return aofhttp.Watch, "", nil
	}
	return ofStream(aofhttp.Read)(args)
}

func ofRetention(args []string) (aofhttp.Right, string, error) {
	switch {
	case len(args) < 2: // of all streams
		return aofhttp.Admin, "", nil
	case args[0] == "show":
		return ofStream(aofhttp.Read)(args[1:])
	}
	return ofStream(aofhttp.Trim)(args[1:])
}

func ofBackup(args []string) (aofhttp.Right, string, error) {
	if args[0] != "-" {
		return 0, "", usagef("run it there, or download an archive with `aof backup - > store.tar`",
			"a backup into a directory works only on the store's machine")
	}
	return aofhttp.Admin, "", nil
}

// admit is called before every verb. It finds out whether the store is on another machine, and refuses what does not work there, or what
// somebody on another machine may not do here.
func (a *app) admit(cmd *cobra.Command, args []string) error {
	if err := a.settleTimes(cmd.Flags()); err != nil {
		return err
	}
	c := rowOf(cmd.Name())
	a.writes = c.writes(cmd.Flags(), args)
	if c.former != "" {
		_, rest, _ := cmd.Root().Find(a.args) // which has found cmd
		a.args = append([]string{c.former}, rest...)
	}
	switch bucket := cmd.Flags().Changed("bucket"); {
	case a.open != nil:
		if a.at = (atProgram{atDirectory{a}}); bucket { // a server reads no bucket for its callers
			return usagef("run it without the server", "--bucket cannot be used through a server")
		}
		if err := admitSent(a, c, cmd, args, a.caller == nil); err != nil || c.runs&onFollower != 0 || !follows(a) {
			return err
		}
		return notHere(a.open.Turn())
	case bucket:
		a.at = atBucket{atDirectory{a}}
		return admitBucket(a, c, cmd)
	}
	if err := a.chooseServer(cmd); err != nil {
		return err
	}
	if a.server == nil {
		a.at = atDirectory{a}
		return admitPair(a, c, cmd)
	}
	if a.at = (atServer{atDirectory{a}}); c.runs&asClient != 0 {
		return nil
	}
	return admitSent(a, c, cmd, args, false)
}

// admitSent refuses a command that may not run in a server. Both ends call it, but only the server knows the caller's
// rights. The store's owner needs none, and may name files.
func admitSent(a *app, c command, cmd *cobra.Command, args []string, owner bool) error {
	if c.runs&onLeader == 0 {
		return usagef("run it there, or select a local store with --dir", "%s works only on the machine of the store",
			cmd.CommandPath())
	}
	if owner {
		return nil
	}
	if in := memory.AccountOf(cmd.Context()); in != nil {
		cmd.SetContext(memory.WithAccount(cmd.Context(), verbAccount{in}))
	}
	if err := refuseFileFlags(cmd.Flags(), strings.Fields(c.texts)); err != nil {
		return err
	}
	right, stream, err := c.needs(args)
	if err != nil || right == 0 {
		return err
	}
	return a.may(right, stream)
}

// verbAccount is the account of a request, whose refusal ends a verb.
type verbAccount struct{ memory.Account }

// Hold implements memory.Account.
func (v verbAccount) Hold(bytes int64) error {
	if err := v.Account.Hold(bytes); err != nil {
		return &failure{code: exitUnavailable, err: err, what: plain(err), do: "wait a moment" + runAgain}
	}
	return nil
}

// refuseFileFlags refuses flags that could name a file, so that no remote caller can make a server read or write one.
func refuseFileFlags(flags *pflag.FlagSet, texts []string) (err error) {
	flags.Visit(func(f *pflag.Flag) {
		switch f.Value.(type) {
		case *number, *oneOf, *moment, *cursorFlag, *streamNumber, *ageFlag, *keptFlag, *countFlag, *waitFlag, *settings.Flag: // no setting has an effect on a store that is open
			return
		}
		if f.Value.Type() != "bool" && !slices.Contains(texts, f.Name) && !slices.Contains(serverFlags, f.Name) {
			err = usagef("run it there", "--%s works only on the machine of the store", f.Name)
		}
	})
	return err
}

// may refuses what whoever sent the command has no right to. The owner of the store may do everything.
func (a *app) may(right aofhttp.Right, stream string) error {
	if a.caller == nil || a.caller.May != nil && a.caller.May(right, stream) {
		return nil
	}
	what := fmt.Sprintf("this requires the permission %q", right)
	if stream != "" {
		what += " for stream " + quoteName(stream)
	}
	do := "use a token with that permission: run `aof token create` on the store's machine"
	if a.caller.Hint != nil {
		if why := a.caller.Hint(right, stream); why != "" { // no token helps
			what, do = what+why, "run the same command on the machine of the store, or start the server with --remote-admin"
		}
	}
	return &failure{code: exitUnavailable, what: what, do: do}
}

// Where a store on another machine is, and what lets in there.
const (
	serverVariable = "AOF_SERVER"
	tokenVariable  = "AOF_TOKEN"
	mostToken      = 4 << 10 // bytes in the file of a token
)

// serverFlags stay on the machine where they are typed.
var serverFlags = []string{"server", "token-file", "state"}

// serverNamed is the URL that a flag or the environment gives, "" for none. A directory that is named by a flag goes before the environment.
func (a *app) serverNamed(flags *pflag.FlagSet) string {
	if a.serverURL == "" && !flags.Changed("dir") {
		return a.env.get(serverVariable)
	}
	return a.serverURL
}

// chooseServer sets the server if the store is on another machine.
func (a *app) chooseServer(cmd *cobra.Command) (err error) {
	text := a.serverNamed(cmd.Flags())
	switch {
	case text == "" || rowOf(cmd.Name()).runs&alwaysHere != 0:
		return nil
	case cmd.Name() == "kept": // the directory has the records, and the server gets them
	case a.serverURL != "" && cmd.Flags().Changed("dir"):
		return usagef("use only one of them", "--dir and --server cannot be used together")
	case a.serverURL == "" && a.env.get("AOF_DIR") != "":
		return usagef("choose one with --dir or --server, or unset one of the variables", "AOF_DIR and %s are both set",
			serverVariable)
	}
	if err = parseServers(a, text); err != nil {
		return err
	}
	return a.readSecret()
}

// readSecret reads the secret of the token.
func (a *app) readSecret() error {
	if a.secret = strings.TrimSpace(a.env.get(tokenVariable)); a.tokenFile == "" {
		return nil
	}
	info, err := os.Stat(a.tokenFile)
	if err != nil && strings.HasPrefix(a.tokenFile, "aof_") { // an error that repeats it would put it into logs
		return usagef("put the secret itself in "+tokenVariable,
			"--token-file requires a file name, but its value looks like a secret")
	}
	if err == nil && info.Size() > mostToken {
		return usagef("use a file that contains only the token's secret", "%s has %s, which is too large for a token",
			a.tokenFile, sizeText(info.Size()))
	}
	secret, err := os.ReadFile(a.tokenFile)
	if bytes.IndexByte(secret, 0) >= 0 {
		return usagef("save it as UTF-8 or ASCII. In PowerShell: `aof token create ... | Set-Content -Encoding ascii FILE`",
			"%s is in UTF-16, or contains something other than a token", a.tokenFile)
	}
	a.secret = strings.TrimSpace(strings.TrimPrefix(string(secret), "\ufeff")) // some editors mark UTF-8
	return err
}

// parseServer reads the URL of a server. A token is sent in plain text only to this machine.
func parseServer(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	const example = "for example: --server https://logs.example:4637"
	switch {
	case err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http":
		return nil, usagef(example, "%s is not a valid server URL", settings.WithoutSecrets(quoteName(text)))
	case strings.Contains(u.Host, ","):
		return nil, usagef(example+",https://logs-2.example:4637", "each machine of a pair needs a complete URL")
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return nil, usagef(example+". The token comes from "+tokenVariable+" or --token-file",
			"a server URL may contain only a host, a port and a path")
	case u.Scheme == "http" && !isLoopback(u.Hostname()):
		return nil, usagef("use https://"+u.Host, "%s is another machine, and the token and the records would travel in plain text", u.Host)
	}
	return u, nil
}

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// trustAdvice says what helps against a certificate that was refused.
func trustAdvice(server *url.URL, err error) string {
	var invalid x509.CertificateInvalidError
	switch {
	case errors.As(err, new(x509.HostnameError)):
		return "use a name or address from the certificate in --server, or give the server a certificate for " +
			server.Hostname()
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "renew the server's certificate, which it reloads automatically. If it is still valid, " +
			"correct this machine's clock"
	}
	if file := os.Getenv("SSL_CERT_FILE"); file != "" {
		text, err := os.ReadFile(file)
		if err != nil {
			return "SSL_CERT_FILE names " + file + ": " + plain(err)
		}
		if bytes.Contains(text, []byte(records.ByteOrderMark)) || records.IsUTF16(text) {
			return "SSL_CERT_FILE names " + file + ", which has a byte-order mark: save it as ASCII, or as UTF-8 without one"
		}
	}
	return "if you use a private certificate authority, set SSL_CERT_FILE to its certificate"
}

// explainServer is what a server that could not be asked means for whoever typed the command. Nothing has happened there.
func (a *app) explainServer(err error) error {
	f := &failure{
		code: exitUnavailable, err: err, what: a.at.who() + " cannot be reached: " + plain(err),
		do: "check that `aof serve` is running there, and that the URL is correct",
	}
	var sending *url.Error
	var refused *aofhttp.Problem
	var unknown *tls.CertificateVerificationError
	switch {
	case errors.Is(err, aofhttp.ErrOneWay):
		f.what = a.at.who() + ": " + plain(err) + ", probably because a proxy buffers each request"
		f.do = "nothing was changed. Make the proxy stream in both directions, as docs/server/proxy.md shows for nginx, " +
			"or connect directly"
	case errors.As(err, &refused) && refused.Kind == "token":
		f.what = a.at.who() + " requires a token"
		if a.secret != "" {
			f.what = a.at.who() + ": " + refused.Detail
		}
		f.do = "supply a token in " + tokenVariable +
			" or with --token-file. To get one, run `aof token create` on the store's machine"
	case errors.As(err, &refused) && refused.Kind == "forbidden":
		f.what = a.at.who() + ": " + refused.Detail
		f.do = "use a token with that permission: run `aof token create` on the store's machine"
	case errors.As(err, &refused) && refused.Kind == "not-leader":
		f.what = a.at.who() + ": " + refused.Detail
		f.do = "nothing was changed. Name both machines with --server URL,URL. If neither is the leader, " +
			"`aof status` on each machine shows why"
	case errors.As(err, &refused):
		f.what, f.do = a.at.who()+": "+refused.Detail, "nothing was changed"
		if refused.Retry {
			f.do += ", so run the same command again shortly"
		}
	case errors.As(err, new(*aofclient.AnswerError)) && !strings.Contains(err.Error(), "HTTPS server"):
		f.what, f.do = plain(err), "check the URL, and the log of any proxy in front of the server"
	case errors.As(err, &unknown):
		f.what, f.do = a.at.who()+": "+plain(unknown.Err), trustAdvice(a.server, unknown.Err)
	case a.server != nil && a.server.Scheme == "http" && strings.Contains(err.Error(), "400 Bad Request") && (strings.Contains(err.Error(), "HTTP/1.0") || strings.Contains(err.Error(), "HTTPS server")): // as package http answers on behalf of a server with a certificate
		f.what, f.do = a.at.who()+" cannot be reached: it uses TLS", "use https:// instead of http://"
	case errors.As(err, &sending): // which repeats the URL
		f.what = a.at.who() + " cannot be reached: " + plain(sending.Err)
	}
	return f
}
