package aofhttp

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"
)

// A proxy that passes a request on when it is complete would wait for ever for the end of a command.
func TestACommandDoesNotBeginWhereNoAnswerDoes(t *testing.T) {
	defer func(before time.Duration) { startWait = before }(startWait)
	startWait = 50 * time.Millisecond
	read := make(chan []byte, 1)
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body) // until the client gives up
		read <- b
	}))
	defer s.Close()
	u, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := RunAt(t.Context(), u, "", &Command{Args: []string{"rm", "orders"}}); !errors.Is(err, ErrOneWay) {
		t.Errorf("%v", err)
	}
	if b := <-read; len(b) < frameHead || b[0] != frameCommand || len(b) != frameHead+int(b[4]) {
		t.Errorf("the command was told to begin: %q", b)
	}
}

// Whoever waits for the end of a request before the answer may have a reason to give.
func TestWhyACommandDoesNotBegin(t *testing.T) {
	defer func(before time.Duration) { startWait = before }(startWait)
	startWait = 50 * time.Millisecond
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusInternalServerError)
		_, _ = w.Write(problemJSON(problem("internal", "something hides a method")))
	}))
	defer s.Close()
	u, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	var why *Problem
	if _, err := RunAt(t.Context(), u, "", &Command{Args: []string{"rm", "orders"}}); !errors.As(err, &why) || why.Detail != "something hides a method" {
		t.Errorf("%v", err)
	}
}

// Where a command was cut off between two files, the second is not taken for an empty one.
func TestAFileThatNeverCameIsNotEmpty(t *testing.T) {
	for _, whole := range []bool{true, false} {
		var sent bytes.Buffer
		f := &frames{w: &sent}
		kinds := []byte{frameInput, frameEnd}
		if whole {
			kinds = append(kinds, frameLast)
		}
		for _, kind := range kinds {
			if err := f.send(kind, []byte("x")); err != nil {
				t.Fatal(err)
			}
		}
		ins := newInputs()
		done := make(chan struct{})
		go func() {
			defer close(done)
			ins.take(&sent, func(error) {})
		}()
		first, err := ins.next()
		if err != nil {
			t.Fatal(err)
		}
		if b, err := io.ReadAll(first); err != nil || string(b) != "x" {
			t.Errorf("%q, %v", b, err)
		}
		want := io.ErrUnexpectedEOF
		if whole {
			want = io.EOF
		}
		if _, err := ins.next(); !errors.Is(err, want) {
			t.Errorf("whole %v: %v instead of %v", whole, err, want)
		}
		ins.close()
		<-done
	}
}
