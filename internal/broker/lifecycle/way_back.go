package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// Only the operator closes the way back to the Kafka of inter.broker.protocol.version. If that Kafka cannot skip the
// records of the new kinds of groups, they are not offered on ZooKeeper. A cluster that has such records already keeps
// its groups, so the brokers note that fact in the store.

// KafkaBeside describes the Kafka that may use a broker's store and disks.
type KafkaBeside struct {
	// Shares is set if the broker has started in a way that lets Kafka's brokers join.
	Shares bool
	// OnZooKeeper reports whether the cluster has moved to ZooKeeper since. It may be nil.
	OnZooKeeper func() bool
	Protocol    config.ProtocolVersion
}

// IsBefore reports whether the Kafka of the protocol version is older than a release, which may be "".
func (k KafkaBeside) IsBefore(release string) bool {
	v, err := config.ParseProtocolVersion(release + "-IV0")
	return err == nil && !k.Protocol.AtLeast(v)
}

// MayReturn reports whether the operator can still start Kafka on these disks.
func (k KafkaBeside) MayReturn() bool { return k.Shares || k.OnZooKeeper != nil && k.OnZooKeeper() }

// KafkaMayReturn is KafkaBeside.MayReturn.
func (c *ClusterVersion) KafkaMayReturn() bool { return c.kafka.MayReturn() }

// SawNewGroup reports a record of a consumer group or a share group to RunNotes. It does not block.
func (c *ClusterVersion) SawNewGroup() { c.sawNewGroup.Set() }

// RunNotes notes the formats that this broker writes or finds, until ctx ends.
func (c *ClusterVersion) RunNotes(ctx context.Context) error {
	if !c.kafka.Shares {
		c.note(ctx, coord.StartedOnEtcd)
	}
	select {
	case <-c.sawNewGroup:
		c.note(ctx, coord.NewGroupsWritten)
	case <-ctx.Done():
	}
	<-ctx.Done()
	return nil
}

func (c *ClusterVersion) note(ctx context.Context, name string) {
	if slices.Contains(c.Now().Formats.Names, name) {
		return
	}
	if err := coord.NoteFormat(ctx, c.store, name); err != nil && ctx.Err() == nil {
		c.log.Warn("cannot record a log format in the metadata store; retrying at the next start", "name", name, "err", err)
	}
}

// firstWithNewGroups is the version of release 0.3.0.
const firstWithNewGroups = 4

// SearchNewGroups looks once for the records that release 0.3.0 has written without a note. The load of a coordinator
// would find them too late, because clients read the offered requests when they connect. It must run before the broker
// registers.
func (c *ClusterVersion) SearchNewGroups(ctx context.Context, b Broker, has func(*commitlog.Log) (bool, error)) {
	v := c.Now()
	if !v.KeepsWayBack || slices.Contains(v.Formats.Names, coord.SearchedBy(b.ID)) {
		return
	}
	for _, l := range b.Logs.Logs() {
		if l.TopicPartition().Topic != cluster.GroupOffsetsTopic || v.Brokers[b.ID].Version < firstWithNewGroups {
			continue
		}
		found, err := has(l)
		if found {
			c.note(ctx, coord.NewGroupsWritten)
			return
		}
		if err != nil {
			c.log.Warn("cannot search a log for consumer groups and share groups", "partition", l.TopicPartition().String(), "err", err)
		}
	}
	c.note(ctx, coord.SearchedBy(b.ID))
}

// DescribeWayBack names the oldest Kafka that can read the disks.
func (c *ClusterVersion) DescribeWayBack() string {
	release, records := c.Now().Formats.OldestKafka()
	if !c.kafka.IsBefore(release) {
		release, _, _ = strings.Cut(c.kafka.Protocol.String(), "-")
		records = "inter.broker.protocol.version"
	}
	return fmt.Sprintf("The oldest Kafka that can read the disks is %s, because of %s.", release, records)
}
