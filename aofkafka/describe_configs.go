package aofkafka

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof/aofhttp"
)

// settingsBytes is the memory for the description of a topic's settings.
const settingsBytes = 4 << 10

var errOnlyTopics = refusef(kerr.InvalidRequest, "aof has Kafka settings only for topics; see `aof config`")

// brokerSettings are those of a broker that tools ask for before they create topics.
var brokerSettings = map[string]string{
	"auto.create.topics.enable": "true", "default.replication.factor": "1", "num.partitions": "1",
}

func describeConfigs(r *request, q *kmsg.DescribeConfigsRequest, p *kmsg.DescribeConfigsResponse) {
	if !r.catchUp() {
		return
	}
	for _, in := range q.Resources {
		out := kmsg.DescribeConfigsResponseResource{ResourceType: in.ResourceType, ResourceName: in.ResourceName}
		switch in.ResourceType {
		case kmsg.ConfigResourceTypeTopic:
			t := r.find(in.ResourceName, aofhttp.List)
			if out.ErrorCode, out.ErrorMessage = r.explain(t.err); t.err == nil && r.fits(settingsBytes) {
				out.Configs = describeSettings(r.effective(&t.Topic), t.Settings, in.ConfigNames)
			}
		case kmsg.ConfigResourceTypeBroker:
			if r.fits(settingsBytes) {
				out.Configs = describeSettings(brokerSettings, nil, in.ConfigNames)
			}
		default:
			out.ErrorCode, out.ErrorMessage = r.explain(errOnlyTopics)
		}
		p.Resources = append(p.Resources, out)
	}
}

type describedSetting = kmsg.DescribeConfigsResponseResourceConfig

// describeSettings describes the values with these names, or all if there is no name. own has those that were set.
func describeSettings(values, own map[string]string, names []string) (all []describedSetting) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		source := kmsg.ConfigSourceDefaultConfig
		if _, set := own[name]; set {
			source = kmsg.ConfigSourceDynamicTopicConfig
		}
		if len(names) == 0 || slices.Contains(names, name) {
			all = append(all, describedSetting{
				Name: name, Value: new(values[name]), Source: source, IsDefault: source == kmsg.ConfigSourceDefaultConfig,
			})
		}
	}
	return all
}
