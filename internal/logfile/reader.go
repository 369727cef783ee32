// Package logfile reads the lines of a growing log, each once, also when the log is rotated and when the reader is
// started again. It hides which files have the lines. A file is recognized by its bytes, and all other bytes are new.
//
// The package has these words:
//
//   - The live file is the one at the path of the log. The older files are those that the log was rotated to.
//   - A text is the content of a file, uncompressed. It stays the same text when it is renamed, copied or compressed.
//     A Text is the fingerprint of the part that was read, and a Past has these for the whole log.
//   - A source is a file with the progress of reading it. Its body gives access to the text.
//   - A look lists the files, and queues those that may have new lines.
//
// Lines reads the current source to its end, and then asks for the next one (next.go). That takes a look, with the
// files that names.go and destination.go find. Before a source is read, begin decides at which offset its new lines
// start (copies.go). Only that decision keeps the lines of a renamed or copied file from being returned twice.
package logfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"
)

// Reader reads the lines that are new. Its methods must not be called at the same time.
type Reader struct {
	path string
	past Past
	late time.Duration // lateWrites, or 0 while Hurry is on

	open         []*source // files that wait or may still get lines, removed ones too
	current      *source   // The file that is being read. Its Text is the last one of past.
	idle         bool      // current was read to its end, and past says so.
	waitingSince time.Time // when a file began to wait for late lines of an older one

	// The result of the last look.
	listed      []file      // the files that have a path
	files       []file      // listed and the open files without a path, the oldest first
	done        map[id]bool // the older files that were read to their ends
	waiting     []*source   // the files that may have new lines, the next one first
	lastWaiting int         // len(waiting) at the last Keep

	sought   *Text // The text that was read last, if it may have moved. The next look searches for it.
	mustFind bool  // Lines may be missing if no file has sought.
	lost     bool  // No file had sought, and Lines has yet to return ErrLost.
}

// ErrLost says once that no file has the text any more that was read last. Lines that followed it may be missing.
var ErrLost = errors.New("the last file read was deleted or modified")

// LongLineError says once that a line was left out, because it would fill the memory.
type LongLineError struct {
	Path string
	Size int64
}

func (e *LongLineError) Error() string {
	return fmt.Sprintf("%s has a line of %d bytes", e.Path, e.Size)
}

// A program goes on writing to a rotated file until it is told of the rotation.
const (
	lateWrites   = time.Second      // A newer file waits until the older one has been quiet for this long.
	mostLate     = 10               // The newer file waits at most mostLate times lateWrites.
	latestWrites = 10 * time.Minute // A rotated file stays open for this long, even if it is removed.
	mostIdle     = 4                // Only so many stay open, because removed files take room on the disk.
)

// longestLine is the limit for a line, in bytes. Tests lower it.
var longestLine = 64 << 20

// source is a file whose lines are read.
type source struct {
	body
	progress
	live      bool      // It is the live file.
	wasLive   bool      // It has been the live file, so it is no copy.
	rotatedAt time.Time // when it stopped being the live file
	gone      bool      // The last look has not listed it.
	inherits  *Text     // the text that was read last, if seek has found it in this file
	final     bool      // No more writes are expected, so a last line without a newline counts.
	rewritten bool      // It was written to, but its size is the same as before.
	index     int       // in Reader.files
}

// progress is how far the text of a file was read.
type progress struct {
	begun     bool       // begin has found the offset of the new lines, so the other fields are valid.
	at, seen  edges      // after the lines that were taken, and after the bytes that were read
	waypoints []Waypoint // up to at
	rest      []byte     // the bytes between at and seen
	long      bool       // rest was discarded, because the line is too long.
	ended     bool       // The last read met the end of the file.
}

// Open returns a reader that goes on after past. With the zero Past, the reader skips the older files, and before has
// their paths. The reader is never nil, even with an error.
func Open(path string, past Past) (r *Reader, before []string, err error) {
	r = &Reader{path: path, past: past, late: lateWrites}
	r.past.Texts = slices.Clone(past.Texts)
	if n := len(past.Texts); n > 0 || !past.Older.IsZero() {
		r.seekLast()
		return r, nil, nil
	}
	older, _, err := r.list()
	if err != nil {
		return r, nil, ignoreNotExist(err)
	}
	r.past.Older = time.Unix(0, 0) // Older is not zero any more, so the next Open skips nothing.
	for _, f := range older {
		before = append(before, f.path)
		r.skipFile(f)
	}
	return r, before, nil
}

// seekLast makes the next look search for the text that was read last.
func (r *Reader) seekLast() {
	if n := len(r.past.Texts); n > 0 && r.past.Texts[n-1].Offset > 0 {
		last := r.past.Texts[n-1]
		r.sought, r.mustFind = &last, true
	}
}

// Adopt makes a Past from the Text of the last file alone, as earlier versions have stored it. All older files count as
// read.
func Adopt(path string, last Text) (Past, error) {
	r := &Reader{path: path}
	older, _, err := r.list()
	for _, f := range older {
		if !last.lastIn(f.info) && !f.info.ModTime().After(last.Changed) {
			r.skipFile(f)
		}
	}
	last.Live = true
	return Past{Texts: append(r.past.Texts, last), Older: last.Changed}, ignoreNotExist(err)
}

// skipFile notes a file as read without reading its lines. A compressed file is remembered by its raw bytes, and an
// unreadable one by its time.
func (r *Reader) skipFile(f file) {
	b := &body{file: f}
	if b.open() == nil {
		defer b.f.Close()
		if b.start() == nil {
			if e := b.edges(b.size()); b.failure() == nil {
				r.remember(e.text(b.info, nil, true), false)
				return
			}
		}
	}
	r.skipUntil(f.info.ModTime())
}

// skipUntil notes the files as read that were last changed at or before a time.
func (r *Reader) skipUntil(by time.Time) {
	if by.After(r.past.Older) {
		r.past.Older = by
	}
}

// remember adds a Text to the past: as the last one, or else before the last one. An earlier Text with the same inode
// loses the inode but stays, because a copy of it may turn up.
func (r *Reader) remember(t Text, last bool) {
	texts := slices.DeleteFunc(slices.Clone(r.past.Texts), t.is)
	for i, other := range texts {
		if other.Device == t.Device && other.Inode == t.Inode {
			texts[i].Device, texts[i].Inode = 0, 0
		}
	}
	at := len(texts)
	if !last && at > 0 {
		at--
	}
	texts = slices.Insert(texts, at, t)
	for i := range len(texts) - textsWithWaypoints {
		texts[i].Waypoints = nil
	}
	if len(texts) > mostTexts {
		// A time in the future would make skipUntil hide new files.
		i := max(0, slices.IndexFunc(texts[:mostTexts/2], func(t Text) bool { return t.Changed.Before(time.Now()) }))
		r.skipUntil(texts[i].Changed)
		texts = slices.Delete(texts, i, i+1)
	}
	r.past.Texts = texts
}

// Hurry turns off the wait for late lines of older files. It is for a caller that reads lines a second time.
func (r *Reader) Hurry(on bool) {
	if r.late = lateWrites; on {
		r.late = 0
	}
}

// The limits of Keep.
const (
	mostKept      = 1 << 30 // bytes of removed ones, which take their room on the disk as long
	mostKeptFiles = 100
)

// Keep is for a caller that cannot take lines for a while. It opens the files that have new lines, so that they can be
// read after their removal. all is false if a limit leaves some of them closed.
func (r *Reader) Keep() (all bool, err error) {
	// While a long queue shrinks, a look costs much and finds nothing to keep.
	if n := len(r.waiting); n <= mostKeptFiles || n >= r.lastWaiting {
		err = r.look()
	}
	r.lastWaiting, all = len(r.waiting), true
	size := int64(0)
	for i, s := range r.waiting {
		if s.gone {
			size += s.info.Size()
		}
		switch {
		case s.live || s.begun:
		case i >= mostKeptFiles || s.gone && size > mostKept:
			r.drop(s)
			all = false
		default:
			err = cmp.Or(err, r.hold(s))
		}
	}
	if err != nil || len(r.waiting) <= mostKeptFiles {
		r.waiting = nil
	}
	return all, ignoreNotExist(err)
}

// Close closes the files.
func (r *Reader) Close() {
	for _, s := range r.open {
		s.f.Close()
	}
	r.open, r.current, r.waiting = nil, nil, nil
}

// Past returns the state after the last line that was taken. Open goes on from there.
func (r *Reader) Past() Past {
	return Past{slices.Clone(r.past.Texts), r.past.Older, r.past.Destinations}
}

// After returns the Text that Take(n) would make the last one of Past. It changes nothing.
func (r *Reader) After(n int) Text {
	s := r.current
	n = min(n, len(s.rest)) // Lines may have added a newline.
	e := s.at.with(s.rest[:n])
	all := s.ended && n == len(s.rest) && !s.long
	var ends []int // of the parts of s.rest that get a waypoint
	for end := int64(firstWaypoint); end < e.offset; end *= 2 {
		ends = append(ends, int(max(0, end-s.at.offset)))
	}
	for back := 1; back < n; back *= 2 { // a copy ends with a line
		ends = append(ends, bytes.LastIndexByte(s.rest[:n-back], '\n')+1)
	}
	slices.Sort(ends)
	waypoints := slices.Clone(s.waypoints)
	for _, end := range slices.Compact(ends) {
		if m := s.at.with(s.rest[:end]); end > 0 && m.offset >= firstWaypoint {
			waypoints = append(waypoints, Waypoint{m.offset, digest(m.tail)})
		}
	}
	t := e.text(s.info, waypoints, all && (s.compressed || e.offset+s.hole == s.info.Size()))
	t.Live = s.live
	return t
}

// Take consumes the first n bytes of the lines that Lines has returned.
func (r *Reader) Take(n int) { r.TakeTo(r.After(n)) }

// TakeTo is Take with a result of After. That may come from an earlier Reader that was opened with the same Past.
func (r *Reader) TakeTo(t Text) {
	if s := r.current; s != nil {
		n := t.Offset - s.at.offset
		s.at, s.rest, s.waypoints = s.at.with(s.rest[:n]), s.rest[n:], t.Waypoints
	}
	r.past.Texts[len(r.past.Texts)-1] = t
	if r.current == nil {
		r.waiting = nil
		r.seekLast()
	}
}

// Lines returns the next lines with their newlines: at most count lines and about so many bytes, or one longer line.
// The result is empty if there are no new lines. The last line of a rotated file gets a newline if it has none. Lines
// returns the same lines again until they are taken.
func (r *Reader) Lines(bytes, count int) ([]byte, error) {
	for {
		if s := r.current; s != nil {
			if lines := s.lines(bytes, count); len(lines) > 0 {
				return lines, nil
			}
			if !s.ended {
				if err := r.more(bytes); err != nil {
					return nil, err
				}
				continue
			}
			if !r.idle {
				r.Take(0)
				r.idle = true
			}
			if s.compressed || s.final && len(r.waiting) > fewWaiting {
				r.drop(s)
			}
		}
		next, err := r.next()
		if next == nil || err != nil {
			return nil, ignoreNotExist(err)
		}
		next.ended, r.idle = false, false
		if next != r.current {
			r.current = next
			r.remember(r.After(0), true)
		}
	}
}

// lines returns complete lines that were read.
func (s *source) lines(most, count int) []byte {
	end := 0
	for range count {
		i := bytes.IndexByte(s.rest[end:], '\n')
		if i < 0 || end > 0 && end+i >= most {
			break
		}
		end += i + 1
	}
	if end == 0 && s.ended && s.final && len(s.rest) > 0 {
		return append(bytes.Clone(s.rest), '\n')
	}
	return s.rest[:end]
}

// more reads on in the current file. If the file was rewritten meanwhile, the bytes are discarded.
func (r *Reader) more(most int) error {
	s := r.current
	err := s.fill(most)
	var long *LongLineError
	if err != nil && !errors.As(err, &long) {
		r.drop(s) // The file may be whole when it is opened again.
		return err
	}
	if info, err := s.f.Stat(); err == nil && !s.compressed && info.Size() == s.hole+s.seen.offset {
		s.info = info // Each later write changes the size or the time.
	}
	same := s.same()
	if err := s.failure(); err != nil {
		return err
	}
	if !same {
		r.noteRewritten(s)
		return nil
	}
	if long != nil {
		r.Take(0)
	}
	return err
}

// fill reads until there are lines of so many bytes, or to the end.
func (s *source) fill(most int) (err error) {
	if !s.compressed {
		if s.info, err = s.f.Stat(); err != nil {
			return err
		}
	}
	buffer := make([]byte, 64<<10)
	for complete := bytes.IndexByte(s.rest, '\n') >= 0; !complete || len(s.rest) < most; {
		n, err := s.read(buffer, s.seen.offset)
		got, before := buffer[:n], s.seen
		s.seen = before.with(got)
		s.ended = errors.Is(err, io.EOF)
		end := bytes.IndexByte(got, '\n')
		ends := end >= 0
		if !ends && s.ended && s.final { // The end of the file ends the line.
			end, ends = n-1, true
		}
		if s.long && ends {
			size := before.offset + int64(end) - s.at.offset
			s.at, s.rest, s.long = before.with(got[:end+1]), bytes.Clone(got[end+1:]), false
			return &LongLineError{s.path, size}
		}
		if !s.long {
			s.rest = append(s.rest, got...)
		}
		complete = complete || ends
		if !complete && len(s.rest) >= longestLine {
			s.rest, s.long = nil, true
		}
		if err != nil && (s.ended || n == 0 && !complete) {
			return ignoreEOF(err)
		}
		if err != nil {
			return nil // The next read meets the error again, after these lines.
		}
	}
	return nil
}

func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// same reports whether the file still has the bytes that were read.
func (s *source) same() bool {
	if s.compressed {
		return true
	}
	e := s.edges(s.seen.offset)
	return bytes.Equal(e.head, s.seen.head) && bytes.Equal(e.tail, s.seen.tail)
}

// opened returns the source of a file that is open, nil if it is not.
func (r *Reader) opened(info fs.FileInfo) *source {
	if i := slices.IndexFunc(r.open, func(o *source) bool { return os.SameFile(o.info, info) }); i >= 0 {
		return r.open[i]
	}
	return nil
}

// hold opens a file, and keeps it open until drop.
func (r *Reader) hold(s *source) (err error) {
	if s.f == nil {
		if err = s.open(); err == nil {
			r.open = append(r.open, s)
		}
	}
	return err
}

// rewind forgets the progress of a file. begin finds it again from the past.
func (r *Reader) rewind(s *source) {
	if s.progress, s.hole = (progress{}), 0; r.current == s {
		r.current = nil
	}
}

// drop closes a file. A file that was read to its end is noted in r.done.
func (r *Reader) drop(s *source) {
	if t := r.past.textOf(s.info); t != nil && t.readAll(s.info) && !s.gone && !s.live {
		r.done[idOf(s.info)] = true
	}
	if s.f != nil {
		s.f.Close()
	}
	s.f = nil
	r.rewind(s)
	r.open = slices.DeleteFunc(r.open, func(other *source) bool { return other == s })
}
