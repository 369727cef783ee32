package sent

import (
	"encoding/json"
	"slices"
	"testing"
)

func TestTheStoresOfAStreamAreBoundedButIncludeEverySender(t *testing.T) {
	t.Parallel()
	table := NewTable(nil)
	const senders = 2 * mostHops / MostVia
	for n := range 2 * senders {
		b := &history{Into: 1}
		for i := range MostVia + 1 {
			b.Via = append(b.Via, ID(n%senders*1000+i))
		}
		table.apply(&item{Key: "k", Branch: b}, 1)
	}
	via := table.via[1]
	if len(via) > mostHops+senders || via[1] != 1 || !slices.Contains(via, (senders-1)*1000) {
		t.Errorf("the stream has %d stores, beginning with %v", len(via), via[:2])
	}
}

// No text may decode into more streams than were counted.
func FuzzCountStreams(f *testing.F) {
	for _, text := range []string{`{"streams":[{},null]}`, `{"Streams":[{}],"streams":[]}`, `{"streams":[0]}`, `[`} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var l Load
		_ = json.Unmarshal(text, &l) // it may fill l in spite of an error
		if n, err := CountStreams(text); err == nil && n < len(l.Streams) {
			t.Errorf("%q has %d streams, and %d were counted", text, len(l.Streams), n)
		}
	})
}
