package aof

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/object/objecttest"
)

// A mark holds the channel of each target until it reaches that target.
func TestUploadsThatNoCallerAsksForLeaveNoChannelsBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &Options{FS: memfs.New(1), HotFileSize: MinHotFileSize, Cold: objecttest.NewMemory()}
		s, err := Open(t.Context(), "memory", o)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		st, err := s.OpenStream(t.Context(), "s", nil)
		for i := 0; i < 3 && err == nil; i++ {
			_, err = st.Append(t.Context(), []byte("record"))
			<-time.After(2 * promptEvery)
		}
		u := s.instance().uploads
		if begun, asked := u.begun.Load(), u.asked.At(); err != nil || begun < 3 || asked != begun {
			t.Errorf("%d uploads have begun, and the waits for the first %d have ended: %v", begun, asked, err)
		}
	})
}
