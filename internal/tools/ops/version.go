package ops

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
)

// ClusterVersion returns the version of the cluster. It asks one broker after the other, because during an upgrade
// only some know the request.
func (c *Client) ClusterVersion(ctx context.Context) (v klammapi.ClusterVersion, err error) {
	now, err := c.Cluster(ctx)
	if err != nil {
		return v, err
	}
	for _, id := range now.Brokers {
		if err = c.AskBroker(ctx, id, "/version", &v); err == nil {
			return v, nil
		}
	}
	if isNotKlamm(err) || NotFound.Is(err) {
		err = &Error{Kind: Failed, Text: "no broker runs klamm 0.3.0 or later, so the cluster has no version", Next: "See the releases: klamm broker list -o wide"}
	}
	return v, err
}

// firstRelease returns "klamm 0.1.0" for a broker of that release, and "" for all others. Like Kafka, it knows none of
// klamm's own requests, but it has klamm's settings.
func (c *Client) firstRelease(ctx context.Context, broker int32) string {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(broker), ConfigNames: []string{"topic.deletion.offline.replicas"},
	}}
	resp, err := req.RequestWith(ctx, c.conn.Broker(int(broker)))
	if err == nil && len(resp.Resources) == 1 && len(resp.Resources[0].Configs) == 1 && resp.Resources[0].Configs[0].Value != nil {
		return "klamm 0.1.0"
	}
	return ""
}
