package logfile

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"io/fs"
	"slices"
	"time"
)

// Past is what was read of the files of a log. It is kept as JSON.
type Past struct {
	Texts  []Text    `json:"texts"`          // the one that was read last is the last
	Older  time.Time `json:"older,omitzero"` // rotated files that were changed last by then, and stand before one of these, were read before
	Places []Place   `json:"places,omitempty"`
}

// of returns the text that a file had last, nil if there is none. Where files have no inodes, its size and its time have to tell.
func (p *Past) of(info fs.FileInfo) *Text {
	of := idOf(info)
	for i := range p.Texts {
		if t := &p.Texts[i]; of == (id{t.Device, t.Inode}) && (of.inode != 0 || t.readAll(info)) {
			return t
		}
	}
	return nil
}

// Again is the Past of somebody who looks once more at what was read, and at nothing older.
func (p Past) Again() Past {
	oldest := time.Now()
	for _, t := range p.Texts {
		if t.Offset > 0 && t.Changed.Before(oldest) {
			oldest = t.Changed
		}
	}
	return Past{Older: oldest.Add(-time.Second), Places: p.Places}
}

// Text is what was read of a file. Its bytes say which that is, whatever it is called by now, and if it was compressed or copied.
type Text struct {
	Offset int64  `json:"offset"`         // in the file as it was before it was compressed, without NUL bytes at its beginning
	Begins string `json:"begins"`         // digest of its first bytes
	Before string `json:"before"`         // digest of the bytes before Offset
	Line   string `json:"line,omitempty"` // digest of the last line among these that has a time
	Marks  []Mark `json:"marks,omitempty"`

	Device  uint64    `json:"device"` // the file that had it last
	Inode   uint64    `json:"inode"`
	Changed time.Time `json:"changed"`
	Size    int64     `json:"size,omitempty"` // of the file, if all of it was read
	Live    bool      `json:"live,omitempty"` // it is that of the present file, and may go on
}

// Mark is a place that was passed. They tell how much of the text is in a file that has less of it: one that lost its end in a crash, or a copy that was
// made before the last lines were written.
type Mark struct {
	Offset int64  `json:"offset"`
	Before string `json:"before"`
}

const (
	edge      = 1 << 10  // bytes at the beginning and before a place that are compared
	mostTexts = 64       // that are known
	firstMark = 256      // is where the first mark is, and the next ones are twice as far
	short     = 64 << 10 // bytes that a program may write again just as they were, when it begins its file anew
	marked    = 4        // texts that have marks: files lose only what was written last
)

func digest(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:16])
}

// edges are what is known of the text up to a place.
type edges struct {
	offset     int64
	head, tail []byte
}

// with returns the edges behind further bytes.
func (e edges) with(b []byte) edges {
	e.offset += int64(len(b))
	if n := edge - len(e.head); n > 0 {
		e.head = append(bytes.Clone(e.head), b[:min(n, len(b))]...)
	}
	if len(b) >= edge {
		e.tail = bytes.Clone(b[len(b)-edge:])
	} else if len(b) > 0 {
		e.tail = append(bytes.Clone(e.tail[max(0, len(e.tail)+len(b)-edge):]), b...)
	}
	return e
}

// edges returns those at a place that the text has.
func (b *body) edges(offset int64) edges {
	return edges{offset, b.before(min(edge, offset)), b.before(offset)}
}

// text describes what was read of a file up to a place.
func (e edges) text(info fs.FileInfo, marks []Mark, all bool) Text {
	t := Text{Offset: e.offset, Begins: digest(e.head), Before: digest(e.tail), Changed: info.ModTime()}
	of := idOf(info)
	t.Device, t.Inode = of.device, of.inode
	if line := timed(e.tail); line != nil {
		t.Line = digest(line)
	}
	t.Marks = slices.Clone(marks)
	if e.offset > 0 && (len(marks) == 0 || marks[len(marks)-1].Offset < e.offset) {
		t.Marks = append(t.Marks, Mark{t.Offset, t.Before})
	}
	for i := len(t.Marks) - 2; i > 0; i-- { // the nearer to the beginning or the end, the more there are
		if before, next := t.Marks[i-1].Offset, t.Marks[i+1].Offset; next-before <= min(before, e.offset-next) {
			t.Marks = slices.Delete(t.Marks, i, i+1)
		}
	}
	if all {
		t.Size = info.Size()
	}
	return t
}

// id tells a file from all others that are there at the same time. It is zero where the system does not say it.
type id struct{ device, inode uint64 }

// of reports whether a file is the one that had the text last.
func (t *Text) of(info fs.FileInfo) bool { return t.Inode != 0 && idOf(info) == id{t.Device, t.Inode} }

// is reports whether two texts are the same one, of the same file.
func (t *Text) is(other Text) bool {
	return other.Device == t.Device && other.Inode == t.Inode && other.Offset == t.Offset && other.Before == t.Before
}

// readAll reports whether the file that had the text last was read to its end, and is unchanged.
func (t *Text) readAll(info fs.FileInfo) bool {
	return t.Size > 0 && t.Size == info.Size() && t.Changed.Equal(info.ModTime())
}

// begins reports whether a file begins as the text does, as far as it goes.
func (t *Text) begins(b *body) bool {
	n := min(edge, t.Offset)
	head := b.before(n)
	return n > 0 && (int64(len(head)) < n || digest(head) == t.Begins)
}

// in reports whether a file has all of the text.
func (t *Text) in(b *body) bool { return t.begins(b) && digest(b.before(t.Offset)) == t.Before }

// unique reports whether nobody writes once more what a file has of the text: it is long, or its lines have times.
func (t *Text) unique(b *body) bool { return t.Offset >= short || b.edges(t.Offset).dated() }

// dated reports whether lines of a text have times.
func (e edges) dated() bool { return timed(e.tail) != nil || timed(e.head) != nil }

// timed returns the last complete line that has a time, nil if none has.
func timed(text []byte) []byte {
	for _, line := range slices.Backward(slices.Collect(bytes.Lines(text))) {
		if line[len(line)-1] != '\n' || bytes.IndexByte(line, ':') < 0 {
			continue
		}
		if _, ok := written(line, time.Now()); ok || !HasYear(line) {
			return line
		}
	}
	return nil
}

// cut returns the last mark that a file has which ends before the text does, 0 if it is no beginning of the text.
func (t *Text) cut(b *body) int64 {
	if len(t.Marks) == 0 || !t.begins(b) || b.size() >= t.Offset {
		return 0
	}
	for _, m := range slices.Backward(t.Marks) {
		if m.Offset > b.size() {
			continue
		}
		if digest(b.before(m.Offset)) == m.Before {
			return m.Offset
		}
		break
	}
	return 0
}

// resumed returns where the present file goes on behind a unique text, whatever its inode is: it may have been put back, edited, or have lost its end
// in a crash. It is 0 for a file that has nothing of the text.
func (t *Text) resumed(b *body) int64 {
	if t.in(b) {
		if t.unique(b) || idOf(b.info).inode == 0 {
			return t.Offset
		}
		return 0
	}
	if t.Line != "" {
		lines := bufio.NewScanner(io.NewSectionReader(b.f, b.hole, min(b.size(), 2*t.Offset+short)))
		lines.Buffer(nil, longest)
		at := int64(0)
		lines.Split(func(data []byte, _ bool) (int, []byte, error) {
			n := bytes.IndexByte(data, '\n') + 1
			if at += int64(n); n == 0 {
				return 0, nil, nil
			}
			return n, data[:n], nil
		})
		for lines.Scan() { // whoever reads the lines meets an error too
			if digest(lines.Bytes()) == t.Line {
				return at
			}
		}
	}
	for _, m := range slices.Backward(t.Marks) {
		if m.Offset >= short && t.begins(b) && digest(b.before(m.Offset)) == m.Before {
			if end := bytes.LastIndexByte(b.part(m.Offset-short, short), '\n'); end >= 0 {
				return m.Offset - short + int64(end) + 1
			}
		}
	}
	return 0
}
