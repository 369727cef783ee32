package kit

import (
	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
)

// Harms are what may become of an object while no store is open.
var Harms = map[string]func([]byte) []byte{
	"deleted":   func([]byte) []byte { return nil },
	"cut short": func(b []byte) []byte { return b[:len(b)/2] },
}

// Flipped is an object with one changed bit.
func Flipped(b []byte) []byte {
	b = append([]byte(nil), b...)
	b[len(b)/2] ^= 1
	return b
}

// Garbled is the object of a pack with two changed bytes, which a store cannot undo.
func Garbled(b []byte) []byte {
	b = Flipped(b)
	b[len(b)/2+1] ^= 1
	return b
}

// Scribble changes a byte of every 300 of a file's data.
func Scribble(d *aoftest.Disk, f aof.FileInfo) {
	b := d.Read(f.Path)
	for off := int64(5000); off < f.DataBytes; off += 300 {
		d.Write(f.Path, []byte{b[off] ^ 0xff}, off)
	}
}

// HarmPack changes two bytes in the middle of a pack. A store could undo the change of one byte without another copy.
func HarmPack(d *aoftest.Disk, path string) {
	middle := 4 * int64(len(d.Read(path)))
	d.FlipBit(path, middle)
	d.FlipBit(path, middle+8)
}
