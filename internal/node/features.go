package node

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/txn/version"
	"klamm/internal/controller"
	"klamm/internal/controller/driver"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

func (b *state) onlyKlamm() bool { return b.version.Now().OnlyKlamm() }

// derivedFeatures returns the levels that follow from the brokers of the cluster. They are never written to /feature,
// because Kafka's brokers exit on finalized features that they do not know.
func (b *coordinators) derivedFeatures() map[string]int16 {
	levels, offered := map[string]int16{}, b.offeredGroups()
	if level := b.transactionVersion().Level; level > 0 {
		levels[transactionVersionFeature] = level
	}
	if offered.Has(wire.ConsumerGroups) {
		levels["group.version"] = 1
	}
	if offered.Has(wire.StreamsGroups) {
		levels["streams.version"] = 1
	}
	if offered.Has(wire.ShareGroups) {
		levels["share.version"] = 1
		if b.onlyKlamm() {
			levels["share.version"] = 2 // dead letter topics
		}
	}
	if b.cfg.ZooKeeper.Connect == "" && b.onlyKlamm() { // tools take Kafka's release from it
		levels[cluster.MetadataVersion] = cluster.MetadataVersionOf44
	}
	return levels
}

// wireFeatures returns the features for ApiVersions. Kafka reports the same minimum and maximum level for a finalized
// feature. Clients use the response with the highest epoch, and ignore epochs below 0, which mean that /feature does
// not exist.
func (b *service) wireFeatures() wire.Features {
	stored, epoch := b.features.Now()
	txns := b.transactionVersion()
	f := wire.Features{FinalizedEpoch: int64(epoch) + txns.Epoch + 1, OffersWithheld: !txns.Mixed, Offers: b.offeredGroups()}
	if len(b.dynamic.Subscriptions()) > 0 {
		f.Offers |= wire.ClientMetrics
	}
	derived := b.derivedFeatures()
	for _, name := range slices.Sorted(maps.Keys(derived)) {
		s := kmsg.NewApiVersionsResponseSupportedFeature()
		s.Name, s.MinVersion, s.MaxVersion = name, 0, derived[name]
		if name == cluster.MetadataVersion { // it has no level 0
			s.MinVersion = s.MaxVersion
		}
		f.Supported = append(f.Supported, s)
	}
	levels := map[string]int16{}
	maps.Copy(levels, stored)
	maps.Copy(levels, derived)
	for _, name := range slices.Sorted(maps.Keys(levels)) {
		l := kmsg.NewApiVersionsResponseFinalizedFeature()
		l.Name, l.MinVersionLevel, l.MaxVersionLevel = name, levels[name], levels[name]
		f.Finalized = append(f.Finalized, l)
	}
	return f
}

const transactionVersionFeature = "transaction.version"

// transactionVersion returns the level of transaction.version. With ZooKeeper, Kafka brokers without that feature may
// join.
func (b *coordinators) transactionVersion() version.State {
	if b.txnVersion != nil {
		return b.txnVersion.Now()
	}
	return version.State{Level: 2}
}

func (b *state) hasEligibleReplicas() bool {
	return b.onlyKlamm() && driver.VersionsFor(b.cfg.InterBrokerProtocol).HasTags()
}

func (b *control) eligibility(topic string) controller.Eligibility {
	return controller.Eligibility{
		Enabled: b.hasEligibleReplicas(), MinISR: func(replicas int) int { return b.minISR(topic, replicas) },
		KafkaMayReturn: b.version.KafkaMayReturn(),
	}
}

func (b *state) minISR(topic string, replicas int) int {
	return b.dynamic.MinISR(b.dynamic.LogConfig(topic), replicas)
}
