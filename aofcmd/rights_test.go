package aofcmd

import (
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/aof2/aof/aofhttp"
)

// allBut are the grants of somebody who may do everything, except that one right is for the stream orders alone, or is missing.
func allBut(lacks aofhttp.Right) string {
	var grants []string
	for right := aofhttp.List; right <= aofhttp.Watch; right++ {
		g := aofhttp.Grant{Right: right, Prefix: true}
		if right == lacks || lacks == aofhttp.List {
			g = aofhttp.Grant{Right: right, Stream: "orders"}
		}
		if ofStore := g.String() == right.String(); !ofStore || right != lacks && (right != aofhttp.Admin || lacks != aofhttp.Watch) {
			grants = append(grants, g.String())
		}
	}
	return strings.Join(grants, " ")
}

// Each route and each verb needs the right that its row has, whatever else the caller may do. The refusal is the same whether the stream exists or
// not. Those that are about many streams leave out the others.
func TestTheTableOfRights(t *testing.T) {
	t.Parallel()
	f := newFar(t, nil)
	verbs := map[string]aofhttp.Right{
		"append NAME": aofhttp.Append, "append NAME --expect-next 1": aofhttp.Append, "cat NAME": aofhttp.Read, "cat NAME orders": aofhttp.Read,
		"cat orders NAME -f": aofhttp.Read, "cat NAME --read-only": aofhttp.Read, "info NAME": aofhttp.Read, "retention show NAME": aofhttp.Read,
		"trim NAME --before 2": aofhttp.Trim, "trim NAME --before 2 --dry-run": aofhttp.Trim, "retention set NAME --keep-all": aofhttp.Trim,
		"rm NAME": aofhttp.Delete, "info": aofhttp.Watch, "segments NAME": aofhttp.Watch, "ls": aofhttp.List, "cat *": aofhttp.List,
		"verify NAME": aofhttp.Admin, "journal check": aofhttp.Admin, "seal": aofhttp.Admin, "upload": aofhttp.Admin, "hydrate NAME": aofhttp.Admin,
		"evict NAME": aofhttp.Admin, "forget NAME": aofhttp.Admin, "mend --give-up": aofhttp.Admin, "backup -": aofhttp.Admin,
		"retention show": aofhttp.Admin, "retention plan": aofhttp.Admin, "retention run": aofhttp.Admin,
		"take": aofhttp.Admin, "promote": aofhttp.Admin, "repair --give-up": aofhttp.Admin,
	}
	for _, row := range commands() {
		verb := row.name
		if row.runs&onLeader == 0 || verb == "commit" || verb == "consumer" { // these have the rights of their routes
			continue
		}
		if !slices.ContainsFunc(slices.Collect(maps.Keys(verbs)), func(line string) bool { return strings.Fields(line)[0] == verb }) {
			t.Errorf("aof %s has no row", verb)
		}
	}
	judge := func(what string, right aofhttp.Right, many bool, ask func(name string) (refused bool, text string)) {
		t.Helper()
		refused, there := ask("secret")
		_, missing := ask("nobody")
		if many && (refused || strings.Contains(there, "secret")) {
			t.Errorf("%s: %s", what, there)
		}
		if !many && (!refused || !strings.Contains(there, right.String()) || strings.ReplaceAll(there, "secret", "nobody") != missing) {
			t.Errorf("%s without the right %s:\n%s\n%s", what, right, there, missing)
		}
	}
	for line, right := range verbs {
		judge("aof "+line, right, right == aofhttp.List, func(name string) (bool, string) {
			r := f.raw(allBut(right), "two", strings.ReplaceAll(line, "NAME", name))
			return r.code == exitUnavailable && r.stdout == "" && strings.Contains(r.stderr, "requires the permission"), r.stdout + r.stderr
		})
	}
	routes := slices.DeleteFunc(aofhttp.Routes(), func(r aofhttp.Route) bool { return r.Right == 0 || r.Path == "/v1/command" })
	for _, r := range routes {
		many, query := !strings.Contains(r.Path, "{stream}") && (r.Right == aofhttp.List || r.Right == aofhttp.Read), ""
		if many = many || r.Path == "/v1/consumers"; r.Path == "/v1/receipts" {
			continue // it finds only the caller's own keys
		}
		if r.Right == aofhttp.Create {
			query = "?new=true" // to find a stream, another right for it is enough
		}
		judge(r.Method+" "+r.Path, r.Right, many, func(name string) (bool, string) {
			status, text := f.ask(allBut(r.Right), r, name, query)
			return status == http.StatusForbidden, text
		})
	}
	if st, err := f.store.Stream(t.Context(), "secret"); err != nil || st.Bounds().First != 1 || st.Bounds().Next != 2 || len(f.store.StreamNames("")) != 2 {
		t.Errorf("who was refused changed something: %v", err)
	}
	for _, r := range routes { // that right is enough
		grants := aofhttp.Grant{Right: r.Right, Stream: "own"}.String()
		if r.Right == aofhttp.Consume && r.Method == http.MethodPut {
			grants += " read:*" // the consumer's streams
		}
		if status, text := f.ask(grants, r, "own", ""); status == http.StatusForbidden {
			t.Errorf("%s %s: %s", r.Method, r.Path, text)
		}
	}
}

// ask asks for a route about a stream.
func (f *far) ask(grants string, route aofhttp.Route, stream, query string) (status int, text string) {
	f.t.Helper()
	path := strings.NewReplacer("{stream}", stream, "{consumer}", stream, "{seq}", "1").Replace(route.Path)
	load := `{"streams":[{"name":"` + stream + `","lacks":1}]}`
	body := strings.NewReader(map[string]string{ // these routes have the stream in the body
		"/v1/commits":      `{"append":[{"stream":"` + stream + `","must_exist":true,"records":[{"data":""}]}]}`,
		"/v1/sent/cursors": `{"await":{"name":"` + stream + `"}}`,
		"/v1/sent/records": string([]byte{0, 0, 0, byte(len(load))}) + load,
	}[route.Path])
	r, err := http.NewRequestWithContext(f.t.Context(), route.Method, f.server.URL+path+query, body)
	if err != nil {
		f.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+grants)
	res, err := f.server.Client().Do(r)
	if err != nil {
		f.t.Fatal(err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		f.t.Fatal(err)
	}
	return res.StatusCode, string(b)
}

// Package cobra keeps what completes a flag for as long as the process runs.
func TestAVerbFromElsewhereRegistersNoCompletions(t *testing.T) {
	t.Parallel()
	for a, want := range map[*app]bool{{}: true, {open: newFar(t, nil).store}: false} {
		a.args = []string{cobra.ShellCompRequestCmd, "x"}
		if _, has := a.rootCommand().GetFlagCompletionFunc("dir"); has != want {
			t.Errorf("with a store that is open: %v, completions: %v", a.open != nil, has)
		}
	}
}

func TestNoErrorRepeatsTheQueryOfAURL(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"config --cold s3://b/p?secret-key=hush", "config --cold b/p?secret-key=hush", "probe s3://b/p?secret-key=hush", "ls --server https://b/?token=hush"} {
		var out strings.Builder
		if code := Run(strings.Fields(line), nil, &out, &out); code != exitUsage || strings.Contains(out.String(), "hush") {
			t.Errorf("aof %s: exit code %d, %s", line, code, out.String())
		}
	}
}
