package bucket

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/retention"
)

// AccessOptions configures an Access. All fields are required, and exist before the broker registers.
type AccessOptions struct {
	Config     *config.Dynamic
	Store      coord.Store
	AddHolds   func(commitlog.HoldSource) // to the retention of the broker's logs
	OpenBucket func(url, credentials string) (objstore.Store, error)
}

// Access is a broker's way to the backup: its objects, and what the metadata store says about them. It needs no
// other broker, so a rebuild can use it. It is safe for concurrent use.
type Access struct {
	store      coord.Store
	config     *config.Dynamic
	openBucket func(url, credentials string) (objstore.Store, error)
	cfg        config.Bucket // as at the start
	url        string        // bucket.url, or else the one from which the cluster was restored
	objects    *archive.Bucket
	opened     time.Time

	format  atomic.Pointer[archive.Format] // of new states and points; nil until this broker has chosen one
	lastCut atomic.Pointer[cutStarts]      // nil until this broker has completed a cut

	refreshing sync.Mutex // held during Refresh, so that an earlier read cannot replace a later one
	stored     atomic.Pointer[coord.Bucket]
}

// Open returns nil if the broker has no bucket.url, and its cluster was not restored from a bucket.
//
// It adds the holds of the backup, so it must return before the first retention or compaction can run. Otherwise a
// restored cluster would delete the records that have expired since its restore point, before anybody has seen them.
func Open(ctx context.Context, o AccessOptions) (*Access, error) {
	a := &Access{store: o.Store, config: o.Config, openBucket: o.OpenBucket, cfg: o.Config.Broker().Bucket,
		opened: time.Now()}
	err := coord.Retry(ctx, func() error { return a.Refresh(ctx) })
	if err != nil || a.cfg.URL == "" && a.Stored().Rebuild == nil {
		return nil, err
	}
	a.url = cmp.Or(a.cfg.URL, a.Stored().URL)
	o.AddHolds(a.holdsUntilAdoption)
	o.AddHolds(a.holdsOfCut)
	a.objects, err = a.ObjectsAt(a.url)
	if err != nil {
		return nil, err
	}
	return a, nil
}

// Objects returns the bucket, for reading.
func (a *Access) Objects() *archive.Bucket { return a.objects }

// ObjectsAt returns the bucket at any URL, with this broker's credentials and keys.
func (a *Access) ObjectsAt(url string) (*archive.Bucket, error) {
	if _, err := a.readKeys(); err != nil {
		return nil, fmt.Errorf("bucket.key.file: %w", err)
	}
	store, err := a.openBucket(url, a.cfg.Credentials)
	return &archive.Bucket{Store: store, Keys: a.readKeys, Format: a.chosenFormat}, err
}

func (a *Access) readKeys() (*archive.Keyring, error) { return archive.ReadKeyring(a.cfg.KeyFile) }

func (a *Access) chosenFormat() archive.Format {
	if f := a.format.Load(); f != nil {
		return *f
	}
	return archive.Format{}
}

// History returns the longest bucket.history.ms of all brokers.
func (a *Access) History() time.Duration { return a.config.Broker().Bucket.History }

const storeTimeout = 10 * time.Second

// Refresh reads what the metadata store says about the backup.
func (a *Access) Refresh(ctx context.Context) error {
	a.refreshing.Lock()
	defer a.refreshing.Unlock()
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	stored, err := coord.ReadBucket(ctx, a.store)
	if err != nil {
		return err
	}
	a.stored.Store(&stored)
	return nil
}

// Stored returns what the last Refresh has read. The caller must not change it.
func (a *Access) Stored() coord.Bucket { return *a.stored.Load() }

// holdsUntilAdoption keeps expired records until a restored cluster has adopted its backup.
func (a *Access) holdsUntilAdoption(context.Context, []*commitlog.Log) func(*commitlog.Log) []retention.Hold {
	var holds []retention.Hold
	if a.Stored().Rebuild != nil {
		holds = append(holds, retention.Hold{Reason: retention.BackupNotAdopted})
	}
	return func(*commitlog.Log) []retention.Hold { return holds }
}
