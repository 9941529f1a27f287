package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// versionPause is the time between two reads of the versions after an error, and while the cluster's version is behind
// this release. No watch reports that an absent broker was forgotten.
const versionPause = 2 * time.Second

// ClusterVersion follows the version of the cluster, and raises it when all brokers support a higher one. It is safe
// for concurrent use.
type ClusterVersion struct {
	store coord.Store
	limit int32
	log   *slog.Logger
	now   atomic.Pointer[coord.Versions]

	// Found is the stored version before this broker could raise it, or 0.
	Found int32
	// OnRegistry is called when Now().HasRegistry has changed. It may be set before Run.
	OnRegistry func()

	kafka            KafkaBeside
	sawNewGroup      wait.Signal
	allowedNewGroups atomic.Bool
	hasSafeDefaults  atomic.Bool
}

// OpenClusterVersion reads the cluster's version, and raises it if it can. It must run before the broker registers, so
// that it can tell a new cluster from an upgraded one. This broker raises the version at most to limit; 0 is no limit.
//
// If an earlier release has left a version below coord.MinVersion, only Refresh raises it. So that release can still
// start if this start fails before.
func OpenClusterVersion(ctx context.Context, store coord.Store, limit int32, kafka KafkaBeside, log *slog.Logger) (*ClusterVersion, error) {
	if limit == 0 {
		limit = coord.KlammVersion
	}
	c := &ClusterVersion{store: store, limit: limit, log: log, kafka: kafka, sawNewGroup: wait.NewSignal()}
	var found coord.Versions
	err := coord.Retry(ctx, func() (err error) {
		found, err = coord.ReadVersions(ctx, store)
		return err
	})
	if err != nil {
		return c, err
	}
	c.Found = found.Stored.Version
	if c.Found < coord.MinVersion && len(found.Brokers) > 0 {
		c.adopt(found)
		return c, nil
	}
	return c, c.Refresh(ctx)
}

// Refresh reads the versions, and raises the cluster's if it can. It must not be called beside Run.
func (c *ClusterVersion) Refresh(ctx context.Context) error {
	return coord.Retry(ctx, func() error { return c.read(ctx) })
}

// AllowedNewGroups reports whether Now().AllowsNewGroups() is true, or has been since the broker started.
func (c *ClusterVersion) AllowedNewGroups() bool { return c.allowedNewGroups.Load() }

// HasSafeDefaults is Now().HasSafeDefaults(), and cheap enough for each append.
func (c *ClusterVersion) HasSafeDefaults() bool { return c.hasSafeDefaults.Load() }

// Now returns the versions as they were last read. The caller must not change them.
func (c *ClusterVersion) Now() coord.Versions { return *c.now.Load() }

// Run follows the version until ctx ends. It returns an error if the cluster gets a version that this release does not
// support, because the broker must not serve then.
func (c *ClusterVersion) Run(ctx context.Context) error {
	w := c.store.NewWatcher()
	defer w.Close()
	w.Add(coord.ClusterVersionPath, coord.WatchNode)
	w.Add(coord.BrokerIDsPath, coord.WatchChildren)
	w.Add(coord.FormatsPath, coord.WatchChildren)
	w.Add(coord.TopicPath(cluster.TransactionStateTopic), coord.WatchNode)
	if c.kafka.Shares {
		w.Add(coord.TopicPath(cluster.GroupOffsetsTopic), coord.WatchNode)
	}
	for failed := false; ; {
		hadRegistry := c.Now().HasRegistry
		err := c.read(ctx)
		if c.Now().HasRegistry != hadRegistry && c.OnRegistry != nil {
			c.OnRegistry()
		}
		var later *coord.LaterVersionError
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.As(err, &later), errors.Is(err, coord.ErrClosed):
			return err
		case err != nil && !failed:
			c.log.Warn("cannot read the cluster's version, retrying", "err", err)
		}
		failed = err != nil
		var again time.Duration
		if failed || c.Now().Stored.Version < min(c.limit, coord.KlammVersion) {
			again = versionPause
		}
		if err := coord.AwaitChange(ctx, w, again); err != nil {
			return err
		}
	}
}

func (c *ClusterVersion) read(ctx context.Context) error {
	v, err := coord.RaiseClusterVersion(ctx, c.store, c.limit)
	if err == nil {
		c.adopt(v)
	}
	return err
}

// adopt makes v the result of Now, and logs what has changed.
func (c *ClusterVersion) adopt(v coord.Versions) {
	c.settleKafkaBrokers(&v)
	v.KeepsWayBack = c.kafka.MayReturn() && c.kafka.IsBefore(coord.KafkaForNewGroups) && !v.Formats.HasNewGroups()
	if v.AllowsNewGroups() {
		c.allowedNewGroups.Store(true)
	}
	c.hasSafeDefaults.Store(v.HasSafeDefaults())
	before := c.now.Swap(&v)
	if before != nil && before.AllowsNewGroups() && len(v.Kafka) > 0 {
		c.log.Warn("disabling the new consumer protocol and share groups, because Kafka brokers cannot coordinate them; "+
			"their members fail when they connect again",
			"brokers", slices.Sorted(maps.Keys(v.Kafka)))
	}
	switch {
	case v.Usable() < v.Stored.Version && (before == nil || before.Usable() > v.Usable()):
		c.log.Warn("brokers run a release that is older than the cluster's version; upgrade them", "brokers", v.Below(v.Stored.Version),
			"version", v.Stored.Version, "release", v.Stored.Release)
	case before != nil && before.Stored.Version < v.Stored.Version:
		c.log.Info("the cluster's version was raised, so earlier releases can no longer join", "version", v.Stored.Version,
			"release", v.Stored.Release)
	}
}

// settleKafkaBrokers corrects v.Kafka with what the store does not tell. A broker that has gone back from klamm to
// Kafka looks like one of klamm's while it restarts.
func (c *ClusterVersion) settleKafkaBrokers(v *coord.Versions) {
	before := c.now.Load()
	switch {
	case !c.kafka.Shares:
		v.Kafka = nil
	case before != nil:
		for id := range before.Kafka {
			if v.OffsetsHolders[id] && !v.Brokers[id].Running && !v.Kafka[id].Running {
				v.Kafka[id] = coord.Support{}
			}
		}
	}
}
