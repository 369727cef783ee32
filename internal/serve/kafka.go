package serve

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aofkafka"
	"github.com/aof2/aof/internal/conns"
)

// kafkaPort is the address for Kafka clients. Like that for HTTP, it stays open while the store is reopened.
type kafkaPort struct {
	l         net.Listener                    // nil without Options.KafkaListen
	broker    atomic.Pointer[aofkafka.Server] // nil while no store is served
	accepting sync.WaitGroup
}

// ListenKafka opens Options.KafkaListen, if that is set. It must be called before the store is served.
func (s *Server) ListenKafka(ctx context.Context) error {
	if s.o.KafkaListen == "" {
		return nil
	}
	l, err := listenOn(ctx, &s.o, s.o.KafkaListen)
	if err != nil {
		return err
	}
	k := &s.kafka
	if k.l = conns.Limit(l, conns.Others); s.l != nil {
		k.l = s.l.Share(l)
	}
	if s.cert != nil {
		k.l = tls.NewListener(k.l, &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: s.cert.get})
	}
	k.accepting.Go(func() {
		for {
			c, err := k.l.Accept()
			switch broker := k.broker.Load(); {
			case errors.Is(err, net.ErrClosed):
				return
			case err != nil:
				s.o.Logger.Warn("a Kafka connection could not be accepted", "error", err)
				time.Sleep(time.Second) // nothing tells when files or memory are available again
			case broker == nil:
				_ = c.Close() // the client tries again, or tries the other machine
			default:
				broker.Accept(c)
			}
		}
	})
	return nil
}

// KafkaAddr is the address for Kafka clients, nil for none.
func (s *Server) KafkaAddr() net.Addr {
	if s.kafka.l == nil {
		return nil
	}
	return s.kafka.l.Addr()
}

// beginKafka lets Kafka clients use a store. The result is nil if there is no address for them.
func (s *Server) beginKafka(store *aof.Store, h *aofhttp.Handler) (*aofkafka.Server, error) {
	if s.kafka.l == nil {
		return nil, nil
	}
	o := s.o.Kafka
	o.HTTP, o.Allow = h, s.allowKafka
	broker, err := aofkafka.New(store, o)
	s.kafka.broker.Store(broker)
	return broker, err
}

// allowKafka also lets guests use groups, without which most Kafka clients cannot read at all.
func (s *Server) allowKafka(r *http.Request) (aofhttp.Caller, error) {
	caller, err := s.allow(r)
	if err == nil && r.Header.Get("Authorization") == "" {
		caller.May = func(right aofhttp.Right, name string) bool { return right == aofhttp.Consume || guest.May(right, name) }
	}
	return caller, err
}

// leave returns when no Kafka request uses the store. Those that have not ended with ctx are aborted.
func (k *kafkaPort) leave(ctx context.Context) {
	if broker := k.broker.Swap(nil); broker != nil {
		broker.Shutdown(ctx)
	}
}

// close closes the address. It may be called again.
func (k *kafkaPort) close() {
	if k.l != nil {
		_ = k.l.Close() // nothing is written to a listener
		k.accepting.Wait()
	}
}
