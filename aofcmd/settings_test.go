package aofcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// configOf is what aof config says of one setting: its value and where it is from.
func (c *cli) configOf(key string, env []string, args ...string) (value, from string) {
	c.t.Helper()
	cmd := c.command(append([]string{"config", "--json"}, args...)...)
	cmd.Env = append(cmd.Env, env...)
	r := c.finish(cmd)
	if r.code != exitDone || r.stderr != "" {
		c.t.Fatalf("aof config %q: %+v", args, r)
	}
	for _, s := range decode[configReport](c.t, r.stdout).Settings {
		if s.Key == key {
			return s.Value, s.From
		}
	}
	c.t.Fatalf("no setting %s in %s", key, r.stdout)
	return "", ""
}

func TestTheFileOfSettingsIsTheFlagsThenTheVariablesThenTheStores(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.ok("append", "s")
	if err := os.WriteFile(filepath.Join(c.dir, "aof.toml"), []byte("max_record = 1000"), 0o600); err != nil {
		t.Fatal(err)
	}
	flag, variable := c.file("flag.toml", "max_record = 3000"), c.file("variable.toml", "max_record = 2000")
	for _, step := range []struct {
		want string
		env  []string
		args []string
	}{
		{"1000", nil, nil},
		{"1000", []string{"AOF_CONFIG="}, nil},
		{"2000", []string{"AOF_CONFIG=" + variable}, nil},
		{"3000", []string{"AOF_CONFIG=" + variable}, []string{"--config", flag}},
	} {
		if got, _ := c.configOf("max_record", step.env, step.args...); got != step.want {
			t.Errorf("%q %q: max_record is %s, want %s", step.env, step.args, got, step.want)
		}
	}
}

// Editors on Windows save a file with a mark in front of it, and lines that end with CR and LF.
func TestSettingsAreReadAsEditorsSaveThem(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	file := c.file("marked.toml", "\xef\xbb\xbfmax_record = 1000\r\n")
	if got, from := c.configOf("max_record", nil, "--config", file); got != "1000" || from != file+", line 1" {
		t.Errorf("got %s from %s", got, from)
	}
	wide := c.file("wide.toml", "\xff\xfem\x00a\x00x\x00")
	c.fails(exitUsage, []string{"UTF-16", "save it as UTF-8"}, "config", "--config", wide)
}

// A store that does not exist yet can have its settings before its first record.
func TestSettingsMayBeThereBeforeTheStore(t *testing.T) {
	t.Parallel()
	c := &cli{t: t, dir: t.TempDir()}
	if err := os.WriteFile(filepath.Join(c.dir, "aof.toml"), []byte(`hot_file_size = "64KiB"`), 0o600); err != nil {
		t.Fatal(err)
	}
	c.fails(exitNotFound, []string{"there is no store in"}, "cat", "s")
	c.okPipe("one\n", "append", "s")
	files := decode[segmentsReport](t, c.ok("segments", "--json")).Files
	if len(files) == 0 || files[0].Bytes != 64<<10 {
		t.Errorf("the first file is %+v", files)
	}
	c.ok("verify")
}

// Every verb that opens the store takes the settings from every source: one that
// is wrong stops it, before anything is made or changed.
func TestEveryVerbThatOpensTheStoreUsesTheSettings(t *testing.T) {
	t.Parallel()
	c := ten(t)
	for _, args := range [][]string{{"append", "orders"}, {"cat", "orders"}, {"seal"}, {"upload"}, {"trim", "orders", "--before", "2"}, {"retention", "show"}, {"retention", "plan"}, {"retention", "run"}, {"retention", "set", "orders", "--keep-all"}, {"rm", "orders"}, {"config"}} {
		with := func(more ...string) []string { return append(append([]string{}, args...), more...) }
		c.wantFailure(c.run(with("--hot-file-size", "1KiB")...), exitUsage,
			"the settings conflict: hot_file_size 1KiB is outside 16KiB..1GiB")
		c.fails(exitUsage, []string{`"64MX"`, "--hot-file-size", `not in "MX"`}, with("--hot-file-size", "64MX")...)
		c.fails(exitNotFound, []string{"there is no file /nowhere/x.toml"}, with("--config", "/nowhere/x.toml")...)
		cmd := c.command(args...)
		cmd.Env = append(cmd.Env, "AOF_CLOSE_TIMEOUT=10")
		c.wantFailure(c.finish(cmd), exitUsage, `AOF_CLOSE_TIMEOUT is "10": it must be a duration with its unit`)
	}
	if got := strings.Count(c.ok("cat", "orders"), "\n"); got != 10 {
		t.Errorf("%d records are left", got)
	}
}

func TestAnEmptyFileOfSettingsIsFine(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	if value, from := c.configOf("max_record", nil, "--config", c.file("conf.toml", "# nothing\n")); value != "16MiB" || from != "default" {
		t.Errorf("got %s from %s", value, from)
	}
}

func TestAFileOfSettingsThatCannotBeReadIsAnError(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.fails(exitUsage, []string{"is a directory, not a settings file"}, "append", "s", "--config", t.TempDir())
	c.fails(exitUsage, []string{"--config is empty"}, "append", "s", "--config", "")
	c.fails(exitNotFound, []string{"there is no file "}, "append", "s", "--config", program+"/x")
	if _, err := os.Stat(c.dir); !os.IsNotExist(err) {
		t.Errorf("the store was made: %v", err)
	}
}

func TestSettingsTakeEffect(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	r := c.pipe("short\n"+strings.Repeat("x", 11)+"\n", "append", "s", "--max-record", "10")
	c.wantFailure(r, exitUsage, "line 2 is over the limit of 10 B", "1 record is durable", "--max-record")
	c = newCLI(t)
	text := lines(3000)
	c.okPipe(text, "append", "small", "--hot-file-size", "16KiB", "--max-batch", "2KiB", "--hot-only")
	if got := c.ok("cat", "small"); got != text {
		t.Errorf("%d bytes came back, not the %d that were appended", len(got), len(text))
	}
	// Sealing shortens a file, and a decision can roll the stream's last one. So all files of the store count.
	files := decode[segmentsReport](t, c.ok("segments", "--json")).Files
	var largest int64
	for _, f := range files {
		largest = max(largest, f.Bytes)
	}
	if len(files) < 10 || largest != 16<<10 {
		t.Errorf("%d files, the largest of %d bytes: want at least 10, and 16 KiB", len(files), largest)
	}
}

// A boolean is written as one in a file, and as a flag needs no value.
func TestASwitchIsOnWithoutAValue(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	on := c.file("on.toml", "hot_only = true\n")
	for _, step := range []struct {
		args        []string
		value, from string
	}{
		{[]string{"--config", on}, "true", on + ", line 1"},
		{[]string{"--hot-only"}, "true", "--hot-only"},
		{[]string{"--config", on, "--hot-only=false"}, "false", "--hot-only"},
		{[]string{"--config", c.file("off.toml", "hot_only = false")}, "false", ""},
	} {
		if value, from := c.configOf("hot_only", nil, step.args...); value != step.value || step.from != "" && from != step.from {
			t.Errorf("%q: got %s from %s", step.args, value, from)
		}
	}
	c.fails(exitUsage, []string{`"on"`, "--hot-only", `must be "true" or "false"`}, "config", "--hot-only=on")
}

func TestConfigShowsWhereTheSettingsComeFrom(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	file := c.file("conf.toml", "max_record = \"1MiB\"\n")
	cmd := c.command("config", "--config", file, "--close-timeout", "1m")
	cmd.Env = append(cmd.Env, "AOF_MAX_BATCH=2000000", "AOF_MAX_BACH=1", "AOF_=1")
	r := c.finish(cmd)
	want := "SETTING        VALUE    FROM\n" +
		"dir            DIR      AOF_DIR\n" +
		"hot_file_size  64MiB    default\n" +
		"max_record     1MiB     FILE, line 1\n" +
		"max_batch      2000000  AOF_MAX_BATCH\n" +
		"max_unflushed  32MiB    default\n" +
		"hot_budget     free space minus 2% of the disk (at most 256MiB)  default\n" +
		"warm_budget    free space minus 2% of the disk (at most 256MiB)  default\n" +
		"cold           none     default\n" +
		"local_age      none     default\n" +
		"deleted_age    30d      default\n" +
		"key_age        1h       default\n" +
		"max_keys       1000000  default\n" +
		"hot_only       false    default\n" +
		"retention_age none default\n" +
		"retention_bytes none default\n" +
		"retention_records none default\n" +
		"retention_share 0.5 default\n" +
		"when_full      fail     default\n" +
		"close_timeout  1m0s     --close-timeout\n" +
		"must_exist     false    default\n" +
		"the settings file is FILE\n"
	got := strings.ReplaceAll(strings.ReplaceAll(r.stdout, file, "FILE"), c.dir, "DIR"+strings.Repeat(" ", len(c.dir)-3))
	if strings.Join(strings.Fields(got), " ") != strings.Join(strings.Fields(want), " ") || r.code != exitDone {
		t.Errorf("exit code %d, got:\n%swant:\n%s", r.code, got, want)
	}
	c.wantText(r.stderr, "aof: note: the variable AOF_MAX_BACH is not a setting and is ignored. "+
		"did you mean AOF_MAX_BATCH?", "the variable AOF_ is not a setting")
	if report := decode[configReport](t, c.ok("config", "--dir", "x", "--json")); report.DirFrom != "--dir" || report.File != "" || *report.Settings[0].Bytes != 64<<20 || *report.Settings[17].Seconds != 10 {
		t.Errorf("got %+v", report)
	}
}

// What does not fit together is shown all the same, so that one sees whose fault
// it is.
func TestConfigShowsSettingsThatDoNotFitTogether(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	r := c.run("config", "--hot-file-size", "16KiB", "--max-batch", "16KiB")
	c.wantFailure(r, exitUsage, "the settings conflict: max_batch 16KiB does not fit")
	for _, want := range []string{"max_batch          16KiB", "--max-batch", "max_record         default"} {
		if !strings.Contains(r.stdout, want) {
			t.Errorf("it does not show %q:\n%s", want, r.stdout)
		}
	}
}

// An unmounted disk must not become a second store.
func TestAppendBeginsNoStoreThatHasToExist(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	why := []string{"there is no store in " + c.dir, "must_exist", "mounted"}
	c.fails(exitNotFound, why, "append", "orders", "--must-exist")
	cmd := c.command("append", "orders")
	cmd.Env = append(cmd.Env, "AOF_MUST_EXIST=true")
	c.wantFailure(c.finish(cmd), exitNotFound, why...)
	if _, err := os.Stat(c.dir); !os.IsNotExist(err) {
		t.Errorf("the store was made: %v", err)
	}
	if err := os.Mkdir(c.dir, 0o700); err != nil {
		t.Fatal(err)
	}
	c.fails(exitNotFound, why, "append", "orders", "--must-exist")
	c.ok("append", "orders")
	c.okPipe("one\n", "append", "orders", "--must-exist")
	c.ok("bench", "--seconds", "0.01", "--must-exist")
}

func TestTheServersSettingsStandInATable(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	file := c.file("conf.toml", "hot_only = true\n[serve]\nlisten = \":1\"\nguests = true\n")
	for key, want := range map[string][2]string{
		"hot_only": {"true", file + ", line 1"}, "serve.listen": {":1", file + ", line 3"}, "serve.guests": {"true", file + ", line 4"}, "serve.drain": {"default", "default"},
	} {
		if value, from := c.configOf(key, []string{"AOF_CONFIG=" + file}); value != want[0] || from != want[1] {
			t.Errorf("%s is %s from %s instead of %v", key, value, from, want)
		}
	}
	if value, from := c.configOf("serve.listen", []string{"AOF_CONFIG=" + file, "AOF_LISTEN=:2"}); value != ":2" || from != "AOF_LISTEN" {
		t.Errorf("%s from %s", value, from)
	}
	wrong := c.file("wrong.toml", "[serve]\nlisten = \"here\"\nhot_only = true\n")
	c.fails(exitUsage, []string{
		"line 2: serve.listen is \"here\"", "line 3: hot_only is a store setting: move it above the line [serve]",
	}, "config", "--config", wrong)
}

func TestAMistakeInTheFileMakesNoStore(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	for text, want := range map[string][]string{
		"maxrecord = 1\nmax_bath = 2": {"(did you mean max_record?); line 2: unknown key", "correct the file"},
		"warm_budget = 1":             {"the settings conflict: warm_budget 1 is below 100KiB", "aof config"},
	} {
		c.fails(exitUsage, want, "append", "s", "--config", c.file("conf.toml", text))
	}
	if _, err := os.Stat(c.dir); !os.IsNotExist(err) {
		t.Errorf("the store was made: %v", err)
	}
}
