package coordinator

import "klamm/internal/broker/group/consumer"

func (c *Coordinator) consumerConfig() consumer.Config {
	b := c.o.Config.Broker().ConsumerGroups
	return consumer.Config{MaxSize: b.MaxSize, Assignors: b.Assignors, Upgrade: b.Upgrade, Downgrade: b.Downgrade,
		RegexRefreshMs: b.RegexRefreshInterval.Milliseconds(), Classic: c.classicConfig(),
		Settings: func(id string) consumer.Settings {
			g := c.o.Config.Group(id)
			return consumer.Settings{SessionTimeoutMs: g.ConsumerSessionTimeout.Milliseconds(),
				HeartbeatIntervalMs:  g.ConsumerHeartbeatInterval.Milliseconds(),
				AssignmentIntervalMs: g.ConsumerAssignmentInterval.Milliseconds()}
		}}
}
