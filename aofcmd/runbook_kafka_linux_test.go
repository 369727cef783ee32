package aofcmd

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"time"
)

func aFetchOfDamagedRecords(o *onCall) {
	const kafkaStorageError = 56
	o.damaged()
	o.stop()
	o.begin("--guests", "--kafka-listen", "127.0.0.1:0")
	if code := fetchSecondOrder(o); code != kafkaStorageError {
		o.t.Fatalf("the fetch of a damaged record has the error code %d", code)
	}
	o.until(func() error {
		if !slices.Contains(o.findings(), "kafka") {
			return errors.New("the health check kafka reports nothing")
		}
		return nil
	})
	o.wantText(o.types("aof top", "--json"), "A Kafka Fetch request has failed")
	part := o.part
	o.follows("Verify reports damage")
	o.types("aof repair BACKUP")
	if code := fetchSecondOrder(o); code != 0 {
		o.t.Fatalf("the fetch of a repaired record has the error code %d", code)
	}
	o.stop()
	o.part = part
	o.quoted(o.service.stderr.String(), "a Kafka request failed")
}

// fetchSecondOrder sends version 4 of Fetch for offset 1 of the topic orders, and returns the partition's error code.
func fetchSecondOrder(o *onCall) int16 {
	o.t.Helper()
	c, err := new(net.Dialer).DialContext(o.t.Context(), "tcp", o.service.Kafka)
	o.must(err)
	defer c.Close()
	o.must(c.SetDeadline(time.Now().Add(time.Minute)))
	var request []byte
	for _, field := range []any{
		int16(1), int16(4), int32(1), int16(0), // key, version, number, client id
		int32(-1), int32(0), int32(0), int32(1 << 20), int8(0), // replica, wait, least and most bytes, isolation
		int32(1), int16(6), []byte("orders"), int32(1), int32(0), int64(1), int32(1 << 20), // topic, partition
	} {
		request, err = binary.Append(request, binary.BigEndian, field)
		o.must(err)
	}
	_, err = c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(request))), request...))
	o.must(err)
	response := make([]byte, 34) // it ends with the error code
	_, err = io.ReadFull(c, response)
	o.must(err)
	return int16(binary.BigEndian.Uint16(response[32:]))
}
