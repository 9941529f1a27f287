package driver

import "klamm/internal/config"

// Versions are the parameters that follow from the inter.broker.protocol.version: the versions of the controller's
// requests, which are sent without asking the broker, and the layout of /feature.
type Versions struct {
	LeaderAndISR   int16
	UpdateMetadata int16
	StopReplica    int16
	// FeatureLayout is the JSON version of /feature, 1 or 2. It is 0 if features are not versioned (before 2.7-IV0).
	FeatureLayout int32
	// TopicIDs and LeaderRecoveryState are settings of the core (since 2.8-IV0 and 3.2-IV0).
	TopicIDs            bool
	LeaderRecoveryState bool
	// LeadersWriteISR is set below 2.7-IV2, where AlterPartition does not exist.
	LeadersWriteISR bool
}

// VersionsFor returns the versions of an inter.broker.protocol.version.
func VersionsFor(p config.ProtocolVersion) Versions {
	return Versions{
		LeaderAndISR: p.LeaderAndISR(), UpdateMetadata: p.UpdateMetadata(), StopReplica: p.StopReplica(), FeatureLayout: p.FeatureLayout(),
		TopicIDs: p.TopicIDs(), LeaderRecoveryState: p.LeaderRecoveryState(), LeadersWriteISR: p.LeadersWriteISR(),
	}
}

// HasTags reports whether LeaderAndIsr can carry klamm's additions.
func (v Versions) HasTags() bool { return v.LeaderAndISR >= firstTaggedLeaderAndISR }
