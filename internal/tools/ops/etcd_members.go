package ops

import (
	"context"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// deadMemberWaitMs is how long the controller waits for a member that is down. The console would give up before.
const deadMemberWaitMs = 2000

// EtcdMembers returns the members of the brokers' etcd; none if the brokers have no etcd.cluster.
func (c *Client) EtcdMembers(ctx context.Context) ([]klammapi.EtcdMember, error) {
	members := []klammapi.EtcdMember{}
	err := c.Conn.Send(ctx, -1, &wire.OwnRequest{Path: "/etcd-members", WaitMs: deadMemberWaitMs}, &members)
	return members, err
}
