package read_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/aof2/aof"
)

// Stores for tests lend their records, so only a plain store takes the shortcut of Reader.All.
func TestALoopYieldsWhatNextReturnsInAPlainStore(t *testing.T) {
	s, err := aof.Open(t.Context(), t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	entries := []aof.Entry{{Data: []byte("a")}, {Type: "t", EventTime: time.Unix(5, 0)}, {Data: []byte("c")}}
	st, err := s.BeginStream(t.Context(), "s", nil, &aof.Batch{Records: entries})
	if err != nil {
		t.Fatal(err)
	}
	var readers [2]*aof.Reader
	for i := range readers {
		if readers[i], err = st.Reader(aof.ReaderOptions{To: 3}); err != nil {
			t.Fatal(err)
		}
		defer readers[i].Close()
	}
	for got, err := range readers[0].All(t.Context()) {
		if want, other := readers[1].Next(t.Context()); err != nil || other != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("the loop yields %+v, %v, and Next returns %+v, %v", got, err, want, other)
		}
	}
	if c := readers[0].Cursor(); c.Seq != 3 || c != readers[1].Cursor() {
		t.Errorf("the loop ends at %v", c)
	}
}
