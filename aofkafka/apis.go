package aofkafka

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Limits of the size of a request.
const (
	maxProduce = 100 << 20 // as in Kafka, so that no client exceeds it by default
	maxRequest = 1 << 20
	maxOpen    = 16 << 10 // before authentication

	// decodedWeight is the memory for each byte of a request, with its response. Two bytes can become a struct in each.
	decodedWeight = 64
)

// api is a type of request.
type api struct {
	key      kmsg.Key
	min, max int16
	role     role
	open     bool // it is served before authentication, and outside the memory budget
	maxBytes int
	weight   int // see decodedWeight
	// serve decodes the rest of the request's header and its body, and begins it.
	serve func(r *request, rest *kbin.Reader) error
}

func (a *api) supports(version int16) bool { return a.min <= version && version <= a.max }

// apis has all requests that are advertised, by key. To add one, write its file and add its row.
var apis = map[int16]*api{}

func init() {
	for _, a := range []*api{
		// Versions 0 to 2 are refused, but librdkafka does not compress unless they are advertised (librdkafka#4956).
		{key: kmsg.Produce, max: 9, role: asLeader, maxBytes: maxProduce, weight: 1, serve: serveProduce},
		handle(4, 12, asLeader, fetch),
		handle(1, 6, asLeader, listOffsets),
		handle(0, 12, asDirectory, metadata),
		handle(0, 4, asCoordinator, initProducerID),

		handle(0, 3, asCoordinator, findCoordinator),
		handle(0, 7, asCoordinator, joinGroup),
		handle(0, 5, asCoordinator, syncGroup),
		handle(0, 4, asCoordinator, heartbeat),
		handle(0, 4, asCoordinator, leaveGroup),
		handle(2, 8, asCoordinator, offsetCommit),
		handle(1, 7, asOffsetStore, offsetFetch),
		handle(0, 0, asCoordinator, offsetDelete),
		handle(0, 4, asCoordinator, listGroups),
		handle(0, 5, asCoordinator, describeGroups),
		handle(0, 2, asCoordinator, deleteGroups),
		handle(0, 1, asCoordinator, consumerGroupHeartbeat),

		handle(0, 7, asController, createTopics),
		handle(0, 3, asController, createPartitions),
		handle(0, 5, asController, deleteTopics),
		handle(0, 2, asLeader, deleteRecords),
		handle(0, 4, asController, describeConfigs),
		handle(0, 2, asController, alterConfigs),
		handle(0, 1, asController, incrementalAlterConfigs),
		handle(0, 1, asController, describeCluster),

		opened(&api{key: kmsg.ApiVersions, max: 4, serve: serveAPIVersions}),
		opened(handle(0, 1, role{}, saslHandshake)),
		opened(handle(0, 2, role{}, saslAuthenticate)),
	} {
		apis[a.key.Int16()] = a
	}
}

// handle returns the API of a function that fills in the response to a request.
func handle[Q any, PQ interface {
	*Q
	kmsg.Request
}, P kmsg.Response](minVersion, maxVersion int16, role role, begin func(*request, PQ, P)) *api {
	return &api{
		key: kmsg.Key(PQ(new(Q)).Key()), min: minVersion, max: maxVersion, role: role,
		maxBytes: maxRequest, weight: decodedWeight,
		serve: func(r *request, rest *kbin.Reader) error {
			q := PQ(new(Q))
			if err := r.expect(q, rest); err != nil {
				return err
			} else if err := q.ReadFrom(rest.Src); err != nil {
				return err
			}
			begin(r, q, r.response.(P))
			return nil
		},
	}
}

func opened(a *api) *api {
	a.open, a.maxBytes, a.weight = true, maxOpen, 1
	return a
}

// expect reads the end of the header of a request like q, and prepares its response.
func (r *request) expect(q kmsg.Request, rest *kbin.Reader) error {
	if q.SetVersion(r.version); q.IsFlexible() {
		kmsg.SkipTags(rest)
	}
	r.response = q.ResponseKind()
	return rest.Complete()
}
