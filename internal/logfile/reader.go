// Package logfile reads the lines of a file that somebody goes on writing to, each once, also when the file is rotated and when the reader is
// started again. It hides which files have the lines: what was read is known by its bytes, and everything else is new.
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
	path  string
	past  Past
	late  time.Duration
	open  []*source // files that wait or may still get lines, also where they are at no path any more
	now   *source   // the one that is read, whose text is the last one of past
	idle  bool      // it was read to its end, which that text says
	waits time.Time // since when a file waits for late lines of an older one

	listed  []file      // at the last look
	files   []file      // these and, without a path, the other open ones, the oldest first
	done    map[id]bool // the older ones among them of which all was read
	waiting []*source   // those that may have something new, the next one first
	waited  int         // how many these were when Keep was called last

	sought *Text // was read last, and may be elsewhere by now
	needed bool  // lines may be missing if no file has it
	lost   bool  // none has, which is yet to be told
}

// ErrLost says once that no file has the text any more that was read last. Lines that followed it may be missing.
var ErrLost = errors.New("the file that was read last is gone, or was changed")

// LongLineError says once that a line was left out, because it would fill the memory.
type LongLineError struct {
	Path string
	Size int64
}

func (e *LongLineError) Error() string {
	return fmt.Sprintf("%s has a line of %d bytes", e.Path, e.Size)
}

const (
	lateWrites   = time.Second      // how long lines may come at the end of a file after the next one was begun, and are still read before that
	mostLate     = 10               // for how many times that long the next one waits at most
	latestWrites = 10 * time.Minute // and how long they are read if the file is at no path any more: a program goes on writing until it is told
	mostLeft     = 4                // the newest files for which that holds: removed ones take room on the disk
)

// longest is how long a line may be. Tests have less.
var longest = 64 << 20

// source is a file whose lines are read.
type source struct {
	body
	progress
	live    bool      // it is the file that is written to
	wasLive bool      // it was that once, so it is no copy
	left    time.Time // when it stopped being that
	gone    bool      // it is at no path that is listed
	heir    *Text     // that was read last, and is in this file now
	final   bool      // what has no end will not get one
	again   bool      // it was written to, and has the size that it had
	turn    int       // its place among the files
}

// progress is how far the text of a file was read.
type progress struct {
	begun    bool  // that is known
	at, seen edges // up to where lines were taken, and up to where they were read
	marks    []Mark
	rest     []byte // between these
	long     bool   // rest was let go of, because the line is too long
	ended    bool   // there was nothing more when it was read last
}

// Open goes on behind what was read. For the zero Past that are the rotated files which are there, and it returns the names of those.
func Open(path string, past Past) (r *Reader, before []string, err error) {
	r = &Reader{path: path, past: past, late: lateWrites}
	r.past.Texts = slices.Clone(past.Texts)
	if n := len(past.Texts); n > 0 || !past.Older.IsZero() {
		r.seekLast()
		return r, nil, nil
	}
	older, _, err := r.list()
	if err != nil {
		return r, nil, passing(err)
	}
	r.past.Older = time.Unix(0, 0) // as it is never again
	for _, f := range older {
		before = append(before, f.path)
		r.pass(f)
	}
	return r, before, nil
}

// seekLast has the next look find out where the last text is.
func (r *Reader) seekLast() {
	if n := len(r.past.Texts); n > 0 && r.past.Texts[n-1].Offset > 0 {
		last := r.past.Texts[n-1]
		r.sought, r.needed = &last, true
	}
}

// Adopt is the Past of somebody who knows only the file that was read last, and that all older ones were read.
func Adopt(path string, last Text) (Past, error) {
	r := &Reader{path: path}
	older, _, err := r.list()
	for _, f := range older {
		if !last.of(f.info) && !f.info.ModTime().After(last.Changed) {
			r.pass(f)
		}
	}
	last.Live = true
	return Past{Texts: append(r.past.Texts, last), Older: last.Changed}, passing(err)
}

// pass notes that all of a file was read. A compressed one is known by its bytes as they are, and one that cannot be read by its time.
func (r *Reader) pass(f file) {
	b := &body{file: f}
	if b.open() == nil {
		defer b.f.Close()
		if b.start() == nil {
			if e := b.edges(b.size()); b.failure() == nil {
				r.know(e.text(b.info, nil, true), false)
				return
			}
		}
	}
	r.passOver(f.info.ModTime())
}

// passOver notes that the files were read which were changed last by a time.
func (r *Reader) passOver(by time.Time) {
	if by.After(r.past.Older) {
		r.past.Older = by
	}
}

// know adds what was read of a file. Of the one that had its inode before, there may be a copy.
func (r *Reader) know(t Text, last bool) {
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
	for i := range len(texts) - marked {
		texts[i].Marks = nil
	}
	if len(texts) > mostTexts {
		i := max(0, slices.IndexFunc(texts[:mostTexts/2], func(t Text) bool { return t.Changed.Before(time.Now()) })) // a wrong time is to hide no file
		r.passOver(texts[i].Changed)
		texts = slices.Delete(texts, i, i+1)
	}
	r.past.Texts = texts
}

// Hurry says that nobody goes on writing to the older files, as when lines are read that were read before.
func (r *Reader) Hurry(on bool) {
	if r.late = lateWrites; on {
		r.late = 0
	}
}

// What is kept of files that wait.
const (
	mostKept      = 1 << 30 // bytes of removed ones, which take their room on the disk as long
	mostKeptFiles = 100
)

// Keep is for somebody who cannot take lines for a while. It keeps the files open that have something new, so that they can be read when they were removed
// or moved away. all is false if that is too much, and some are not.
func (r *Reader) Keep() (all bool, err error) {
	if n := len(r.waiting); n <= mostKeptFiles || n >= r.waited { // while more than that are being read, a look costs much and finds none to keep
		err = r.look()
	}
	r.waited, all = len(r.waiting), true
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
	return all, passing(err)
}

// Close closes the files.
func (r *Reader) Close() {
	for _, s := range r.open {
		s.f.Close()
	}
	r.open, r.now, r.waiting = nil, nil, nil
}

// Past is what was read up to the last line that was taken.
func (r *Reader) Past() Past { return Past{slices.Clone(r.past.Texts), r.past.Older, r.past.Places} }

// After is the last text of Past when the first bytes are taken of what Lines returned.
func (r *Reader) After(n int) Text {
	s := r.now
	n = min(n, len(s.rest)) // an end may have been added
	e := s.at.with(s.rest[:n])
	all := s.ended && n == len(s.rest) && !s.long
	var places []int
	for place := int64(firstMark); place < e.offset; place *= 2 {
		places = append(places, int(max(0, place-s.at.offset)))
	}
	for back := 1; back < n; back *= 2 { // a copy ends with a line
		places = append(places, bytes.LastIndexByte(s.rest[:n-back], '\n')+1)
	}
	slices.Sort(places)
	marks := slices.Clone(s.marks)
	for _, place := range slices.Compact(places) {
		if m := s.at.with(s.rest[:place]); place > 0 && m.offset >= firstMark {
			marks = append(marks, Mark{m.offset, digest(m.tail)})
		}
	}
	t := e.text(s.info, marks, all && (s.packed || e.offset+s.hole == s.info.Size()))
	t.Live = s.live
	return t
}

// Take says that the first bytes of what Lines returned are done with.
func (r *Reader) Take(n int) { r.TakeTo(r.After(n)) }

// TakeTo is Take for somebody who knows what After returned, also in an earlier Reader that went on behind the same Past.
func (r *Reader) TakeTo(t Text) {
	if s := r.now; s != nil {
		n := t.Offset - s.at.offset
		s.at, s.rest, s.marks = s.at.with(s.rest[:n]), s.rest[n:], t.Marks
	}
	r.past.Texts[len(r.past.Texts)-1] = t
	if r.now == nil {
		r.waiting = nil
		r.seekLast()
	}
}

// Lines returns lines that follow, with their ends: at most so many, and about so many bytes, or one line if that is longer. There are none if nothing more
// was written yet. The last line of a file that was rotated ends with the file. Unless they are taken, it returns the same lines again.
func (r *Reader) Lines(bytes, count int) ([]byte, error) {
	for {
		if s := r.now; s != nil {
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
			if s.packed || s.final && len(r.waiting) > few {
				r.drop(s)
			}
		}
		next, err := r.next()
		if next == nil || err != nil {
			return nil, passing(err)
		}
		next.ended, r.idle = false, false
		if next != r.now {
			r.now = next
			r.know(r.After(0), true)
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

// more reads on in the present file.
func (r *Reader) more(most int) error {
	s := r.now
	err := s.fill(most)
	var long *LongLineError
	if err != nil && !errors.As(err, &long) {
		r.drop(s) // it is opened anew the next time, and may be whole then
		return err
	}
	if info, err := s.f.Stat(); err == nil && !s.packed && info.Size() == s.hole+s.seen.offset {
		s.info = info // whatever is written from here on changes one of them
	}
	same := s.same()
	if err := s.failure(); err != nil {
		return err
	}
	if !same {
		r.anew(s)
		return nil
	}
	if long != nil {
		r.Take(0)
	}
	return err
}

// fill reads until there are lines of so many bytes, or to the end.
func (s *source) fill(most int) (err error) {
	if !s.packed {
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
		if !ends && s.ended && s.final { // and so does the line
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
		if !complete && len(s.rest) >= longest {
			s.rest, s.long = nil, true
		}
		if err != nil && (s.ended || n == 0 && !complete) {
			return passingEnd(err)
		}
		if err != nil {
			return nil // which comes again
		}
	}
	return nil
}

func passingEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// same reports whether the file still has what was read of it.
func (s *source) same() bool {
	if s.packed {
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

// hold has a file stay open.
func (r *Reader) hold(s *source) (err error) {
	if s.f == nil {
		if err = s.open(); err == nil {
			r.open = append(r.open, s)
		}
	}
	return err
}

// rewind lets go of how far a file was read. That is found out when its turn comes.
func (r *Reader) rewind(s *source) {
	if s.progress, s.hole = (progress{}), 0; r.now == s {
		r.now = nil
	}
}

// drop closes a file. If all of it was read, it still holds its text.
func (r *Reader) drop(s *source) {
	if t := r.past.of(s.info); t != nil && t.readAll(s.info) && !s.gone && !s.live {
		r.done[idOf(s.info)] = true
	}
	if s.f != nil {
		s.f.Close()
	}
	s.f = nil
	r.rewind(s)
	r.open = slices.DeleteFunc(r.open, func(other *source) bool { return other == s })
}
