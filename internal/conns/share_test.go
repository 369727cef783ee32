package conns

import (
	"errors"
	"net"
	"testing"
	"testing/synctest"
)

// acceptAll accepts until the listener is closed, as a server does.
func acceptAll(t *testing.T, l *Listener) chan net.Conn {
	t.Helper()
	accepted := make(chan net.Conn, 100)
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	go func() {
		c, err := l.Accept()
		for ; err == nil && len(accepted) < cap(accepted); c, err = l.Accept() {
			accepted <- c
		}
		if !errors.Is(err, net.ErrClosed) {
			t.Errorf("Accept ended with %v", err)
		}
	}()
	synctest.Wait()
	return accepted
}

func TestASharedListenerLeavesHalfOfTheConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := Limit(endless{}, 8)
		shared, own := acceptAll(t, l.Share(endless{})), acceptAll(t, l)
		if len(shared) != 4 || len(own) != 4 {
			t.Errorf("the shared listener has %d connections and the first has %d, want 4 each", len(shared), len(own))
		}
	})
}

func TestASharedListenerCountsAgainstTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := Limit(endless{}, 8)
		own, shared := acceptAll(t, l), acceptAll(t, l.Share(endless{}))
		if len(own) != 8 || len(shared) != 0 {
			t.Fatalf("the listeners have %d and %d connections, want 8 and 0", len(own), len(shared))
		}
		if err := errors.Join(l.Close(), (<-own).Close()); err != nil {
			t.Fatal(err)
		}
		if synctest.Wait(); len(shared) != 1 {
			t.Errorf("one connection was closed, and the shared listener has accepted %d", len(shared))
		}
	})
}
