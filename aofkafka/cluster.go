package aofkafka

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
)

// broker is a machine as clients see it.
type broker struct {
	id   int32
	host string
	port int32
}

// noBroker is the leader while none is known.
var noBroker = broker{id: -1, port: -1}

// cluster is this machine, whose host is "" if it depends on the connection, and the other one of a pair.
type cluster struct{ self, peer broker }

// newCluster numbers the machines by their addresses, so that both give them the same ids.
func newCluster(advertise, peer string, paired bool) (c cluster, err error) {
	c = cluster{broker{id: 1}, noBroker}
	switch {
	case peer != "" && (advertise == "" || !paired):
		return c, errors.New("a peer needs an advertised address, and a store with a lease")
	case peer != "" && peer == advertise:
		return c, fmt.Errorf("the peer %q is this machine's own address", peer)
	case peer != "":
		if c.peer, err = parseBroker(2, peer); err != nil {
			return c, err
		}
	}
	if advertise != "" {
		c.self, err = parseBroker(1, advertise)
	}
	if peer != "" && peer < advertise {
		c.self.id, c.peer.id = c.peer.id, c.self.id
	}
	return c, err
}

func parseBroker(id int32, address string) (broker, error) {
	host, port, _ := net.SplitHostPort(address)
	n, _ := strconv.ParseUint(port, 10, 32)
	if ip, _ := netip.ParseAddr(host); host == "" || ip.IsUnspecified() || n == 0 || n > 65535 {
		return broker{id: id}, fmt.Errorf("clients cannot connect to %q; use a host and a port, such as logs-1:9092", address)
	}
	return broker{id, host, int32(n)}, nil
}

// Check returns the error that New would return for Advertise and Peer, if the store has a lease or not.
func (o *Options) Check(lease bool) error {
	_, err := newCluster(o.Advertise, o.Peer, lease)
	return err
}

// brokers returns the machines, and the leader of all partitions and groups. A machine that does not lead always names
// the other one, because it may be cut off from the bucket and never learn of a failover.
func (r *request) brokers() (all []broker, leader broker) {
	self, peer := r.s.cluster.self, r.s.cluster.peer
	if self.host == "" {
		self, _ = parseBroker(self.id, r.c.net.LocalAddr().String()) // only a test's pipe has no such address
	}
	if all, leader = []broker{self}, self; peer != noBroker {
		all = append(all, peer)
	}
	if r.notLeader != nil {
		leader = peer
	}
	return all, leader
}

// clusterID identifies the store, and is the same on both machines of a pair.
func (s *Server) clusterID() string { return fmt.Sprintf("aof-%x", s.store.End().Store) }
