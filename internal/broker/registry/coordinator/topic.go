package coordinator

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/broker/group"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/peers"
	"klamm/internal/broker/registry"
	"klamm/internal/broker/topics"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// People may have run another registry on _schemas, and may do so again. This file decides when the topic is klamm's.

// createTopic creates _schemas, with the replicas that __consumer_offsets gets. It stays protected if the registry is
// turned off.
func (c *Coordinator) createTopic(ctx context.Context) error {
	replicas, live := int(c.o.Config.Broker().OffsetsTopicReplicationFactor), len(c.o.Topics.Image().Brokers())
	if live < replicas && !c.o.Config.FollowsCluster(config.OffsetsFactorKey) {
		return fmt.Errorf("topic %s needs %d brokers (offsets.topic.replication.factor), and %d are running",
			cluster.SchemasTopic, replicas, live)
	}
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	var reads coord.Reads
	stored, ids := reads.Presence(coord.TopicPath(cluster.SchemasTopic)), coord.Read(&reads, coord.SchemaIDPath, coord.DecodeSchemaIDs)
	if err := reads.Do(ctx, c.o.Store); err != nil || stored.Exists() {
		return err // the controller has not announced it yet
	}
	err := c.o.CreateTopic(ctx, topics.NewTopic{Name: cluster.SchemasTopic, Partitions: 1, ReplicationFactor: -1,
		Essential: true, Settings: []topics.Setting{
			{Name: "cleanup.policy", Value: new("compact")},
			{Name: "max.message.bytes", Value: new(strconv.Itoa(2 * registry.BodyMax))},
			{Name: config.DeletionProtectionKey, Value: new("true")},
		}})
	if err == nil && ids.Value.Highest > 0 {
		c.o.Log.Warn("the schema registry starts empty, although it has assigned ids before. It does not reuse them. "+
			"If the trash or the backup has its topic, turn the registry off to restore it", "topic", cluster.SchemasTopic)
	}
	return err
}

// checkTopic checks a topic that somebody else may have created.
func (c *Coordinator) checkTopic(t *metadata.Topic) error {
	if len(t.Partitions) != 1 {
		return fmt.Errorf("topic %s has %d partitions, and a registry needs exactly one. "+
			"Turn the registry off, and delete the topic",
			t.Name, len(t.Partitions))
	}
	if log := c.o.Config.LogConfig(t.Name); !log.Compact || log.Delete {
		return fmt.Errorf("retention could delete the schemas in topic %s. Run: %s", t.Name,
			shell.Command("klamm topic alter", t.Name, "cleanup.policy=compact"))
	}
	return nil
}

// otherRegistry is the group in which the instances of Confluent's registry and of Karapace elect their writer.
const otherRegistry = "schema-registry"

// claim makes this broker the only writer, unless another registry runs. From then on none can start, because its
// first write is refused.
func (c *Coordinator) claim(ctx context.Context) error {
	if c.owns.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	hosts, err := c.otherWriters(ctx)
	if err != nil {
		return fmt.Errorf("it is unknown whether another registry has members in group %s: %w", otherRegistry, err)
	}
	if len(hosts) > 0 {
		return lasting{fmt.Errorf("another registry writes to topic %s, with members in group %s on %s. "+
			"klamm's registry is read-only until you stop that one", cluster.SchemasTopic, otherRegistry, klammapi.Some(hosts))}
	}
	c.owns.Store(true)
	return nil
}

// otherWriters returns the hosts of the members in otherRegistry.
func (c *Coordinator) otherWriters(ctx context.Context) (hosts []string, err error) {
	image := c.o.Topics.Image()
	if _, exists := image.Topic(cluster.GroupOffsetsTopic); !exists {
		return nil, nil
	}
	p, ok := image.Partition(cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic, Partition: c.o.Groups.PartitionFor(otherRegistry)})
	if !ok || p.Leader == cluster.NoBroker {
		return nil, errors.New("the group has no coordinator")
	}
	err = c.peers.Call(ctx, p.Leader, klammapi.RegistryWritersPath, struct{}{}, &hosts)
	return hosts, err
}

// ServeWriters is the other end of otherWriters.
func (c *Coordinator) ServeWriters(ctx context.Context, body []byte) ([]byte, error) {
	return peers.Serve(ctx, body, func(ctx context.Context, _ struct{}) (hosts []string, _ error) {
		answered := make(chan group.Description, 1)
		c.o.Groups.Ask("", group.Describe{Group: otherRegistry}, func(result any) { answered <- result.(group.Description) })
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case d := <-answered:
			if d.Err != cluster.None && d.Err != cluster.GroupIDNotFound {
				return nil, errors.New(d.Err.String())
			}
			for _, m := range d.Members {
				hosts = append(hosts, strings.TrimPrefix(m.ClientHost, "/"))
			}
			return hosts, nil
		}
	})
}
