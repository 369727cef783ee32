package segment

import "encoding/binary"

// SetJoined says in an unfinished, placed frame whether the next frame belongs to the same commit.
func SetJoined(frame []byte, joined bool) {
	if frame[flagsAt] &^= flagJoined; joined {
		frame[flagsAt] |= flagJoined
	}
}

// Joined reports whether the next frame belongs to the same commit. Such a frame counts only together with the next.
func (f *Frame) Joined() bool { return f.Flags&flagJoined != 0 }

// knownFlags returns the flags that this version understands in the frame.
func (f *Frame) knownFlags() uint8 {
	if f.Placed() && f.Kind <= KindControl {
		return flagPlaced | flagJoined
	}
	return flagPlaced
}

const attrCommit = 0x84

// MaxCommitAttributeBytes is the most bytes that AppendCommit appends.
const MaxCommitAttributeBytes = attrHeaderBytes + 2*binary.MaxVarintLen32

// AppendCommit appends the attribute of a record that has this index among the records of its commit. It has to be the
// record's first attribute.
func AppendCommit(dst []byte, index, records int) []byte {
	at := len(dst)
	dst = binary.AppendUvarint(binary.AppendUvarint(append(dst, attrCommit, 0), uint64(index)), uint64(records))
	dst[at+1] = byte(len(dst) - at - attrHeaderBytes)
	return dst
}

// DecodeCommit returns the numbers of AppendCommit from the attributes of a record. Both are 0 if the attributes do not
// begin with two such numbers.
func DecodeCommit(attrs []byte) (index, records int) {
	if len(attrs) < attrHeaderBytes || attrs[0] != attrCommit || int(attrs[1]) > len(attrs)-attrHeaderBytes {
		return 0, 0
	}
	d := fields{b: attrs[attrHeaderBytes:][:attrs[1]]}
	i, n := d.uvarint(maxRunSpan), d.uvarint(maxRunSpan)
	if d.bad || i >= n {
		return 0, 0
	}
	return int(i), int(n)
}
