package simtime

import (
	"context"
	"net"
)

// System stands in for the operating system of one simulated process, for libraries that have no ports.
type System interface {
	Dial(ctx context.Context, address string) (net.Conn, error)
	Listen(address string) (net.Listener, error)
	// Sync takes the place of fsync and fdatasync, on Linux.
	Sync()
}
