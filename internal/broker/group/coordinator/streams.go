package coordinator

import (
	"klamm/internal/broker/group"
	"klamm/internal/broker/group/streams"
)

func (c *Coordinator) streamsKind() group.NewKind {
	settings := func(id string) streams.Settings {
		g := c.o.Config.Group(id)
		return streams.Settings{SessionTimeoutMs: g.StreamsSessionTimeout.Milliseconds(),
			HeartbeatIntervalMs:  g.StreamsHeartbeatInterval.Milliseconds(),
			AssignmentIntervalMs: g.StreamsAssignmentInterval.Milliseconds(),
			InitialDelayMs:       g.StreamsInitialDelay.Milliseconds(),
			Standbys:             g.StreamsStandbys, RequiredTags: g.StreamsRequiredTags,
			TaskOffsetIntervalMs:  g.StreamsTaskOffsetInterval.Milliseconds(),
			AcceptableRecoveryLag: g.StreamsAcceptableRecoveryLag}
	}
	return streams.New(streams.Config{MaxSize: c.o.Config.Broker().StreamsGroups.MaxSize, Settings: settings})
}
