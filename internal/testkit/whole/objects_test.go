package whole

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/storage/archive"
)

const bucketURL = "s3://simulated/backup?endpoint=http://127.0.3.1"

// objects is the bucket.
type objects struct {
	down, full, locked atomic.Bool
	readsUntilDown     atomic.Int64 // counts the reads of extents, if it is positive

	mu    sync.Mutex
	byKey map[string][]byte
	quota int // it refuses writes beyond this size; 0 for no limit

	history backupHistory
	// points gets a value right after the write of a point, if somebody waits for that.
	points chan struct{}
}

func newObjects() *objects {
	return &objects{byKey: map[string][]byte{}, points: make(chan struct{}),
		history: backupHistory{written: map[string][]byte{}, spoiled: map[string]bool{}}}
}

// size needs o.mu.
func (o *objects) size() (sum int) {
	for _, data := range o.byKey {
		sum += len(data)
	}
	return sum
}

// bucketClient is the objstore.Store of a process.
type bucketClient struct {
	*objects
	dead *atomic.Bool
}

// call can fail before or after its effect.
func (c bucketClient) call(ctx context.Context, effect func()) error {
	if err := c.travel(ctx); err != nil {
		return err
	}
	c.mu.Lock()
	effect()
	c.mu.Unlock()
	return c.travel(ctx)
}

func (c bucketClient) travel(ctx context.Context) error {
	lag(15 * time.Millisecond)
	if c.dead.Load() || c.down.Load() {
		return syscall.ECONNRESET
	}
	return ctx.Err()
}

func (c bucketClient) Put(ctx context.Context, key string, data []byte) error {
	var refusal error
	err := c.call(ctx, func() {
		if c.full.Load() || c.quota > 0 && c.size()+len(data) > c.quota {
			refusal = syscall.EDQUOT
		} else {
			c.byKey[key], c.history.written[key] = append([]byte{}, data...), slices.Clone(data)
			c.announce(archive.Key(key))
		}
	})
	return cmp.Or(err, refusal)
}

func (o *objects) announce(key archive.Key) {
	if key.In(archive.Points) {
		select {
		case o.points <- struct{}{}:
		default:
		}
	}
}

func (c bucketClient) Delete(ctx context.Context, key string) error {
	if c.locked.Load() {
		return cmp.Or[error](c.travel(ctx), syscall.EPERM)
	}
	return c.call(ctx, func() { delete(c.byKey, key) })
}

func (c bucketClient) Get(ctx context.Context, key string) (data []byte, _ error) {
	if err := c.call(ctx, func() { data = slices.Clone(c.byKey[key]) }); err != nil {
		return nil, err
	}
	if data == nil {
		return nil, fmt.Errorf("%s: %w", key, objstore.ErrNotFound)
	}
	return data, nil
}

func (c bucketClient) ReadAt(ctx context.Context, key string, dst []byte, position int64) error {
	data, err := c.Get(ctx, key)
	if err == nil && c.readsUntilDown.Add(-1) == 0 {
		c.down.Store(true)
	}
	if err == nil && copy(dst, data[min(int(position), len(data)):]) < len(dst) {
		err = fmt.Errorf("%s: %w", key, objstore.ErrShort)
	}
	return err
}

func (c bucketClient) List(ctx context.Context, folder, after string) (list []objstore.Object, _ error) {
	err := c.call(ctx, func() {
		for _, key := range slices.Sorted(maps.Keys(c.byKey)) {
			if strings.HasPrefix(key, folder+"/") && key > after {
				list = append(list, objstore.Object{Key: key, Size: int64(len(c.byKey[key]))})
			}
		}
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}

// keys returns those of the brokers.
func (w *world) keys() *archive.Keyring { return must(archive.ReadKeyring(w.keyFile)) }

// encryptBackup gives the brokers a key file. It must be called before they start.
func (w *world) encryptBackup(dir string) {
	w.keyFile = filepath.Join(dir, "keys")
	w.plan.brokerSettings += " bucket.key.file=" + w.keyFile
	w.setKeys(newKey())
}

func newKey() string { return fmt.Sprintf("%064x", rand.Uint64()) }

func (w *world) setKeys(keys ...string) {
	next := w.keyFile + ".new"
	if err := cmp.Or(os.WriteFile(next, []byte(strings.Join(keys, "\n")), 0o600), os.Rename(next, w.keyFile)); err != nil {
		panic(err)
	}
}
