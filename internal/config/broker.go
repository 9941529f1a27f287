package config

import (
	"cmp"
	"maps"
	"time"

	"klamm/internal/base/hostport"
	"klamm/internal/base/volume"
	"klamm/internal/protocol/cluster"
)

// Broker is the typed configuration of a broker, including defaults. It is shared and must not be changed. Only
// settings with an effect have a field, which has the name of the key. The others are accepted and described.
type Broker struct {
	// Identity and coordination.
	ID                       cluster.BrokerID `key:"broker.id" default:"-1" is:"high" doc:"Id of this broker. With -1 the cluster generates one, if broker.id.generation.enable is true. A single broker with its own etcd has the default 1."`
	BrokerIDGenerationEnable bool             `key:"broker.id.generation.enable" default:"true" doc:"Whether a broker without broker.id gets a generated id, above reserved.broker.max.id."`
	ReservedBrokerMaxID      cluster.BrokerID `key:"reserved.broker.max.id" default:"1000" min:"0" doc:"Largest broker.id that can be configured while broker.id.generation.enable is true."`
	BrokerRack               string           `key:"broker.rack" doc:"Rack of this broker, used when replicas are placed."`
	BrokerSessionTimeout     time.Duration    `key:"broker.session.timeout.ms" default:"6000" is:"own" doc:"How long the cluster waits for a silent broker before it considers it dead. At least 1000; rounded up to whole seconds."`
	BrokerCrashDetection     bool             `key:"broker.crash.detection.enable" default:"true" is:"own" doc:"Whether brokers replace a peer at once when its connection closes and its port refuses. With false, this broker suspects no peer and is only replaced when its session ends."`
	ClusterVersionMax        int32            `key:"klamm.cluster.version.max" default:"0" min:"0" is:"own" doc:"Highest version to which this broker raises the cluster; 0: no limit. Set the present version on all brokers before an upgrade to keep the way back open. With a limit below 7, the broker only starts if the cluster already has version 7 or higher."`
	InitialUsers             string           `key:"klamm.initial.users.file" default:"" is:"own" doc:"File with the SCRAM-SHA-512 credentials that a cluster without any user gets at a broker's start. klamm cluster init writes it."`
	EtcdDataDir              string           `key:"etcd.data.dir" default:"" is:"own" doc:"Folder of the embedded etcd. Empty: klamm-data/etcd with the default log dir or without a file, else the first log dir's path with -etcd appended. If that is not on the log dir's volume, __cluster_metadata in the log dir."`
	Etcd                     Etcd             // the other keys of etcd
	ZooKeeper                ZooKeeper        // zookeeper.*
	WebListen                string           `key:"web.listen" default:"127.0.0.1:8080" is:"own" doc:"Address of the console, health checks, metrics and API; empty turns them off."`
	WebHosts                 []string         `key:"web.hosts" default:"" is:"own" doc:"Host names that web.listen accepts in requests, besides localhost and IP addresses; * for all. Empty: none if it is a loopback address, else all, except for a console without a login."`
	WebSite                  WebSite
	WebOIDC                  OIDC
	WebSchemaRegistry        string   `key:"web.schema.registry.url" default:"" is:"password own" doc:"Schema registry with which the console shows Avro and Protobuf records as JSON, such as https://user:password@registry:8081."`
	SchemaRegistryListen     string   `key:"schema.registry.listen" default:"" is:"own" doc:"Address of the schema registry's REST API, such as 0.0.0.0:8081. Empty: this broker has none, and the registry is off unless another one has."`
	WebMask                  []string `key:"web.mask" default:"" is:"own" doc:"JSON fields that the console hides, each as topic:field, such as orders:card.*. Both parts may have *. Users who sign in and may ALTER the topic see them."`
	WebChanges               bool     `key:"web.access" default:"read" oneof:"read,full" true:"full" is:"string own" doc:"What the console permits: read permits no changes; full permits the changes that the user's ACLs allow."`
	LogDirs                  []string // log.dirs, else log.dir; absolute or relative to the working directory
	ClusterID                string   // CLUSTER_ID of the environment; "" for the one the data has, or a new one
	Translated               []string // what Load has made of the keys of KRaft and the variables of images, for the log
	// ScramUsers has the passwords of the users that an image's variables ask for.
	ScramUsers          map[string]string
	InterBrokerProtocol ProtocolVersion `key:"inter.broker.protocol.version" default:"3.9-IV0" check:"protocolVersion" doc:"Kafka release whose protocol brokers use with each other."`

	// Listeners.
	Listeners []Endpoint
	// AdvertisedListeners has the machine's full name for an empty host. A port 0 stays until the listener is bound.
	AdvertisedListeners  []Endpoint
	InterBrokerListener  string                      // name of the listener that brokers talk on
	ControlPlaneListener string                      // name of the controller's own listener, "" for none
	Security             map[string]ListenerSecurity // by listener name
	Authorizer           Authorizer
	Tokens               DelegationTokens

	// Topics.
	AutoCreateTopicsEnable      bool  `key:"auto.create.topics.enable" default:"true" is:"high" doc:"Whether a client's metadata request for an unknown topic creates it."`
	DeleteTopicEnable           bool  `key:"delete.topic.enable" default:"true" is:"high cluster-wide" doc:"Whether topics can be deleted. Deletions that have started are completed."`
	NumPartitions               int   `key:"num.partitions" default:"1" min:"1" doc:"Partitions of a new topic if the request gives no number."`
	DefaultReplicationFactor    int16 `key:"default.replication.factor" default:"1" doc:"Replicas of a new topic's partitions if the request gives no number. Unless it is set, it is the number of brokers, up to 3."`
	MinInSyncReplicas           int   `key:"min.insync.replicas"`
	UncleanLeaderElectionEnable bool  `key:"unclean.leader.election.enable"`

	// Controller.
	AutoLeaderRebalanceEnable          bool          `key:"auto.leader.rebalance.enable" default:"true" is:"high" doc:"Whether the controller moves leadership back to preferred replicas from time to time."`
	LeaderImbalanceCheckInterval       time.Duration `key:"leader.imbalance.check.interval.seconds" default:"300" min:"1" is:"long high" doc:"How often the controller looks for leaders that are not the preferred replica."`
	LeaderImbalancePerBrokerPercentage int           `key:"leader.imbalance.per.broker.percentage" default:"10" is:"high" doc:"Percentage of a broker's preferred partitions that other brokers may lead before the controller moves leadership back."`
	ProtectedTopics                    []string      `key:"deletion.protection.topics" default:"" check:"topicPatterns" is:"high own cluster-wide" doc:"Topics that nobody can delete: names, or patterns with * such as payments*. A topic's own deletion.protection takes precedence."`
	TopicDeletionOfflineReplicas       string        `key:"topic.deletion.offline.replicas" default:"auto" oneof:"auto,complete,wait" is:"own" doc:"Whether a topic's deletion waits for offline brokers. complete: no, they remove their replicas when they return. wait: yes, as Kafka does. auto: complete if all replicas are on klamm brokers, else wait."`
	TrashRetention                     time.Duration `key:"log.trash.retention.ms" default:"86400000" min:"0" is:"long high own cluster-wide" doc:"How long a deletion, a shorter retention or an offset reset can be undone. The data stays on disk for that time; 0 removes it at once."`
	TrashDiskPercent                   int           `key:"log.trash.disk.percent" default:"100" min:"1" max:"100" is:"high own cluster-wide" doc:"How full a disk may be, in percent, before deleted topics and records are purged early, the oldest first. With 100, that only happens when writes would soon fill the disk. Nothing else is removed for it."`
	DiskFloor                          int64         `key:"log.disk.floor.bytes" default:"-1" min:"-1" is:"high own cluster-wide" doc:"The free space at which a disk is full: producers get a retriable error, and everything else continues. -1: 2 percent of the disk, from 32 to 512 MiB, but at most a sixteenth of it."`
	DiskHangTimeout                    time.Duration `key:"log.disk.hang.timeout.ms" default:"15000" min:"0" is:"high own cluster-wide" doc:"How long a disk may complete no write before the broker gives up its leaderships and the controller. 0: for any time."`
	TrashLocked                        bool          `key:"log.trash.locked" default:"false" is:"high own" doc:"Whether users are prevented from purging deleted topics and undo entries, and from setting log.trash.retention.ms below the value in this file. klamm still removes them from a full disk."`
	Bucket                             Bucket
	AuditTopicEnable                   bool          `key:"audit.topic.enable" default:"true" is:"high own cluster-wide" doc:"Whether the audit log is stored in the topic __klamm_audit. Without it, each broker only keeps its last 1000 entries. Beside brokers of Kafka, it is off unless you set it."`
	TopicDeletionOfflineReplicaTimeout time.Duration `key:"topic.deletion.offline.replica.timeout.ms" default:"-1" min:"-1" is:"long own" doc:"How long a topic's deletion waits for offline replicas before it completes without them; -1 for no limit."`
	ControllerSocketTimeout            time.Duration `key:"controller.socket.timeout.ms" default:"30000" doc:"Timeout of the controller's requests to brokers."`
	ControlledShutdownEnable           bool          `key:"controlled.shutdown.enable" default:"true" doc:"Whether a stopping broker transfers its leaderships first."`
	ControlledShutdownMaxRetries       int           `key:"controlled.shutdown.max.retries" default:"3" doc:"Number of attempts to transfer leaderships. After the last one the broker stops anyway."`
	ControlledShutdownRetryBackoff     time.Duration `key:"controlled.shutdown.retry.backoff.ms" default:"5000" is:"long" doc:"Pause between attempts to transfer leaderships."`

	// Connections and requests.
	SocketSendBufferBytes                int            `key:"socket.send.buffer.bytes" default:"102400" is:"high" doc:"Send buffer of a connection. Unless this is set, or with -1, the system sizes it."`
	SocketReceiveBufferBytes             int            `key:"socket.receive.buffer.bytes" default:"102400" is:"high" doc:"Receive buffer of a connection. Unless this is set, or with -1, the system sizes it."`
	SocketRequestMaxBytes                int            `key:"socket.request.max.bytes" default:"104857600" min:"1" is:"high" doc:"Largest request accepted."`
	TelemetryMaxBytes                    int            `key:"telemetry.max.bytes" default:"1048576" min:"1" is:"low" doc:"Largest push of client metrics accepted, also after decompression."`
	SocketConnectionSetupTimeout         time.Duration  `key:"socket.connection.setup.timeout.ms" default:"10000" is:"long" doc:"Timeout for connecting to another broker; it doubles with each failed attempt."`
	SocketConnectionSetupTimeoutMax      time.Duration  `key:"socket.connection.setup.timeout.max.ms" default:"30000" is:"long" doc:"Upper limit of socket.connection.setup.timeout.ms after failed attempts."`
	ConnectionsMaxIdle                   time.Duration  `key:"connections.max.idle.ms" default:"600000" is:"long" doc:"Idle time after which a connection is closed; negative for no limit."`
	ClientMemoryMax                      int64          `key:"klamm.client.memory.max" default:"0" min:"0" is:"own cluster-wide" doc:"Bytes of memory for the requests and responses of all clients together; 0 for a quarter of the process's memory limit."`
	StateMemoryMax                       int64          `key:"klamm.state.memory.max" default:"0" min:"0" is:"own cluster-wide" doc:"Bytes of memory for producers, groups, offsets, transactional ids and schemas; 0 for 40 % of the process's memory limit."`
	ClientListsCPUPercent                int            `key:"klamm.client.lists.cpu.percent" default:"0" min:"0" max:"100" is:"own" doc:"Has no effect. The quota request_percentage limits the CPU time of a client."`
	PartitionsMax                        int            `key:"klamm.partitions.max" default:"0" min:"0" is:"own cluster-wide" doc:"Number of partitions in the cluster above which this broker refuses new ones; 0 for one for each 32 KiB of the process's memory limit."`
	SmallSegmentsMax                     int            `key:"klamm.small.segments.max" default:"20000" min:"0" is:"own" doc:"Number of segments below 1 MiB on this broker from which logs start further ones only once an hour; 0 for no limit."`
	LoginTimeout                         time.Duration  `key:"klamm.login.timeout.ms" default:"30000" min:"1" is:"own" doc:"Timeout of a client's TLS handshake and SASL authentication together."`
	MaxConnections                       int            `key:"max.connections" default:"2147483647" min:"0" is:"cluster-wide" doc:"Maximum number of open connections."`
	MaxConnectionsPerIP                  int            `key:"max.connections.per.ip" default:"2147483647" min:"0" is:"cluster-wide" doc:"Maximum number of open connections from one address."`
	MaxConnectionCreationRate            int            `key:"max.connection.creation.rate" default:"2147483647" min:"0" is:"cluster-wide" doc:"Maximum number of new connections per second."`
	RequestTimeout                       time.Duration  `key:"request.timeout.ms" default:"30000" is:"high" doc:"Timeout of requests this broker sends."`
	FetchMaxBytes                        int            `key:"fetch.max.bytes" default:"57671680" min:"1024" doc:"Maximum bytes in the response to a fetch."`
	MaxIncrementalFetchSessionCacheSlots int            `key:"max.incremental.fetch.session.cache.slots" default:"1000" min:"0" doc:"Maximum number of fetch sessions."`
	MaxRequestPartitionSizeLimit         int            `key:"max.request.partition.size.limit" default:"2000" min:"1" doc:"Maximum partitions in the response to a DescribeTopicPartitions."`
	MaxConnectionsPerIPOverrides         map[string]int `key:"max.connections.per.ip.overrides" default:"" is:"cluster-wide" doc:"Limits for single addresses or host names instead of max.connections.per.ip, as name:number pairs separated by commas."`

	// Replication.
	ReplicaLagTimeMax                      time.Duration `key:"replica.lag.time.max.ms" default:"30000" is:"long high" doc:"How long a follower may lag before the leader removes it from the ISR."`
	ReplicaFetchMinBytes                   int           `key:"replica.fetch.min.bytes" default:"1" is:"high" doc:"Minimum bytes in the response to a follower's fetch; the leader waits for them up to replica.fetch.wait.max.ms."`
	ReplicaFetchMaxBytes                   int           `key:"replica.fetch.max.bytes" default:"1048576" min:"0" doc:"Maximum bytes per partition in a follower's fetch. Unless this is set, it grows on a long link."`
	ReplicaFetchResponseMaxBytes           int           `key:"replica.fetch.response.max.bytes" default:"10485760" min:"0" doc:"Maximum bytes in a follower's fetch. The default is less with under 1 GiB of memory."`
	ReplicaFetchWaitMax                    time.Duration `key:"replica.fetch.wait.max.ms" default:"500" is:"high" doc:"Maximum wait of a follower's fetch for data."`
	ReplicaFetchBackoff                    time.Duration `key:"replica.fetch.backoff.ms" default:"1000" min:"0" doc:"Pause of a fetcher after an error."`
	ReplicaSocketTimeout                   time.Duration `key:"replica.socket.timeout.ms" default:"30000" is:"high" doc:"Timeout of a follower's requests."`
	ReplicaHighWatermarkCheckpointInterval time.Duration `key:"replica.high.watermark.checkpoint.interval.ms" default:"5000" is:"long high" doc:"How often high watermarks are saved to disk."`
	NumReplicaFetchers                     int           `key:"num.replica.fetchers" default:"1" is:"high cluster-wide" doc:"Number of fetchers for each broker that this one replicates from."`
	ReplicaSelector                        string        `key:"replica.selector.class" doc:"Replica that consumers read from: org.apache.kafka.common.replica.RackAwareReplicaSelector for one in the consumer's rack (client.rack), else the leader."`

	// Logs. The settings that topics can override are in LogDefaults.
	LogRetentionCheckInterval             time.Duration `key:"log.retention.check.interval.ms" default:"300000" min:"1" is:"long" doc:"How often logs are checked for segments to delete."`
	LogFlushSchedulerInterval             time.Duration `key:"log.flush.scheduler.interval.ms" default:"9223372036854775807" is:"long high" doc:"How often logs are checked for records to flush to disk."`
	LogFlushOffsetCheckpointInterval      time.Duration `key:"log.flush.offset.checkpoint.interval.ms" default:"60000" min:"0" is:"high" doc:"How often the recovery points of logs are saved to disk."`
	LogFlushStartOffsetCheckpointInterval time.Duration `key:"log.flush.start.offset.checkpoint.interval.ms" default:"60000" min:"0" is:"high" doc:"How often the start offsets of logs are saved to disk."`
	LogInitialTaskDelay                   time.Duration `key:"log.initial.task.delay.ms" default:"30000" min:"0" is:"long low internal" doc:"Delay after start of the first background work on logs."`
	NumRecoveryThreadsPerDataDir          int           `key:"num.recovery.threads.per.data.dir" default:"1" min:"1" is:"high cluster-wide" doc:"Number of logs per log dir that are recovered at the same time at start, and flushed at stop."`
	NumReplicaAlterLogDirsThreads         int           `key:"num.replica.alter.log.dirs.threads" is:"high" doc:"Number of replicas that move between log dirs at the same time; one for each log dir if not set."`
	ProducerIDExpiration                  time.Duration `key:"producer.id.expiration.ms" default:"86400000" min:"1" is:"low cluster-wide" doc:"How long a partition keeps the state of an idle producer id."`
	ProducerIDExpirationCheckInterval     time.Duration `key:"producer.id.expiration.check.interval.ms" default:"600000" min:"1" is:"low internal" doc:"How often expired producer ids are removed."`
	LogCleanerEnable                      bool          `key:"log.cleaner.enable" default:"true" doc:"Whether compacted topics are compacted."`
	LogCleanerBackoff                     time.Duration `key:"log.cleaner.backoff.ms" default:"15000" min:"0" is:"long cluster-wide" doc:"Pause of the log cleaner when there is nothing to compact."`
	LogCleanerIOMaxBytesPerSecond         float64       `key:"log.cleaner.io.max.bytes.per.second" default:"1.7976931348623157E308" is:"cluster-wide" doc:"Limit of the log cleaner's reading and writing together."`
	CordonedLogDirs                       []string      `key:"cordoned.log.dirs" default:"" is:"per-broker kafka4" doc:"Log dirs that get no new replicas while another one is online. At least one must be left."`
	LogCleanerDedupeBufferSize            int64         `key:"log.cleaner.dedupe.buffer.size" default:"134217728" is:"cluster-wide" doc:"Memory of the log cleaner for the keys of a log, in bytes. The default is less with under 1 GiB of memory."`
	LogDefaults                           *LogConfig    // of topics without settings of their own

	// Offsets and groups.
	OffsetsTopicNumPartitions     int           `key:"offsets.topic.num.partitions" default:"50" min:"1" is:"high" doc:"Partitions of the offsets topic. Do not change it after the topic was created."`
	OffsetsTopicReplicationFactor int16         `key:"offsets.topic.replication.factor" default:"3" min:"1" is:"short high" doc:"Replicas of the offsets topic. Unless it is set, it is the number of brokers, up to 3, and grows with the cluster."`
	OffsetsTopicSegmentBytes      int           `key:"offsets.topic.segment.bytes" default:"104857600" min:"1" is:"high" doc:"Segment size of the offsets topic. Small segments load faster."`
	OffsetsTopicCompressionCodec  int           `key:"offsets.topic.compression.codec" default:"0" is:"high" doc:"Compression of the offsets topic: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd."`
	OffsetsRetention              time.Duration `key:"offsets.retention.minutes" default:"10080" min:"1" is:"high" doc:"How long the offsets of an empty group are kept, in minutes. Unless this is set, they also stay until their partition has moved past them."`
	OffsetsRetentionCheckInterval time.Duration `key:"offsets.retention.check.interval.ms" default:"600000" min:"1" is:"long high" doc:"How often expired offsets are removed."`
	OffsetMetadataMaxBytes        int           `key:"offset.metadata.max.bytes" default:"4096" is:"high" doc:"Maximum size of the metadata of a committed offset."`
	OffsetCommitTimeout           time.Duration `key:"offsets.commit.timeout.ms" default:"5000" min:"1" is:"high" doc:"Maximum wait for the replication of an offset commit."`
	OffsetsLoadBufferSize         int           `key:"offsets.load.buffer.size" default:"5242880" min:"1" is:"high" doc:"Bytes read at a time when a group coordinator loads offsets. The default is less with under 1 GiB of memory."`
	GroupMinSessionTimeout        time.Duration `key:"group.min.session.timeout.ms" default:"6000" doc:"Minimum session timeout of members of classic groups."`
	GroupMaxSessionTimeout        time.Duration `key:"group.max.session.timeout.ms" default:"1800000" doc:"Maximum session timeout of members of classic groups."`
	GroupInitialRebalanceDelay    time.Duration `key:"group.initial.rebalance.delay.ms" default:"3000" doc:"Wait for more members before the first rebalance of a new group. A single broker with its own etcd and without advertised.listeners has the default 0."`
	GroupMaxSize                  int           `key:"group.max.size" default:"2147483647" min:"1" doc:"Maximum number of members of a classic group."`
	ConsumerGroups                ConsumerGroups
	ShareGroups                   ShareGroups
	StreamsGroups                 StreamsGroups
	ShareState                    ShareState

	// Transactions.
	TransactionStateLogNumPartitions     int           `key:"transaction.state.log.num.partitions" default:"50" min:"1" is:"high" doc:"Partitions of the transaction topic. Do not change it after the topic was created."`
	TransactionStateLogReplicationFactor int16         `key:"transaction.state.log.replication.factor" default:"3" min:"1" is:"short high" doc:"Replicas of the transaction topic. Unless it is set, it is the number of brokers, up to 3, and grows with the cluster."`
	TransactionStateLogMinISR            int           `key:"transaction.state.log.min.isr" default:"2" min:"1" is:"high" doc:"min.insync.replicas of the transaction topic. The default is 1 with fewer than three replicas."`
	TransactionStateLogSegmentBytes      int           `key:"transaction.state.log.segment.bytes" default:"104857600" min:"1" is:"high" doc:"Segment size of the transaction topic. Small segments load faster."`
	TransactionStateLogLoadBufferSize    int           `key:"transaction.state.log.load.buffer.size" default:"5242880" min:"1" is:"high" doc:"Bytes read at a time when a transaction coordinator loads its state. The default is less with under 1 GiB of memory."`
	TransactionMaxTimeout                time.Duration `key:"transaction.max.timeout.ms" default:"900000" min:"1" is:"high" doc:"Maximum transaction timeout of producers."`
	TransactionalIDExpiration            time.Duration `key:"transactional.id.expiration.ms" default:"604800000" min:"1" is:"high" doc:"How long the state of an unused transactional id is kept."`
	TransactionalIDsMax                  int           `key:"klamm.transactional.ids.max" default:"0" min:"0" is:"own" doc:"Maximum number of transactional ids in one partition of __transaction_state; 0 for no limit."`
	TransactionRemoveExpiredInterval     time.Duration `key:"transaction.remove.expired.transaction.cleanup.interval.ms" default:"3600000" min:"1" is:"low" doc:"How often expired transactional ids are removed."`
	TransactionCommitVisible             bool          `key:"transaction.commit.visible" default:"false" is:"own" doc:"Whether a commit is answered only when consumers can read all of its records, for at most 5 seconds. Tests and applications that read their own writes need it."`
	TransactionPartitionVerification     bool          `key:"transaction.partition.verification.enable" default:"true" is:"low cluster-wide" doc:"Whether a partition checks with the coordinator that it belongs to a transaction before it appends the transaction's records."`

	// Throttles. The rates, in bytes per second, are only set while brokers run.
	QuotaWindowNum                         int           `key:"quota.window.num" default:"11" min:"1" is:"low" doc:"Samples kept for client quotas."`
	QuotaWindowSize                        time.Duration `key:"quota.window.size.seconds" default:"1" min:"1" is:"low" doc:"Length of one sample of client quotas."`
	ReplicationQuotaWindowNum              int           `key:"replication.quota.window.num" default:"11" min:"1" is:"low" doc:"Samples kept for the replication throttle."`
	ReplicationQuotaWindowSize             time.Duration `key:"replication.quota.window.size.seconds" default:"1" min:"1" is:"low" doc:"Length of one sample of the replication throttle."`
	ControllerQuotaWindowNum               int           `key:"controller.quota.window.num" default:"11" min:"1" is:"low" doc:"Samples kept for the controller mutation quota."`
	ControllerQuotaWindowSize              time.Duration `key:"controller.quota.window.size.seconds" default:"1" min:"1" is:"low" doc:"Length of one sample of the controller mutation quota."`
	LeaderReplicationThrottledRate         int64         `key:"leader.replication.throttled.rate" default:"9223372036854775807" min:"0" is:"running" doc:"Maximum bytes per second that this broker sends to followers, for throttled replicas."`
	FollowerReplicationThrottledRate       int64         `key:"follower.replication.throttled.rate" default:"9223372036854775807" min:"0" is:"running" doc:"Maximum bytes per second that this broker fetches as a follower, for throttled replicas."`
	ReplicaAlterLogDirsIOMaxBytesPerSecond int64         `key:"replica.alter.log.dirs.io.max.bytes.per.second" default:"9223372036854775807" min:"0" is:"running" doc:"Maximum bytes per second that move between log dirs."`

	refusals      []Fault               // see Refusals
	explicit      map[string]string     // the settings that are not defaults, as text
	groupDefaults *Group                // of groups without settings of their own
	internalLogs  map[string]*LogConfig // like LogDefaults, by internal topic
	defaultsHeld  bool                  // see Dynamic.HoldDefaults
	values        map[string]any        // parsed value of every key that is not null
	topic         map[string]any        // parsed broker-wide value of every topic key
	origin        *origin               // nil unless Load has made it
	kept          keptByAll             // see Dynamic.ApplyPeers
}

// ControllerListener returns the listener for the controller's requests to brokers.
func (b *Broker) ControllerListener() string {
	return cmp.Or(b.ControlPlaneListener, b.InterBrokerListener)
}

// Get returns the effective value of a key as text. It returns false if the value is null or the key is unknown.
func (b *Broker) Get(key string) (string, bool) {
	if v, ok := b.values[key]; ok {
		return render(v), true
	}
	v, ok := b.explicit[key]
	return v, ok
}

// IsSet reports whether a key is set, in the file or dynamically.
func (b *Broker) IsSet(key string) bool {
	_, isSet := b.explicit[key]
	return isSet
}

// VolumeSettings returns the settings for the owners of the broker's volumes.
func (b *Broker) VolumeSettings() volume.Settings {
	return volume.Settings{Floor: b.DiskFloor, TrashPercent: float64(b.TrashDiskPercent), HangTimeout: b.DiskHangTimeout}
}

// Explicit returns a copy of the settings that were set explicitly.
func (b *Broker) Explicit() map[string]string { return maps.Clone(b.explicit) }

// LogConfig returns the configuration of a topic with the given settings on this broker.
func (b *Broker) LogConfig(overrides map[string]string) *LogConfig {
	values := effectiveTopic(b.topic, overrides)
	if !b.sets(FutureLimitKey, overrides) && b.sets(timestampDistanceKey, overrides) {
		values[FutureLimitKey] = values[timestampDistanceKey]
	}
	c := buildLogConfig(values, overrides)
	_, ofBroker := b.explicit[MinISRKey]
	_, ofTopic := overrides[MinISRKey]
	c.hasDefaultMinISR = !ofBroker && !ofTopic
	b.kept.applyTo(c)
	if b.defaultsHeld {
		c.Delete, c.Compact, c.defaultsHeld = false, false, true
	}
	return c
}

// topicBase computes the broker-wide value of every topic key.
func topicBase(values map[string]any) map[string]any {
	m := topicDefaults()
	for _, d := range topicDefinitions {
		for _, s := range d.Synonyms() {
			v, set := values[s.Key]
			if !set {
				continue
			}
			if s.Factor > 0 {
				v = max(v.(int64)*s.Factor, Unlimited) // log.retention.hours=-1 is no limit, not minus one hour
			}
			m[d.Name] = v
			break
		}
	}
	return m
}

// brokerSettings are the settings that the fields of Broker declare.
var brokerSettings, brokerFields = declared[Broker]()

// hasEffect lists the keys that have an effect although no field of Broker has them.
var hasEffect = map[string]bool{
	"listeners": true, "advertised.listeners": true, "listener.security.protocol.map": true, "inter.broker.listener.name": true,
	"security.inter.broker.protocol": true, "control.plane.listener.name": true, "log.dirs": true, "log.dir": true, "node.id": true,
	"authorizer.class.name": true, "etcd.cluster": true, "etcd.endpoints": true, "etcd.without.tls": true,
	"delegation.token.master.key": true, "zookeeper.metadata.migration.enable": true,
	migrationPolicyKey:           true,
	"zookeeper.clientCnxnSocket": true, // of Java's client only
}

func init() {
	for _, fields := range [][]field{brokerFields, zooKeeperFields} {
		for _, f := range fields {
			hasEffect[f.key] = true
		}
	}
	for _, d := range groupDefinitions {
		for _, key := range d.brokerKeys {
			least, most := limitKeys(d)
			hasEffect[key], hasEffect[least], hasEffect[most] = true, true, true
		}
	}
	for _, d := range topicDefinitions {
		for _, key := range d.brokerKeys {
			hasEffect[key] = withoutEffect[d.Name] == ""
		}
	}
}

// fill sets the typed fields from the parsed values. The checker has set the others, such as listeners and log dirs.
func (b *Broker) fill() {
	fill(b, brokerFields, b.values)
	b.WebListen, b.Etcd.Listen = hostport.Bracket(b.WebListen), hostport.Bracket(b.Etcd.Listen)
	b.SchemaRegistryListen = hostport.Bracket(b.SchemaRegistryListen)
	b.fillZooKeeper()
	b.fillGroups()
	if older, ok := b.values["delegation.token.master.key"].(string); ok && b.Tokens.Secret == "" {
		b.Tokens.Secret = older
	}
	b.setLogDefaults()
}

// WithID returns a copy that has a generated broker id.
func (b *Broker) WithID(id cluster.BrokerID) *Broker {
	c := *b
	c.ID, c.values = id, maps.Clone(b.values)
	c.values["broker.id"], c.values["node.id"] = int64(id), int64(id)
	return &c
}
