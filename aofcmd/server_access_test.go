package aofcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
)

// byGrants lets in whoever names grants in place of a token: they may do that.
func byGrants(r *http.Request) (aofhttp.Caller, error) {
	var grants []aofhttp.Grant
	for _, text := range strings.Fields(strings.ReplaceAll(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer"), ",", " ")) {
		g, err := aofhttp.ParseGrant(text)
		if err != nil {
			return aofhttp.Caller{}, err
		}
		grants = append(grants, g)
	}
	return aofhttp.Caller{Name: "somebody", May: func(right aofhttp.Right, stream string) bool {
		return slices.ContainsFunc(grants, func(g aofhttp.Grant) bool { return g.Covers(right, stream) })
	}}, nil
}

// far is a store that is reached over HTTP alone.
type far struct {
	t     *testing.T
	dir   string
	store *aof.Store

	server *httptest.Server
	url    *url.URL
}

// newFar opens a store with a record in each of two streams. command is what runs command lines; nil is that of this package.
func newFar(t *testing.T, command func(context.Context, *aofhttp.Command) int) *far {
	t.Helper()
	f := &far{t: t, dir: filepath.Join(t.TempDir(), "store")}
	var err error
	if f.store, err = aof.Open(t.Context(), f.dir, nil); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"orders", "secret"} {
		st, err := f.store.CreateStream(t.Context(), name, nil)
		if err == nil {
			_, err = st.Append(t.Context(), []byte("one"))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if command == nil {
		command = Command(f.store, f.dir)
	}
	h, err := aofhttp.New(f.store, aofhttp.Options{Allow: byGrants, Command: command})
	if err != nil {
		t.Fatal(err)
	}
	f.server = httptest.NewServer(h)
	if f.url, err = url.Parse(f.server.URL); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		f.server.Close()
		if err := f.store.Close(); err != nil {
			t.Error(err)
		}
	})
	return f
}

// raw sends a command line as somebody would who does not use this command, and so is refused nothing before it is sent.
func (f *far) raw(grants, stdin, line string) result {
	f.t.Helper()
	var out, errs bytes.Buffer
	inputs := []io.Reader{strings.NewReader(stdin)}
	code, err := aofhttp.RunAt(f.t.Context(), f.url, grants, &aofhttp.Command{
		Args: strings.Fields(line), Dir: f.dir, Out: &out, Err: &errs,
		Input: func() (io.Reader, error) {
			if len(inputs) == 0 {
				return nil, io.EOF
			}
			in := inputs[0]
			inputs = inputs[1:]
			return in, nil
		},
	})
	if err != nil {
		f.t.Fatalf("aof %s: %v", line, err)
	}
	return result{out.String(), errs.String(), code}
}

// run is the command itself, with a server.
func run(t *testing.T, server *url.URL, secret, stdin string, args ...string) result {
	t.Helper()
	setenv(t, tokenVariable, secret)
	var out, errs bytes.Buffer
	code := runIn(t, nil, append(args, "--server", server.String()), strings.NewReader(stdin), &out, &errs)
	return result{out.String(), errs.String(), code}
}

// Verbs that look at the store do so with the settings of the program, whatever those are.
func TestVerbsLookIntoAStoreWithBudgets(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	store, err := aof.Open(t.Context(), dir, &aof.Options{HotBudget: 100e6, WarmBudget: 50e6})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if _, err := store.OpenStream(t.Context(), "orders", nil); err != nil {
		t.Fatal(err)
	}
	for known := false; !known; { // a view shows what is known to be durable
		var out bytes.Buffer
		Command(store, dir)(t.Context(), &aofhttp.Command{Args: []string{"ls"}, Dir: "there", Out: &out, Err: io.Discard})
		known = strings.Contains(out.String(), "orders")
	}
	for _, line := range []string{"info", "info orders", "retention show", "retention show orders", "retention plan", "retention run --dry-run"} {
		var out, errs bytes.Buffer
		code := Command(store, dir)(t.Context(), &aofhttp.Command{Args: strings.Fields(line), Dir: "there", Out: &out, Err: &errs})
		if code != exitDone || errs.Len() > 0 {
			t.Errorf("aof %s: exit code %d, %s", line, code, errs.String())
		}
	}
	a := &app{open: store, home: dir, dir: "there"}
	a.at = atProgram{atDirectory{a}}
	err = a.viewWith(t.Context(), &aof.Options{HotFileSize: 1}, nil)
	if f := classify(err); f.code != exitUsage || !strings.Contains(f.what, "hot_file_size 1 is outside") {
		t.Errorf("wrong settings: %+v", f)
	}
}

// With everything but these grants a verb is refused and changes nothing, and with them alone it works.
func TestRightsOfVerbs(t *testing.T) {
	t.Parallel()
	every := []string{"list:*", "read:*", "append:*", "create:*", "trim:*", "delete:*", "metrics", "admin"}
	for _, row := range []struct {
		line   string
		grants string
	}{
		{"append orders", "append:orders"},
		{"append new", "append:new create:new"},
		{"cat orders", "read:orders"},
		{"cat orders --read-only", "read:orders"},
		{"cat orders -f --limit 1", "read:orders"},
		{"info orders", "read:orders"},
		{"info", "watch"},
		{"retention show orders", "read:orders"},
		{"retention show", "admin"},
		{"retention plan", "admin"},
		{"retention run", "admin"},
		{"retention set orders --max-age 7d", "trim:orders"},
		{"trim orders --before 2", "trim:orders"},
		{"segments", "watch"},
		{"segments orders", "watch"},
		{"verify", "admin"},
		{"journal check", "admin"},
		{"seal", "admin"},
		{"backup -", "admin"},
		{"forget orders", "admin"},
		{"rm orders", "delete:orders"},
	} {
		t.Run(row.line, func(t *testing.T) {
			f := newFar(t, nil)
			for _, needed := range strings.Fields(row.grants) {
				right, _, _ := strings.Cut(needed, ":")
				others := slices.DeleteFunc(slices.Clone(every), func(g string) bool { return strings.HasPrefix(g, right) || right == "watch" && g == "admin" })
				if got := f.raw(strings.Join(others, " "), "two", row.line); got.code != exitUnavailable || got.stdout != "" || !strings.Contains(got.stderr, `requires the permission "`+right+`"`) {
					t.Errorf("with %s: %+v", others, got)
				}
			}
			if names := f.store.StreamNames(""); len(names) != 2 {
				t.Fatalf("who was refused changed something: %q", names)
			}
			if got := f.raw(row.grants, "two", row.line); got.code != exitDone {
				t.Errorf("with %s: %+v", row.grants, got)
			}
		})
	}
}

func TestOnlyStreamsThatThereIsARightForAreListed(t *testing.T) {
	t.Parallel()
	f := newFar(t, nil)
	if got := f.raw("list:orders", "", "ls"); got.code != exitDone || !strings.Contains(got.stdout, "orders") || strings.Contains(got.stdout, "secret") {
		t.Errorf("%+v", got)
	}
	if got := f.raw("read:orders", "", "info orders --json"); got.code != exitDone || strings.Contains(got.stdout, "secret") {
		t.Errorf("%+v", got)
	}
}

// Whoever adds a verb and thinks of no other machine has added one that is refused there, whatever the caller may do.
func TestAVerbWithoutARuleIsRefused(t *testing.T) {
	t.Parallel()
	f := newFar(t, nil)
	root := (&app{}).rootCommand()
	root.InitDefaultHelpCmd()
	refused := 0
	for _, cmd := range root.Commands() {
		if rowOf(cmd.Name()).runs&onLeader != 0 {
			continue
		}
		refused++
		for _, args := range []string{"", " a", " a b"} { // one of these is what it takes
			got := f.raw("all", "", cmd.Name()+args)
			if got.code != exitUsage || got.stdout != "" {
				t.Errorf("aof %s%s: %+v", cmd.Name(), args, got)
			}
		}
	}
	if got := f.raw("all", "", "__complete --dir "+f.dir+" cat o"); got.code != exitUsage || got.stdout != "" {
		t.Errorf("completion: %+v", got)
	}
	if refused < 8 {
		t.Errorf("%d verbs were refused", refused)
	}
	after, err := os.ReadDir(f.dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range after {
		if !slices.Contains([]string{"LOCK", "journal", "snapshot", "warm"}, e.Name()) { // these the store makes when it needs them
			t.Errorf("%s was made", e.Name())
		}
	}
}

// No flag leads to a file of the server's machine.
func TestNothingTypedElsewhereNamesAFileHere(t *testing.T) {
	t.Parallel()
	f := newFar(t, nil)
	file, there := filepath.Join(f.dir, "aof.toml"), filepath.Join(t.TempDir(), "there")
	if err := os.WriteFile(file, []byte("a secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{
		"cat --file " + file, "cat orders --file " + file, "cat orders --config " + file, "ls --dir " + filepath.Dir(f.dir), "seal --config " + file, "backup " + there,
	} {
		if got := f.raw("all", "", line); got.code != exitUsage || got.stdout != "" || strings.Contains(got.stderr, "a secret") {
			t.Errorf("aof %s: %+v", line, got)
		}
	}
	// Files are opened where they are typed, so that this one is what was sent.
	if got := f.raw("all", "sent", "append orders "+file); got.code != exitDone {
		t.Errorf("%+v", got)
	}
	if got := f.raw("all", "", "cat orders"); got.stdout != "one\nsent\n" {
		t.Errorf("%+v", got)
	}
	// A bucket is a directory too. The program has none.
	if got := f.raw("all", "", "verify --tier all --cold file://"+
		filepath.Dir(there)); got.code != exitUsage || !strings.Contains(got.stderr, "no bucket is configured") {
		t.Errorf("%+v", got)
	}
	if _, err := os.Stat(there); !errors.Is(err, os.ErrNotExist) {
		t.Error(err)
	}
}

// Each verb that only looks prints the same from another machine as beside the program, but for where the store is.
func TestVerbsThatLookWorkWithAServer(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	away := c.serve().away()
	c.okPipe("one\ntwo\nthree\n", "append", "orders")
	for _, line := range []string{"ls", "ls --json", "info orders", "info orders --json", "cat orders --read-only", "cat orders --last 1 -f --limit 1", "retention show orders", "cat missing --read-only", "info missing"} {
		args := strings.Fields(line)
		want, got := c.pipe("", args...), away.pipe("", args...)
		if got.code != want.code || got.stdout != strings.ReplaceAll(want.stdout, c.dir, away.server) || got.stderr != strings.ReplaceAll(want.stderr, c.dir, away.server) {
			t.Errorf("aof %s\nfrom another machine: %+v\nbeside: %+v", line, got, want)
		}
	}
	if got := away.run("seal"); got.code != exitUnavailable || !strings.Contains(got.stderr, "--remote-admin") {
		t.Errorf("%+v", got)
	}
}

// Whoever names a server with a certificate as one without is told so.
func TestAServerThatSpeaksTLS(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	at, err := url.Parse(strings.Replace(server.URL, "https", "http", 1))
	if err != nil {
		t.Fatal(err)
	}
	(&cli{t: t}).wantFailure(run(t, at, "", "", "ls"), exitUnavailable, "it uses TLS", "use https://")
}

// Whoever follows a stream goes on behind the last record when the server has been started again, whether it ended well or was killed.
func TestFollowingOutlivesTheServer(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	s := c.serve()
	c.okPipe("1\n", "append", "orders")
	reader := s.away().start("cat", "orders", "-f", "--limit", "4")
	for i, end := range []func(){func() { s.stop() }, func() { s.kill() }, func() { s.stop() }} {
		if got := reader.line(); got != strconv.Itoa(i+1) {
			t.Fatalf("%q instead of %d", got, i+1)
		}
		end()
		s = c.serve("--listen", s.Address)
		c.okPipe(strconv.Itoa(i+2)+"\n", "append", "orders")
	}
	if r := reader.wait(); r.code != exitDone || r.stdout != "4\n" {
		t.Errorf("%+v", r)
	}
	c.wantFailure(s.away().run("cat", "missing", "-f"), exitNotFound, "there is no stream missing in "+s.URL)
	stranger := s.away()
	stranger.token = "wrong"
	c.wantFailure(stranger.run("cat", "orders", "-f"), exitUnavailable, "does not know this token", "aof token create")
	s.stop()
	c.wantFailure(s.away().run("cat", "orders", "-f"), exitUnavailable, "cannot be reached")
}

// Whoever appends from a pipe goes on when a server that ended well has been started again, and each record is there once.
func TestAppendingOutlivesTheServer(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	s := c.serve()
	writer := s.away().start("append", "orders")
	write := func(text string) {
		t.Helper()
		if _, err := io.WriteString(writer.stdin, text); err != nil {
			t.Fatal(err)
		}
	}
	write("1\n2\nhal")
	for round := range 3 {
		for !strings.Contains(c.run("ls").stdout, fmt.Sprintf(" %d ", 2+round)) { // until it is there
			continue
		}
		if code := s.stop(); code != exitDone {
			t.Fatalf("the server: exit code %d\n%s", code, s.stderr.String())
		}
		write("f\nhal")
		s = c.serve("--listen", s.Address)
	}
	if err := writer.stdin.Close(); err != nil {
		t.Fatal(err)
	}
	if r := writer.wait(); r.code != exitDone {
		t.Errorf("%+v", r)
	}
	if got := c.ok("cat", "orders"); got != "1\n2\nhalf\nhalf\nhalf\nhal\n" {
		t.Errorf("%q", got)
	}
}

// Where nothing more is heard of a verb, the last news of it is told, and that it may have done more.
func TestALostServerSaysWhatIsKnown(t *testing.T) {
	t.Parallel()
	var f *far
	f = newFar(t, func(_ context.Context, c *aofhttp.Command) int {
		c.News("3 streams are trimmed")
		go f.server.CloseClientConnections() // which waits for this
		panic(http.ErrAbortHandler)
	})
	got := run(t, f.url, "all", "", "trim", "orders", "--before", "2")
	if got.code != exitUnavailable || !strings.Contains(got.stderr, "was lost") || !strings.Contains(got.stderr, "3 streams are trimmed") || !strings.Contains(got.stderr, "before you repeat it") {
		t.Errorf("%+v", got)
	}
}

// broken is an output that takes nothing.
type broken struct{ err error }

func (b broken) Write([]byte) (int, error) { return 0, b.err }

// What an output that fails means depends on what was to be written there, wherever the verb runs.
func TestAnOutputThatFailsWithAServer(t *testing.T) {
	t.Parallel()
	f := newFar(t, nil)
	setenv(t, tokenVariable, "all")
	for _, row := range []struct {
		line string
		err  error
		code int
		says string
	}{
		{"cat orders", syscall.EPIPE, exitDone, ""},
		{"cat orders", syscall.ENOSPC, exitIO, "write the output"},
		{"backup -", syscall.EPIPE, exitIO, "here is no backup"},
		{"backup -", syscall.ENOSPC, exitIO, "here is no backup"},
		{"trim orders --before 2", syscall.ENOSPC, exitDone, "the command succeeded, so do not repeat it"},
	} {
		var errs bytes.Buffer
		code := runIn(t, nil, append(strings.Fields(row.line), "--server", f.url.String()), strings.NewReader(""), broken{row.err}, &errs)
		if code != row.code || !strings.Contains(errs.String(), row.says) || row.says == "" && errs.Len() > 0 {
			t.Errorf("aof %s, and %v: exit code %d: %s", row.line, row.err, code, errs.String())
		}
	}
}

// What keeps a verb from running where the server is reached, and that nothing has happened.
func TestWhyAServerRunsNoVerb(t *testing.T) {
	t.Parallel()
	server, err := url.Parse("http://127.0.0.1:4637")
	if err != nil {
		t.Fatal(err)
	}
	a := &app{server: server}
	a.at = atServer{atDirectory{a}}
	f := classify(a.explainServer(aofhttp.ErrOneWay))
	if f.code != exitUnavailable || !strings.Contains(f.what, "proxy") || !strings.Contains(f.do, "nothing was changed") {
		t.Errorf("a proxy that waits for the end: %+v", f)
	}
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := http.NewResponseController(w).EnableFullDuplex(); err != nil { // or it answers when the command gives up to send more
			t.Error(err)
		}
		http.NotFound(w, r)
	}))
	defer other.Close()
	if server, err = url.Parse(other.URL); err != nil {
		t.Fatal(err)
	}
	if got := run(t, server, "all", "two", "append", "orders"); got.code != exitUnavailable || !strings.Contains(got.stderr, "404 Not Found") {
		t.Errorf("another server: %+v", got)
	}
}

// Whoever loses a right while a verb runs is told so, and how far it came.
func TestAVerbEndsWithItsRights(t *testing.T) {
	t.Parallel()
	f := newFar(t, nil)
	ctx, refuse := context.WithCancelCause(t.Context())
	var errs bytes.Buffer
	printed := writerFunc(func(b []byte) (int, error) {
		refuse(aofhttp.NewProblem("token", "the server does not know this token"))
		return len(b), nil
	})
	code := Command(f.store, f.dir)(ctx, &aofhttp.Command{Args: []string{"cat", "orders", "-f"}, Dir: "there", Out: printed, Err: &errs})
	if code != exitUnavailable || !strings.Contains(errs.String(), "does not know this token: 1 "+
		"record printed") || !strings.Contains(errs.String(),
		"with a token that has this permission: continue with --from 2") {
		t.Errorf("exit code %d: %s", code, errs.String())
	}
}
