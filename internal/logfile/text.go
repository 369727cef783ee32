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

// Past says which parts of the files of a log were read. It is stored as JSON, so the names in the tags must stay.
type Past struct {
	Texts []Text `json:"texts"` // The last one was read last.
	// Older stands for the files that have no Text. Such a file counts as read if it was last changed at or before
	// Older, unless it comes after the last older file that was read to its end.
	Older        time.Time     `json:"older,omitzero"`
	Destinations []Destination `json:"places,omitempty"`
}

// textOf returns the text that a file had last, or nil. Without inodes, the size and the time of the file identify it.
func (p *Past) textOf(info fs.FileInfo) *Text {
	of := idOf(info)
	for i := range p.Texts {
		if t := &p.Texts[i]; of == (id{t.Device, t.Inode}) && (of.inode != 0 || t.readAll(info)) {
			return t
		}
	}
	return nil
}

// Text is the fingerprint of the part of a text that was read. It finds the text again in a renamed, copied or
// compressed file.
type Text struct {
	Offset    int64      `json:"offset"`         // in the uncompressed text, not counting leading NUL bytes
	Begins    string     `json:"begins"`         // digest of its first bytes
	Before    string     `json:"before"`         // digest of the bytes before Offset
	Line      string     `json:"line,omitempty"` // digest of the last line among these that has a time
	Waypoints []Waypoint `json:"marks,omitempty"`

	Device  uint64    `json:"device"` // the file that had it last
	Inode   uint64    `json:"inode"`
	Changed time.Time `json:"changed"`
	Size    int64     `json:"size,omitempty"` // of the file, if all of it was read
	Live    bool      `json:"live,omitempty"` // The text was in the live file, and may grow.
}

// Waypoint is the fingerprint of an earlier offset of a text. Waypoints show how much of the text a shorter file has:
// one that lost its end in a crash, or a copy that was made before the last lines were written.
type Waypoint struct {
	Offset int64  `json:"offset"`
	Before string `json:"before"`
}

const (
	edgeBytes          = 1 << 10  // So many bytes are compared at the beginning of a text, and before an offset.
	mostTexts          = 64       // in a Past
	firstWaypoint      = 256      // The offset of the first waypoint. Each further one is twice as far.
	shortText          = 64 << 10 // A program may write a shorter text again byte for byte when it starts anew.
	textsWithWaypoints = 4        // Only the newest texts keep waypoints, because files lose only recent writes.
)

func digest(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:16])
}

// edges are the first bytes of a text, and the last bytes before an offset.
type edges struct {
	offset     int64
	head, tail []byte
}

// with returns the edges after further bytes.
func (e edges) with(b []byte) edges {
	e.offset += int64(len(b))
	if n := edgeBytes - len(e.head); n > 0 {
		e.head = append(bytes.Clone(e.head), b[:min(n, len(b))]...)
	}
	if len(b) >= edgeBytes {
		e.tail = bytes.Clone(b[len(b)-edgeBytes:])
	} else if len(b) > 0 {
		e.tail = append(bytes.Clone(e.tail[max(0, len(e.tail)+len(b)-edgeBytes):]), b...)
	}
	return e
}

// edges returns the edges of the text at an offset.
func (b *body) edges(offset int64) edges {
	return edges{offset, b.before(min(edgeBytes, offset)), b.before(offset)}
}

// text makes the fingerprint for the offset of the edges. all says that the file was read to its end.
func (e edges) text(info fs.FileInfo, waypoints []Waypoint, all bool) Text {
	t := Text{Offset: e.offset, Begins: digest(e.head), Before: digest(e.tail), Changed: info.ModTime()}
	of := idOf(info)
	t.Device, t.Inode = of.device, of.inode
	if line := timed(e.tail); line != nil {
		t.Line = digest(line)
	}
	t.Waypoints = slices.Clone(waypoints)
	if e.offset > 0 && (len(waypoints) == 0 || waypoints[len(waypoints)-1].Offset < e.offset) {
		t.Waypoints = append(t.Waypoints, Waypoint{t.Offset, t.Before})
	}
	for i := len(t.Waypoints) - 2; i > 0; i-- { // the nearer to the beginning or the end, the more there are
		if before, next := t.Waypoints[i-1].Offset, t.Waypoints[i+1].Offset; next-before <= min(before, e.offset-next) {
			t.Waypoints = slices.Delete(t.Waypoints, i, i+1)
		}
	}
	if all {
		t.Size = info.Size()
	}
	return t
}

// id tells a file from all others that are there at the same time. It is zero where the system does not say it.
type id struct{ device, inode uint64 }

// lastIn reports whether a file is the one that had the text last.
func (t *Text) lastIn(info fs.FileInfo) bool {
	return t.Inode != 0 && idOf(info) == id{t.Device, t.Inode}
}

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
	n := min(edgeBytes, t.Offset)
	head := b.before(n)
	return n > 0 && (int64(len(head)) < n || digest(head) == t.Begins)
}

// in reports whether a file has all of the text.
func (t *Text) in(b *body) bool { return t.begins(b) && digest(b.before(t.Offset)) == t.Before }

// unique reports whether a program is unlikely to write the same text twice: it is long, or its lines have times.
func (t *Text) unique(b *body) bool { return t.Offset >= shortText || b.edges(t.Offset).dated() }

// dated reports whether lines of a text have times.
func (e edges) dated() bool { return timed(e.tail) != nil || timed(e.head) != nil }

// timed returns the last complete line that has a time, nil if none has.
func timed(text []byte) []byte {
	for _, line := range slices.Backward(slices.Collect(bytes.Lines(text))) {
		if line[len(line)-1] != '\n' || bytes.IndexByte(line, ':') < 0 {
			continue
		}
		var ts Times // A timestamp tells lines apart even if its year or its zone is not known.
		if !ts.Of(line, time.Now()).IsZero() || ts.Unusable != nil && ts.Unusable != errInvalid {
			return line
		}
	}
	return nil
}

// lastWaypointIn returns the offset of the last waypoint in a file that has only a beginning of the text. It returns 0
// for any other file.
func (t *Text) lastWaypointIn(b *body) int64 {
	if len(t.Waypoints) == 0 || !t.begins(b) || b.size() >= t.Offset {
		return 0
	}
	for _, m := range slices.Backward(t.Waypoints) {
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

// resumed returns the offset at which the live file goes on after a unique text, whatever its inode. The file may have
// been put back or edited, or have lost its end in a crash. The offset is 0 if the file has nothing of the text.
func (t *Text) resumed(b *body) int64 {
	if t.in(b) {
		if t.unique(b) || idOf(b.info).inode == 0 {
			return t.Offset
		}
		return 0
	}
	if t.Line != "" {
		lines := bufio.NewScanner(io.NewSectionReader(b.f, b.hole, min(b.size(), 2*t.Offset+shortText)))
		lines.Buffer(nil, longestLine)
		at := int64(0)
		lines.Split(func(data []byte, _ bool) (int, []byte, error) {
			n := bytes.IndexByte(data, '\n') + 1
			if at += int64(n); n == 0 {
				return 0, nil, nil
			}
			return n, data[:n], nil
		})
		for lines.Scan() { // An error comes again when the lines are read.
			if digest(lines.Bytes()) == t.Line {
				return at
			}
		}
	}
	for _, m := range slices.Backward(t.Waypoints) {
		if m.Offset >= shortText && t.begins(b) && digest(b.before(m.Offset)) == m.Before {
			if end := bytes.LastIndexByte(b.part(m.Offset-shortText, shortText), '\n'); end >= 0 {
				return m.Offset - shortText + int64(end) + 1
			}
		}
	}
	return 0
}
