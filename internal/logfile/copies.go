package logfile

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"os"
	"slices"
)

// near is how many files before and behind one it is compared with. A copy was made while its original was written, or soon after.
const near = 3

// begin finds out what of a file was read, when its turn has come. It is begun if it may have more.
func (r *Reader) begin(s *source) (err error) {
	if err := r.hold(s); err != nil {
		return err
	}
	if t := r.past.of(s.info); t != nil && t.Live && s.packed && !s.live { // no renaming compresses: the inode was given to another file
		t.Device, t.Inode = 0, 0
	}
	if s.packed && r.passed(s) {
		return nil
	}
	if err := s.start(); err != nil {
		return err
	}
	var from *Text
	offset := int64(0)
	if s.live {
		from, offset = r.continued(s)
	} else if copied, read, err := r.copied(s); err != nil || copied && !read { // it is looked at again when its original was read
		r.drop(s)
		return cmp.Or(err, s.failure())
	} else if copied {
		offset = s.size()
	} else if from, offset, err = r.inherited(s); err != nil {
		return err
	}
	e, more := s.edges(offset), s.longer(offset)
	if err := s.failure(); err != nil {
		return err
	}
	s.at, s.seen, s.begun = e, e, true
	last := from != nil && from.is(r.past.Texts[len(r.past.Texts)-1])
	if last {
		r.now = nil
	}
	if from != nil {
		s.marks = slices.DeleteFunc(slices.Clone(from.Marks), func(m Mark) bool { return m.Offset > offset })
		r.forget(*from, s)
	}
	if offset > 0 || !more && !s.live {
		t := e.text(s.info, s.marks, !more)
		t.Live = s.live
		r.know(t, last)
	}
	if !more && !s.wasLive {
		r.drop(s)
	}
	return nil
}

// forget removes a text that goes on in a file: no second one continues it. If the present file had it too, that only begins alike.
func (r *Reader) forget(t Text, heir *source) {
	for _, o := range r.open {
		if o != heir && o.live && t.of(o.info) {
			r.rewind(o)
		}
	}
	r.past.Texts = slices.DeleteFunc(slices.Clone(r.past.Texts), t.is)
}

// passed reports whether a compressed file was there when the first reader began, and notes it as it is now.
func (r *Reader) passed(s *source) bool {
	raw := &body{file: s.file, f: s.f}
	if !slices.ContainsFunc(r.past.Texts, func(t Text) bool { return t.Offset == s.info.Size() && t.in(raw) }) {
		return false
	}
	r.know(raw.edges(s.info.Size()).text(s.info, nil, true), false)
	r.drop(s)
	return true
}

// continued returns the text that the present file goes on with, and where.
func (r *Reader) continued(s *source) (from *Text, offset int64) {
	for i, t := range r.past.Texts {
		if !t.Live && i < len(r.past.Texts)-1 || r.held(t, true) {
			continue
		}
		at := t.Offset
		if !t.Live || !t.of(s.info) || !t.in(&s.body) {
			at = t.resumed(&s.body)
		}
		if at > offset {
			from, offset = &t, at
		}
	}
	for i := range r.past.Texts { // all older files were read, so the others have ended
		r.past.Texts[i].Live = false
	}
	return from, offset
}

// held reports whether a text is still in the older file that it was read from. If that is only open, its text may have moved on.
func (r *Reader) held(t Text, moves bool) bool {
	i := slices.IndexFunc(r.open, func(o *source) bool { return o.begun && t.of(o.info) })
	if i >= 0 {
		return !r.open[i].live && !(moves && r.open[i].gone)
	}
	return t.Inode != 0 && r.done[id{t.Device, t.Inode}]
}

// inherited returns the text that an older file goes on with, and where. For a copy of what was read, there is no text, and the place is its end.
func (r *Reader) inherited(s *source) (from *Text, offset int64, err error) {
	b := &s.body
	ascending := slices.SortedStableFunc(slices.Values(r.past.Texts), func(a, b Text) int { return cmp.Compare(a.Offset, b.Offset) }) // so it is unpacked once
	var others []Text
	for _, t := range ascending {
		if !t.in(b) {
			others = append(others, t)
			continue
		}
		own, more := t.of(s.info), b.longer(t.Offset)
		held := !own && r.held(t, s.packed)
		sure := own || !held && (!more || t.Live || t.Size == 0)
		if !sure && !(more && r.held(t, true)) {
			common, err := r.common(s, t.Offset)
			if err != nil {
				return nil, 0, err
			}
			sure = !common
		}
		switch {
		case !sure, from != nil && offset == t.Offset && !own && (!t.Live || held):
		case held:
			from, offset = nil, t.Offset
		default:
			from, offset = &t, t.Offset
		}
	}
	for _, t := range others { // of which it may be a copy that was made before their last lines were written
		if mark := t.cut(b); mark > offset {
			if common, err := r.common(s, mark); err != nil || !common {
				return nil, b.size(), err
			}
		}
	}
	return from, offset, nil
}

// copied reports whether another file has all that an older one has, and whether so much of that one was read. A copy may be made at any time.
func (r *Reader) copied(s *source) (is, read bool, err error) {
	if t := r.past.of(s.info); s.wasLive && t == nil || t != nil && t.Live && t.in(&s.body) {
		return false, false, nil // it was only renamed
	}
	err = r.around(s, func(other *body) {
		if !s.begins(other) {
			return
		}
		t, o := r.past.of(other.info), r.opened(other.info)
		has := t != nil && t.Offset >= s.size() && t.in(other)
		is = is || has || other.longer(s.size()) || o != nil && (o.live || o.begun) // of two that are equal, the first one is read
		read = read || has
	})
	if !is || err != nil || !s.final {
		return is, read && s.final, err
	}
	common, err := r.common(s, s.size())
	return !common, read, err
}

// common reports whether the first bytes of a file are what files of this log begin with, such as a banner: two have them, and go on differently.
func (r *Reader) common(s *source, n int64) (is bool, err error) {
	if n >= short {
		return false, nil
	}
	known := s.head()
	err = r.around(s, func(other *body) {
		head := other.head()
		switch {
		case int64(min(len(head), len(known))) < n || !bytes.Equal(head[:n], known[:n]):
		case bytes.HasPrefix(head, known):
			known = head
		case !bytes.HasPrefix(known, head):
			is = true
		}
	})
	return is, err
}

// around shows the files that are near one, those that are being read, and the present one. One that cannot be read is told of when its turn comes.
func (r *Reader) around(s *source, see func(*body)) error {
	from, to := max(0, s.turn-near), min(len(r.files), s.turn+near+1)
	files := slices.DeleteFunc(slices.Clone(r.files[from:to]), func(f file) bool { return f.path == "" && r.opened(f.info) == nil })
	for _, o := range r.open {
		if (o.begun || o.live) && (o.turn < from || o.turn >= to) {
			files = append(files, o.file)
		}
	}
	for _, f := range files {
		if os.SameFile(f.info, s.info) {
			continue
		}
		if err := r.peek(f, see); errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// peek shows the text of a file, and leaves the file open or closed as it was.
func (r *Reader) peek(f file, see func(*body)) error {
	b := &body{file: f, packed: f.packed()}
	if o := r.opened(f.info); o != nil {
		b = &body{file: o.file, f: o.f, packed: o.packed}
	} else if err := b.open(); err != nil {
		return err
	} else {
		defer b.f.Close()
	}
	if err := b.start(); err != nil {
		return err
	}
	see(b)
	return b.failure()
}
