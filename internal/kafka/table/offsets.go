package table

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// Limits of groups. Offsets never expire.
const (
	MaxGroups      = 10_000
	MaxOffsetBytes = 64 << 20 // of all offsets together; each counts 64 bytes and its metadata

	recordBytes = 8 << 10 // a snapshot divides the offsets of a group into records of about this size
)

// NoOffset as an Offset.Offset removes the offset. So does any other negative number.
const NoOffset = -1

// Offset is the position of a group in one partition.
type Offset struct {
	Stream   uint32
	Offset   int64 // of the next record, which is the seq of the last one that was handled
	MovedMs  int64 // when it last changed
	Metadata string
}

func (o *Offset) bytes() int {
	if o.Offset < 0 {
		return 0
	}
	return 64 + len(o.Metadata)
}

// Groups returns the names of the groups that have offsets, sorted.
func (t *Table) Groups() []string { return slices.Sorted(maps.Keys(t.groups)) }

// HasGroup reports whether a group has offsets.
func (t *Table) HasGroup(group string) bool { return t.groups[group] != nil }

// Offset returns the offset of a group in a stream. It is NoOffset if there is none.
func (t *Table) Offset(group string, stream uint32) Offset {
	if o, ok := t.groups[group][stream]; ok {
		return o
	}
	return Offset{Stream: stream, Offset: NoOffset}
}

// Offsets returns all offsets of a group, sorted by stream.
func (t *Table) Offsets(group string) []Offset {
	byStream := func(a, b Offset) int { return cmp.Compare(a.Stream, b.Stream) }
	return slices.SortedFunc(maps.Values(t.groups[group]), byStream)
}

// Commit returns the record that stores offsets of a group, or nil if they are stored already: many clients commit
// every few seconds, also while nothing arrives.
func (t *Table) Commit(group string, offsets []Offset) ([]byte, error) {
	var changed []Offset
	more, seen := 0, make(map[uint32]bool, len(offsets))
	for _, o := range slices.Backward(offsets) { // the last offset of a stream counts
		if seen[o.Stream] {
			continue
		}
		seen[o.Stream] = true
		old := t.Offset(group, o.Stream)
		if o.Offset = max(o.Offset, NoOffset); o.Offset == old.Offset {
			o.MovedMs = old.MovedMs
		}
		if o != old && max(o.Offset, old.Offset) != NoOffset {
			changed, more = append(changed, o), more+o.bytes()-old.bytes()
		}
	}
	const remedy = "Delete unused groups with `aof consumer rm`"
	switch {
	case changed == nil:
		return nil, nil
	case t.groups[group] == nil && len(t.groups) >= MaxGroups:
		return nil, fmt.Errorf("%w: %d groups have offsets. %s", ErrLimit, MaxGroups, remedy)
	case more > 0 && t.offsetBytes+more > MaxOffsetBytes:
		return nil, fmt.Errorf("%w: the offsets of all groups take %d MiB. %s", ErrLimit, MaxOffsetBytes>>20, remedy)
	}
	return OffsetsRecord(group, changed...), nil
}

func (t *Table) setOffset(group string, o Offset) {
	old := t.Offset(group, o.Stream)
	t.offsetBytes += o.bytes() - old.bytes()
	switch offsets := t.groups[group]; {
	case o.Offset < 0:
		if delete(offsets, o.Stream); len(offsets) == 0 {
			delete(t.groups, group)
		}
	case offsets == nil:
		t.groups[group] = map[uint32]Offset{o.Stream: o}
	default:
		offsets[o.Stream] = o
	}
}

// offsetsRecords is OffsetsRecord for any number of offsets.
func offsetsRecords(group string, offsets []Offset) (records [][]byte) {
	for len(offsets) > 0 {
		n := 0
		for size := 0; n < len(offsets) && size < recordBytes; n++ {
			size += offsets[n].bytes()
		}
		records, offsets = append(records, OffsetsRecord(group, offsets[:n]...)), offsets[n:]
	}
	return records
}
