package rollback

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/broker/lifecycle"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/storage/commitlog"
)

func TestAStoreIsKnownByItsIDAndNotByItsAddress(t *testing.T) {
	newStore := func() coord.Store {
		s := memstore.New().Client()
		if err := coord.EnsurePath(t.Context(), s, coord.ClusterIDPath, nil); err != nil {
			t.Fatal(err)
		}
		return s
	}
	disk, store := vfs.NewMem(), newStore()
	files := lifecycle.Files{Dirs: []commitlog.DirSpec{{Path: "/disk", FS: disk}}, ClusterID: "test"}
	start := func(what, name string, change int64, wantOther, wantOlder bool) {
		t.Helper()
		w := NewStoreWitness(lifecycle.Broker{ID: 1, Store: counted{store, change}, Log: slog.New(slog.DiscardHandler)}, name, files)
		now, evidence, err := w.wentBack(t.Context())
		if err != nil || w.IsOther() != wantOther || (evidence != "") != wantOlder {
			t.Errorf("%s: other store %v, evidence %q, error %v", what, w.IsOther(), evidence, err)
		}
		w.adopt(now)
	}
	// downgrade reads and writes the file as the releases before 0.3.0 do.
	downgrade := func() {
		t.Helper()
		data, _ := vfs.ReadFile(disk, storeFile)
		var id string
		var origin, change int64
		if n, err := fmt.Sscanf(strings.TrimSpace(string(data)), "%s %d %d", &id, &origin, &change); n != 3 || err != nil {
			t.Fatalf("an earlier release cannot read %q: %v", data, err)
		}
		if err := vfs.WriteFileAtomic(disk, storeFile, fmt.Appendf(nil, "%s %d %d\n", id, origin, change)); err != nil {
			t.Fatal(err)
		}
	}
	start("the first start", "etcd at etcd:2379", 1000, false, false)
	downgrade()
	start("an upgrade", "etcd at etcd:2379", 2000, false, false)
	start("another address", "etcd at 192.0.2.1:2379", 3000, false, false)
	start("an earlier state at another address", "etcd at 192.0.2.2:2379", 500, false, true)
	store = newStore()
	start("a migration", "ZooKeeper at zk:2181", 1, true, false)
	start("a restart", "ZooKeeper at zk:2181", 1000, false, false)
	store = newStore()
	start("a snapshot from before the store had an id", "ZooKeeper at zk:2181", 500, true, true)
}
