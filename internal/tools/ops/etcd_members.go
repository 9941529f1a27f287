package ops

import "context"

// EtcdMember is a member of the etcd that the brokers run.
type EtcdMember struct {
	Broker  string `json:"broker" col:"BROKER,name"` // "?" until the member has started for the first time
	Address string `json:"address" col:"ADDRESS"`
	Role    string `json:"role" col:"ROLE"`             // leader, voter or learner
	State   string `json:"state" col:"STATE"`           // "runs", or the fault
	Bytes   Bytes  `json:"bytes" col:"DATABASE,drop=2"` // -1 if the member does not answer
	Version string `json:"version,omitempty" col:"ETCD,drop=1"`
}

// EtcdMembers returns the members of the brokers' etcd; none if the brokers have no etcd.cluster.
func (c *Client) EtcdMembers(ctx context.Context) ([]EtcdMember, error) {
	members := []EtcdMember{}
	err := c.Ask(ctx, "/etcd-members", &members)
	return members, err
}
