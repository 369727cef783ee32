package serve

import (
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/activation"
	"github.com/coreos/go-systemd/v22/daemon"
)

// passes reports whether an address may be there soon: the server before this one may still have it, or the machine has no network yet.
func passes(err error) bool {
	return errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, syscall.EADDRNOTAVAIL) || errors.As(err, new(*net.DNSError))
}

// passed is the listener that systemd opened for this program, nil for none. It queues connections during a restart.
func passed() (net.Listener, error) {
	all, err := activation.Listeners()
	if err != nil || len(all) == 0 {
		return nil, err
	}
	if len(all) > 1 || all[0] == nil {
		return nil, errors.New("systemd must pass exactly one socket, configured with ListenStream")
	}
	return all[0], nil
}

// notify tells systemd how far the server has come, if that has started it.
func (s *Server) notify(state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		s.o.Logger.Warn("systemd could not be notified", "state", state, "error", err)
	}
}

// lasting is a state that may take that long, also where the unit has a shorter timeout. It makes no timeout shorter.
func lasting(d time.Duration) string { return fmt.Sprint("EXTEND_TIMEOUT_USEC=", d.Microseconds()) }
