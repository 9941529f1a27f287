package node

import (
	"maps"
	"slices"

	"klamm/internal/broker/lifecycle"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

func (b *state) isOnZooKeeper() bool { return b.coordination().Config.ZooKeeper.Connect != "" }

func (b *state) kafkaBeside() lifecycle.KafkaBeside {
	return lifecycle.KafkaBeside{Shares: b.cfg.ZooKeeper.Connect != "", OnZooKeeper: b.isOnZooKeeper,
		Protocol: b.cfg.InterBrokerProtocol}
}

// offeredGroups returns the new kinds of groups that clients are told of now.
func (b *state) offeredGroups() wire.Offers {
	return b.enabledGroups(b.version.Now().AllowsNewGroups())
}

// servedGroups returns the new kinds of groups that clients may have been told of.
func (b *state) servedGroups() wire.Offers {
	return b.enabledGroups(b.version.AllowedNewGroups())
}

func (b *state) enabledGroups(allowed bool) wire.Offers {
	if !allowed {
		return 0
	}
	offers := wire.ShareGroups
	if b.cfg.ConsumerGroups.Enabled {
		offers |= wire.ConsumerGroups
	}
	if b.cfg.StreamsGroups.Enabled {
		offers |= wire.StreamsGroups
	}
	return offers
}

// newGroups returns what this broker offers, and why it does not offer more.
func (b *state) newGroups() *klammapi.NewGroups {
	v, offered := b.version.Now(), b.offeredGroups()
	out := &klammapi.NewGroups{Broker: int32(b.cfg.ID), Consumer: offered.Has(wire.ConsumerGroups), Share: offered.Has(wire.ShareGroups)}
	kafka := b.kafkaBeside()
	if kafka.MayReturn() {
		out.Protocol, out.KeepsWayBack = kafka.Protocol.String(), v.KeepsWayBack
		if release, records := v.Formats.OldestKafka(); kafka.IsBefore(release) {
			out.OldestKafka, out.NewerRecords = release, records
		}
	}
	for _, id := range slices.Sorted(maps.Keys(v.Kafka)) {
		if v.Kafka[id].Running {
			out.KafkaBrokers = append(out.KafkaBrokers, int32(id))
		} else {
			out.AbsentBrokers = append(out.AbsentBrokers, int32(id))
		}
	}
	return out
}
