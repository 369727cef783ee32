package serve

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

// A browser asks its user about a certificate that it does not know. Machines that go on refusing it are trouble, until they take it or are gone.
func TestMachinesThatRefuseTheCertificateAreTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &handshakes{log: slog.New(slog.DiscardHandler)}
		refuses := func(host string, times int) {
			for port := range times {
				fmt.Fprintf(h, "http: TLS handshake error from %s:%d: remote error: tls: bad certificate\n", host, port+1)
			}
		}
		fmt.Fprintln(h, "http: TLS handshake error from 10.0.0.9:1: EOF") // as from whoever looks for open ports
		if refuses("10.0.0.1", 2); h.refused() != nil {
			t.Errorf("after two attempts: %v", h.refused())
		}
		h.entered("10.0.0.1:77")
		if refuses("10.0.0.1", 2); h.refused() != nil {
			t.Errorf("after it was taken: %v", h.refused())
		}
		if refuses("10.0.0.2", 3); h.refused() == nil || h.refused().Error() != "10.0.0.2 reports: bad certificate" {
			t.Errorf("after three attempts: %v", h.refused())
		}
		if <-time.After(time.Hour); h.refused() != nil {
			t.Errorf("an hour later: %v", h.refused())
		}
	})
}
