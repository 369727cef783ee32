package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// system is a directory that programs run in as if it were the root.
type system struct {
	t   *testing.T
	dir string
	as  *syscall.Credential
	env []string // besides the usual
}

func (s *system) command(name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), name, args...)
	cmd.Dir = "/"
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C", "DEBIAN_FRONTEND=noninteractive"}
	cmd.Env = append(cmd.Env, s.env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: s.dir, Credential: s.as}
	return cmd
}

// run returns what a program printed, and its exit code.
func (s *system) run(name string, args ...string) (string, int) {
	s.t.Helper()
	out, err := s.command(name, args...).CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		s.t.Fatalf("%s %v: %v", name, args, err)
	}
	if exit != nil {
		return string(out), exit.ExitCode()
	}
	return string(out), 0
}

func (s *system) ok(name string, args ...string) string {
	s.t.Helper()
	out, code := s.run(name, args...)
	if code != 0 {
		s.t.Fatalf("%s %v: exit code %d\n%s", name, args, code, out)
	}
	return out
}

// emptySystem has nothing at all.
func emptySystem(t *testing.T) *system {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("only root can change the root directory")
	}
	return &system{t: t, dir: t.TempDir()}
}

// debianSystem is this system as it is, on which whatever a test does is forgotten. It is not started, so it has no systemd that runs.
func debianSystem(t *testing.T) *system {
	t.Helper()
	needCommand(t, "dpkg")
	needCommand(t, "adduser")
	s := emptySystem(t)
	mount := func(kind, at, options string) {
		if err := syscall.Mount(kind, at, kind, 0, options); err != nil {
			t.Fatalf("mount %s: %v", kind, err)
		}
		t.Cleanup(func() {
			if err := syscall.Unmount(at, 0); err != nil {
				t.Errorf("unmount %s: %v", at, err)
			}
		})
	}
	top := s.dir
	mount("tmpfs", top, "mode=0755")
	for _, name := range []string{"upper", "work", "root"} {
		if err := os.Mkdir(filepath.Join(top, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	s.dir = filepath.Join(top, "root")
	mount("overlay", s.dir, "lowerdir=/,upperdir="+filepath.Join(top, "upper")+",workdir="+filepath.Join(top, "work"))
	null := filepath.Join(s.dir, "dev/null")
	if err := os.Remove(null); err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	if err := syscall.Mknod(null, syscall.S_IFCHR|0o666, 1<<8|3); err != nil {
		t.Fatal(err)
	}
	return s
}

// install puts a package where the system sees it, and installs it.
func (s *system) install(path string) string {
	s.t.Helper()
	write(s.t, filepath.Join(s.dir, "package.deb"), read(s.t, path))
	return s.ok("dpkg", "--install", "/package.deb")
}

var address = regexp.MustCompile(`http://127\.0\.0\.1:\d+`)

// use does with a program what it is for: records are appended and read, from a shell and over HTTP.
func (s *system) use(server []string, store string) {
	s.t.Helper()
	program := server[0]
	appending := s.command(program, "append", "orders", "--dir", store)
	appending.Stdin = strings.NewReader("first\nsecond\n")
	if out, err := appending.CombinedOutput(); err != nil {
		s.t.Fatalf("append: %v\n%s", err, out)
	}
	if got := s.ok(program, "cat", "orders", "--dir", store); got != "first\nsecond\n" {
		s.t.Fatalf("cat printed %q", got)
	}
	url, end := s.serve(server)
	if got := s.get(url+"/v1/streams/orders/records/2", store); got != "second" {
		s.t.Errorf("the server answered %q", got)
	}
	end()
}

// serve starts a server and returns its address. The second result ends it, as systemd would.
func (s *system) serve(server []string) (string, func()) {
	s.t.Helper()
	serving := s.command(server[0], append(server[1:], "--listen", "127.0.0.1:0")...)
	said, writer := io.Pipe()
	serving.Stdout, serving.Stderr = writer, writer
	if err := serving.Start(); err != nil {
		s.t.Fatal(err)
	}
	ended, gone := make(chan error, 1), make(chan struct{})
	go func() {
		defer close(gone)
		err := serving.Wait()
		ended <- errors.Join(err, writer.Close())
	}()
	s.t.Cleanup(func() { <-gone }) // a test that failed has killed it, and what it uses is unmounted next
	lines, url := bufio.NewScanner(said), ""
	for url == "" && lines.Scan() {
		url = address.FindString(lines.Text())
	}
	drained := make(chan struct{})
	go func() {
		defer close(drained)
		_, _ = io.Copy(io.Discard, said)
	}()
	if url == "" {
		s.t.Fatalf("the server told no address: %v", <-ended)
	}
	return url, func() {
		s.t.Helper()
		if err := serving.Process.Signal(syscall.SIGTERM); err != nil {
			s.t.Error(err)
		}
		if err := <-ended; err != nil {
			s.t.Errorf("the server ended with %v", err)
		}
		<-drained
	}
}

func (s *system) get(url, store string) string {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, url, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(read(s.t, filepath.Join(s.dir, store, "first.token"))))
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return string(body)
}

func TestTheArchiveForLinuxNeedsNothingElse(t *testing.T) {
	s := emptySystem(t)
	program := unpack(t, packaged(t, "linux/amd64", "aof_0.1.0_linux_amd64.tar.gz"))["aof"]
	if err := os.WriteFile(filepath.Join(s.dir, "aof"), program, 0o755); err != nil {
		t.Fatal(err)
	}
	if got := s.ok("/aof", "version"); !strings.Contains(got, "v0.1.0\n") {
		t.Errorf("the program says\n%s", got)
	}
	s.use([]string{"/aof", "serve", "--dir", "/store"}, "/store")
}

const store = "var/lib/aof"

func TestTheDebianPackageKeepsWhatItsServiceStored(t *testing.T) {
	s := debianSystem(t)
	deb := packaged(t, "linux/amd64", "aof_0.1.0_amd64.deb")
	s.install(deb)
	if got := s.ok("find", "/etc/systemd", "-name", "aof*"); got != "" {
		t.Errorf("the service would start by itself: %s", got)
	}
	if _, err := exec.LookPath("systemd-analyze"); err == nil {
		s.ok("systemd-analyze", "verify", "/usr/lib/systemd/system/aof.service", "/usr/lib/systemd/system/aof.socket")
	}
	s.as = s.serviceUser()
	s.use(s.service(), "/"+store)
	s.as = nil

	s.ok("dpkg", "--remove", "aof")
	if _, err := os.Stat(filepath.Join(s.dir, "usr/bin/aof")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the command is still there: %v", err)
	}
	s.install(deb)
	if got := s.ok("/usr/bin/aof", "cat", "orders", "--dir", "/"+store); got != "first\nsecond\n" {
		t.Errorf("after the package was removed, the store has %q", got)
	}
	if said := s.ok("dpkg", "--purge", "aof"); !strings.Contains(said, "The store stays in /"+store) {
		t.Errorf("purged, and dpkg said\n%s", said)
	}
	s.install(deb)
	if got := s.ok("/usr/bin/aof", "cat", "orders", "--dir", "/"+store); got != "first\nsecond\n" {
		t.Errorf("after the package was purged, the store has %q", got)
	}
}

// serviceUser is the owner of the directory that the package made, which nobody else may read.
func (s *system) serviceUser() *syscall.Credential {
	s.t.Helper()
	info, err := os.Stat(filepath.Join(s.dir, store))
	if err != nil {
		s.t.Fatal(err)
	}
	owner := info.Sys().(*syscall.Stat_t)
	if uid := strings.TrimSpace(s.ok("id", "-u", "aof")); info.Mode().Perm() != 0o700 || uid != strconv.Itoa(int(owner.Uid)) || uid == "0" {
		s.t.Fatalf("the directory is %v of user %d, and the service runs as %s", info.Mode(), owner.Uid, uid)
	}
	return &syscall.Credential{Uid: owner.Uid, Gid: owner.Gid}
}

// service is the command that the package has systemd run.
func (s *system) service() []string {
	s.t.Helper()
	_, line, _ := strings.Cut(read(s.t, filepath.Join(s.dir, "usr/lib/systemd/system/aof.service.d/package.conf")), "ExecStart=/")
	line, _, _ = strings.Cut("/"+line, "\n")
	return strings.Fields(line)
}

// An update leaves the service running, and says that it does. A removal ends it while it still has its command. Where that fails, or where
// something else than systemd started it, it goes on and loses nothing.
func TestAPackageIsUpdatedAndRemovedWhileItsServiceRuns(t *testing.T) {
	s := debianSystem(t)
	if err := os.MkdirAll(filepath.Join(s.dir, "run/systemd/system"), 0o755); err != nil {
		t.Fatal(err)
	}
	systemctl := filepath.Join(s.dir, "usr/bin/systemctl")
	remove(t, systemctl)
	if err := os.WriteFile(systemctl, []byte(noSystemd), 0o755); err != nil {
		t.Fatal(err)
	}
	deb := packaged(t, "linux/amd64", "aof_0.1.0_amd64.deb")
	if said := s.install(deb); strings.Contains(said, "restart") {
		t.Errorf("nothing runs, and dpkg said\n%s", said)
	}
	s.as = s.serviceUser()
	s.use(s.service(), "/"+store)
	url, end := s.serve(s.service())
	s.as = nil
	write(t, filepath.Join(s.dir, "active"), "")
	if said := s.install(deb); !strings.Contains(said, "aof.service runs the previous version until you restart it") {
		t.Errorf("updated while the service runs, and dpkg said\n%s", said)
	}
	if asked := read(t, filepath.Join(s.dir, "asked")); strings.Contains(asked, "start") || strings.Contains(asked, "stop") {
		t.Errorf("the update asked systemd for\n%s", asked)
	}
	if said := s.ok("dpkg", "--remove", "aof"); !strings.Contains(said, "could not be stopped") {
		t.Errorf("removed while the service goes on, and dpkg said\n%s", said)
	}
	if asked := read(t, filepath.Join(s.dir, "asked")); !strings.Contains(asked, "stop aof.socket aof.service, with its command\n") {
		t.Errorf("the removal asked systemd for\n%s", asked)
	}
	if got := s.get(url+"/v1/streams/orders/records/2", store); got != "second" {
		t.Errorf("after its package was removed, the server answered %q", got)
	}
	end()
}

// Ubuntu restarts services after an update, unless it is told not to. The file that says so is read as needrestart does.
func TestNeedrestartLeavesTheServiceAlone(t *testing.T) {
	s := debianSystem(t)
	s.install(packaged(t, "linux/amd64", "aof_0.1.0_amd64.deb"))
	const conf = "/etc/needrestart/conf.d/aof.conf"
	if got := s.ok("dpkg-query", "--show", "--showformat=${Conffiles}", "aof"); !strings.Contains(got, conf) {
		t.Errorf("the configuration files are %q", got)
	}
	got := s.ok("perl", "-e", `
		eval do { local(@ARGV, $/) = shift; <> };
		die $@ if $@;
		my $rules = $nrconf{override_rc};
		print map { "$rules->{$_}\n" } grep { "aof.service" =~ /$_/ } keys %$rules;`, conf)
	if got != "0\n" {
		t.Errorf("it is told %q", got)
	}
}

// noSystemd stands for systemctl: it writes down what it is asked for, and cannot stop anything.
const noSystemd = `#!/bin/sh
if [ -e /usr/bin/aof ]; then has=with; else has=without; fi
echo "$*, $has its command" >>/asked
case "$*" in
*is-active*) [ -e /active ] ;;
stop*) exit 1 ;;
esac
`

func TestAPurgedPackageLeavesNoEmptyDirectory(t *testing.T) {
	s := debianSystem(t)
	if err := os.Remove(filepath.Join(s.dir, "usr/bin/systemctl")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err) // this time a system without systemd
	}
	s.install(packaged(t, "linux/amd64", "aof_0.1.0_amd64.deb"))
	s.ok("/usr/bin/aof", "version")
	if said := s.ok("dpkg", "--purge", "aof"); strings.Contains(said, "The store stays") {
		t.Errorf("there is no store, and dpkg said\n%s", said)
	}
	if _, err := os.Stat(filepath.Join(s.dir, store)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the directory is still there: %v", err)
	}
}

// An older package warns, and can be installed. What a newer version wrote, its program refuses and leaves as it is.
func TestAnOlderPackageRefusesTheStoreOfANewerOne(t *testing.T) {
	dir, out := clone(t), t.TempDir()
	write(t, filepath.Join(dir, "CHANGELOG.md"), "# Changes\n\n## 0.2.0\n\n## 0.1.0\n")
	must(t, dir, somebody, "git", "commit", "-q", "-a", "-m", "next")
	must(t, dir, nil, "git", "tag", "v0.2.0-rc.1")
	if _, err := run(t.Context(), dir, out, "linux/amd64"); err != nil {
		t.Fatal(err)
	}
	s := debianSystem(t)
	s.install(packaged(t, "linux/amd64", "aof_0.1.0_amd64.deb"))
	if said := s.install(filepath.Join(out, "aof_0.2.0~rc.1_amd64.deb")); strings.Contains(said, "downgrading") {
		t.Errorf("dpkg takes the newer version for an older one:\n%s", said)
	}
	s.as = s.serviceUser()
	s.use([]string{"/usr/bin/aof", "serve", "--dir", "/" + store}, "/"+store)
	s.as = nil
	current := filepath.Join(s.dir, store, "journal/current")
	ofNewerVersion(t, current)
	before := read(t, current)
	if said := s.install(packaged(t, "linux/amd64", "aof_0.1.0_amd64.deb")); !strings.Contains(said, "downgrading aof from 0.2.0~rc.1 to 0.1.0") {
		t.Errorf("dpkg said\n%s", said)
	}
	if said, code := s.run("/usr/bin/aof", "cat", "orders", "--dir", "/"+store); code != 4 || !strings.Contains(said, "newer version") {
		t.Errorf("exit code %d\n%s", code, said)
	}
	if read(t, current) != before {
		t.Error("the older version changed the store")
	}
}

// ofNewerVersion raises the version in both blocks of the file that is read first.
func ofNewerVersion(t *testing.T, path string) {
	t.Helper()
	data := []byte(read(t, path))
	const size = 4096
	for at := 0; at+size <= len(data); at += size {
		block := data[at : at+size]
		if bytes.Equal(block, make([]byte, size)) {
			continue
		}
		binary.LittleEndian.PutUint16(block[8:], 0x7fff)
		binary.LittleEndian.PutUint32(block[size-4:], crc32.Checksum(block[:size-4], crc32.MakeTable(crc32.Castagnoli)))
	}
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestEachDebianPackageHasTheProgramOfItsArchitecture(t *testing.T) {
	needCommand(t, "dpkg-deb")
	for arch, platform := range map[string]string{"amd64": "linux EM_X86_64 static", "arm64": "linux EM_AARCH64 static"} {
		t.Run(arch, func(t *testing.T) {
			deb, dir := packaged(t, "linux/"+arch, "aof_0.1.0_"+arch+".deb"), t.TempDir()
			if got := must(t, "", nil, "dpkg-deb", "--field", deb, "Architecture"); got != arch {
				t.Errorf("the package is for %s", got)
			}
			must(t, "", nil, "dpkg-deb", "--extract", deb, dir)
			if got := platformOf(t, []byte(read(t, filepath.Join(dir, "usr/bin/aof")))); got != platform {
				t.Errorf("the program is for %s", got)
			}
			if texts := read(t, filepath.Join(dir, "usr/share/doc/aof/copyright")); !strings.Contains(texts, "Apache License") || !strings.Contains(texts, "\ngithub.com/spf13/cobra ") {
				t.Error("the licences are missing")
			}
			for _, name := range []string{"man/man1/aof-append.1.gz", "bash-completion/completions/aof", "zsh/vendor-completions/_aof", "fish/vendor_completions.d/aof.fish", "doc/aof/aof.cdx.json", "aof/alerts.yml", "aof/dashboard.json"} {
				if read(t, filepath.Join(dir, "usr/share", name)) == "" {
					t.Errorf("%s is empty", name)
				}
			}
		})
	}
}
