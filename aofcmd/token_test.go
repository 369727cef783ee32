package aofcmd

import (
	"strings"
	"testing"
)

// A token can be given other rights, another end and another name, and its secret stays.
func TestATokenIsChanged(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("one\n", "append", "orders")
	secret := strings.TrimSpace(c.ok("token", "create", "web", "--allow", "append:orders"))
	s := c.serve()
	away := &cli{t: t, server: s.URL, token: secret}
	away.fails(exitUnavailable, []string{`the permission "read"`}, "cat", "orders")
	if got := c.ok("token", "change", "web", "--allow", "append:orders", "--allow", "read:orders", "--rename", "shop"); got != "shop is allowed append:orders read:orders\n" {
		t.Errorf("%q", got)
	}
	for r := away.run("cat", "orders"); r.stdout != "one\n"; r = away.run("cat", "orders") { // the server looks again within seconds
		if r.code != exitUnavailable {
			t.Fatalf("%+v", r)
		}
	}
	if got := decode[tokenReport](t, c.ok("token", "change", "shop", "--expires", "1d", "--json")); got.Name != "shop" || len(got.Allow) != 2 || got.Expires.IsZero() || got.Secret != "" {
		t.Errorf("%+v", got)
	}
	if got := c.ok("token", "change", "shop", "--expires", "never"); strings.Contains(got, "until") {
		t.Errorf("%q", got)
	}
	c.fails(exitNotFound, []string{"there is no token web"}, "token", "change", "web", "--allow", "all")
	c.fails(exitUsage, []string{"no change was specified", "--rename"}, "token", "change", "shop")
	c.fails(exitUsage, []string{`invalid grant "write:x"`}, "token", "change", "shop", "--allow", "write:x")
	c.ok("token", "create", "other", "--allow", "all")
	c.fails(exitUsage, []string{"token other already exists"}, "token", "change", "shop", "--rename", "other")
	c.fails(exitUsage, []string{"--rename works only with an existing token"}, "token", "create", "x", "--allow", "all",
		"--rename", "y")
	if code := s.stop(); code != exitDone || !strings.Contains(s.stderr.String(), `"msg":"audit: a token was changed","token":"shop","allow":"append:orders read:orders","was":"web","was_allowed":"append:orders"`) {
		t.Errorf("exit code %d, and the log says\n%s", code, s.stderr.String())
	}
}
