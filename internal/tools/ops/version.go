package ops

import (
	"context"

	"klamm/internal/klammapi"
)

// ClusterVersion returns the version of the cluster. It asks one broker after the other, because those of Apache Kafka
// do not know the request.
func (c *Client) ClusterVersion(ctx context.Context) (v klammapi.ClusterVersion, err error) {
	now, err := c.Conn.Cluster(ctx)
	if err != nil {
		return v, err
	}
	for _, id := range now.Brokers {
		if err = c.Conn.AskBroker(ctx, id, "/version", &v); err == nil {
			return v, nil
		}
	}
	if isNotKlamm(err) {
		err = &Error{Kind: Failed, Text: "no broker runs klamm, so the cluster has no version", Next: "See the releases: klamm broker list -o wide"}
	}
	return v, err
}
