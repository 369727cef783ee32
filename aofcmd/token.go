package aofcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp/tokenfile"
	"github.com/aof2/aof/internal/human"
)

const tokenLong = `Manage the tokens that clients use to access a server. A token has only the permissions it is
granted:
  read:orders      read the stream orders
  append:logs.*    append to all streams that start with logs. (* is a wildcard only at the end)
  list:*           see stream names; any other permission for a stream includes this
  create: trim: delete:   create, trim or delete the matching streams
  consume:mailer   run, change or delete the consumer mailer; it also needs read for its streams
  metrics, watch   read the metrics; see the store's status, as in the web UI and aof status
  admin            manage storage; this amounts to full access, through backup and forget
  all              everything
trim, delete and admin work only if the server was started with --remote-admin. The owner of the
directory needs no token on the local socket.

create prints the secret once; only its hash is stored. A running server accepts a new token
immediately, but may accept a revoked one for a few more seconds. It logs each change. change
keeps the secret, and its --allow flags replace all previous grants.

With --json:
  create, change, revoke
                  {"name":"vector","secret":"only with create","allow":["append:logs.*"],"expires":"absent: never"}
  list            {"tokens":[{"name":"vector","allow":["append:logs.*"],"expires":"TIME"}]}`

const tokenExample = `  aof token create vector --allow 'append:logs.*' --allow 'create:logs.*'
  aof token create billing --allow read:orders --expires 90d > billing.token
  aof token change billing --allow read:orders --allow read:refunds --expires never
  aof token revoke vector`

type tokenFlags struct {
	allow   []string
	expires string
	rename  string
	file    string
}

type tokenReport struct {
	Name    string    `json:"name"`
	Secret  string    `json:"secret,omitempty"`
	Allow   []string  `json:"allow,omitempty"`
	Expires time.Time `json:"expires,omitzero"`
}

type tokensReport struct {
	Tokens []tokenfile.Token `json:"tokens"`
}

func (a *app) tokenCommand() *cobra.Command {
	var f tokenFlags
	cmd := &cobra.Command{
		Use:       "token create|list|change|revoke [NAME]",
		Short:     "Create, list, change and revoke access tokens",
		Long:      tokenLong,
		Example:   tokenExample,
		ValidArgs: []string{"create", "list", "change", "revoke"},
		Args:      arguments(1, 2, "create NAME, change NAME, revoke NAME or list"),
		RunE:      func(_ *cobra.Command, args []string) error { return a.token(args, &f) },
	}
	cmd.Flags().StringArrayVar(&f.allow, "allow", nil, "a `GRANT` such as read:orders; repeat it for more")
	cmd.Flags().StringVar(&f.expires, "expires", "", "when the token expires: a `TIME`, a duration such as 90d, or never")
	cmd.Flags().StringVar(&f.rename, "rename", "", "with change: the token's new `NAME`; it loses its idempotency keys")
	cmd.Flags().StringVar(&f.file, "tokens", "", "the token `FILE`; the default is "+tokenfile.Name+" in the directory")
	return a.jsonFlag(cmd)
}

func (a *app) token(args []string, f *tokenFlags) error {
	const how = "see `aof token --help`"
	missing := checkDir(a.dir, false)
	if missing != nil && f.file == "" && !errors.Is(missing, aof.ErrNotFound) {
		return missing
	}
	path := f.file
	if path == "" {
		path = filepath.Join(a.dir, tokenfile.Name)
	}
	if f.rename != "" && args[0] != "change" {
		return usagef("use `aof token change NAME --rename NEW`", "--rename works only with an existing token")
	}
	switch {
	case args[0] == "list" && len(args) == 1:
		return a.listTokens(path)
	case args[0] == "create" && len(args) == 2:
		err := a.createToken(path, args[1], f)
		if err == nil && missing != nil && f.file == "" {
			a.note("there is no store in %s yet. The token will work once a server is started there", absolutePath(a.dir))
		}
		return err
	case args[0] == "change" && len(args) == 2:
		return a.changeToken(path, args[1], f)
	case args[0] == "revoke" && len(args) == 2:
		if err := tokenfile.Revoke(path, args[1]); err != nil {
			return tokenFailure(path, args[1], err)
		}
		return a.report(tokenReport{Name: args[1]}, func(w io.Writer) { fmt.Fprintf(w, "revoked %s\n", quoteName(args[1])) })
	case slices.Contains([]string{"create", "list", "change", "revoke"}, args[0]):
		return usagef(how, "aof token %s cannot be used with %s", args[0], plural(len(args)-1, "name"))
	}
	return usagef(how, "aof token has no action %q", args[0])
}

func (a *app) createToken(path, name string, f *tokenFlags) error {
	if len(f.allow) == 0 {
		return usagef("add a grant, such as --allow read:orders or --allow all", "the token needs at least one permission")
	}
	expires, err := parseExpiry(a.note, f.expires)
	if err != nil {
		return err
	}
	t := tokenfile.Token{Name: name, Allow: f.allow, Expires: expires}
	secret, err := tokenfile.Create(path, t)
	if err != nil {
		return tokenFailure(path, name, err)
	}
	noteStars(a.note, f.allow)
	return a.report(tokenReport{Name: name, Secret: secret, Allow: t.Allow, Expires: t.Expires}, func(w io.Writer) { fmt.Fprintln(w, secret) })
}

func noteStars(note noter, grants []string) {
	for _, grant := range grants {
		if strings.Contains(strings.TrimSuffix(grant, "*"), "*") { // names may have one, but hardly do
			note("%s matches a literal * in stream names: * is a wildcard only at the end of a grant", quoteName(grant))
		}
	}
}

// changeToken changes what the flags name.
func (a *app) changeToken(path, name string, f *tokenFlags) error {
	if len(f.allow) == 0 && f.expires == "" && f.rename == "" {
		return usagef("use --allow, --expires or --rename", "no change was specified")
	}
	expires, err := parseExpiry(a.note, f.expires)
	if err != nil {
		return err
	}
	var now tokenfile.Token
	err = tokenfile.Change(path, name, func(t *tokenfile.Token) {
		t.Name = cmp.Or(f.rename, t.Name)
		if len(f.allow) > 0 {
			t.Allow = f.allow
		}
		if f.expires != "" {
			t.Expires = expires
		}
		now = *t
	})
	if errors.Is(err, tokenfile.ErrExists) {
		name = f.rename
	}
	if err != nil {
		return tokenFailure(path, name, err)
	}
	noteStars(a.note, f.allow)
	return a.report(tokenReport{Name: now.Name, Allow: now.Allow, Expires: now.Expires}, func(w io.Writer) {
		end := ""
		if !now.Expires.IsZero() {
			end = " until " + a.clock.timeText(now.Expires)
		}
		fmt.Fprintf(w, "%s is allowed %s%s\n", quoteName(now.Name), strings.Join(now.Allow, " "), end)
	})
}

// parseExpiry is the time that --expires names, zero for never.
func parseExpiry(note noter, text string) (time.Time, error) {
	if text == "" || text == "never" {
		return time.Time{}, nil
	}
	now, m := time.Now(), moment{meant: human.Next}
	if err := m.Set(text); err != nil {
		return time.Time{}, usagef("for example: --expires 90d or --expires 2027-01-01", "--expires %q %s", text, err)
	}
	how, err := m.settle(now)
	if err != nil {
		return time.Time{}, err
	}
	if after, is := m.typed.Length(); is {
		m.at = now.Add(after)
	}
	if !m.at.After(now) {
		return time.Time{}, usagef("use a later time", "--expires %s is in the past", quoteTime(text))
	}
	if how != "" {
		note("--expires %s: %s", quoteTime(text), how)
	}
	return m.at.UTC().Truncate(time.Second), nil
}

func (a *app) listTokens(path string) error {
	tokens, err := tokenfile.Read(path)
	if err != nil {
		return tokenFailure(path, "", err)
	}
	return a.report(tokensReport{append([]tokenfile.Token{}, tokens...)}, func(w io.Writer) {
		if len(tokens) == 0 {
			fmt.Fprintln(w, "no tokens yet")
			return
		}
		rows := []string{"TOKEN\tALLOWED\tEXPIRES (" + a.clock.clocks() + ")"}
		for _, t := range tokens {
			expires := "never"
			if !t.Expires.IsZero() {
				expires = a.clock.timeText(t.Expires)
			}
			rows = append(rows, quoteName(t.Name)+"\t"+strings.Join(t.Allow, " ")+"\t"+expires)
		}
		table(w, rows...)
	})
}

func tokenFailure(path, name string, err error) error {
	switch {
	case errors.Is(err, tokenfile.ErrExists):
		return usagef("choose another name, or revoke that one first", "token %s already exists in %s", quoteName(name), path)
	case errors.Is(err, tokenfile.ErrMissing):
		return &failure{
			code: exitNotFound, err: err, what: fmt.Sprintf("there is no token %s in %s", quoteName(name), path),
			do: "`aof token list` lists the tokens",
		}
	case errors.Is(err, fs.ErrPermission):
		return &failure{
			code: exitUnavailable, err: err, what: plain(err),
			do: cmp.Or(advised(err), "run this as the user who owns that file"),
		}
	}
	return &failure{code: exitUsage, err: err, what: plain(err), do: "`aof token --help` shows how grants are written"}
}
