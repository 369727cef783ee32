package aofcmd

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
)

func TestVerbsOfTokensLoadTheirViewsInTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store, turns := aoftest.Memory(t, aoftest.Small()), make(viewTurns, 1)
		if _, err := store.OpenStream(t.Context(), "s", nil); err != nil {
			t.Fatal(err)
		}
		codes := make(chan int, 3)
		ls := func(caller *aofhttp.Caller) {
			var said bytes.Buffer
			c := &aofhttp.Command{Args: []string{"ls"}, Dir: "d", Caller: caller, Out: io.Discard, Err: &said}
			code := obey(t.Context(), store, "d", turns, c)
			if codes <- code; code != 0 {
				t.Errorf("ls ends with %d: %s", code, &said)
			}
		}
		token := &aofhttp.Caller{Name: "x", May: func(aofhttp.Right, string) bool { return true }}
		turns <- struct{}{}
		go ls(token)
		go ls(token)
		go ls(nil)
		if synctest.Wait(); len(codes) != 1 {
			t.Errorf("%d verbs have ended, and only that of the owner needs no turn", len(codes))
		}
		<-turns
		if synctest.Wait(); len(codes) != 3 {
			t.Errorf("%d verbs have ended", len(codes))
		}
	})
}
