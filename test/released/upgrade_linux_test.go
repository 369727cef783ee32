package released

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// The exit codes that the command promises, as far as they are met here.
const (
	exitDone        = 0
	exitUnavailable = 4
)

// An upgrade loses nothing, wherever it is interrupted: this version goes on with a store of a release, is killed before
// each change that it makes, and opens whole what is left. The release opens that whole too, or refuses it and leaves it as it is.
func TestUpgrade(t *testing.T) {
	if os.Getenv("AOF_UPGRADE") == "" {
		t.Skip("needs the history of the repository, and minutes: make upgrade")
	}
	repository, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	latest := build(t, repository)
	releases, err := os.ReadDir("testdata")
	if err != nil || len(releases) == 0 {
		t.Fatalf("%d releases: %v", len(releases), err)
	}
	for _, r := range releases {
		t.Run(r.Name(), func(t *testing.T) {
			sources := t.TempDir()
			archive := filepath.Join(t.TempDir(), "sources.tar")
			must(t, exec.Command("git", "-C", repository, "archive", "-o", archive, r.Name()))
			must(t, exec.Command("tar", "-C", sources, "-xf", archive))
			release := build(t, sources)
			t.Run("served", func(t *testing.T) { served(t, release, latest) })
			t.Run("state", func(t *testing.T) { withState(t, release, latest) })
			for _, b := range beginnings {
				t.Run(b.name, func(t *testing.T) {
					d := newDrill(t, release, latest)
					b.write(d)
					d.read(d.release, mostUnknown)
					begin, records := d.state(), d.records
					d.interrupted(begin, records)
					if d.bucket {
						d.ahead(begin, records)
					}
				})
			}
		})
	}
}

func must(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
}

// build builds the command of some sources.
func build(t *testing.T, sources string) (command string) {
	t.Helper()
	command = filepath.Join(t.TempDir(), "aof")
	cmd := exec.Command("go", "build", "-o", command, "./cmd/aof")
	cmd.Dir = sources
	cmd.Env = append(os.Environ(), "GOWORK=off")
	must(t, cmd)
	return command
}

// beginnings are what the release leaves behind.
var beginnings = []struct {
	name  string
	write func(d *drill)
}{
	{"closed", func(d *drill) { d.append(d.release, 300) }},
	{"killed", func(d *drill) {
		d.append(d.release, 300)
		if killed, _ := d.appendUntil(d.release, mostUnknown, 12); killed == "" {
			d.t.Fatal("the release was not killed")
		}
	}},
	{"uploaded", func(d *drill) {
		d.bucket = true
		d.append(d.release, 300)
		d.succeeds(d.release, "", "upload")
		d.succeeds(d.release, "", "evict", stream)
		d.append(d.release, 100)
	}},
}

const (
	stream      = "orders"
	mostUnknown = 300 // records that were appended when the release was killed
)

// drill is a store in one place, with its bucket beside it, and two versions of the command.
type drill struct {
	t               *testing.T
	release, latest string // commands
	root            string
	dir             string // of the store, below root
	bucket          bool
	records         int      // of the stream, as far as they are known to be there
	server          []string // the environment of those who use a server, and not the directory
}

func newDrill(t *testing.T, release, latest string) *drill {
	root, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return &drill{t: t, release: release, latest: latest, root: root, dir: "store"}
}

// command is a run of the command with small files.
func (d *drill) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "AOF_") })
	if d.server != nil {
		cmd.Env = append(cmd.Env, d.server...)
		return cmd
	}
	cmd.Env = append(cmd.Env, "AOF_DIR="+filepath.Join(d.root, d.dir), "AOF_HOT_FILE_SIZE=16KiB")
	if d.bucket {
		cmd.Env = append(cmd.Env, "AOF_COLD="+d.url())
	}
	return cmd
}

// url names the bucket.
func (d *drill) url() string { return "file://" + filepath.Join(d.root, "bucket") }

// do runs the command, and returns its exit code and what it said.
func (d *drill) do(program, input string, args ...string) (code int, out, problem string) {
	d.t.Helper()
	cmd := d.command(program, args...)
	var stdout, stderr bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &stdout, &stderr
	var status *exec.ExitError
	if err := cmd.Run(); err != nil && !errors.As(err, &status) {
		d.t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()
}

func (d *drill) succeeds(program, input string, args ...string) string {
	d.t.Helper()
	code, out, problem := d.do(program, input, args...)
	if code != exitDone {
		d.t.Fatalf("%s %v ended with %d: %s", d.name(program), args, code, problem)
	}
	return out
}

func (d *drill) name(program string) string {
	if program == d.latest {
		return "this version's"
	}
	return "the release's"
}

// lines are the records from first on, each with its seq.
func lines(first, n int) string {
	var b strings.Builder
	for seq := first; seq < first+n; seq++ {
		fmt.Fprintf(&b, "%d %s\n", seq, strings.Repeat("record ", 20))
	}
	return b.String()
}

func (d *drill) append(program string, n int) {
	d.t.Helper()
	d.succeeds(program, lines(d.records+1, n), "append", stream)
	d.records += n
}

// appendUntil appends n records, and is killed before its nth change. It returns what that would have been, and whether the
// command had said before that everything is durable.
func (d *drill) appendUntil(program string, n, change int) (killed string, durable bool) {
	d.t.Helper()
	input, output := filepath.Join(d.t.TempDir(), "in"), filepath.Join(d.t.TempDir(), "out")
	if err := os.WriteFile(input, []byte(lines(d.records+1, n)), 0o600); err != nil {
		d.t.Fatal(err)
	}
	out, err := os.Create(output)
	if err != nil {
		d.t.Fatal(err)
	}
	defer out.Close()
	cmd := d.command(program, "append", stream, input)
	cmd.Stdout, cmd.Stderr = out, os.Stderr
	killed, status := killBefore(d.t, cmd, d.root, change)
	if killed != "" != (status.Signal() == syscall.SIGKILL) || killed == "" && status.ExitStatus() != exitDone {
		d.t.Fatalf("append, to be killed before %q, ended with %#x", killed, status)
	}
	said, err := os.ReadFile(output)
	if err != nil {
		d.t.Fatal(err)
	}
	return killed, strings.Contains(string(said), "durable")
}

// read reads the stream. It has to have the records that are known, and may have up to so many more, which are known then.
func (d *drill) read(program string, more int) {
	d.t.Helper()
	got := d.succeeds(program, "", "cat", stream)
	n := strings.Count(got, "\n")
	if got != lines(1, n) || n < d.records || n > d.records+more {
		d.t.Fatalf("%s cat gives %d records, want %d and at most %d more, each in its place", d.name(program), n, d.records, more)
	}
	d.records = n
}

// verify lets this version check every byte.
func (d *drill) verify() {
	d.t.Helper()
	args := []string{"verify"}
	if d.bucket {
		args = append(args, "--tier", "all")
	}
	d.succeeds(d.latest, "", args...)
}

// state is every file below the root, by name. The text of the lock says who had it last, and is left out.
type state map[string]string

// below is the part of the files whose names begin so.
func (s state) below(prefix string) state {
	part := maps.Clone(s)
	maps.DeleteFunc(part, func(name, _ string) bool { return !strings.HasPrefix(name, prefix) })
	return part
}

func (d *drill) state() state {
	d.t.Helper()
	s := state{}
	root := os.DirFS(d.root)
	err := fs.WalkDir(root, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		b, err := fs.ReadFile(root, name)
		if e.Name() == "LOCK" {
			b = nil
		}
		s[name] = string(b)
		return err
	})
	if err != nil {
		d.t.Fatal(err)
	}
	return s
}

// set makes everything below the root what it was.
func (d *drill) set(s state) {
	d.t.Helper()
	for _, dir := range []string{"store", "bucket"} {
		if err := os.RemoveAll(filepath.Join(d.root, dir)); err != nil {
			d.t.Fatal(err)
		}
	}
	for name, b := range s {
		path := filepath.Join(d.root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(b), 0o644)); err != nil {
			d.t.Fatal(err)
		}
	}
}

// served has the commands of each version use a server of the other, if the release has one.
func served(t *testing.T, release, latest string) {
	d := newDrill(t, release, latest)
	if code, _, _ := d.do(release, "", "serve", "--help"); code != exitDone {
		t.Skip("the release has no server")
	}
	for _, pair := range [][2]string{{release, latest}, {latest, release}} {
		client := pair[1]
		server := d.command(pair[0], "serve", "--json", "--listen", "127.0.0.1:0", "--log-level", "warn")
		server.Stderr = t.Output()
		out, err := server.StdoutPipe()
		if err == nil {
			err = server.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = server.Process.Kill() })
		var began struct{ URL string }
		var secret []byte
		if err = json.NewDecoder(out).Decode(&began); err == nil {
			secret, err = os.ReadFile(filepath.Join(d.root, d.dir, "first.token"))
		}
		if err != nil {
			t.Fatal(err)
		}
		d.server = []string{"AOF_SERVER=" + began.URL, "AOF_TOKEN=" + strings.TrimSpace(string(secret))}
		d.append(client, 300)
		d.read(client, 0)
		if got := d.succeeds(client, "", "cat", stream, "-f", "--to", strconv.Itoa(d.records)); got != lines(1, d.records) {
			t.Errorf("%s cat -f gives %d bytes", d.name(client), len(got))
		}
		if got := d.succeeds(client, "", "cat", "*", "--format", "json", "--cursor"); strings.Count(got, "\n") != d.records {
			t.Errorf("%s cat of all streams gives %d bytes", d.name(client), len(got))
		}
		for _, verb := range []string{"ls", "info", "top"} {
			d.succeeds(client, "", verb, "--json")
		}
		d.server = nil
		if err := errors.Join(server.Process.Signal(syscall.SIGTERM), server.Wait()); err != nil {
			t.Errorf("%s server: %v", d.name(pair[0]), err)
		}
	}
}

// withState checks that the release refuses the directory and the bucket of a store that has a key or a consumer.
func withState(t *testing.T, release, latest string) {
	for _, first := range [][]string{{"append", "other", "--idempotency-key", "k"}, {"cat", stream, "--consumer", "c"}} {
		d := newDrill(t, release, latest)
		d.bucket = true
		d.append(release, 10)
		for _, args := range [][]string{first, {"upload"}} { // the second puts the state into a snapshot
			if d.succeeds(latest, "x", args...); d.goesBack() {
				t.Errorf("the release opens the store after %v", args)
			}
		}
		d.dir = "restored"
		if problem := d.refuses(release, "restore", "--from", d.url()); !strings.Contains(problem, "newer version") {
			t.Errorf("the release's restore says: %s", problem)
		}
	}
}

// interrupted is the upgrade: once for each change that this version makes, and once to the end.
func (d *drill) interrupted(begin state, records int) {
	const added = 100
	opened, refused, kinds := 0, 0, map[string]int{}
	for n := 1; ; n++ {
		d.set(begin)
		d.records = records
		killed, durable := d.appendUntil(d.latest, added, n)
		left := d.state()
		if durable {
			d.records += added
			d.read(d.latest, 0)
		} else {
			d.read(d.latest, added)
		}
		d.verify()
		d.append(d.latest, 10)
		d.read(d.latest, 0)

		d.records -= 10
		d.set(left)
		if d.goesBack() {
			opened++
		} else {
			refused++
		}
		if killed == "" {
			d.t.Logf("this version was killed before each of %d changes, %v; the release opened %d of the stores and refused %d", n-1, kinds, opened, refused)
			return
		}
		kinds[killed]++
	}
}

// ahead is a directory as it was before the upgrade, next to a bucket that this version has gone on with. Both versions read
// and append, and leave the bucket as it is. What the release restores from that bucket it reads, or it says that a newer
// version wrote it.
func (d *drill) ahead(begin state, records int) {
	d.set(begin)
	d.records = records
	d.append(d.latest, 200)
	d.succeeds(d.latest, "", "upload")
	uploaded, bucket := d.records, d.state().below("bucket/")
	for _, program := range []string{d.latest, d.release} {
		mixed := begin.below("store/")
		maps.Copy(mixed, bucket)
		d.set(mixed)
		d.records = records
		d.read(program, 0)
		d.append(program, 100)
		d.read(program, 0)
		d.refuses(program, "upload")
		if !maps.Equal(bucket, d.state().below("bucket/")) {
			d.t.Errorf("%s command has changed a bucket that is ahead of its directory", d.name(program))
		}
	}

	d.set(bucket)
	d.dir, d.records = "restored", uploaded
	code, _, problem := d.do(d.release, "", "restore", "--from", d.url())
	if code != exitDone {
		if code != exitUnavailable || !strings.Contains(problem, "newer version") || !maps.Equal(bucket, d.state()) {
			d.t.Errorf("the release's restore ended with %d: %s", code, problem)
		}
		d.t.Log("the release refuses to restore what this version has uploaded")
		return
	}
	if code, out, problem := d.do(d.release, "", "cat", stream); code == exitDone && out == lines(1, uploaded) {
		d.t.Log("the release restores and reads what this version has uploaded")
	} else if code == exitUnavailable && strings.Contains(problem, "newer version") && strings.HasPrefix(lines(1, uploaded), out) {
		d.t.Logf("the release restores what this version has uploaded, and reads %d of %d records", strings.Count(out, "\n"), uploaded)
	} else {
		d.t.Errorf("the release's cat of what it has restored ended with %d: %s", code, problem)
	}
	d.read(d.latest, 0)
	d.verify()
}

// refuses expects that a command is unavailable.
func (d *drill) refuses(program string, args ...string) (problem string) {
	d.t.Helper()
	code, _, problem := d.do(program, lines(1, 1), args...)
	if code != exitUnavailable {
		d.t.Errorf("%s %v is to be refused, and ended with %d: %s", d.name(program), args, code, problem)
	}
	return problem
}

// goesBack lets the release go on with what this version left, and this version after it. Or the release refuses that because
// a newer version wrote it, and leaves it as it is. It returns which of both.
func (d *drill) goesBack() bool {
	d.t.Helper()
	before := d.state()
	if code, _, _ := d.do(d.release, lines(d.records+1, 10), "append", stream); code == exitDone {
		d.records += 10
		d.read(d.release, 0)
		d.append(d.latest, 10)
		d.read(d.latest, 0)
		d.verify()
		return true
	}
	for _, args := range [][]string{{"append", stream}, {"cat", stream}, {"ls"}, {"verify"}} {
		if problem := d.refuses(d.release, args...); !strings.Contains(problem, "newer version") {
			d.t.Errorf("the release's %v of a newer store says: %s", args, problem)
		}
		if !maps.Equal(before, d.state()) {
			d.t.Fatalf("the release's %v has changed a newer store", args)
		}
	}
	return false
}
