package aofhttp

import (
	"encoding/binary"

	"github.com/aof2/aof/internal/wire"
)

// cutItems makes records of items: of data, with an event time, a type and headers before those that have them.
func cutItems(rs *records) error {
	var before wire.Before
	for body, at := rs.body.data, 0; at < len(body); {
		if len(body)-at < wire.ItemHeadBytes {
			return problem("invalid", "the body ends in the middle of an item, at byte %d; nothing was appended", at)
		}
		kind, length := body[at], int64(binary.BigEndian.Uint32(body[at+1:]))
		if length > int64(len(body)-at-wire.ItemHeadBytes) {
			return problem("invalid", "the item at byte %d declares %d bytes, but only %d remain; nothing was appended", at,
				length, len(body)-at-wire.ItemHeadBytes)
		}
		content := body[at+wire.ItemHeadBytes:][:length]
		taken, err := before.Take(kind, content)
		switch {
		case err != nil:
			return badRecord(err, "the item at byte %d", at)
		case taken:
		case kind == wire.ItemData:
			err = rs.add(before.Entry(content))
		default:
			return problem("invalid", "there is an item %q at byte %d, where the data of a record should be; nothing was appended", kind, at)
		}
		if err != nil {
			return err
		}
		at += wire.ItemHeadBytes + int(length)
	}
	if before.Waits() {
		return problem("invalid", "the body ends before the data of its last record; nothing was appended")
	}
	return nil
}
