package etcdmember

import (
	"sync"

	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/storage/backend"
)

// databaseFile measures and defragments the database of a server.
//
// A defragmentation and a snapshot from the leader both rename a file over the database, and only the server's lock
// keeps them apart. But EtcdServer.Backend waits for that lock, too. Raft's writes, the metrics and the reports to the
// leader need the size meanwhile, so they get it from the backend that is being defragmented.
type databaseFile struct {
	server *etcdserver.EtcdServer

	mu   sync.Mutex
	busy backend.Backend // nil between defragmentations
}

func (d *databaseFile) backend() backend.Backend {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.busy != nil {
		return d.busy
	}
	return d.server.Backend()
}

func (d *databaseFile) size() int64 { return d.backend().Size() }
func (d *databaseFile) used() int64 { return d.backend().SizeInUse() }

func (d *databaseFile) defragment() error {
	d.setBusy(d.server.Backend())
	defer d.setBusy(nil)
	return d.server.Defragment()
}

func (d *databaseFile) setBusy(b backend.Backend) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.busy = b
}
