package logfile

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"
)

// ErrNoFile says that there is neither the file nor one that it was rotated to.
var ErrNoFile = errors.New("there is no such file yet")

// few files may wait, and all files are looked at before each of them. With more, that would cost the square of their number.
const few = 8

// next returns the file to go on with, nil if there is nothing new, or if an older file may still get lines that come before it.
func (r *Reader) next() (*source, error) {
	for looked := false; ; {
		if len(r.waiting) <= few && !looked {
			if err := r.look(); err != nil {
				r.waiting = nil
				return nil, err
			}
			looked = true
		}
		if r.lost {
			r.lost = false
			return nil, ErrLost
		}
		if len(r.waiting) == 0 {
			return nil, nil
		}
		s := r.waiting[0]
		r.waiting = r.waiting[1:]
		patient := r.waits.IsZero() || time.Since(r.waits) < mostLate*r.late
		if s == r.now && !s.final && len(r.waiting) > 0 && (r.waiting[0].at.offset > 0 || !patient) {
			continue // its program has not noticed that it was renamed, and the others have their turn too
		}
		if !s.begun {
			if err := r.begin(s); err != nil {
				if r.waiting = nil; passing(err) != nil { // it is opened anew the next time, and may be whole then
					r.drop(s)
				}
				return nil, err
			}
		}
		if !s.begun {
			continue
		}
		if r.waits.IsZero() {
			r.waits = time.Now()
		}
		if patient && s.at.offset == 0 && r.early(s) {
			r.waiting = nil
			return nil, nil
		}
		if len(r.waiting) == 0 {
			r.waits = time.Time{}
		}
		return s, nil
	}
}

// early reports whether a file before this one may just be getting lines, or the end of one.
func (r *Reader) early(s *source) bool {
	busy := func(f file) bool { return !f.packed() && !quiet(f.info, r.late) }
	unended := func(o *source) bool { return s.live && o != s && !o.final && o.seen.offset > o.at.offset }
	return slices.ContainsFunc(r.files[max(0, s.turn-near):s.turn], busy) || slices.ContainsFunc(r.open, unended)
}

// quiet reports whether nothing was written to a file for a while.
func quiet(info fs.FileInfo, while time.Duration) bool {
	age := time.Since(info.ModTime())
	return age < 0 || age >= while
}

// look finds out which files there are, and which of them may have something new.
func (r *Reader) look() error {
	r.waiting = nil
	for _, o := range r.open { // before they are listed: a file is copied first, and emptied then
		if err := r.check(o); err != nil {
			return err
		}
	}
	older, live, err := r.list()
	if errors.Is(err, fs.ErrNotExist) && len(r.open) > 0 { // the directory was removed
		err = nil
	}
	if errors.Is(err, fs.ErrNotExist) || err == nil && live == nil && len(older)+len(r.past.Texts)+len(r.open) == 0 {
		return ErrNoFile
	}
	if err != nil {
		return err
	}
	if live != nil && r.opened(live.info) == nil {
		s := &source{body: body{file: *live}, again: unread(live.info)}
		if err := r.hold(s); err != nil {
			return err
		}
		if err := r.check(s); err != nil {
			return err
		}
	}
	r.arrange(older, live)
	r.queue()
	return r.seek()
}

// list lists the files until it gets the same ones twice: they may be renamed meanwhile.
func (r *Reader) list() (older []file, live *file, err error) {
	for {
		before := r.listed
		if older, live, err = list(r.path, r.past.Places); err != nil {
			return nil, nil, err
		}
		if r.listed = slices.Clone(older); live != nil {
			r.listed = append(r.listed, *live)
		}
		if slices.EqualFunc(before, r.listed, func(a, b file) bool { return a.path == b.path && os.SameFile(a.info, b.info) }) {
			return older, live, nil
		}
	}
}

// check finds out whether an open file still has what was read of it.
func (r *Reader) check(s *source) error {
	info, err := s.f.Stat()
	if err != nil {
		return err
	}
	t := r.past.of(info)
	alike := t != nil && t.Live && t.Offset < short && t.Size == info.Size() && info.ModTime().After(t.Changed)
	s.again = alike && (s.again || unread(info))
	changed := info.Size() != s.info.Size() || !info.ModTime().Equal(s.info.ModTime())
	if s.info = info; s.packed {
		return nil
	}
	if !s.begun {
		if err := s.start(); err != nil {
			return err
		}
	}
	if s.heir != nil && changed && !s.heir.in(&s.body) {
		s.heir = nil
	}
	switch {
	case s.again && quiet(info, r.late) && !s.edges(t.Offset).dated(): // while it is written, its time may be ahead of its size
		r.anew(s)
	case s.seen.offset == 0 && (s.begun || info.Size() == 0):
		r.anew(s)
	case s.begun && changed && !s.same():
		r.anew(s)
	}
	return s.failure()
}

// anew notes that an open file has another text by now. What it has is new, also if that is the same. The rest of the text before may be in a copy.
func (r *Reader) anew(s *source) {
	if t := r.past.of(s.info); t != nil {
		t.Device, t.Inode = 0, 0
		if sought := *t; t.Offset > 0 && t.Live {
			r.sought, r.needed = &sought, r.needed || s.begun && (!s.ended || len(s.rest) > 0)
		}
	}
	r.rewind(s)
}

// arrange puts the files into their order. An open one that is at no path any more comes before those that were changed later.
func (r *Reader) arrange(older []file, live *file) {
	r.files = older
	for _, o := range slices.Backward(r.open) {
		was := o.live
		o.live = live != nil && os.SameFile(live.info, o.info)
		o.wasLive = o.wasLive || o.live
		o.gone = !o.live && !slices.ContainsFunc(r.listed, func(f file) bool { return os.SameFile(f.info, o.info) })
		if was && !o.live {
			o.left = time.Now()
		}
		if !o.gone {
			continue
		}
		if was && r.sought == nil && o.size() > 0 {
			t := o.edges(o.size()).text(o.info, nil, false)
			r.sought = &t
		}
		later := slices.IndexFunc(r.files, func(f file) bool { return byTime(f, o.file) >= 0 })
		if later < 0 {
			later = len(r.files)
		}
		r.files = slices.Insert(r.files, later, file{info: o.info})
	}
	if live != nil {
		r.files = append(r.files, *live)
	}
}

// queue lines up the files that may have something new: those that were begun, the other older ones, and the present one. It closes those that are done with.
func (r *Reader) queue() {
	newest := len(r.files) // of the files that were read: those behind it are new, whatever their times say
	r.done = map[id]bool{}
	for i, f := range r.files {
		if t := r.past.of(f.info); t != nil && t.readAll(f.info) && f.path != r.path && f.path != "" {
			newest, r.done[idOf(f.info)] = i, true
		}
	}
	var begun, others, idle []*source
	for i, f := range r.files {
		s := r.opened(f.info)
		if s == nil {
			t := r.past.of(f.info)
			if f.info.Size() == 0 || t != nil && t.readAll(f.info) || t == nil && i < newest && !f.info.ModTime().After(r.past.Older) {
				continue
			}
			s = &source{body: body{file: f, packed: f.packed()}}
		}
		s.turn = i
		s.final = !s.live && (s.packed || quiet(s.info, r.late) && time.Since(s.left) >= r.late)
		switch {
		case !s.grown():
			idle = append(idle, s)
		case !s.live && (s.at.offset > 0 || s.heir != nil):
			begun = append(begun, s)
		default:
			others = append(others, s)
		}
	}
	r.waiting = append(begun, others...)
	for i, s := range idle {
		if !s.live && (time.Since(s.left) >= latestWrites || len(idle)-i > mostLeft) {
			r.drop(s)
		}
	}
}

// grown reports whether a file has more than was read, or a last line that will not get an end.
func (s *source) grown() bool {
	return s.packed || s.info.Size()-s.hole > s.seen.offset || s.seen.offset > s.at.offset && (s.final || len(s.lines(1, 1)) > 0)
}

// seek looks for the text that was read last, if it is not where it was. The file that has it is read first.
func (r *Reader) seek() (failed error) {
	t := r.sought
	if t == nil {
		return nil
	}
	var read, found, present bool
	for _, other := range r.past.Texts {
		if other.Offset == t.Offset && other.Before == t.Before {
			read, found = true, found || r.done[id{other.Device, other.Inode}]
		}
	}
	for i, s := range r.waiting {
		if found || s.gone && t.of(s.info) {
			continue
		}
		err := r.peek(s.file, func(b *body) {
			if s.live {
				found, present = t.resumed(b) > 0, t.of(b.info) && t.in(b)
			} else {
				found = t.in(b)
			}
		})
		failed = errors.Join(failed, err)
		if found && read && !s.live && r.hold(s) == nil {
			s.heir = t
			copy(r.waiting[1:], r.waiting[:i])
			r.waiting[0] = s
		}
	}
	if !found && r.find(t) {
		return r.look()
	}
	if !found && !present && failed != nil {
		return failed
	}
	r.lost = r.lost || r.needed && !found && !present
	r.sought, r.needed = nil, false
	return nil
}
