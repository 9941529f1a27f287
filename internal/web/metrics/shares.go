package metrics

import (
	"klamm/internal/broker/share"
	sharecoordinator "klamm/internal/broker/share/coordinator"
	"klamm/internal/broker/share/leader"
)

// SharePartitions covers the records of share groups in the partitions that this broker leads.
func SharePartitions(shares *leader.Manager) Source {
	return func(e emitter) {
		m := shares.Metrics()
		const sessions, partitions = "kafka_server_sharesessioncache_", "kafka_server_sharepartitionmetrics_"
		e.gauge(sessions+"sharesessionscount", "members of share groups that fetch from this broker", float64(m.Sessions))
		e.gauge(sessions+"sharepartitionscount", "partitions in share sessions", float64(m.SessionPartitions))
		e.perSec(sessions+"sharesessionevictions", "share sessions that ended because their connection was lost", float64(m.Evicted))
		for how, name := range [...]string{share.Accept: "ACCEPT", share.Release: "RELEASE", share.Reject: "REJECT", share.Renew: "RENEW"} {
			if name != "" {
				e.perSec("kafka_server_sharegroupmetrics_recordacknowledgements", "records that members of share groups have acknowledged", float64(m.Acknowledged[how]), "acktype", name)
			}
		}
		e.gauge(partitions+"inflightmessagecount", "records that are locked for members of share groups", float64(m.Locked))
		e.gauge(partitions+"inflightbatchcount", "sequences of records after the start offsets of share groups that have a state", float64(m.Spans))
		e.perSec(partitions+"acquisitionlocktimeout", "records whose lock has run out", float64(m.Expired))
		e.gauge("klamm_share_partitions", "partitions in the memory of this leader, once for each share group that reads them", float64(m.Partitions))
		e.counter("klamm_share_partition_loads_total", "times that this leader has read a share group's state of a partition", float64(m.Loads))
		e.counter("klamm_share_records_delivered_total", "deliveries of records to members of share groups", float64(m.Delivered))
		e.counter("klamm_share_records_redelivered_total", "redeliveries of records to members of share groups", float64(m.Redelivered))
		e.counter("klamm_share_dead_letters_total", "records that were written to dead letter topics", float64(m.DeadLetters))
		e.counter("klamm_share_records_exhausted_total", "records that share groups have skipped because of share.delivery.count.limit", float64(m.Exhausted))
		e.counter("klamm_share_writes_failed_total", "writes of this leader that no share coordinator has confirmed in time, and that were repeated", float64(m.FailedWrites))
	}
}

// ShareCoordinator covers the coordinator of the state of share groups.
func ShareCoordinator(c *sharecoordinator.Coordinator) Source {
	return func(e emitter) {
		m := c.Metrics()
		e.counter("kafka_server_share_coordinator_metrics_write_total", "records of the state of share groups that were stored", float64(m.Records))
		e.gauge("klamm_share_state_keys", "partitions whose state this coordinator keeps, once for each share group", float64(m.Keys))
		e.counter("klamm_share_state_appends_total", "batches of the state of share groups that were stored", float64(m.Writes))
		e.counter("klamm_share_state_append_seconds_total", "time until batches of the state of share groups were replicated", m.WriteTime.Seconds())
		e.counter("klamm_share_state_appends_failed_total", "batches of the state of share groups that could not be stored", float64(m.AppendsFailed))
		e.counter("klamm_share_state_loads_total", "partitions of __share_group_state read into memory", float64(m.Loads))
		e.counter("klamm_share_state_loads_failed_total", "loads of __share_group_state that failed and were retried", float64(m.Failed))
		e.gauge("klamm_share_state_load_seconds_max", "duration of the longest load of __share_group_state", m.TimeMax.Seconds())
	}
}
