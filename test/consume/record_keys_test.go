package consume_test

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

// keyedEntries has each kind of key with each kind of value. A plain entry follows each, so that leftovers show.
func keyedEntries() (all []aof.Entry) {
	for _, key := range [][]byte{nil, {}, []byte("ann\n"), {0xff}, bytes.Repeat([]byte{0}, 255), kit.Noise(1, 600)} {
		for _, e := range []aof.Entry{{Null: true}, {}, {Data: []byte("x"), Type: "t", Headers: []aof.Header{{Name: "h"}}}} {
			e.Key = key
			all = append(all, e, aof.Entry{})
		}
	}
	return all
}

func describe(e aof.Entry) string {
	return fmt.Sprintf("key %t %q, null %t, %q %q %q", e.Key != nil, e.Key, e.Null, e.Data, e.Type, e.Headers)
}

func TestKeysAndNullValuesSurviveEveryWayInAndOut(t *testing.T) {
	both(t, withBucket, func(t *testing.T, s *site) {
		want := keyedEntries()
		s.commit(&aof.Commit{Append: []aof.Part{{Stream: "in", Records: want}}})
		appendBatch := kit.Create(t, s.store, "batch").AppendBatch
		if client, remote := s.Log.(*aofclient.Client); remote {
			appendBatch = client.Stream("batch").AppendBatch
		}
		kit.Expect(t, "append", second(appendBatch(t.Context(), &aof.Batch{Records: want})), nil)
		kit.Expect(t, "consume", s.run("c", on("in"), func(_ context.Context, d *aof.Delivery) error {
			d.Append("out", d.Entry())
			clear(d.Key) // Append has copied it
			return nil
		})(), nil)
		kit.Expect(t, "upload", s.store.Upload(t.Context()), nil)
		s.restore()
		for _, stream := range []string{"in", "batch", "out"} {
			n := 0
			for rec, err := range s.ReadStream(t.Context(), stream, aof.ReaderOptions{ToNewest: true}) {
				kit.Expect(t, "read", err, nil)
				equal(t, fmt.Sprint(stream, " ", rec.Seq), describe(rec.Entry()), describe(want[n]))
				n++
			}
			equal(t, "records of "+stream, n, len(want))
		}
	})
}

func TestTheKeyAndTheNullMarkArePartOfARecord(t *testing.T) {
	both(t, func() *aof.Options { return nil }, func(t *testing.T, s *site) {
		with := func(key string, e aof.Entry) error {
			c := &aof.Commit{IdempotencyKey: key, Append: []aof.Part{{Stream: "s", Records: []aof.Entry{e}}}}
			return second(s.Commit(t.Context(), c))
		}
		kit.Expect(t, "plain", with("k", aof.Entry{}), nil)
		kit.Expect(t, "an empty key", with("k", aof.Entry{Key: []byte{}}), aof.ErrKeyReused)
		kit.Expect(t, "null", with("k", aof.Entry{Null: true}), aof.ErrKeyReused)
		kit.Expect(t, "null with data", with("", aof.Entry{Null: true, Data: []byte("x")}), aof.ErrInvalid)
		kit.Expect(t, "too long", with("", aof.Entry{Key: make([]byte, aof.MaxKey+1)}), aof.ErrTooLarge)
		largest := aof.Entry{Key: make([]byte, aof.MaxKey), Null: true, Type: fmt.Sprintf("%255d", 0)}
		for i := range aof.MaxHeaders {
			name := fmt.Sprintf("%*d", aof.MaxHeaderBytes/aof.MaxHeaders, i)
			largest.Headers = append(largest.Headers, aof.Header{Name: name})
		}
		kit.Expect(t, "all limits at once", with("", largest), nil)
		equal(t, "the largest", describe(s.records("s")[1].Entry()), describe(largest))
	})
}

func TestAKeyCountsTowardsMaxRecord(t *testing.T) {
	t.Parallel()
	st := kit.Create(t, aoftest.Memory(t, &aof.Options{MaxRecord: 306}), "s")
	for size, want := range map[int]error{300: nil, 301: aof.ErrTooLarge} {
		e := aof.Entry{Key: make([]byte, size), Null: true}
		equal(t, "size", e.Size(), size+6)
		kit.Expect(t, "append", second(st.AppendBatch(t.Context(), &aof.Batch{Records: []aof.Entry{e}})), want)
	}
}
