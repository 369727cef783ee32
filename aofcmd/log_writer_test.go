package aofcmd

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Who does not read keeps nobody waiting, and hears later how much is missing.
func TestNobodyWaitsForAReader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, pipe := io.Pipe()
		w := newAsideWriter(pipe)
		line := strings.Repeat("x", mostAside/4-1) + "\n"
		send := func(texts int) {
			for range texts {
				if n, err := w.Write([]byte(line)); n != len(line) || err != nil {
					t.Fatal(n, err)
				}
				synctest.Wait()
			}
		}
		send(1) // which is on its way
		send(4 + 3)
		got := make(chan string)
		go func() {
			b, err := io.ReadAll(r)
			if err != nil {
				t.Error(err)
			}
			got <- string(b)
		}()
		synctest.Wait()
		send(1)
		w.Close(time.Minute)
		if err := pipe.Close(); err != nil {
			t.Fatal(err)
		}
		all := <-got
		if n := strings.Count(all, line); n != 6 || !strings.Contains(all, "so 3 lines were dropped here\n") {
			t.Errorf("%d of 9 lines, and %q", n, strings.ReplaceAll(all, "x", ""))
		}
	})
}

// An end waits for a moment only, and what cannot be written fails nothing.
func TestAnEndWaitsForNobody(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, pipe := io.Pipe()
		w, began := newAsideWriter(pipe), time.Now()
		_, _ = w.Write([]byte("never read"))
		w.Close(2 * time.Second)
		if took := time.Since(began); took != 2*time.Second {
			t.Errorf("it took %v", took)
		}
		if err := r.CloseWithError(errors.New("no room")); err != nil {
			t.Fatal(err)
		}
		<-w.ended
	})
}
