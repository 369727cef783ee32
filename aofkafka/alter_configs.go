package aofkafka

import (
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/kafka/table"
)

// alteration is a change of a topic's settings, by either of the two requests for that.
type alteration struct {
	kind    kmsg.ConfigResourceType
	name    string
	changes changes
	whole   bool // the other settings return to their defaults
	dryRun  bool
}

// alterConfigs is deprecated in Kafka, but is the only way in which some clients change settings.
func alterConfigs(r *request, q *kmsg.AlterConfigsRequest, p *kmsg.AlterConfigsResponse) {
	for _, in := range q.Resources {
		a := alteration{kind: in.ResourceType, name: in.ResourceName, changes: changes{}, whole: true, dryRun: q.ValidateOnly}
		for _, c := range in.Configs {
			a.changes[c.Name] = c.Value
		}
		out := kmsg.AlterConfigsResponseResource{ResourceType: a.kind, ResourceName: a.name}
		out.ErrorCode, out.ErrorMessage = r.explain(a.apply(r))
		p.Resources = append(p.Resources, out)
	}
}

func incrementalAlterConfigs(
	r *request, q *kmsg.IncrementalAlterConfigsRequest, p *kmsg.IncrementalAlterConfigsResponse,
) {
	for _, in := range q.Resources {
		a := alteration{kind: in.ResourceType, name: in.ResourceName, changes: changes{}, dryRun: q.ValidateOnly}
		var err error
		for _, c := range in.Configs {
			if a.changes[c.Name] = c.Value; c.Op == kmsg.IncrementalAlterConfigOpDelete {
				a.changes[c.Name] = nil
			} else if c.Op != kmsg.IncrementalAlterConfigOpSet {
				err = refusef(kerr.InvalidConfig, "aof cannot add to or subtract from %.100q; set the whole value", c.Name)
			}
		}
		if err == nil {
			err = a.apply(r)
		}
		out := kmsg.IncrementalAlterConfigsResponseResource{ResourceType: a.kind, ResourceName: a.name}
		out.ErrorCode, out.ErrorMessage = r.explain(err)
		p.Resources = append(p.Resources, out)
	}
}

// apply needs the permission to trim, because settings can remove records.
func (a *alteration) apply(r *request) error {
	if a.kind != kmsg.ConfigResourceTypeTopic {
		return errOnlyTopics
	}
	return r.changeTopic(a.name, aofhttp.Trim, fmt.Sprint(a.changes, " validate_only=", a.dryRun), func(t *topic) error {
		all := changes{}
		if a.whole {
			for name := range t.Settings {
				all[name] = nil
			}
		}
		maps.Copy(all, a.changes)
		configured, limits, err := r.configured(&t.Topic, all)
		if err != nil || a.dryRun {
			return err
		}
		record := func(*table.Table) ([]byte, error) { return configured.Record(), nil }
		_, age := all[retentionMs]
		if _, bytes := all[retentionBytes]; !age && !bytes && keepsAll(&configured) == keepsAll(&t.Topic) {
			return r.commit(record)
		}
		if err = r.eachStream(t.Streams, func(st *aof.Stream) error { return st.SetRetention(r.ctx, limits) }); err == nil {
			err = r.commit(record)
		}
		return unsettled(err)
	})
}
