package aofkafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func findCoordinator(r *request, q *kmsg.FindCoordinatorRequest, p *kmsg.FindCoordinatorResponse) {
	_, leader := r.brokers()
	err := r.checkWatched(q.CoordinatorKey)
	switch {
	case q.CoordinatorType != 0:
		err = errTransactions
	case errors.Is(err, errNotLeader) && leader == noBroker:
		err = kerr.CoordinatorNotAvailable
	case errors.Is(err, errNotLeader):
		err = nil
	}
	if p.ErrorCode, p.ErrorMessage = r.explain(err); err != nil {
		leader = noBroker
	}
	p.NodeID, p.Host, p.Port = leader.id, leader.host, leader.port
}
