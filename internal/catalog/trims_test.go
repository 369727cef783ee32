package catalog

import (
	"encoding/binary"
	"testing"
)

func TestASnapshotKeepsThePlacesOfTrimsAndNeedsAFeatureForThem(t *testing.T) {
	c := twoStreams(t)
	if b := EncodeSnapshot(nil, c, Position{}, [16]byte{}); binary.LittleEndian.Uint32(b[requiredAt:]) != 0 {
		t.Error("a snapshot without state needs a feature")
	}
	before := c.LastSeq()
	apply(t, c, Trimmed{Ordinal: 1, First: 6, Place: 40}, Trimmed{Ordinal: 2, First: 2})
	b := EncodeSnapshot(nil, c, Position{}, [16]byte{})
	if binary.LittleEndian.Uint32(b[requiredAt:]) != featureState {
		t.Error("an earlier version would accept the snapshot")
	}
	c, _, _, err := DecodeSnapshot(b)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct{ place, seq, lost uint64 }{{39, before, 1}, {40, before, 0}, {39, before + 1, 0}} {
		var lost uint64
		for s := range c.TrimmedAfter(row.place, row.seq) {
			lost += uint64(s.Ordinal)
		}
		if lost != row.lost {
			t.Errorf("%+v: got %d", row, lost)
		}
	}
}
