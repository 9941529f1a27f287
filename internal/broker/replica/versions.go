package replica

import "klamm/internal/config"

// Versions holds the versions of the requests that this broker sends to others. They depend on
// inter.broker.protocol.version.
type Versions struct {
	Fetch, ListOffsets, OffsetForLeaderEpoch, AlterPartition int16
	// TruncationOnFetch is set if followers learn of diverging epochs from fetch responses.
	TruncationOnFetch bool
	// WriteISR is set if leaders write their ISRs into the state nodes themselves.
	WriteISR bool
}

// VersionsFor returns the request versions for an inter.broker.protocol.version.
func VersionsFor(p config.ProtocolVersion) Versions {
	return Versions{
		Fetch: p.Fetch(), ListOffsets: p.ListOffsets(), OffsetForLeaderEpoch: p.OffsetForLeaderEpoch(), AlterPartition: p.AlterPartition(),
		TruncationOnFetch: p.TruncationOnFetch(), WriteISR: p.LeadersWriteISR(),
	}
}
