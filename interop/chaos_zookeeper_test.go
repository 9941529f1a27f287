//go:build interop

package interop

import (
	"testing"

	"klamm/internal/testkit/testcluster"
)

// zooKeeperBackups saves and restores the data of the server with the brokers' state.
type zooKeeperBackups struct {
	*testcluster.ZooKeeper
	t *testing.T
}

func (z zooKeeperBackups) save(dir string) {
	z.t.Helper()
	z.Kill()
	replaceDir(z.t, dir, z.Data)
	z.Start()
}

func (z zooKeeperBackups) restore(dir string) {
	z.t.Helper()
	z.Kill()
	replaceDir(z.t, z.Data, dir)
	z.Start()
}
