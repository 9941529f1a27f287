package ops

import (
	"context"
	"slices"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// RegistryURLs returns the URLs of the cluster's own schema registry, for the listener that the client uses. It leaves
// out the brokers that do not tell one, such as those of releases before 0.7.0.
func (c *Client) RegistryURLs(ctx context.Context) (urls []string, err error) {
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := c.Conn.Soon(ctx)
	defer cancel()
	answers, _ := answersOf[klammapi.RegistryURL](ctx, c, cluster.Brokers, wire.OwnRequest{Path: klammapi.RegistryURLPath})
	for _, id := range cluster.Brokers {
		if url := answers[id].URL; url != "" && !slices.Contains(urls, url) {
			urls = append(urls, url)
		}
	}
	return urls, nil
}
