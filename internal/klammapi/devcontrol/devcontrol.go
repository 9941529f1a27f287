// Package devcontrol lets commands stop and start the brokers of a running `klamm dev`.
//
// That process has a Unix socket for each broker, named after the broker's port, in a directory that only its account
// can use. So a command finds the cluster by the address that it would connect to, even if all brokers are down.
package devcontrol

import (
	"context"
	"fmt"
)

// Action is what can be done to a broker. It is the verb of the command.
type Action string

// The actions. Each succeeds without an effect if the broker is already down, or up.
const (
	Stop  Action = "stop"
	Kill  Action = "kill"
	Start Action = "start"
)

// Broker is a broker of a dev cluster.
type Broker struct {
	ID      int32  `json:"id"`
	Address string `json:"address"`
	Up      bool   `json:"up"`
}

// Cluster is a running dev cluster. It is safe for concurrent use.
type Cluster interface {
	// Brokers returns all brokers, by id.
	Brokers() []Broker
	// Do returns when the other brokers know of the change, and a started broker is in sync. If ctx ends first, the
	// change continues.
	Do(ctx context.Context, action Action, broker int32) error
}

// CheckID returns an error unless a cluster with so many brokers has the id.
func CheckID(id int32, brokers int) error {
	if id < 1 || int(id) > brokers {
		return fmt.Errorf("this klamm dev has no broker %d; its ids are 1 to %d", id, brokers)
	}
	return nil
}
