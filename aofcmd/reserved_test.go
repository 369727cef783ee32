package aofcmd

import (
	"errors"
	"strings"
	"testing"
	"unicode"

	"github.com/aof2/aof"
)

func TestCommitRefusesAReservedStream(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.ok(s.sending("--once")...)
	centre := s.centre.c
	refused := func() {
		commit := `{"append":[{"stream":"sales","records":[{"data":"x"}]},` +
			`{"stream":"_aof.sent","records":[{"type":"sent","data":"x"}]}]}`
		centre.wantFailure(centre.pipe(commit, "commit", "-"), exitUsage, "is reserved")
	}
	refused()
	s.centre.stop()
	refused()
	if got := centre.ok("cat", "sales"); got != "a\nb\n" {
		t.Errorf("the other stream of the commit has %q", got)
	}
}

func TestSendFailsAfterTheCursorsWereRemoved(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.ok(s.sending("--once")...)
	s.centre.c.ok("rm", aof.SendersStream, "--force")
	r := s.run(s.sending("--once")...)
	if got := s.centre.c.ok("cat", "sales"); r.code != exitDamage || got != "a\nb\n" {
		t.Errorf("the server has %q after %+v", got, r)
	}
	s.wantText(r.stderr, "lost its cursor", "`aof send --stop "+s.centre.URL+"`")
}

func TestTextFromUsersAndServersCannotControlTheTerminal(t *testing.T) {
	t.Parallel()
	const odd = "$(x)\x1b[2J\u009b\u202e\nforged"
	s := newShop(t)
	s.sell(odd, "1\n2\n")
	s.ok("trim", odd, "--before", "2")
	s.wantText(s.run(s.sending("--once", "--name", "till\u202e")...).stdout, "it has everything")
	store, err := aof.Open(t.Context(), s.dir, nil)
	if err == nil {
		note := aof.SendNote{Err: errors.New(odd), Stopped: odd}
		err = errors.Join(store.Sending().Note(s.centre.URL, note), store.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []*cli{s.cli, s.centre.c} {
		for _, args := range [][]string{
			{"ls"},
			{"info"},
			{"info", odd},
			{"top"},
			{"segments"},
			{"journal", "dump"},
			{"retention", "show"},
			{"rm", odd, "--dry-run"},
			{"forget", odd, "--dry-run"},
			{"forget", odd + "?", "--dry-run"},
			{"append", "a", odd},
			{"cat", "sales", "--type", odd},
		} {
			r := c.run(args...)
			text := r.stdout + r.stderr
			controls := func(r rune) bool { return r != '\n' && unicode.In(r, unicode.Cc, unicode.Bidi_Control) }
			if strings.ContainsFunc(text, controls) || strings.Contains(text, "\nforged") {
				t.Errorf("%q prints %q", args, text)
			}
		}
	}
	s.wantText(s.run("forget", "$(x)", "--dry-run").stderr, "`aof forget '$(x)'`")
}
