package config

import (
	"fmt"
	"strconv"
	"strings"
)

// Brokers send requests to each other without asking which versions the peer has: inter.broker.protocol.version
// decides. The methods below return the versions (Kafka: MetadataVersion).

// steps lists versions of a request or of a layout, each with the first protocol version that uses it, newest first.
type steps []step

type step struct {
	from    ProtocolVersion
	version int16
}

// stepsOf parses "protocol:version" pairs, the oldest first.
func stepsOf(text string) steps {
	var out steps
	for pair := range strings.FieldsSeq(text) {
		protocol, version, _ := strings.Cut(pair, ":")
		n, err := strconv.ParseInt(version, 10, 16)
		if err != nil {
			panic("config: " + pair)
		}
		out = append(steps{{mustProtocol(protocol), int16(n)}}, out...)
	}
	return out
}

func mustProtocol(text string) ProtocolVersion {
	v, err := ParseProtocolVersion(text)
	if err != nil {
		panic(err)
	}
	return v
}

// at returns the version for a protocol version, or least if that is older than all steps.
func (s steps) at(v ProtocolVersion, least int16) int16 {
	for _, x := range s {
		if v.AtLeast(x.from) {
			return x.version
		}
	}
	return least
}

var (
	leaderAndISR         = stepsOf("1.0-IV0:1 2.2-IV0:2 2.4-IV0:3 2.4-IV1:4 2.8-IV1:5 3.2-IV0:6 3.4-IV0:7")
	updateMetadata       = stepsOf("0.9.0:1 0.10.0-IV1:2 0.10.2-IV0:3 1.0-IV0:4 2.2-IV0:5 2.4-IV1:6 2.8-IV1:7 3.4-IV0:8")
	stopReplica          = stepsOf("2.2-IV0:1 2.4-IV1:2 2.6-IV0:3 3.4-IV0:4")
	controlledShutdown   = stepsOf("2.2-IV0:2 2.4-IV1:3")
	fetch                = stepsOf("0.11.0-IV1:5 1.1-IV0:7 2.0-IV1:8 2.1-IV2:10 2.3-IV1:11 2.7-IV1:12 3.1-IV0:13 3.5-IV0:14 3.5-IV1:15 3.7-IV4:16 3.9-IV0:17")
	listOffsets          = stepsOf("0.11.0-IV0:2 2.0-IV1:3 2.1-IV1:4 2.2-IV1:5 2.8-IV0:6 3.0-IV1:7 3.8-IV0:8 3.9-IV0:9")
	offsetForLeaderEpoch = stepsOf("2.0-IV0:1 2.1-IV1:2 2.3-IV1:3 2.8-IV0:4")
	// Kafka negotiates the version of AlterPartition. These are the newest that every broker of the release knows.
	alterPartition = stepsOf("3.2-IV0:1 3.3-IV0:2 3.5-IV0:3")

	registrationLayout = stepsOf("0.10.0-IV1:4 2.7-IV0:5")
	featureLayout      = stepsOf("2.7-IV0:1 3.3-IV0:2")

	truncationOnFetch   = mustProtocol("2.7-IV1")
	alterPartitionSince = mustProtocol("2.7-IV2")
	topicIDs            = mustProtocol("2.8-IV0")
	txnMarkersSince     = mustProtocol("2.8-IV0")
	allocateProducerIDs = mustProtocol("3.0-IV0")
	leaderRecoveryState = mustProtocol("3.2-IV0")
)

// LeaderAndISR returns the version of LeaderAndIsr requests.
func (v ProtocolVersion) LeaderAndISR() int16 { return leaderAndISR.at(v, 0) }

// UpdateMetadata returns the version of UpdateMetadata requests.
func (v ProtocolVersion) UpdateMetadata() int16 { return updateMetadata.at(v, 0) }

// StopReplica returns the version of StopReplica requests.
func (v ProtocolVersion) StopReplica() int16 { return stopReplica.at(v, 0) }

// ControlledShutdown returns the version of ControlledShutdown requests.
func (v ProtocolVersion) ControlledShutdown() int16 { return controlledShutdown.at(v, 1) }

// Fetch returns the version of a follower's Fetch requests.
func (v ProtocolVersion) Fetch() int16 { return fetch.at(v, 4) }

// ListOffsets returns the version of a follower's ListOffsets requests.
func (v ProtocolVersion) ListOffsets() int16 { return listOffsets.at(v, 1) }

// OffsetForLeaderEpoch returns the version of a follower's OffsetForLeaderEpoch requests.
func (v ProtocolVersion) OffsetForLeaderEpoch() int16 { return offsetForLeaderEpoch.at(v, 0) }

// AlterPartition returns the version of a leader's AlterPartition requests. See LeadersWriteISR.
func (v ProtocolVersion) AlterPartition() int16 { return alterPartition.at(v, 0) }

// LeadersWriteISR reports whether leaders write their ISRs into the store themselves, because AlterPartition does not
// exist.
func (v ProtocolVersion) LeadersWriteISR() bool { return !v.AtLeast(alterPartitionSince) }

// TruncationOnFetch reports whether followers learn of diverging epochs by Fetch (KIP-595) and not by
// OffsetForLeaderEpoch.
func (v ProtocolVersion) TruncationOnFetch() bool { return v.AtLeast(truncationOnFetch) }

// RegistrationLayout returns the layout of a broker's registration in the store (Kafka: BrokerIdZNode,
// BrokerInfo.apply).
func (v ProtocolVersion) RegistrationLayout() int32 { return int32(registrationLayout.at(v, 2)) }

// FeatureLayout returns the layout of /feature, 0 if features have no versions.
func (v ProtocolVersion) FeatureLayout() int32 { return int32(featureLayout.at(v, 0)) }

// TopicIDs reports whether topics have ids (KIP-516).
func (v ProtocolVersion) TopicIDs() bool { return v.AtLeast(topicIDs) }

// LeaderRecoveryState reports whether a leader that was elected uncleanly is marked (KIP-704).
func (v ProtocolVersion) LeaderRecoveryState() bool { return v.AtLeast(leaderRecoveryState) }

// AllocateProducerIDs reports whether brokers get producer ids from the controller (KIP-730) and not from the store.
func (v ProtocolVersion) AllocateProducerIDs() bool { return v.AtLeast(allocateProducerIDs) }

// FlexibleTxnMarkers reports whether brokers know version 1 of WriteTxnMarkers.
func (v ProtocolVersion) FlexibleTxnMarkers() bool { return v.AtLeast(txnMarkersSince) }

// ParseProtocolVersion reads a value of inter.broker.protocol.version such as "3.9", "3.9.1", "2.6-IV0" or "0.10.2".
func ParseProtocolVersion(text string) (ProtocolVersion, error) {
	v, ok := parseProtocolVersion(text)
	if !ok {
		return v, fmt.Errorf("inter.broker.protocol.version %q is not a Kafka version such as 3.9 or 3.9-IV0", text)
	}
	return v, nil
}
