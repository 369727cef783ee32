package wire_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

func randomPosition(r *rand.Rand) aof.Position {
	return aof.Position{
		Store: r.Uint64(), Place: r.Uint64(), ID: r.Uint32(),
		Record: aof.Cursor{Stream: r.Uint64(), Epoch: r.Uint64(), Seq: aof.Seq(r.Uint64()), Digest: r.Uint64()},
	}
}

func randomFetched(r *rand.Rand) aof.Fetched {
	if r.IntN(10) == 0 {
		return aof.Fetched{Standby: true}
	}
	text := func() string { return "t" + strings.ToValidUTF8(awkwardText(r), "") }
	label := func() string { return strings.NewReplacer("\n", "", "\x00", "").Replace(text()) }
	f := aof.Fetched{From: randomPosition(r), To: randomPosition(r), More: r.IntN(2) == 0, Gaps: r.Uint64()}
	for range r.IntN(4) {
		at := randomPosition(r)
		rec := aof.Record{Seq: at.Record.Seq, Time: time.UnixMilli(r.Int64N(1 << 42)), Data: []byte(awkwardText(r))}
		if r.IntN(2) == 0 {
			rec.Type, rec.EventTime = label(), time.Unix(r.Int64N(1<<40)-1<<39, r.Int64N(1e9))
			rec.Headers = []aof.Header{{Name: "z", Value: text()}, {Name: "a"}}
		}
		f.Records = append(f.Records, aof.StreamRecord{Record: rec, Stream: text()}.WithPosition(at))
	}
	return f
}

// describeFetched returns all that a consumer can observe of a batch.
func describeFetched(f *aof.Fetched) string {
	var b strings.Builder
	fmt.Fprintln(&b, f.Standby, f.From, f.To, f.More, f.Gaps)
	for i := range f.Records {
		r := &f.Records[i]
		fmt.Fprintf(&b, "%q %q %q %q ", r.Stream, r.Data, r.Type, r.Headers)
		fmt.Fprintln(&b, r.Seq, r.Place, r.Time.UTC(), r.EventTime.UTC(), r.Position(), r.Cursor())
	}
	return b.String()
}

func parseFetched(b []byte) (aof.Fetched, error) {
	return wire.ParseFetched(json.NewDecoder(bytes.NewReader(b)))
}

func checkFetched(t *testing.T, want *aof.Fetched) {
	t.Helper()
	text := wire.AppendFetched(nil, want)
	if got, err := parseFetched(text); err != nil || describeFetched(&got) != describeFetched(want) {
		t.Fatalf("%s gives %v and\n%sinstead of\n%s", text, err, describeFetched(&got), describeFetched(want))
	}
	if _, err := parseFetched(text[:len(text)-2]); err == nil {
		t.Fatalf("%s is accepted without its end", text)
	}
}

func TestAFetchedBatchArrivesAsItWasSent(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(60, 3))
	for range 200 {
		checkFetched(t, new(randomFetched(r)))
	}
}

func FuzzAppendFetched(f *testing.F) {
	f.Add(uint64(1), []byte("\xff\n\""))
	f.Fuzz(func(t *testing.T, seed uint64, data []byte) {
		batch := randomFetched(rand.New(rand.NewPCG(seed, 0)))
		for i := range batch.Records {
			batch.Records[i].Data = data
		}
		checkFetched(t, &batch)
	})
}

// FuzzParseFetched checks that no response makes the parser panic, and that the positions which it accepts are intact.
func FuzzParseFetched(f *testing.F) {
	r := rand.New(rand.NewPCG(60, 4))
	for range 4 {
		f.Add(wire.AppendFetched(nil, new(randomFetched(r))))
	}
	for _, seed := range []string{"", "null", "{}", `{"records":[null]}`, `{"records":[{"cursor":1,"other":[]}]}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		got, err := parseFetched(text)
		if err != nil {
			return
		}
		var plain struct{ From, To string }
		err = json.NewDecoder(bytes.NewReader(text)).Decode(&plain)
		if err != nil || plain.From != got.From.String() || plain.To != got.To.String() {
			t.Fatalf("%s gives the positions %s and %s, %v", text, got.From, got.To, err)
		}
	})
}
