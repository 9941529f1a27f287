package ops

import (
	"context"

	"klamm/internal/klammapi"
)

// EtcdMembers returns the members of the brokers' etcd; none if the brokers have no etcd.cluster.
func (c *Client) EtcdMembers(ctx context.Context) ([]klammapi.EtcdMember, error) {
	members := []klammapi.EtcdMember{}
	err := c.Conn.Ask(ctx, "/etcd-members", &members)
	return members, err
}
