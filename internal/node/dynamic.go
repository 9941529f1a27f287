package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"klamm/internal/broker/settings"
	"klamm/internal/config"
	"klamm/internal/protocol/wire"
	"klamm/internal/recovery/trash"
)

// loadConfigs reads the dynamic configs and quotas from the store. The logs and the request handlers need them.
func (b *state) loadConfigs(ctx context.Context) error {
	b.dynamic = config.NewDynamic(b.cfg)
	b.dynamic.FollowCluster(b.onlyKlamm)
	b.diskConfig.Store(b.dynamic)
	b.quotas = newQuotas(b.cfg)
	b.quotas.setAcceptRates(b.cfg)
	b.quotas.follow(b.dynamic, b.cfg.ID)
	b.dynamic.OnBroker(func(_ []string, now *config.Broker) { b.access.followCertificates(now) })
	b.dynamic.CheckBroker(b.access.checkCertificates)
	b.settings = settings.NewFollower(settings.FollowerOptions{Log: b.log, BrokerID: b.cfg.ID, Store: b.store, Config: b.dynamic,
		Quotas: b.quotas.clients, Connections: b.quotas.connections, Users: b.access.users})
	if err := b.settings.LoadAll(ctx); err != nil {
		return fmt.Errorf("load configs: %w", err)
	}
	if err := b.dynamic.Refusals(); err != nil {
		return err
	}
	b.dynamic.OnBroker(func([]string, *config.Broker) { // beside Kafka, whose tools can write to ZooKeeper
		if err := b.dynamic.Refusals(); err != nil {
			b.log.Error("a dynamic setting asks for a security check that is not enforced, and will prevent the next start",
				"err", err)
		}
	})
	b.limitMemory()
	return nil
}

// heldTopics is like Follower.Held. If the defaults are unknown, so are the settings of all topics on this broker.
func (b *member) heldTopics() (unknown, earlier []string) {
	unknown, earlier = b.settings.Held()
	if b.dynamic.DefaultsHeld() {
		for _, log := range b.logs.Logs() {
			unknown = append(unknown, log.TopicPartition().Topic)
		}
		slices.Sort(unknown)
	}
	return slices.Compact(unknown), earlier
}

// followConfigs passes changes of dynamic configs to the parts that keep a copy of a value. The other parts read
// config.Dynamic each time. Logs follow changes from the moment they are open; see openLogs.
func (b *service) followConfigs() {
	b.dynamic.OnBroker(func(changed []string, now *config.Broker) {
		has := func(key string) bool { return slices.Contains(changed, key) }
		if has("num.replica.fetchers") {
			b.replicas.SetNumFetchers(now.NumReplicaFetchers)
		}
		if has("unclean.leader.election.enable") {
			b.driver.SetUncleanLeaderElection(now.UncleanLeaderElectionEnable)
		}
		if has("delete.topic.enable") {
			b.driver.SetTopicDeletion(now.DeleteTopicEnable)
		}
		if has("log.trash.retention.ms") {
			b.driver.SetTrashRetention(trash.Retention(b.cfg, now))
		}
		if slices.ContainsFunc(changed, func(key string) bool { return strings.Contains(key, "max.connections") }) {
			b.server.SetLimits(withResolvedOverrides(limits(now, b.fileShares), b.log))
		}
	})
	b.dynamic.OnTopic(func(topic string, now *config.LogConfig) {
		if now.Overrides["unclean.leader.election.enable"] == "true" {
			b.driver.TopicUncleanLeaderElectionEnabled(topic)
		}
	})
}

// drainTimeout limits the time that a stopping broker waits for pending responses. Its leaderships have moved by then.
// A client that does not read its responses, or waits in vain, must not delay the stop.
const drainTimeout = time.Second

func limits(c *config.Broker, files fileShares) wire.Limits {
	perIP := c.MaxConnectionsPerIP
	if perIP == 0 {
		perIP = -1 // Kafka's 0 admits only the overrides; wire's 0 means no limit
	}
	// Kafka's defaults for the socket buffers are too small for a link with a round trip of a millisecond.
	ifSet := func(key string, size int) int {
		if _, set := c.Explicit()[key]; set {
			return size
		}
		return 0
	}
	perListener := map[string]int{}
	for _, l := range c.Listeners {
		if n, ok := listenerNumber(c, l.Name, "max.connections"); ok {
			perListener[l.Name] = n
		}
	}
	return wire.Limits{
		ListenerMaxConnections: perListener,
		ReceiveBufferBytes:     ifSet("socket.receive.buffer.bytes", c.SocketReceiveBufferBytes),
		SendBufferBytes:        ifSet("socket.send.buffer.bytes", c.SocketSendBufferBytes),
		DrainTimeout:           drainTimeout, RequestMaxBytes: c.SocketRequestMaxBytes, ConnectionsMaxIdle: c.ConnectionsMaxIdle,
		LoginTimeout:   c.LoginTimeout,
		MaxConnections: maxConnections(c, files), MaxConnectionsPerIP: perIP, MaxConnectionsPerIPOverrides: c.MaxConnectionsPerIPOverrides,
	}
}
