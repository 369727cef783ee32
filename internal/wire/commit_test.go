package wire

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof"
)

func parsed(text string) (*aof.Commit, error) {
	return ParseCommit([]byte(text), 10, func(int64) error { return nil })
}

func TestACommitArrivesAsItWasSent(t *testing.T) {
	want := &aof.Commit{
		If: []aof.Condition{
			{Stream: "a", Next: 1 << 60},
			{Stream: "<\n>", Absent: true},
			{Stream: "c", After: aof.Cursor{Stream: 1, Epoch: 2, Seq: 3, Digest: 4}},
		},
		Append: []aof.Part{
			{Stream: "a", MustExist: true, Records: []aof.Entry{
				{Data: []byte{}, EventTime: time.Date(12026, 1, 2, 3, 4, 5, 6, time.UTC)},
				{Data: []byte("\xff\x00"), Type: "paid", Headers: []aof.Header{{Name: "z", Value: `"`}, {Name: "a"}}},
			}},
			{Stream: "b", Records: []aof.Entry{{Data: []byte("x")}}, Options: &aof.StreamOptions{
				Metadata: []byte{1}, Retention: &aof.Retention{MaxAge: 90 * time.Minute, MaxRecords: 7},
			}},
		},
	}
	text, err := json.MarshalIndent(OfCommit(want), "", "\t")
	if err != nil {
		t.Fatal(err)
	}
	for _, saved := range []string{string(text), "\ufeff" + strings.ReplaceAll(string(text), "\n", "\r\n") + "\r\n"} {
		if got, err := parsed(saved); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s\nis %+v, %v", saved, got, err)
		}
	}
}

func TestAMistakeInACommitIsNamed(t *testing.T) {
	const part = `{"stream":"a","records":[{"data":"x"}]}`
	when := func(condition string) string { return `{"if":[` + condition + `],"append":[` + part + `]}` }
	for _, row := range [][2]string{
		{" \r\n", "it is empty"},
		{"\xff\xfe{\x00", "UTF-16"},
		{"{\x00}\x00", "UTF-16"},
		{`{"append":[{"stream":"caf` + "\xe9" + `"}]}`, "not UTF-8"},
		{`{}`, "at least one part"},
		{`{"append":[]}`, "at least one part"},
		{`[` + part + `]`, "must be an object"},
		{`{"append":` + part + `}`, `"append" must be an array`},
		{`{"if":null,"append":[` + part + `]}`, `"if" must be an array`},
		{"{\r\n\"If\":[]}", `line 2: unknown key "If": the valid keys are "if", "append"`},
		{`{"if":[],"if":[]}`, `"if" twice`},
		{"{\"append\":[\n" + part + ",\n]}", "line 3: invalid JSON"},
		{`{"append":[` + part, "unexpected end"},
		{when("") + "\n" + when(""), "line 2: unexpected data after"},
		{when(`{"stream":"a","nxet":1}`), `condition 1: unknown key "nxet"`},
		{when(`{"stream":"a"}`), "exactly one of"},
		{when(`{"stream":"a","next":1,"absent":true}`), "exactly one of"},
		{when(`{"next":1}`), `needs a "stream"`},
		{when(`{"stream":"a","next":0}`), `"next" must be an integer`},
		{when(`{"stream":"a","next":"7"}`), "without quotes"},
		{when(`{"stream":"a","next":null}`), `"next" must be an integer`},
		{when(`{"stream":"a","absent":false}`), "only be true"},
		{when(`{"stream":"a","after":""}`), "complete single-stream cursor"},
		{when(`{"stream":"","next":1}`), "name of the stream is empty"},
		{`{"append":[` + part + `,{"stream":"a"}]}`, "part 2: it needs at least one record"},
		{`{"append":[{"stream":"a","records":[{"data":{}}]}]}`, "part 1: record 1: it has an object where a string"},
		{`{"append":[{"stream":"a","retention":{"maxage":"1d"}}]}`, `some of "max_age"`},
		{`{"append":[` + strings.Repeat(part+",", 10) + part + `]}`, "at most 10 records"},
		{when(strings.Repeat(`{"stream":"a","next":1},`, MostParts+1)), "at most 4096 conditions"},
	} {
		if c, err := parsed(row[0]); !errors.As(err, new(*CommitError)) || !strings.Contains(err.Error(), row[1]) {
			t.Errorf("%.100q gives %v, %v, and not %q", row[0], c, err, row[1])
		}
	}
}
