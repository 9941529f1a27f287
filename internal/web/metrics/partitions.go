package metrics

import (
	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// partitionsInMetrics bounds the partitions that get metrics of their own, so that a scrape stays small with 100,000.
// The partitions of the first topics by name get them.
const partitionsInMetrics = 5000

// PartitionOptions are the places where Partitions reads.
type PartitionOptions struct {
	Broker cluster.BrokerID // this one
	Topics *metadata.Cache
	Logs   *commitlog.Manager
	MinISR func(topic string, replicas int) int
}

// Partitions covers the size and offsets of each replica here, and the replication of each partition that this broker
// leads.
func Partitions(o PartitionOptions) Source { return func(e emitter) { e.partitions(o) } }

func (e emitter) partitions(o PartitionOptions) {
	shown, left := 0, 0
	image := o.Topics.Image()
	for topic := range image.Topics() {
		for _, p := range topic.Partitions {
			tp := cluster.TopicPartition{Topic: topic.Name, Partition: p.Index}
			log, here := o.Logs.Get(tp)
			leads := p.Leader == o.Broker
			if !here && !leads {
				continue
			}
			if shown >= partitionsInMetrics {
				left++
				continue
			}
			shown++
			labels := []string{"topic", topic.Name, "partition", partitionLabel(p.Index)}
			if here {
				e.gauge("kafka_log_log_size", "size of the partition's log on this broker, in bytes", float64(log.VisibleSize()), labels...)
				e.gauge("kafka_log_log_logendoffset", "offset of the next record", float64(log.LogEndOffset()), labels...)
				e.gauge("kafka_log_log_logstartoffset", "offset of the first record", float64(log.LogStartOffset()), labels...)
				e.gauge("kafka_log_log_numlogsegments", "number of segments", float64(log.VisibleSegments()), labels...)
			}
			if leads {
				e.replication(p, o.MinISR(topic.Name, len(p.Replicas)), labels)
				if here {
					e.gauge("kafka_topic_partition_current_offset", "offset of the next record that consumers may read", float64(log.HighWatermark()), labels...)
					e.gauge("kafka_topic_partition_oldest_offset", "offset of the first record", float64(log.LogStartOffset()), labels...)
				}
			}
		}
		if image.Controller() == o.Broker && shown < partitionsInMetrics {
			e.gauge("kafka_topic_partitions", "partitions of the topic; reported by the controller", float64(len(topic.Partitions)), "topic", topic.Name)
		}
	}
	if image.Controller() == o.Broker {
		e.gauge("kafka_brokers", "live brokers; reported by the controller", float64(len(image.Brokers())))
	}
	e.gauge("klamm_metrics_partitions_left_out", "partitions on this broker without metrics of their own, because there are too many", float64(left))
}

func (e emitter) replication(p *metadata.Partition, least int, labels []string) {
	missing := len(p.Replicas) - len(p.ISR)
	e.gauge("kafka_cluster_partition_replicascount", "replicas", float64(len(p.Replicas)), labels...)
	e.gauge("kafka_cluster_partition_insyncreplicascount", "replicas in the ISR", float64(len(p.ISR)), labels...)
	e.gauge("kafka_cluster_partition_underreplicated", "1 if a replica is missing from the ISR", flag(missing > 0), labels...)
	e.gauge("kafka_cluster_partition_underminisr", "1 if the ISR is smaller than min.insync.replicas", flag(len(p.ISR) < least), labels...)
	e.gauge("kafka_cluster_partition_atminisr", "1 if the size of the ISR equals min.insync.replicas", flag(len(p.ISR) == least), labels...)
	e.gauge("kafka_topic_partition_leader", "id of the leader", float64(p.Leader), labels...)
	e.gauge("kafka_topic_partition_replicas", "replicas", float64(len(p.Replicas)), labels...)
	e.gauge("kafka_topic_partition_in_sync_replica", "replicas in the ISR", float64(len(p.ISR)), labels...)
	e.gauge("kafka_topic_partition_under_replicated_partition", "1 if a replica is missing from the ISR", flag(missing > 0), labels...)
	e.gauge("kafka_topic_partition_leader_is_preferred", "1 if the first replica leads", flag(len(p.Replicas) > 0 && p.Replicas[0] == p.Leader), labels...)
}
