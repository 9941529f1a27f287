package ops

import "context"

// EtcdMembers returns the members of the brokers' etcd; none if the brokers have no etcd.cluster.
func (c *Client) EtcdMembers(ctx context.Context) ([]EtcdMember, error) {
	members := []EtcdMember{}
	err := c.Ask(ctx, "/etcd-members", &members)
	return members, err
}
