package metrics

import (
	"context"
	"strings"
	"time"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/coordinator"
)

// groupStates are the states for which Kafka has a metric.
var groupStates = []group.State{group.Empty, group.PreparingRebalance, group.CompletingRebalance, group.Stable, group.Dead}

// statesByType are the states of the groups of each type.
var statesByType = map[group.Type][]group.State{
	group.Classic:  groupStates,
	group.Consumer: {group.Empty, group.Assigning, group.Reconciling, group.Stable, group.Dead},
	group.Share:    {group.Empty, group.Stable, group.Dead},
	group.Streams:  {group.Empty, group.NotReady, group.Assigning, group.Reconciling, group.Stable, group.Dead},
}

// Groups covers the group coordinator.
func Groups(c *coordinator.Coordinator) Source { return func(e emitter) { e.groups(c) } }

// groups omits the figures of shards that take longer than a second to answer.
func (e emitter) groups(c *coordinator.Coordinator) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	m := c.Metrics(ctx)
	const p = "kafka_coordinator_group_groupmetadatamanager_"
	total := 0
	for _, s := range groupStates {
		total += m.Groups[group.Classic][s]
		e.gauge(p+"numgroups"+strings.ToLower(s.String()), "classic groups in this state", float64(m.Groups[group.Classic][s]))
	}
	e.gauge(p+"numgroups", "classic groups that this broker coordinates", float64(total))
	e.groupTypes(&m)
	e.gauge(p+"numoffsets", "committed offsets of the groups that this broker coordinates", float64(m.Offsets))
	e.gauge("klamm_group_members", "members of the groups that this broker coordinates", float64(m.Members))
	e.gauge("klamm_group_partitions", "partitions of __consumer_offsets that this broker serves or loads", float64(m.Partitions))
	e.counter("klamm_group_rebalances_total", "rebalances of groups", float64(m.Rebalances))
	e.counter("klamm_group_loads_total", "partitions of __consumer_offsets read into memory", float64(m.Loads))
	e.counter("klamm_group_loads_failed_total", "loads of __consumer_offsets that failed and were retried", float64(m.LoadsFailed))
	e.counter("klamm_group_load_seconds_total", "duration of all loads of __consumer_offsets", m.LoadTime.Seconds())
	e.gauge("klamm_group_load_seconds_max", "duration of the longest load of __consumer_offsets", m.LoadTimeMax.Seconds())
	e.counter("klamm_group_records_appended_total", "offsets, group records and tombstones stored", float64(m.RecordsAppended))
	e.counter("klamm_group_appends_failed_total", "batches of offsets and group records that could not be stored", float64(m.AppendsFailed))
}

// groupTypes has the metrics of Kafka 4's coordinator.
func (e emitter) groupTypes(m *coordinator.Metrics) {
	const p = "kafka_server_group_coordinator_metrics_"
	for t, states := range statesByType {
		total := 0
		for _, s := range states {
			total += m.Groups[t][s]
			if t != group.Classic {
				e.gauge(p+string(t)+"_group_count", "groups of this type in this state", float64(m.Groups[t][s]), "state", s.String())
			}
		}
		e.gauge(p+"group_count", "groups of this type that this broker coordinates", float64(total), "protocol", string(t))
	}
	e.counter(p+"consumer_group_rebalance_count", "epochs that consumer groups have begun", float64(m.ConsumerRebalances))
	e.counter(p+"streams_group_rebalance_count", "epochs that streams groups have begun", float64(m.StreamsRebalances))
}
