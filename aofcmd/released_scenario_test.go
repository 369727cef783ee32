package aofcmd

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/settings"
	"github.com/aof2/aof/internal/wire"
)

// play runs the scenario and returns all that scripts can see. A step that is taken out counts as broken, so only add.
func play(t *testing.T) facts {
	t.Helper()
	needSignals(t)
	for _, variable := range []string{"AOF_DIR", settings.FileVariable} {
		t.Setenv(variable, "")
	}
	for _, s := range settings.All {
		t.Setenv(s.Variable(), "")
	}
	s := &scene{cli: newCLI(t), facts: facts{}}
	s.facts.verbs((&app{}).rootCommand())
	t.Setenv("AOF_DIR", s.dir)
	s.pathFor("STORE", filepath.Base(s.dir))
	s.pathFor("NOWHERE", "nowhere")
	s.words = append(s.words, "BUCKET", fileURL(s.pathFor("DIRECTORY", "directory")))
	s.begin()
	s.settings()
	s.appends()
	s.looks()
	s.reads()
	s.removes()
	s.uploads()
	s.restores()
	s.others()
	s.copies()
	s.serves()
	s.refusals()
	return s.facts
}

// begin makes a store as a program does, with what the command shows and cannot write: metadata, event times.
func (s *scene) begin() {
	s.t.Helper()
	wall := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	ctx, o := s.t.Context(), &aof.Options{HotFileSize: 64 << 10, Now: func() time.Time { wall = wall.Add(time.Second); return wall }}
	store, err := aof.Open(ctx, s.dir, o)
	if err != nil {
		s.t.Fatal(err)
	}
	events, err := store.OpenStream(ctx, "events", &aof.StreamOptions{Metadata: []byte("about it")})
	for _, e := range []aof.Entry{{Data: []byte("text")}, {Data: []byte{0xff, '\n'}}, {EventTime: time.Unix(1e9, 5)}} {
		if err == nil {
			_, err = events.AppendBatch(ctx, &aof.Batch{Records: []aof.Entry{e}})
		}
	}
	if err = errors.Join(err, store.Close()); err != nil {
		s.t.Fatal(err)
	}
	s.file("STORE/aof.toml", "hot_file_size = \"64KiB\"\n")
}

// file writes a file in one of the places.
func (s *scene) file(path, text string) {
	s.t.Helper()
	if err := os.WriteFile(s.located(path), []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func (s *scene) settings() {
	values := [][3]string{
		{"hot_file_size", "32MiB", "1000000"},
		{"max_record", "1MiB", "3KiB"},
		{"max_batch", "17MiB", "64KB"},
		{"max_unflushed", "1MiB", "2 MB"},
		{"hot_budget", "1GiB", "2GiB"},
		{"warm_budget", "1GiB", "1.5GiB"},
		{"cold", "file:///a/b", "s3://bucket/prefix?region=eu-central-1"},
		{"local_age", "7d", "1d12h"},
		{"deleted_age", "7d", "none"},
		{"hot_only", "true", "false"},
		{"when_full", "wait", "fail"},
		{"close_timeout", "1m30s", "500ms"},
		{"retention_age", "90m", "none"},
		{"retention_bytes", "1GiB", "none"},
		{"retention_records", "1000", "none"},
		{"retention_share", "0.25", "50%"},
		{"must_exist", "true", "false"},
		{"serve.listen", "none", "127.0.0.1:4637"},
		{"serve.tls_cert", "cert.pem", "other.pem"},
		{"serve.tls_key", "key.pem", "other.pem"},
		{"serve.plain_http", "true", "false"},
		{"serve.tokens", "tokens.toml", "others.toml"},
		{"serve.guests", "true", "false"},
		{"serve.remote_admin", "true", "false"},
		{"serve.cors_origin", "https://app.example", "https://a.example,https://b.example"},
		{"serve.metrics_streams", "orders", "orders,payments.*"},
		{"serve.max_followers", "100", "5000"},
		{"serve.upload_every", "5m", "1h"},
		{"serve.drain", "5s", "1m"},
		{"serve.lock_wait", "10s", "1m30s"},
		{"serve.log_level", "debug", "warn"},
	}
	var file strings.Builder
	cmd := s.command("config", "--json")
	for _, v := range values {
		file.WriteString(v[0] + " = \"" + v[1] + "\"\n")
		cmd.Env = append(cmd.Env, "AOF_"+strings.ToUpper(strings.TrimPrefix(v[0], "serve."))+"="+v[2])
	}
	s.saw("aof config --json # with every variable", s.finish(cmd))
	s.pathFor("SETTINGS", "settings.toml")
	s.file("SETTINGS", file.String())
	s.pathFor("MISTAKE", "mistake.toml")
	s.file("MISTAKE", "hot_file_sise = 1\n")
	s.aof("config --json --config SETTINGS")
	s.aof("config --json --dir NOWHERE")
	s.aof("config --config NOWHERE")
	s.aof("config --config MISTAKE")
	s.aof("config --hot-file-size 1KiB")
}

func (s *scene) appends() {
	s.pathFor("LINES", "lines")
	s.file("LINES", "four\nfive\n")
	s.aof("append orders --json", "one\ntwo\nthree\n")
	s.aof("append orders LINES")
	s.aof("append orders --expect-next 6", "six\n")
	s.aof("append orders --expect-next 6 --json", "seven\n")
	s.aof("append orders --delimiter ;", "7;8")
	s.aof("append orders --null", "9\x0010\x00")
	s.aof("append bytes --length-prefixed", "\x00\x00\x00\x02\xff\n\x00\x00\x00\x00")
	s.aof("append bytes --length-prefixed # cut off", "\x00\x00\x00\x01a\x00\x00")
	s.aof("append bytes --max-record 3", "four\n")
}

func (s *scene) looks() {
	s.aof("ls")
	s.aof("ls --json")
	s.aof("info --json")
	s.aof("info events --json")
	s.aof("segments --json")
	s.aof("segments orders --json")
	s.aof("verify --json")
	s.aof("verify orders --json")
	s.aof("seal --hot-only --json")
	s.aof("info --json # with something to cut")
	s.aof("journal dump --json")
	s.aof("journal check --json")
}

func (s *scene) reads() {
	for _, flags := range []string{
		"", "--from 9", "--last 1", "--from 2 --to 3", "--limit 2", "-f --to 2", "--read-only --last 2", "--local --from 10", "--length-prefixed --to 2",
		"--since 2001-01-01T00:00:00Z --limit 1", "--until 2001-01-01", "--since 7d --limit 1", "--from 11",
		"--after 3e1f5a9c07d2b846-1-100-525ffe88", "--after 3e1f5a9c07d2b846", "--from 0",
	} {
		s.aof(strings.TrimSpace("cat orders " + flags))
	}
	s.aof("cat events --format json --cursor")
	s.aof("cat bytes --length-prefixed")
	s.aof("cat --file STORE/journal/0000000000000001.aof --format json --stream 1")
	s.aof("cat --file NOWHERE")
	s.aof("cat --file LINES")
}

func (s *scene) removes() {
	s.aof("append orders # to have two pieces", "11\n12\n")
	s.aof("seal")
	s.aof("trim orders --before 3 --json")
	s.aof("cat orders --from 1 --limit 1")
	s.aof("retention set orders --max-records 2 --json")
	s.aof("retention show --json")
	s.aof("retention plan --json")
	s.aof("retention run --json")
	s.aof("retention run --retention-age 7d --json # held")
	s.aof("rm bytes --json")
	s.aof("info --json # with something to clear")
}

func (s *scene) uploads() {
	s.aof("upload")
	s.aof("probe BUCKET --json")
	s.words = append(s.words, "FULL", fileURL(s.pathFor("TAKEN", "taken")))
	if err := os.Mkdir(s.located("TAKEN"), 0o700); err != nil {
		s.t.Fatal(err)
	}
	s.file("TAKEN/probe", "in the way")
	s.aof("probe FULL --json")
	s.aof("upload --cold BUCKET --json")
	s.aof("upload orders --cold BUCKET --json")
	s.aof("info orders --json")
	s.aof("info --json # with a bucket")
	s.aof("segments --json # with a bucket")
	s.aof("verify --objects --cold BUCKET --json")
	s.aof("verify --tier all --cold BUCKET --json")
}

// restores makes a store of which everything is in the bucket only.
func (s *scene) restores() {
	s.pathFor("RESTORED", "restored")
	s.aof("restore --dir RESTORED --from BUCKET --dry-run --json")
	s.aof("restore --dir RESTORED --from BUCKET --json")
	s.aof("restore --dir RESTORED --from BUCKET")
	s.aof("restore --dir NOWHERE --from file:///nowhere")
	s.aof("upload --cold BUCKET # that another store has taken")
	s.aof("evict orders --cold BUCKET --json # that another store has taken")
	s.aof("cat orders --dir RESTORED --local")
	s.aof("cat orders --dir RESTORED --cold none")
	s.aof("cat orders --dir RESTORED")
	s.aof("hydrate orders --dir RESTORED --json")
	back := s.away("DIRECTORY")
	s.aof("evict orders --dir RESTORED --json # without the bucket")
	back()
	s.aof("evict orders --dir RESTORED --json")
	s.away("DIRECTORY/packs")
	s.aof("verify --objects --dir RESTORED --json # without some")
	s.aof("cat orders --dir RESTORED # without some")
	s.aof("restore --dir NOWHERE --from BUCKET # without some")
	s.aof("restore --dir NOWHERE --from BUCKET --incomplete --json")
}

// away takes a directory from where it is, until back is called.
func (s *scene) away(path string) (back func()) {
	s.t.Helper()
	path = s.located(path)
	rename := func(from, to string) {
		if err := os.Rename(from, to); err != nil {
			s.t.Fatal(err)
		}
	}
	rename(path, path+"-away")
	return func() { rename(path+"-away", path) }
}

func (s *scene) others() {
	s.pathFor("PAGES", "pages")
	s.aof("version --json")
	s.aof("man PAGES --json")
	s.aof("completion bash")
	s.aof("help cat")
	s.aof("bench --seconds 0.01 --json")
	// What depends on the build, on a bucket that forbids deletes, and on a pack that is not uploaded yet.
	for subject, report := range map[string]any{
		"aof version --json # of a known revision":  versionReport{Revision: "abc", Modified: true},
		"aof upload --json # with objects left":     uploadReport{Left: 1},
		"aof evict orders --json # with packs kept": wire.Evicted{Kept: []wire.Kept{{Pack: 1, Bytes: 1, Why: "not uploaded"}}},
	} {
		text, err := json.Marshal(report)
		if err != nil {
			s.t.Fatal(err)
		}
		s.facts.json(s.t, subject, string(text))
	}
	s.saw("aof demo LINES --json", s.run("demo", s.located("LINES"), "--json", "--dir", s.located("PAGES"))) // kills a process of its own program
}

// copies are records that leave the store in some way and come back, and what is removed for good.
func (s *scene) copies() {
	s.pathFor("BACKUP", "backup")
	s.aof("backup BACKUP --json")
	s.aof("backup BACKUP # that is not empty any more")
	s.aof("append copies --format json --json", `{"data":"text","event_time":"2001-09-09T01:46:40Z"}`+"\n"+`{"data_base64":"/wo="}`+"\n")
	s.aof("append copies --skip 1", "passed over\nkept\n")
	s.aof("append copies --whole --json", "whole\nhalf")
	s.aof("cat copies --event-time --since 2001-09-09 --before 2001-09-10")
	s.aof("cat cop* events --last 6")
	s.aof("cat copies events --format json --last 6")
	s.aof("cat copies orders --keep-going")
	s.aof("trim copies --older-than 1d --dry-run --json")
	s.aof("trim copies --older-than 1d --json")
	s.aof("retention set copies --max-records 1 --dry-run --json")
	s.aof("rm copies --dry-run --json")
	s.pathFor("FRESH", "fresh") // the bucket of the other store has been taken
	s.aof("append user --dir FRESH", "one\ntwo\n")
	s.aof("forget user --dir FRESH --before 2 --json --yes")
	s.aof("forget user --dir FRESH --dry-run --json")
	s.aof("forget user --dir FRESH --json")
	s.aof("forget user --dir FRESH # once more")
}

// serves is a server with its tokens, and what it tells of itself.
func (s *scene) serves() {
	s.aof("token create web --allow read:orders --allow append:logs.* --expires 90d --json")
	s.aof("token list --json")
	s.aof("token change web --allow all --expires never --rename shop --json")
	s.aof("token revoke shop --json")
	s.aof("token revoke shop # that is gone")
	s.aof("top # without a program")
	server := s.serve()
	s.aof("top --json")
	s.aof("serve --listen none --lock-wait 1ms # beside another")
	report, err := json.Marshal(server.serveReport)
	if err != nil {
		s.t.Fatal(err)
	}
	s.saw("aof serve --json", result{stdout: string(report), code: server.stop()})
}

// refusals are exit codes that nothing above has.
func (s *scene) refusals() {
	s.aof("# without a verb")
	s.aof("lss")
	s.aof("ls --jsno")
	s.pathFor("ABSENT", "absent")
	s.aof("ls --dir ABSENT")
	s.aof("cat nobody")
	s.aof("append full --dir ABSENT --hot-only --hot-file-size 64KiB --hot-budget 1MiB", strings.Repeat(strings.Repeat("x", 1000)+"\n", 1000))
	for _, end := range []os.Signal{syscall.SIGINT, syscall.SIGTERM} {
		holder := s.hold()
		s.aof("append orders # before " + end.String())
		holder.signal(end)
		follower := s.start("cat", "orders", "-f")
		follower.line()
		s.ended("aof cat orders -f # until "+end.String(), follower.signal(end))
	}
	s.aof("append orders # to be damaged", "fragile\n")
	path, at := s.find("fragile")
	s.write(path, at, []byte("F"))
	s.aof("verify --json # of damage")
	s.aof("cat orders # of damage")
	s.aof("info orders --json # of damage")
	s.write(path, 20, []byte("??")) // a single changed byte would be repaired
	s.aof("verify --json # of a lost thread")
	s.aof("append orders # to a lost thread", "one more\n")
	s.newer("journal/current", 0, 4096)
	s.newer("journal/current", 4096, 4096)
	s.aof("ls # of a newer version")
}
