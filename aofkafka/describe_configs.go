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

// describeConfigs describes a broker as having no settings, because tools ask every broker when they connect.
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
				out.Configs = describeSettings(r, t, in.ConfigNames)
			}
		case kmsg.ConfigResourceTypeBroker:
		default:
			out.ErrorCode, out.ErrorMessage = r.explain(errOnlyTopics)
		}
		p.Resources = append(p.Resources, out)
	}
}

// describeSettings describes the settings with these names, or all if there is no name.
func describeSettings(r *request, t *topic, names []string) (all []kmsg.DescribeConfigsResponseResourceConfig) {
	values := r.effective(&t.Topic)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		source := kmsg.ConfigSourceDefaultConfig
		if _, set := t.Settings[name]; set {
			source = kmsg.ConfigSourceDynamicTopicConfig
		}
		if len(names) == 0 || slices.Contains(names, name) {
			all = append(all, kmsg.DescribeConfigsResponseResourceConfig{
				Name: name, Value: new(values[name]), Source: source, IsDefault: source == kmsg.ConfigSourceDefaultConfig,
			})
		}
	}
	return all
}
