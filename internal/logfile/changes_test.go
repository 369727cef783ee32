package logfile

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// long are lines that fill what is compared of a file.
var long = strings.Repeat("0 and something that makes it long\n", 100)

// sure is so long that no program writes the same once more.
var sure = strings.Repeat(long, 20)

// numbered are lines that differ.
func numbered(format string, from, to int) (text string) {
	for i := from; i <= to; i++ {
		text += fmt.Sprintf(format+"\n", i)
	}
	return text
}

const timedLine = "2026-12-22 10:00:00 request %d"

// changes are what happens to a log of which some lines were taken, with the lines that are new then.
var changes = map[string]struct {
	begin string
	do    func(l *log)
	want  string
}{
	"it grows":                      {"1\n", func(l *log) { l.write(l.path, "2\n3\n") }, "2\n3\n"},
	"a line is not complete":        {"1\n", func(l *log) { l.write(l.path, "2\n3 and") }, "2\n"},
	"a line is completed":           {"1\n2 ", func(l *log) { l.write(l.path, "more\n") }, "2 more\n"},
	"it is empty":                   {"", func(l *log) { l.write(l.path, "1\n") }, "1\n"},
	"nothing happens":               {long, func(*log) {}, ""},
	"rotated":                       {"1\n", func(l *log) { l.write(l.path, "2\n"); l.move(".1"); l.put(l.path, "3\n") }, "2\n3\n"},
	"rotated, and nothing is there": {"1\n", func(l *log) { l.write(l.path, "2\n"); l.move(".1") }, "2\n"},
	"rotated by date":               {"1\n", func(l *log) { l.write(l.path, "2\n"); l.move("-20261222"); l.put(l.path, "3\n") }, "2\n3\n"},
	"rotated with the same text":    {"1\n", func(l *log) { l.move(".1"); l.put(l.path, "1\n") }, "1\n"},
	"a date before its extension": {"1\n", func(l *log) {
		l.write(l.path, "2\n")
		l.must(os.Rename(l.path, strings.TrimSuffix(l.path, ".log")+"-2026-12-22.log"))
		l.put(l.path, "3\n")
	}, "2\n3\n"},
	"rotated three times, and compressed": {long, func(l *log) {
		for i, number := range []string{".3", ".2", ".1"} {
			l.write(l.path, strings.Repeat(string(rune('a'+i)), 3)+"\n")
			l.move(number)
			l.pack(l.path + number)
		}
		l.put(l.path, "last\n")
	}, "aaa\nbbb\nccc\nlast\n"},
	"an old one has got lines since": {"1\n", func(l *log) {
		l.move(".2")
		l.put(l.path+".1", "3\n")
		l.put(l.path, "4\n")
		l.write(l.path+".2", "2\n")
	}, "2\n3\n4\n"},
	"an old one was compressed last": {"1\n", func(l *log) {
		l.move(".2")
		l.put(l.path+".1", "2\n")
		l.put(l.path, "3\n")
		l.put(l.path+".2", "1\n")
		l.pack(l.path + ".2")
	}, "2\n3\n"},
	"removed, and begun with lines that are alike": {strings.Repeat("start\nstop\n", 100), func(l *log) {
		l.must(os.Remove(l.path))
		l.put(l.path, "start\na job\nstop\nstart\nanother job\nstop\n")
	}, "start\na job\nstop\nstart\nanother job\nstop\n"},
	"rotated without an end": {"1\n", func(l *log) { l.write(l.path, "2 cut"); l.move(".1"); l.put(l.path, "3\n") }, "2 cut\n3\n"},
	"copied and begun anew": {"1\n", func(l *log) {
		l.write(l.path, "2\n")
		l.put(l.path+".1", l.text(l.path))
		l.put(l.path, "3\n")
	}, "2\n3\n"},
	"copied before anything was read": {"", func(l *log) {
		l.write(l.path, "1\n")
		l.put(l.path+".1", l.text(l.path))
		l.put(l.path, "2\n")
	}, "1\n2\n"},
	"copied when less was there": {long + "1\n", func(l *log) {
		l.put(l.path+".1", long)
		l.put(l.path, "2\n")
	}, "2\n"},
	"begun anew by who does not append": {long, func(l *log) {
		l.put(l.path+".1", l.text(l.path))
		l.put(l.path, strings.Repeat("\x00", 100_000)+"1\n")
	}, "1\n"},
	"it lost its end in a crash":   {sure + "1\n", func(l *log) { l.put(l.path, sure) }, ""},
	"restored, with another inode": {sure, func(l *log) { l.put(l.path+"~", sure+"2\n"); l.must(os.Rename(l.path+"~", l.path)) }, "2\n"},
	"written anew, with the same":  {"1\n", func(l *log) { l.put(l.path, "1\n") }, "1\n"},
	"begun with the same banner":   {long + "1\n", func(l *log) { l.put(l.path, long+"2\n") }, long + "2\n"},
	"removed, and begun alike":     {"1\n", func(l *log) { l.anew("1\n1\n") }, "1\n1\n"},
	"copied, emptied, and begun alike": {"1\n", func(l *log) {
		l.put(l.path+".1", l.text(l.path))
		l.put(l.path, "1\n")
	}, "1\n"},
	"rotated, and begun alike": {"1\n", func(l *log) {
		l.write(l.path, "1\n")
		l.move(".2")
		l.put(l.path, "1\n2\n")
		l.move(".1")
		l.put(l.path, "1\n1\n1\n")
	}, "1\n1\n2\n1\n1\n1\n"},
	"moved to a directory": {"1\n", func(l *log) {
		old := filepath.Join(filepath.Dir(l.path), "old")
		l.must(os.Mkdir(old, 0o700))
		l.put(filepath.Join(old, "web.log.9"), "of another log\n")
		l.write(l.path, "2\n")
		l.must(os.Rename(l.path, filepath.Join(old, "web.log.2")))
		l.put(filepath.Join(old, "web.log.1"), "3\n")
		l.put(l.path, "4\n")
	}, "2\n3\n4\n"},
	"renamed to anything": {"1\n", func(l *log) {
		l.write(l.path, "2\n")
		l.must(os.Rename(l.path, filepath.Join(filepath.Dir(l.path), "before the upgrade")))
		l.put(l.path, "3\n")
	}, "2\n3\n"},
	"rotated to names of its own": {"1\n", func(l *log) {
		for i := range 3 {
			l.write(l.path, string(rune('2'+i))+"\n")
			l.must(os.Rename(l.path, fmt.Sprintf("%s-2026-12-22T10-00-0%d-size.log", strings.TrimSuffix(l.path, ".log"), i)))
		}
		l.put(l.path, "5\n")
	}, "2\n3\n4\n5\n"},
	"moved to a directory for each month": {"1\n", func(l *log) {
		for i, month := range []string{"2026-12", "2027-01"} {
			to := filepath.Join(filepath.Dir(l.path), month)
			l.must(os.Mkdir(to, 0o700))
			l.write(l.path, string(rune('2'+i))+"\n")
			l.must(os.Rename(l.path, filepath.Join(to, "web-"+month+"-22.log")))
			l.pack(filepath.Join(to, "web-"+month+"-22.log"))
		}
		l.put(l.path, "4\n")
	}, "2\n3\n4\n"},
	"touched":                         {"1\n", func(l *log) { l.touch(l.path) }, ""},
	"touched, where lines have times": {"2026-12-22 10:00:00 a\n", func(l *log) { l.write(l.path, "") }, ""},
	"copied to another disk, with times": {"2026-12-22 10:00:00 a\n", func(l *log) {
		l.put(l.path+"~", l.text(l.path)+"2026-12-22 10:00:01 b\n")
		l.must(os.Rename(l.path+"~", l.path))
	}, "2026-12-22 10:00:01 b\n"},
	"rotated three times, and all begin alike": {long + strings.Repeat("monday\n", 100), func(l *log) {
		l.move(".3")
		l.put(l.path+".2", long+strings.Repeat("tuesday\n", 150))
		l.put(l.path+".1", long+strings.Repeat("wednesday\n", 50))
		l.pack(l.path + ".2")
		l.put(l.path, long+"thursday\n")
	}, long + strings.Repeat("tuesday\n", 150) + long + strings.Repeat("wednesday\n", 50) + long + "thursday\n"},
	"edited, where lines have times": {numbered(timedLine, 1, 9), func(l *log) {
		l.anew(strings.Replace(numbered(timedLine, 1, 10), "request 2", "something secret", 1))
	}, numbered(timedLine, 10, 10)},
	"its first lines are taken out": {numbered(timedLine, 1, 100), func(l *log) { l.put(l.path, numbered(timedLine, 60, 101)) }, numbered(timedLine, 101, 101)},
	"the older ones are touched":    {"1\n", func(l *log) { l.touch(l.path + ".7"); l.touch(l.path + ".8.gz"); l.write(l.path, "2\n") }, "2\n"},
	"a short file begins alike, and one is removed": {long + numbered("monday %d", 1, 100), func(l *log) {
		l.put(l.path+".1", long+"tuesday\n")
		l.anew(long + "wednesday\n")
	}, long + "tuesday\n" + long + "wednesday\n"},
	"a file has only what all begin with": {long + "1\n", func(l *log) {
		l.move(".2")
		l.put(l.path+".1", long)
		l.put(l.path, long+"2\n")
	}, long + long + "2\n"},
	"only what all begin with was read": {long, func(l *log) {
		l.put(l.path+".2", long+"1\n")
		l.put(l.path+".1", long+"2\n")
		l.put(l.path, long+"3\n")
	}, "1\n" + long + "2\n" + long + "3\n"},
	"another log begins alike": {long, func(l *log) {
		l.put(l.beside("db.log"), long+"of another log\n")
		l.anew("1\n")
	}, "1\n"},
	"copied to a directory, and emptied": {"1\n", func(l *log) {
		l.put(l.beside("old/web.log.1"), "1\n2\n")
		l.put(l.path, "3\n")
	}, "2\n3\n"},
	"moved to a directory under its name": {"1\n", func(l *log) {
		l.write(l.path, "2\n")
		l.must(os.Rename(l.path, l.beside("old/web.log")))
		l.put(l.path, "3\n")
	}, "2\n3\n"},
	"the clock is set back": {"1\n", func(l *log) {
		l.move(".3")
		l.put(l.path+".2", "2\n")
		l.now = l.now.AddDate(-20, 0, 0)
		l.put(l.path+".1", "3\n")
		l.put(l.path, "4\n")
	}, "2\n3\n4\n"},
	"others are beside it": {"1\n", func(l *log) {
		l.put(l.path+".swp", "x\n")
		l.put(strings.Replace(l.path, "web", "web-2", 1), "x\n")
		l.put(l.path+"2", "x\n")
		l.write(l.path, "2\n")
	}, "2\n"},
	"an older one is still compressed": {"1\n", func(l *log) {
		l.put(l.path+".1.gz", "\x1f")
		l.must(os.Link(l.path, l.path+".1"))
		l.must(os.Remove(l.path))
		l.write(l.path+".1", "2\n")
		l.put(l.path, "3\n")
	}, "2\n3\n"},
	"one that was removed has it all": {"1\n", func(l *log) {
		l.put(l.path+".2", "1\n2\n")
		l.must(os.Remove(l.path))
		l.put(l.path+".1", "3\n")
		l.put(l.path, "4\n")
	}, "2\n3\n4\n"},
	"a line is longer than what is read": {"1\n", func(l *log) { l.write(l.path, strings.Repeat("x", 200_000)+"\n3\n") }, strings.Repeat("x", 200_000) + "\n3\n"},
}

// Whatever becomes of the file, each of its lines is there once: for a reader that was there, and for one that was not.
func TestEachLineIsReadOnce(t *testing.T) {
	for name, change := range changes {
		for _, away := range []bool{false, true} {
			t.Run(name+map[bool]string{true: ", while nobody reads"}[away], func(t *testing.T) {
				if name == "touched" && runtime.GOOS != "linux" {
					t.Skip("nothing tells that from writing here")
				}
				l := newLog(t)
				l.put(l.path+".8.gz", "damaged long ago")
				l.put(l.path+".7", "of before\n")
				l.put(l.path, change.begin)
				r := l.open(Past{})
				taken, err := all(r)
				if err != nil || !strings.HasPrefix(change.begin, taken) {
					t.Fatalf("at first: %q, %v", taken, err)
				}
				if away {
					r.Close()
					r = l.open(r.Past())
				}
				change.do(l)
				if got := l.settled(r); got != change.want {
					t.Errorf("got %.200q, want %.200q", got, change.want)
				}
			})
		}
	}
}
