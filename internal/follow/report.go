package follow

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/aof2/aof/internal/human"
)

// notePrefix begins each note for the user.
const notePrefix = "aof: note: "

// linesWait ends the report of most troubles.
const linesWait = "The lines stay in the file, and sending will be retried"

// repeatAfter is the time before a cause that comes back is reported again. A slow server would fill the screen.
const repeatAfter = time.Minute

// reporter writes the notes for the user. A trouble is anything that keeps lines from being sent. The reporter tells
// each trouble once, and tells when it is over.
type reporter struct {
	to       io.Writer
	noted    map[string]bool // the texts of once
	last     string          // the trouble, or the notes of the store, that were written last
	lastTime time.Time       // when a trouble was written last
	since    time.Time       // when the present trouble began; zero if there is none
	reported bool            // The user knows of the present trouble.
}

func (r *reporter) note(format string, args ...any) {
	fmt.Fprintf(r.to, notePrefix+format+"\n", args...)
}

// once writes a note unless it has written the same one before.
func (r *reporter) once(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if r.noted[text] {
		return
	}
	if r.noted == nil {
		r.noted = map[string]bool{}
	}
	r.noted[text] = true
	r.note("%s", text)
}

// trouble reports a cause and its effect on the lines, once the trouble has lasted for shortWhile.
func (r *reporter) trouble(ctx context.Context, cause, effect string) {
	if r.since.IsZero() {
		r.since = time.Now()
	}
	for line := range strings.Lines(cause) { // The cause is the first line that is no note, or the last note.
		cause = strings.TrimSpace(strings.TrimPrefix(strings.TrimPrefix(line, "aof: "), "note: "))
		if !strings.HasPrefix(line, notePrefix) {
			break
		}
	}
	known := withoutDigits(cause) == withoutDigits(r.last) && (r.reported || time.Since(r.lastTime) < repeatAfter)
	if ctx.Err() != nil || known || time.Since(r.since) < shortWhile {
		return
	}
	r.last, r.reported, r.lastTime = cause, true, time.Now()
	r.note("%s. %s", cause, effect)
}

// lateTrouble is trouble for a cause that has lasted for shortWhile already.
func (r *reporter) lateTrouble(ctx context.Context, cause string) {
	if r.since.IsZero() {
		r.since = time.Now().Add(-shortWhile)
	}
	r.trouble(ctx, cause, linesWait)
}

// troubleOver ends the present trouble. It passes on the notes of the store, unless they are the same as the last time.
func (r *reporter) troubleOver(notes string) {
	if r.reported {
		r.note("the lines are being sent again")
	}
	if r.since, r.reported = (time.Time{}), false; notes != "" && notes != r.last {
		r.last = notes
		fmt.Fprint(r.to, notes)
	}
}

// withoutDigits makes two causes equal that differ in their numbers only.
func withoutDigits(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsDigit(r) {
			return -1
		}
		return r
	}, text)
}

// storeNotes collects the notes that the store writes during one call. A note that comes late explains why the call
// waits, so it is reported at once.
type storeNotes struct {
	began time.Time
	late  func(text string)

	mu  sync.Mutex // It also guards the reporter during the call.
	all bytes.Buffer
}

// reset begins a call.
func (s *storeNotes) reset(late func(text string)) {
	s.began, s.late = time.Now(), late
	s.all.Reset()
}

// Write implements io.Writer.
func (s *storeNotes) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.began) >= shortWhile && bytes.HasPrefix(b, []byte(notePrefix)) {
		s.late(string(b))
	}
	return s.all.Write(b)
}

// reportSilence reports a store that has given no reason for a long call.
func (s *storeNotes) reportSilence() {
	s.locked(func() {
		if s.all.Len() == 0 {
			s.late("the store is not responding")
		}
	})
}

// locked runs a function that may use the reporter during a call.
func (s *storeNotes) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (f *Follower) explain(err error) string {
	text, _ := f.store.Explain(err)
	return text
}

// complain reports an error as a trouble. It ignores nil.
func (f *Follower) complain(ctx context.Context, err error) {
	if err != nil {
		f.report.trouble(ctx, f.explain(err), linesWait)
	}
}

func (f *Follower) noteLeftOut(size int64) {
	f.report.note("skipped a line of %s in %s, because it is over the record size limit: "+
		"`aof config` shows max_record", human.Size(size), f.path)
}

// noteOlder tells of the files that were rotated before the first run, with a command that appends the first one.
func (f *Follower) noteOlder(paths []string) {
	command := human.Command("append", []string{f.stream, paths[0]}, "--event-time")
	unpackers := map[string]string{".gz": "zcat", ".zst": "zstdcat", ".xz": "xzcat", ".bz2": "bzcat"}
	if tool := unpackers[filepath.Ext(paths[0])]; tool != "" {
		command = human.ShellWords([]string{tool, paths[0]}) + " | " +
			human.Command("append", []string{f.stream}, "--event-time")
	}
	verb := "are"
	if len(paths) == 1 {
		verb = "is"
	}
	f.report.note("%s, rotated before this command started, %s not sent. Use `%s` to import old files",
		human.Plural(len(paths), "older file"), verb, command)
}
