package serve

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aofkafka"
	"github.com/aof2/aof/aofprom"
	"github.com/aof2/aof/internal/conns"
)

// kafkaPort is the address for Kafka clients. Unlike that for HTTP, it is open only while a store is served, because
// clients turn to the other machine of a pair when a connection is refused, and not when it is merely closed.
type kafkaPort struct {
	addr    net.Addr         // nil without Options.KafkaListen
	broker  *aofkafka.Server // nil while no store is served
	serving sync.WaitGroup
}

// CheckKafka makes sure that Options.KafkaListen can be opened, if it is set, and chooses the port if that is 0. It
// must be called before a store is served.
func (s *Server) CheckKafka(ctx context.Context) error {
	if s.o.KafkaListen == "" {
		return nil
	}
	l, err := listenOn(ctx, &s.o, s.o.KafkaListen)
	if err != nil {
		return err
	}
	s.kafka.addr = l.Addr()
	return l.Close()
}

// KafkaAddr is the address for Kafka clients, nil for none.
func (s *Server) KafkaAddr() net.Addr { return s.kafka.addr }

// beginKafka lets Kafka clients use a store, if there is an address for them.
func (s *Server) beginKafka(ctx context.Context, store *aof.Store, h *aofhttp.Handler, r prometheus.Registerer) error {
	k, o := &s.kafka, s.o.Kafka
	if k.addr == nil {
		return nil
	}
	o.HTTP, o.Allow = h, s.allowKafka
	broker, err := aofkafka.New(store, o)
	if err != nil {
		return err
	}
	k.broker = broker
	r.MustRegister(aofprom.Kafka(broker))
	l, err := listenOn(ctx, &s.o, k.addr.String())
	switch {
	case err != nil:
		return err
	case s.l == nil:
		l = conns.Limit(l, conns.Others)
	default:
		l = s.l.Share(l)
	}
	if s.cert != nil {
		l = tls.NewListener(l, &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: s.cert.get})
	}
	k.serving.Go(func() { _ = broker.Serve(l) }) // it ends only with Shutdown
	return nil
}

// allowKafka also lets guests use groups, without which most Kafka clients cannot read at all.
func (s *Server) allowKafka(r *http.Request) (aofhttp.Caller, error) {
	caller, err := s.allow(r)
	if err == nil && r.Header.Get("Authorization") == "" {
		caller.May = func(right aofhttp.Right, name string) bool { return right == aofhttp.Consume || guest.May(right, name) }
	}
	return caller, err
}

// leave closes the address, and returns when no Kafka request uses the store. Requests that outlast ctx are aborted.
func (k *kafkaPort) leave(ctx context.Context) {
	if k.broker != nil {
		k.broker.Shutdown(ctx)
		k.serving.Wait()
		k.broker = nil
	}
}
