package rollback

import (
	"context"
	"fmt"
	"hash/fnv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/base/wait"
	"klamm/internal/broker/lifecycle"
	"klamm/internal/coord"
	"klamm/internal/storage/logfile"
)

// storeFile holds the latest change of the metadata store that the broker has seen: the cluster id and the fields
// of a storePosition. A store that is behind it was restored from a backup. Leader epochs in logs do not always show
// this: a broker that started earlier may have caused elections already.
const storeFile = logfile.Store

// storeWitnessInterval is the pause between two checks of storeFile. It is written only if there is a later change.
const storeWitnessInterval = 10 * time.Second

// StoreWitness notices that the metadata store is older than this broker's logs, see Compare.
type StoreWitness struct {
	// CameFrom reports whether the cluster has moved to the store from the one with this coord.StoreID. It may be nil.
	CameFrom func(store uint64) bool

	b     lifecycle.Broker
	name  string // of the store
	files lifecycle.Files

	// isOther is set if the store is not the one in storeFile, or older than it or the logs.
	isOther bool
	older   atomic.Pointer[olderStore] // nil until Compare finds one

	mu   sync.Mutex // held while storeFile is written
	seen storePosition
}

// NewStoreWitness returns a witness for a broker with open logs. name is the name of the store for people.
func NewStoreWitness(b lifecycle.Broker, name string, files lifecycle.Files) *StoreWitness {
	return &StoreWitness{b: b, name: name, files: files}
}

// storePosition is a position in the history of a metadata store.
type storePosition struct {
	// origin is a hash of the store's name and the change that created its tree. Releases before 0.3.0 identify the store
	// by it, although it changes with the store's address.
	origin int64
	change int64  // the number of the store's latest change
	store  uint64 // coord.StoreID; 0 if a release before 0.3.0 wrote the file.
}

func (m storePosition) encode(clusterID string) []byte {
	return fmt.Appendf(nil, "%s %d %d %d\n", clusterID, m.origin, m.change, m.store)
}

// sameStore reports whether an earlier position m belongs to the store that is at now.
func (m storePosition) sameStore(now storePosition) bool {
	return m.store == now.store || m.store == 0 && m.origin == now.origin
}

// latestPosition returns the latest entry in the log dirs; zero if there is none.
func latestPosition(f lifecycle.Files) (latest storePosition) {
	for _, d := range f.Dirs {
		if d.Err != nil {
			continue
		}
		data, err := vfs.ReadFile(d.FS, storeFile)
		if err != nil {
			continue
		}
		var m storePosition
		var id string
		n, _ := fmt.Sscanf(strings.TrimSpace(string(data)), "%s %d %d %d", &id, &m.origin, &m.change, &m.store)
		if n >= 3 && id == f.ClusterID && m.change > latest.change {
			latest = m
		}
	}
	return latest
}

func rememberPosition(f lifecycle.Files, m storePosition) error {
	return f.WriteToOne(func(fs vfs.FS) error { return vfs.WriteFileAtomic(fs, storeFile, m.encode(f.ClusterID)) })
}

// wentBack compares the store with storeFile. It returns the position to remember from now on, which is zero for an
// engine that does not number its changes, and the evidence if the store went back.
func (w *StoreWitness) wentBack(ctx context.Context) (now storePosition, evidence string, err error) {
	teller, ok := w.b.Store.(coord.LastChanger)
	if !ok {
		return now, "", nil
	}
	node, err := w.b.Store.Get(ctx, coord.ClusterIDPath)
	if err != nil {
		return now, "", fmt.Errorf("read %s: %w", coord.ClusterIDPath, err)
	}
	id, err := coord.StoreID(ctx, w.b.Store)
	if err != nil {
		return now, "", err
	}
	engine := fnv.New32()
	_, _ = engine.Write([]byte(w.name)) // it never fails
	now = storePosition{int64(engine.Sum32())<<32 ^ node.Stat.Czxid, teller.LastChange(), id}
	known := latestPosition(w.files)
	if !known.sameStore(now) && w.CameFrom != nil && w.CameFrom(known.store) {
		w.isOther = false
		return now, "", nil // it continues that store, with other numbers
	}
	w.isOther = known.origin != 0 && !known.sameStore(now)
	// After a move to another store, the numbers of changes cannot be compared. But a store with another id and the same
	// origin may be a snapshot from before it had an id.
	if !known.sameStore(now) && known.origin != now.origin || known.change <= now.change {
		return now, "", nil
	}
	// The server that answered may be behind the others. A write gets a number after all existing changes.
	if now.change, err = coord.NewestChange(ctx, w.b.Store); err != nil || known.change <= now.change {
		return now, "", err
	}
	return now, fmt.Sprintf("broker %d has seen change %d of the store, which is at change %d now",
		w.b.ID, known.change, now.change), nil
}

// IsOther reports whether Compare found another store than at the last start, or an older state of it.
func (w *StoreWitness) IsOther() bool { return w.isOther }

// Run keeps storeFile up to date until ctx ends.
func (w *StoreWitness) Run(ctx context.Context) error {
	wait.Every(ctx, storeWitnessInterval, func(time.Time) { w.Note() })
	return nil
}

// Note writes the latest change of the store to storeFile. A broker also calls it when it stops.
func (w *StoreWitness) Note() {
	teller, ok := w.b.Store.(coord.LastChanger)
	if !ok {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now := storePosition{w.seen.origin, teller.LastChange(), w.seen.store}
	if now.origin == 0 || now.change <= w.seen.change {
		return // not compared yet, no later change, or a store that was restored: the next registration compares
	}
	if err := rememberPosition(w.files, now); err != nil {
		w.warn(err)
		return
	}
	w.seen = now
}

// adopt remembers the position of the store, even if it is earlier than the one before.
func (w *StoreWitness) adopt(now storePosition) {
	if now.origin == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seen = now
	if err := rememberPosition(w.files, now); err != nil {
		w.warn(err)
	}
}

func (w *StoreWitness) warn(err error) {
	w.b.Log.Warn("cannot write the position of the metadata store to the log dirs; a store restored from an "+
		"old backup may go unnoticed", "file", storeFile, "err", err)
}

// Moved forgets the position in the former store. name is that of the new one. Moved must not be called beside Compare.
func (w *StoreWitness) Moved(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.name, w.seen = name, storePosition{}
}

// Continue notes the position in the new store of a broker that has taken part in the move, and so has nothing to
// compare. It must not be called beside Compare.
func (w *StoreWitness) Continue(ctx context.Context) error {
	now, _, err := w.wentBack(ctx)
	if err == nil {
		w.adopt(now)
	}
	return err
}
