package config

//lint:file-ignore ST1011 the fields have the names of the keys they come from

import (
	"maps"
	"math"
	"strings"
	"time"

	"klamm/internal/protocol/record"
)

// Unlimited is the retention that never drops anything.
const Unlimited = -1

// LogConfig is the effective configuration of one topic: its own settings over the broker's. It is shared and never
// changed after it was made.
type LogConfig struct {
	SegmentBytes                         int                  `key:"segment.bytes" default:"1073741824" min:"14" broker:"log.segment.bytes" broker-is:"high" doc:"Size at which a new segment is started."`
	SegmentMs                            time.Duration        `key:"segment.ms" default:"604800000" min:"1" is:"long" broker:"log.roll.ms log.roll.hours" doc:"Age at which a new segment is started even if the old one is not full."`
	SegmentJitterMs                      time.Duration        `key:"segment.jitter.ms" default:"0" min:"0" is:"long" broker:"log.roll.jitter.ms log.roll.jitter.hours" doc:"Maximum random reduction of segment.ms, so that not all segments roll at the same time."`
	SegmentIndexBytes                    int                  `key:"segment.index.bytes" default:"10485760" min:"4" broker:"log.index.size.max.bytes" doc:"Maximum size of an index file."`
	IndexIntervalBytes                   int                  `key:"index.interval.bytes" default:"4096" min:"0" broker:"log.index.interval.bytes" doc:"Bytes between two entries of the offset index."`
	FlushMessages                        int64                `key:"flush.messages" default:"1" kafka:"9223372036854775807" min:"1" broker:"log.flush.interval.messages" broker-is:"high" doc:"Number of records after which the log is synced to disk. With 1, each replica syncs a batch before it confirms it. With more, a power cut can lose acknowledged records."`
	FlushMs                              time.Duration        `key:"flush.ms" default:"9223372036854775807" min:"0" is:"long" broker:"log.flush.interval.ms log.flush.scheduler.interval.ms" doc:"Time after which the log is synced to disk. It only matters if flush.messages is above 1."`
	RetentionBytes                       int64                `key:"retention.bytes" default:"-1" broker:"log.retention.bytes" broker-is:"high" doc:"Size of a partition above which its oldest segments are deleted; -1 for no limit."`
	RetentionMs                          time.Duration        `key:"retention.ms" default:"604800000" min:"-1" is:"long" broker:"log.retention.ms log.retention.minutes log.retention.hours" doc:"Time after the append of its last record at which a segment is deleted; -1 for no limit."`
	FileDeleteDelay                      time.Duration        `key:"file.delete.delay.ms" default:"60000" min:"0" is:"long" broker:"log.segment.delete.delay.ms" broker-is:"high" doc:"Delay between the removal of a segment from the log and the deletion of its files."`
	DeleteRetention                      time.Duration        `key:"delete.retention.ms" default:"86400000" min:"0" is:"long" broker:"log.cleaner.delete.retention.ms" doc:"How long a compacted topic keeps tombstones, so that slow consumers still see them."`
	MinCompactionLag                     time.Duration        `key:"min.compaction.lag.ms" default:"0" min:"0" is:"long" broker:"log.cleaner.min.compaction.lag.ms" doc:"Minimum time before a record is eligible for compaction."`
	MaxCompactionLag                     time.Duration        `key:"max.compaction.lag.ms" default:"9223372036854775807" min:"1" is:"long" broker:"log.cleaner.max.compaction.lag.ms" doc:"Maximum time before a record of a compacted topic is eligible for compaction. The newest segment is closed for that even without a write."`
	MinCleanableDirtyRatio               float64              `key:"min.cleanable.dirty.ratio" default:"0.5" min:"0" max:"1" broker:"log.cleaner.min.cleanable.ratio" doc:"Share of uncompacted bytes in a log at which compaction starts."`
	Delete                               bool                 `key:"cleanup.policy" default:"delete" oneof:"compact,delete" true:"delete" is:"list" broker:"log.cleanup.policy" doc:"What happens to old segments: delete removes them by age and size, compact keeps the newest record of each key. Both can be set."`
	Compact                              bool                 `key:"cleanup.policy" true:"compact"`
	MaxMessageBytes                      int                  `key:"max.message.bytes" default:"1048588" min:"0" broker:"message.max.bytes" broker-is:"high" doc:"Maximum size of a record batch, after compression."`
	MaxDecompressedMessageBytes          int                  `key:"max.decompressed.message.bytes" default:"2147483639" min:"1" max:"2147483639" is:"kafka4" broker:"max.decompressed.message.bytes" doc:"Maximum size of one record in a compressed batch of a producer, after decompression."`
	TakesDeadLetters                     bool                 `key:"errors.deadletterqueue.group.enable" default:"false" is:"kafka4" doc:"Whether share groups may use the topic as their dead letter topic."`
	MinInSyncReplicas                    int                  `key:"min.insync.replicas" default:"1" min:"1" broker:"min.insync.replicas" broker-is:"high" doc:"Minimum number of in-sync replicas for a produce with acks=all. Unless it is set, it is 2 for partitions with three or more replicas."`
	UncleanLeaderElectionEnable          bool                 `key:"unclean.leader.election.enable" default:"false" broker:"unclean.leader.election.enable" broker-is:"high" doc:"Whether a replica outside the ISR can become leader if no other is available. Records may be lost."`
	Preallocate                          bool                 `key:"preallocate" default:"false" broker:"log.preallocate" doc:"Whether Kafka gives a new segment its full size when it creates it."`
	CompressionType                      string               `key:"compression.type" default:"producer" oneof:"uncompressed,zstd,lz4,snappy,gzip,producer" broker:"compression.type" broker-is:"high" doc:"Compression of stored batches; producer keeps the compression that each batch was sent with."`
	MessageTimestampType                 record.TimestampType `key:"message.timestamp.type" default:"CreateTime" oneof:"CreateTime,LogAppendTime" broker:"log.message.timestamp.type" doc:"Whether records have the timestamp of the producer (CreateTime) or of the broker (LogAppendTime)."`
	TimestampBeforeMaxMs                 int64                `key:"message.timestamp.before.max.ms" default:"9223372036854775807" min:"0" broker:"log.message.timestamp.before.max.ms" doc:"How far in the past the timestamp of a record may be."`
	TimestampAfterMaxMs                  int64                `key:"message.timestamp.after.max.ms" default:"3600000" kafka:"9223372036854775807" min:"0" broker:"log.message.timestamp.after.max.ms" doc:"How far in the future the timestamp of a record may be. Beside brokers of Kafka, the default is no limit."`
	LeaderReplicationThrottledReplicas   []string             `key:"leader.replication.throttled.replicas" default:"" check:"throttledReplicas" doc:"Replicas whose serving to followers is throttled, as partition:broker pairs, or * for all."`
	FollowerReplicationThrottledReplicas []string             `key:"follower.replication.throttled.replicas" default:"" check:"throttledReplicas" doc:"Replicas whose fetching is throttled, as partition:broker pairs, or * for all."`
	DownConversion                       bool                 `key:"message.downconversion.enable" default:"true" is:"low" broker:"log.message.downconversion.enable" doc:"Whether batches are converted for consumers that do not know their format. If not, such consumers get UNSUPPORTED_VERSION."`
	Schemas                              SchemaValidation
	CompressionLevel                     int               // of CompressionType, as record.Compression counts
	Overrides                            map[string]string // the topic's own settings as they were given
	Others                               *Retention        // what the defaults of other brokers keep, if that is more
	hasDefaultMinISR                     bool              // neither the topic nor the broker sets MinInSyncReplicas; see Dynamic.MinISR
	held                                 bool              // see Dynamic.HoldTopic
	defaultsHeld                         bool              // see Dynamic.HoldDefaults
}

// NoSyncs is the value of flush.messages with which records reach the disk when the kernel writes them, as in Kafka.
const NoSyncs = "9223372036854775807"

// Forever is the duration that values in milliseconds beyond Go's range become: about 292 years.
const Forever = time.Duration(math.MaxInt64)

// millis converts a setting in milliseconds.
func millis(ms int64) time.Duration { return scaled(ms, time.Millisecond) }

// scaled converts n units. Values beyond the range of a Duration become Forever.
func scaled(n int64, unit time.Duration) time.Duration {
	if n > math.MaxInt64/int64(unit) {
		return Forever
	}
	return time.Duration(n) * unit
}

// TargetCompression returns the compression in which to store a batch that arrived with source, and false if it needs
// no change.
func (c *LogConfig) TargetCompression(source record.Codec) (record.Compression, bool) {
	if c.CompressionType == "producer" {
		return record.Compression{}, false
	}
	target := record.None
	if c.CompressionType != "uncompressed" {
		target, _ = record.ParseCodec(c.CompressionType)
	}
	return record.Compression{Codec: target, Level: c.CompressionLevel}, target != source
}

// SegmentAge returns the age at which a write starts a new segment. The active segment is never compacted, so it must
// not outlast max.compaction.lag.ms (Kafka: LogConfig.maxSegmentMs).
func (c *LogConfig) SegmentAge() time.Duration {
	if c.Compact {
		return min(c.SegmentMs, c.MaxCompactionLag)
	}
	return c.SegmentMs
}

// RandomSegmentJitter is the part of segment.jitter.ms, picked by r, that a segment's age limit is shortened by.
func (c *LogConfig) RandomSegmentJitter(r uint64) time.Duration {
	jitter := min(c.SegmentJitterMs, c.SegmentMs)
	if jitter <= 0 {
		return 0
	}
	return time.Duration(r % uint64(jitter))
}

func topicDefaults() map[string]any {
	m := make(map[string]any, len(topicDefinitions))
	for _, d := range topicDefinitions {
		m[d.Name] = d.mustParse(d.Default)
	}
	return m
}

func (d *Definition) mustParse(text string) any {
	v, err := d.parse(text)
	if err != nil {
		panic("config: " + err.Error())
	}
	return v
}

// effectiveTopic merges a topic's valid settings over the broker-wide values, both parsed. Settings that are unknown or
// out of range, as another version may have stored them, are passed over.
func effectiveTopic(base map[string]any, overrides map[string]string) map[string]any {
	m := maps.Clone(base)
	for k, text := range overrides {
		if d, ok := topicIndex[k]; ok {
			if v, err := d.parse(text); err == nil {
				m[k] = v
			}
		}
	}
	return m
}

// buildLogConfig fills the struct from parsed values of every topic key.
func buildLogConfig(v map[string]any, overrides map[string]string) *LogConfig {
	c := &LogConfig{Overrides: overrides}
	fill(c, topicFields, v)
	difference := v["message.timestamp.difference.max.ms"].(int64)
	c.TimestampBeforeMaxMs = timestampLimit(c.TimestampBeforeMaxMs, difference)
	c.TimestampAfterMaxMs = timestampLimit(c.TimestampAfterMaxMs, difference)
	if level, ok := v["compression."+c.CompressionType+".level"]; ok {
		c.CompressionLevel = int(level.(int64))
	}
	return c
}

// timestampLimit prefers the newer key unless it is at its default and the older is not (Kafka:
// LogConfig.getMessageTimestampBeforeMaxMs).
func timestampLimit(limit, difference int64) int64 {
	if limit == math.MaxInt64 {
		return difference
	}
	return limit
}

// IsThrottleKey reports whether a setting of topics or brokers throttles reassignments.
func IsThrottleKey(key string) bool { return strings.Contains(key, ".replication.throttled.") }
