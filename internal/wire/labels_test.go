package wire_test

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// Clients of other versions read these bytes.
func TestTheItemsOfATypeAndOfHeadersKeepTheirBytes(t *testing.T) {
	e := aof.Entry{Data: []byte("ab"), Type: "t", Headers: []aof.Header{{Name: "by", Value: "A"}, {Name: "a"}}}
	const want = "79 00000001 74" + "68 00000004 02 6279 41" + "68 00000002 01 61" + "64 00000002 6162"
	if got := hex.EncodeToString(wire.AppendItemEntry(nil, &e)); got != strings.ReplaceAll(want, " ", "") {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func FuzzTypeAndHeadersComeBack(f *testing.F) {
	f.Add("paid", "by", "Ada", []byte("x"))
	f.Add(`"<\u2028>`, "data", "", []byte("the header looks like the place of the data"))
	f.Add("", "n\u00e4me", "line\nbreak\r\n\x00\x1b[2J\u2028", []byte{0xff})
	f.Fuzz(func(t *testing.T, typ, name, value string, data []byte) {
		r := aof.Record{Seq: 1, EventTime: time.Unix(1, 2), Data: append([]byte{}, data...), Type: typ}
		r.Headers = []aof.Header{{Name: "z", Value: "first"}, {Name: name, Value: value}}
		e := r.Entry()
		if e.Check() != nil {
			return
		}
		line := wire.AppendRecord(nil, 0, &r, "")
		var fields wire.Record
		if err := json.Unmarshal(line, &fields); err != nil || fields.Type != typ || fields.Headers[name] != value {
			t.Errorf("%s is %+v, %v", line, fields, err)
		}
		if got, err := wire.ParseRecord(line); err != nil || !wire.Same(&r, &got) || bytes.Count(line, []byte{'\n'}) != 1 {
			t.Errorf("%s came back as %+v, %v", line, got, err)
		}
		if n := len(wire.AppendLabels(nil, typ, r.Headers)); n > wire.MostLabels(&r) {
			t.Errorf("%d bytes, and at most %d", n, wire.MostLabels(&r))
		}
		bare, whole := r, new(bytes.Buffer)
		bare.Data = nil
		err := wire.WriteWith(whole, wire.AppendRecord(nil, 0, &bare, ""), data)
		if err != nil || whole.String() != string(line) {
			t.Errorf("in pieces it is %s, %v", whole, err)
		}
		items := wire.AppendItemEntry(nil, &e)
		if len(items) > wire.ItemEntryBytes(&e) {
			t.Errorf("%d bytes of items, and at most %d", len(items), wire.ItemEntryBytes(&e))
		}
		for before := new(wire.Before); len(items) > 0; {
			end := wire.ItemHeadBytes + binary.BigEndian.Uint32(items[1:])
			content := items[wire.ItemHeadBytes:end]
			if taken, err := before.Take(items[0], content); err != nil {
				t.Fatal(err)
			} else if !taken {
				if got := before.Entry(content); !wire.Same(&r, &got) || before.Waits() {
					t.Errorf("the items came back as %+v", got)
				}
			}
			items = items[end:]
		}
	})
}

func TestBadTypesAndHeadersInJSONAreRefused(t *testing.T) {
	var many strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&many, `"%d":"",`, i)
	}
	for fields, want := range map[string]string{
		`"type":7`:                    "a number where a string",
		`"type":"a\nb"`:               "control character",
		`"headers":[]`:                "must be an object",
		`"headers":{"a":1}`:           "a number where a string",
		`"headers":{"a":null}`:        "null instead of a string",
		`"headers":{"":"b"}`:          "no name",
		`"headers":{"a":"1","a":"2"}`: `two headers have the name "a"`,

		`"headers":{` + many.String() + `"a":""}`:               "at most 256 headers",
		`"headers":{"a":"` + strings.Repeat("x", 64<<10) + `"}`: "at most 32768 bytes",
	} {
		_, err := wire.ParseRecord([]byte(`{"data":"",` + fields + `}`))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: %v, want %q", fields, err, want)
		}
	}
	if _, err := wire.ParseRecord([]byte(`{"type":"click"}`)); !errors.As(err, new(wire.ForeignError)) {
		t.Errorf("the JSON of another program: %v", err)
	}
}
