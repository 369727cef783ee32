package wire_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// What is written by hand is what encoding/json makes of the same record.
func FuzzAppendRecord(f *testing.F) {
	f.Add([]byte("plain"), uint64(1), int64(0), "")
	f.Add([]byte("quotes \" \\ \n\r\t\b\f\x00\x1f\x7f <&> \u2028\u2029 \u202a \u20ac"), uint64(1<<63), int64(1), "cursor")
	f.Add([]byte("\xff\xfe\xe2\x80"), uint64(7), int64(-1), "")
	f.Add([]byte{}, uint64(7), int64(5), "")
	for _, special := range []string{"\"", "\\", "\x00", "\x1f", "\u2028"} { // at each offset in eight plain bytes
		for at := range 8 {
			f.Add([]byte("12345678"[:at]+special+"plain and long enough"), uint64(1), int64(0), "")
		}
	}
	f.Fuzz(func(t *testing.T, data []byte, seq uint64, event int64, cursor string) {
		r := aof.Record{Seq: aof.Seq(seq), Time: time.UnixMilli(event % 1e12), Data: data}
		want := wire.Record{Seq: r.Seq, Time: r.Time.UTC().Format(time.RFC3339Nano)}
		if event > 0 {
			r.EventTime = time.Unix(0, event)
			want.EventTime = r.EventTime.UTC().Format(time.RFC3339Nano)
		}
		if text := string(data); utf8.Valid(data) {
			want.Data = &text
		} else {
			want.Base64 = data
		}
		for _, c := range cursor {
			if c < '0' || c > 'z' || c == '\\' {
				cursor = "" // cursors are words
				break
			}
		}
		want.Cursor = cursor
		var b bytes.Buffer
		enc := json.NewEncoder(&b)
		enc.SetEscapeHTML(false)
		if err := enc.Encode(want); err != nil {
			t.Fatal(err)
		}
		if got := wire.AppendRecord(nil, 0, &r, cursor); !bytes.Equal(got, b.Bytes()) {
			t.Errorf("got  %s\nwant %s", got, b.Bytes())
		}
		written, err := json.Marshal(want.Base64)
		if want.Data != nil {
			b.Reset()
			err = enc.Encode(want.Data)
			written = bytes.TrimSuffix(b.Bytes(), []byte("\n"))
		}
		if most := wire.MostData(data); err != nil || most < len(written) || want.Data != nil && most > max(len(written), 2+(len(data)+2)/3*4) {
			t.Errorf("%v: %d bytes were written, and at most %d were expected", err, len(written), most)
		}
	})
}

// What is written is read back: the data, and the time that the appender gave or else that of the store.
func FuzzParseRecord(f *testing.F) {
	f.Add([]byte("plain"), int64(0), int64(0))
	f.Add([]byte("quotes \" \\ \n\x00 \u2028 \u20ac \U0001f642"), int64(1), int64(7))
	f.Add([]byte("\xff\xfe"), int64(-1), int64(0))
	f.Add([]byte{}, int64(253402300800), int64(999999999)) // the year 10000
	f.Add([]byte{}, int64(-62198755200), int64(0))         // the year -1
	f.Add([]byte{}, int64(1<<40), int64(1))
	f.Fuzz(func(t *testing.T, data []byte, seconds, nanoseconds int64) {
		r := aof.Record{Seq: 7, Time: time.UnixMilli(1_800_000_000_123), Data: data}
		want := r.Time
		if seconds != 0 {
			r.EventTime = time.Unix(seconds%(1<<40), nanoseconds)
			want = r.EventTime
		}
		if r.EventTime.IsZero() {
			want = r.Time
		}
		line := wire.AppendRecord(nil, 3, &r, "cursor")
		got, err := wire.ParseRecord(line)
		if err != nil || !bytes.Equal(got.Data, data) || got.Data == nil || !got.EventTime.Equal(want) {
			t.Errorf("%s: %q at %v, want %v; %v", line, got.Data, got.EventTime, want, err)
		}
	})
}

func TestALineThatWouldLoseSomethingIsRefused(t *testing.T) {
	for line, why := range map[string]string{
		``:                                   "not a JSON object",
		`[]`:                                 "not a JSON object",
		`{}`:                                 "either data or data_base64",
		`{"seq":1}`:                          "either data or data_base64",
		`{"data":null}`:                      "either data or data_base64",
		`{"data":"a","data_base64":"YQ=="}`:  "either data or data_base64",
		`{"data":"a","data":"b"}`:            `"data" twice`,
		`{"data":"a","level":"info"}`:        `a field "level"`,
		`{"data":"a","bytes":70000}`:         `a field "bytes"`, // whose data was cut
		`{"data":7}`:                         "has a number where a string is expected",
		`{"data":{}}`:                        "has an object where a string is expected",
		`{"data":["a"]}`:                     "has an array where a string is expected",
		`{"data":"a","event_time":""}`:       `"" is not a time`,
		`{"data":"a`:                         "is truncated",
		`{"data":"a"`:                        "is truncated",
		`{"data":"a"}{"data":"b"}`:           "unexpected data after",
		`{"data":"\ud800"}`:                  "an unpaired surrogate",
		"{\"data\":\"\xff\"}":                "not UTF-8",
		`{"data_base64":"?"}`:                "base64",
		`{"data":"a","event_time":"10:00"}`:  `"10:00" is not a time`,
		`{"data":"a","time":"2026-13-01"}`:   `"2026-13-01" is not a time`,
		`{"data":"a","time":"1-13-01T00Z"}`:  "is not a time",
		`{"data":"a","event_time":"999999"}`: "is not a time",
	} {
		if e, err := wire.ParseRecord([]byte(line)); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %+v, %v; want %q", line, e, err, why)
		}
	}
	for _, line := range []string{` {"data":""} `, `{"event_time":null,"data":"","time":null}`} {
		if e, err := wire.ParseRecord([]byte(line)); err != nil || e.Data == nil || !e.EventTime.IsZero() {
			t.Errorf("no time and no data, %s: %+v, %v", line, e, err)
		}
	}
}
