package aofcmd

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/aof2/aof"
)

// ids are the numbers of the streams of a store.
func (c *cli) ids() map[string]string {
	c.t.Helper()
	ids := map[string]string{}
	for _, s := range decode[lsReport](c.t, c.ok2("ls", "--json")).Streams {
		ids[s.Name] = strconv.Itoa(int(s.ID))
	}
	return ids
}

// alone runs cat --file away from the store. Its notes are taken out of stderr.
func (c *cli) alone(path string, args ...string) result {
	c.t.Helper()
	away := &cli{t: c.t, dir: filepath.Join(c.t.TempDir(), "no-store")}
	r := away.run(append([]string{"cat", "--file", path}, args...)...)
	if _, err := os.Stat(away.dir); err == nil {
		c.t.Errorf("reading %s made a store", path)
	}
	return r
}

// Packs and hot files, each read alone, hold together what the store prints.
func TestEveryFileOfAStoreIsReadAlone(t *testing.T) {
	t.Parallel()
	c := warmed(t)
	c.hold() // the files are read beside a running program
	report := decode[segmentsReport](t, c.ok2("segments", "--json"))
	for name, id := range c.ids() {
		var got strings.Builder
		last := aof.Seq(0)
		read := func(path string, runs []runReport) {
			for _, run := range runs {
				if run.Stream != name || run.First <= last {
					continue
				}
				r := c.alone(filepath.Join(c.dir, path), "--stream", id)
				if r.code != exitDone {
					t.Fatalf("%s: %s", path, r.stderr)
				}
				got.WriteString(r.stdout)
				last = run.Last
			}
		}
		for _, p := range report.Packs {
			read(p.Path, p.Runs)
		}
		for _, f := range report.Files {
			read(f.Path, f.Runs)
		}
		var want strings.Builder
		for n := range last {
			want.WriteString(warmRecord(name, int(n)+1) + "\n")
		}
		if got.String() != want.String() || last == 0 {
			t.Errorf("%s: %d bytes are read, want %d", name, got.Len(), want.Len())
		}
	}
}

// An object that was fetched from the bucket is the pack.
func TestAnObjectIsReadAlone(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	bucket := filepath.Join(t.TempDir(), "bucket")
	c.okPipe(lines(3000), "append", "orders", "--hot-file-size", "16KiB")
	if r := c.run("upload", "--cold", "file://"+bucket); r.code != exitDone {
		t.Fatal(r.stderr)
	}
	objects, err := filepath.Glob(filepath.Join(bucket, "packs", "*.pack.zst"))
	if err != nil || len(objects) == 0 {
		t.Fatalf("%v, %v", objects, err)
	}
	first, err := os.ReadFile(objects[0])
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(t.TempDir(), "downloaded") // what it is is seen in it, not in its name
	if err := os.WriteFile(name, first, 0o600); err != nil {
		t.Fatal(err)
	}
	r := c.alone(name)
	if r.code != exitDone || r.stderr != "" || !strings.HasPrefix(lines(3000), r.stdout) || r.stdout == "" {
		t.Errorf("exit code %d, %d bytes, stderr %s", r.code, len(r.stdout), r.stderr)
	}
}

// What zstd makes of a pack is read as the pack is.
func TestADecompressedPackIsReadAlone(t *testing.T) {
	t.Parallel()
	zstd, err := exec.LookPath("zstd")
	if err != nil {
		t.Skip("this machine has no zstd; package lone reads decompressed packs in any case")
	}
	c := warmed(t)
	packs, err := filepath.Glob(filepath.Join(c.dir, "warm", "*.pack.zst"))
	if err != nil || len(packs) == 0 {
		t.Fatalf("%v, %v", packs, err)
	}
	pack, plain := packs[0], filepath.Join(t.TempDir(), "plain")
	if out, err := exec.CommandContext(t.Context(), zstd, "-dq", pack, "-o", plain).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, args := range [][]string{nil, {"--format", "json", "--last", "3"}, {"--length-prefixed", "--from", "2"}} {
		if a, b := c.alone(pack, args...), c.alone(plain, args...); a.stdout != b.stdout || a.code != exitDone || b.code != exitDone || a.stdout == "" {
			t.Errorf("%v: %d and %d bytes, %s", args, len(a.stdout), len(b.stdout), b.stderr)
		}
	}
}

// smallFile is a hot file with records 1 to 20 of stream 2 and 1 to 8 of stream 3.
func smallFile(t *testing.T) (c *cli, path string) {
	t.Helper()
	c = layered(t)
	return c, filepath.Join(c.dir, c.takeApart(aof.FileSealed).path)
}

func TestCatFilePrintsTheAskedRecords(t *testing.T) {
	t.Parallel()
	c, path := smallFile(t)
	for args, want := range map[string]string{
		"--stream 3":                              "one of other two one of other two one of other two one of other two",
		"--stream 3 --from 8":                     "two",
		"--stream 3 --to 1":                       "one of other",
		"--stream 3 --last 3":                     "two one of other two",
		"--stream 3 --last 0":                     "",
		"--stream 3 --last 99 --limit 1":          "one of other",
		"--stream 2 --from 6 --to 7":              "one of orders two",
		"--from 5 --to 6":                         "five one of orders one of other two",
		"--from 100":                              "",
		"--limit 2":                               "one of orders two",
		"--stream 3 --since 2999-01-01":           "",
		"--stream 3 --until 1999-01-01":           "",
		"--stream 3 --since 1999-01-01 --limit 1": "one of other",
	} {
		r := c.alone(path, strings.Fields(args)...)
		if got := strings.Join(strings.Fields(r.stdout), " "); got != want || r.code != exitDone {
			t.Errorf("%s: %q, want %q; stderr %s", args, got, want, r.stderr)
		}
	}
	r := c.alone(path, "--format", "json", "--from", "4", "--to", "6")
	c.golden("cat-file-json", r.stdout)
	c.golden("cat-file-notes", strings.ReplaceAll(r.stderr, path, "FILE"))
}

func TestCatFileRefusesWhatItCannotRead(t *testing.T) {
	t.Parallel()
	c, path := smallFile(t)
	text := filepath.Join(t.TempDir(), "text")
	if err := os.WriteFile(text, []byte("no file of a store"), 0o600); err != nil {
		t.Fatal(err)
	}
	empty := filepath.Join(t.TempDir(), "empty")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		code  int
		texts []string
		args  []string
	}{
		{
			exitUsage,
			[]string{text + " is neither a pack, nor a journal file, nor the segments of a pack", "*.pack.zst"},
			[]string{"--file", text},
		},
		{exitUsage, []string{"is neither"}, []string{"--file", empty}},
		{exitUsage, []string{"is not a regular file"}, []string{"--file", c.dir}},
		{exitUsage, []string{"is neither"}, []string{"--file", filepath.Join(c.dir, "journal/current")}},
		{exitNotFound, []string{"no such file"}, []string{"--file", text + "x"}},
		{exitNotFound, []string{"holds no records of stream 9", "stream 2 has seq 1 to 20, stream 3 has seq 1 to 8"}, []string{"--file", path, "--stream", "9"}},
		{exitUsage, []string{"--file and --follow cannot be used together"}, []string{"--file", path, "-f"}},
		{exitUsage, []string{"--file and --read-only cannot be used together"}, []string{"--file", path, "--read-only"}},
		{exitUsage, []string{"--file and --local cannot be used together"}, []string{"--file", path, "--local"}},
		{exitUsage, []string{"--file and --cursor cannot be used together"}, []string{"--file", path, "--cursor"}},
		{exitUsage, []string{"unexpected argument orders"}, []string{"orders", "--file", path}},
		{exitUsage, []string{"--stream works only with --file"}, []string{"orders", "--stream", "2"}},
		{exitUsage, []string{"must be a stream ID"}, []string{"--file", path, "--stream", "orders"}},
		{exitUsage, []string{"must be a stream ID"}, []string{"--file", path, "--stream", "4294967296"}},
		{exitUsage, []string{"cannot be used together"}, []string{"--file", path, "--from", "1", "--last", "2"}},
	} {
		c.fails(row.code, row.texts, append([]string{"cat"}, row.args...)...)
	}
}

// Each damaged range is told with its place and its records, what is not damaged is printed, and the exit code says it.
func TestCatFileTellsWhatIsDamaged(t *testing.T) {
	t.Parallel()
	c, path := smallFile(t)
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	harmed := filepath.Join(t.TempDir(), "harmed")
	at := bytes.Index(whole, []byte("one of orders"))
	for _, harm := range []struct {
		at     int
		args   []string
		code   int
		says   string
		misses int
	}{
		{at, nil, exitDamage, fmt.Sprintf("%s, bytes %d to %d, stream 2, seq 1: the record's checksum does not match", harmed, at, at+len("one of orders")-1), 1},
		{at, []string{"--stream", "3"}, exitDone, "", 20},
		{at, []string{"--stream", "2", "--from", "2"}, exitDone, "", 9},
		{at - 100, nil, exitDamage, "stream 2, seq 1 to 5: no frame is there", 5},
		{len(whole) - 10, nil, exitDamage, ": the footer does not verify", 0},
		{100, nil, exitDamage, "bytes 0 to 4095: the header does not verify", 0},
	} {
		b := bytes.Clone(whole)
		b[harm.at] ^= 0x10
		if err := os.WriteFile(harmed, b, 0o600); err != nil {
			t.Fatal(err)
		}
		r := c.alone(harmed, append(harm.args, "--format", "json")...)
		printed := strings.Count(r.stdout, "\n")
		if r.code != harm.code || printed != 28-harm.misses {
			t.Errorf("byte %d %v: exit code %d, %d records; %s", harm.at, harm.args, r.code, printed, r.stderr)
		}
		if harm.code == exitDamage {
			c.wantFailure(r, exitDamage, "aof: note: damage: "+harmed, harm.says, "1 range is damaged in "+harmed, fmt.Sprintf("%d records printed", printed))
		}
	}
	if err := os.WriteFile(harmed, whole[:at+200], 0o600); err != nil {
		t.Fatal(err)
	}
	if r := c.alone(harmed); r.code != exitDone || !strings.Contains(r.stderr,
		"is not sealed, so its last records may never have been acknowledged") {
		t.Errorf("a hot file without its end: exit code %d, %s", r.code, r.stderr)
	}
	if err := os.WriteFile(harmed, []byte{0x28, 0xB5, 0x2F, 0xFD, 0, 0}, 0o600); err != nil {
		t.Fatal(err)
	}
	c.wantFailure(c.alone(harmed), exitDamage, "no seek table is at its end", "zstd -dc")
}
