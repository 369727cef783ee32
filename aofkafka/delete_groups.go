package aofkafka

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
)

func deleteGroups(r *request, q *kmsg.DeleteGroupsRequest, p *kmsg.DeleteGroupsResponse) {
	for _, name := range q.Groups {
		err := r.checkGroup(name)
		if err == nil {
			err = r.audit("group", name, "", func() error {
				switch err := r.s.store.DeleteConsumer(r.ctx, aof.KafkaGroupPrefix+name); {
				case errors.Is(err, aof.ErrInvalid):
					return kerr.NonEmptyGroup
				case errors.Is(err, aof.ErrNotFound):
					return cmp.Or[error](r.confirmTable(), kerr.GroupIDNotFound)
				default:
					return err
				}
			})
		}
		p.Groups = append(p.Groups, kmsg.DeleteGroupsResponseGroup{Group: name, ErrorCode: r.code(err)})
	}
}
