package logfile

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestNamesOfRotatedFiles(t *testing.T) {
	for base, names := range map[string][2]string{
		"app.log": {
			"app.log.1 app.1.log app_1.log app.log.1.gz app.log.gz app.log.old app.log-20261222 app-2026-12-22.log app-2026-12-22.log.1 app20261222.log app-12-22-2026-1.log.gz " +
				"app.log.2026-12-22.10 app-2026-12-22T10-00-01.500.log app.log-20261222-10.11.12.bz2 app__2026-12-22_00-00-00.log app.log.Tue app-Tue.log",
			"app-1.log app-8080.log app2.log app.log2 app.log.swp app.log.d apps.log.1 my-app.log.1 app-error.log app.txt",
		},
		"current": {"@400000006a4a1b2c1d2e3f40.s @400000006a4a1b2c1d2e3f40.u.gz", "@400000006a4a1b2c1d2e3f40 config lock"},
		"syslog":  {"syslog.1 syslog.2.gz syslog-20261222", "syslogs syslog.conf syslog-ng"},
	} {
		for i, want := range []bool{true, false} {
			for name := range strings.FieldsSeq(names[i]) {
				if got := rotated(base, name); got != want {
					t.Errorf("%s of %s: got %v", name, base, got)
				}
			}
		}
	}
	for _, row := range []struct {
		target, name string
		want         bool
	}{{"2026-12-22.jsonl", "2026-12-21.jsonl.gz", true}, {"0.log", "1.log", true}, {"pg-Mon.log", "pg-Tue.log", true}, {"app1.log", "app2.log", false}, {"2026-12-22.jsonl", "2026.jsonl", false}} {
		if got := alike(row.target, row.name); got != row.want {
			t.Errorf("%+v: got %v", row, got)
		}
	}
}

// A file that was compressed later than the next one has a later time.
func TestDatesInNamesTellTheOrder(t *testing.T) {
	l := newLog(t)
	for _, date := range []string{"20261222-101112", "20261221-101112.gz", "20261220-101112.gz"} {
		l.put(l.path+"."+date, "")
	}
	found, _, err := list(l.path, nil)
	l.must(err)
	if len(found) != 3 || found[0].path != l.path+".20261220-101112.gz" || found[2].path != l.path+".20261222-101112" {
		t.Errorf("got %v", found)
	}
}

// Some programs give the newest file the highest number.
func TestFilesAreCountedUpwards(t *testing.T) {
	l := newLog(t)
	for _, number := range []string{".1", ".2", ".3"} {
		l.put(l.path+number, "")
	}
	if found, _, err := list(l.path, nil); err != nil || len(found) != 3 || found[0].path != l.path+".1" {
		t.Errorf("got %v, %v", found, err)
	}
}

func TestRotatedFilesAreInOrder(t *testing.T) {
	l := newLog(t)
	once := l.now // all files get this time, so that only their names tell the order
	for _, name := range []string{"web.log.10", "web.log.2.gz", "web.log.1", "web.log-20261220", "web.log-20261221.gz", "web.1.log", "web.log.old", "web-7.log", "web.log.gz", "web.log.d", "weblog.1"} {
		l.put(filepath.Join(filepath.Dir(l.path), name), "")
		l.must(os.Chtimes(filepath.Join(filepath.Dir(l.path), name), once, once))
	}
	found, _, err := list(l.path, nil)
	l.must(err)
	var names []string
	for _, f := range found {
		names = append(names, filepath.Base(f.path))
	}
	want := []string{"web.log.10", "web.log.2.gz", "web.log.1", "web.1.log", "web.log-20261220", "web.log-20261221.gz", "web.log.gz", "web.log.old"}
	if !slices.Equal(names, want) {
		t.Errorf("got %q, want %q", names, want)
	}
}
