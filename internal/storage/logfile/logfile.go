// Package logfile has the names and formats of the files in a log dir. The broker, the doctor and the tools share it.
// It opens no file, and has no locks or goroutines. docs/internals/formats.md lists the files.
package logfile

// Kafka's files in a log dir.
const (
	Meta           = "meta.properties"
	Lock           = ".lock"
	CleanShutdown  = ".kafka_cleanshutdown"
	HighWatermarks = "replication-offset-checkpoint"
	RecoveryPoints = "recovery-point-offset-checkpoint"
	LogStarts      = "log-start-offset-checkpoint"
	CleanerOffsets = "cleaner-offset-checkpoint"
)

// klamm's files in a log dir. Kafka ignores them.
const (
	// Replicas is the register of the dir's replicas; see DecodeRegister.
	Replicas = ".klamm_replicas"
	// Leaderships tells how far logs are known to be complete; see Leadership.
	Leaderships = ".klamm_leaderships"
	// Shortened says that the stored doubts about replicas come from a power cut or from missing records, and are not
	// just a precaution. It lists the replicas that are known to lack records; see EncodeReplicas.
	Shortened = ".klamm_shortened"
	// Store has the latest change of the metadata store that the broker has seen.
	Store = ".klamm_store"
	// Retention has the settings that decide which records the broker deletes.
	Retention = ".klamm_retention"
	// Engine has the metadata store to which the cluster has moved.
	Engine = ".klamm_engine"
	// Session has the broker's session with the metadata store.
	Session = ".klamm_session"
	// Audit has the changes that the broker remembers, one JSON object a line.
	Audit = ".klamm_audit"
	// Restore names the restore point from which a broker fills its log dirs. It goes before the broker first serves.
	Restore = ".klamm_restore"
	// Probe is written to check a log dir, and then removed.
	Probe = ".klamm_probe"
	// Reserve holds disk space for the time when the volume is full. It has only zeros.
	Reserve = ".klamm_reserve"
)

// Kafka's files in a partition's directory, beside those that are named after an offset.
const (
	PartitionMeta = "partition.metadata"
	LeaderEpochs  = "leader-epoch-checkpoint"
)

// Suffixes of the files that are named after an offset (Kafka: LogFileUtils).
const (
	LogSuffix       = ".log"
	IndexSuffix     = ".index"
	TimeIndexSuffix = ".timeindex"
	TxnIndexSuffix  = ".txnindex"
	SnapshotSuffix  = ".snapshot"
	DeletedSuffix   = ".deleted" // waits for its removal
	CleanedSuffix   = ".cleaned" // unfinished output of a compaction
	SwapSuffix      = ".swap"    // finished output of a compaction that is replacing its sources
)

// klamm's files in a partition's directory, beside the segment list. Kafka ignores them.
const (
	// TxnSummaries has a summary of each transaction index; see DecodeTxnSummaries.
	TxnSummaries = "txnindex-checkpoint"
	// Keep is an empty file in a log that the metadata store does not know, although the log is newer than the
	// store's data. No other replica may have its records.
	Keep = "keep"
	// Filled is a file in a log that has got records from the backup, and has neither led nor caught up since. It is
	// empty, or has the batches that are to follow those records.
	Filled = "filled"
	// HasGaps is an empty file in a log that has gaps, because compaction has removed batches or because the log was
	// copied from such a log. Recovery then does not treat a gap as a loss.
	HasGaps = "has-gaps"
	// MovedHere is an empty file in a log that replaces the one in another log dir. If a start finds both, it keeps
	// the one with the file.
	MovedHere = "moved-here"
)
