package aofkafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func describeCluster(r *request, q *kmsg.DescribeClusterRequest, p *kmsg.DescribeClusterResponse) {
	if q.EndpointType != p.EndpointType {
		p.ErrorCode, p.ErrorMessage = r.explain(refusef(kerr.MismatchedEndpointType, "aof has no controller endpoints"))
		return
	}
	brokers, leader := r.brokers()
	p.ClusterID, p.ControllerID = r.s.clusterID(), leader.id
	for _, b := range brokers {
		p.Brokers = append(p.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: b.id, Host: b.host, Port: b.port})
	}
}
