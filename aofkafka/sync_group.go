package aofkafka

import (
	"bytes"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof/internal/kafka/group"
)

func syncGroup(r *request, q *kmsg.SyncGroupRequest, p *kmsg.SyncGroupResponse) {
	assignments, size := map[string][]byte{}, 0
	for _, a := range q.GroupAssignment {
		assignments[a.MemberID], size = bytes.Clone(a.MemberAssignment), size+len(a.MemberAssignment)
	}
	var assignment []byte
	var result error
	done := make(chan struct{})
	err := r.onGroup(q.Group, func(g *group.Group, now time.Time) error {
		if err := r.s.groups.admit(g, size, false); err != nil {
			return r.noteFailure(err)
		}
		p.ProtocolType, p.Protocol = new(g.Type), new(g.Protocol)
		g.Sync(now, identity(q.MemberID, q.InstanceID, q.Generation), assignments, func(a []byte, err error) {
			assignment, result = a, err
			close(done)
		})
		return nil
	})
	q.GroupAssignment = nil
	r.keepOnly(0)
	r.later = func() {
		if err == nil {
			if err = r.awaitGroup(q.Group, done); err == nil {
				p.MemberAssignment, err = assignment, result
			}
		}
		if err == nil && q.Protocol != nil && *q.Protocol != *p.Protocol {
			p.MemberAssignment, err = nil, kerr.InconsistentGroupProtocol
		}
		p.ErrorCode = r.code(err)
	}
}
