package aofkafka

import (
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// errTransactions has a code that every client reports at once, instead of retrying.
var errTransactions = refusef(kerr.TransactionalIDAuthorizationFailed,
	"aof does not support transactions; remove transactional.id from the client's settings")

// initProducerID stores nothing, so a follower can answer too. The id is random, because a failover could roll back a
// counter. It has 53 bits, which clients in JavaScript can represent exactly.
func initProducerID(r *request, q *kmsg.InitProducerIDRequest, p *kmsg.InitProducerIDResponse) {
	if q.TransactionalID != nil && *q.TransactionalID != "" {
		p.ErrorCode, p.ProducerEpoch = r.code(errTransactions), -1
		return
	}
	p.ProducerID = rand.Int64N(1 << 53)
}
