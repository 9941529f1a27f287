// Package commitlog stores the records of partitions on disk in Apache Kafka's format. There is one Log per partition,
// and one Manager for all logs in the broker's log dirs.
//
// A log is a directory <topic>-<partition> with segments (<base>.log with .index, .timeindex and .txnindex),
// leader-epoch-checkpoint, partition.metadata and producer snapshots. A log dir holds those directories,
// meta.properties, four offset checkpoints, .lock, and after a clean shutdown .kafka_cleanshutdown. These files equal
// those of Kafka 3.9 byte for byte, so that each program can use the other's directories. Package logfile has the names
// and formats, except those of transaction indexes and snapshots. Package segment reads and writes the files of one
// segment, and package producer the snapshots.
//
// # Durability
//
// An append is one write into the page cache, also with flush.messages (flush_queue.go). It survives the death of the
// process. Records below DurableEnd also survive a power cut, those above the recovery point through the log dir's
// journal (journal.go). After an unclean shutdown, the start replays that, checks all batches from the recovery point
// on and cuts the log at the first bad one. Files that can be rebuilt from the batches (indexes, leader epochs,
// producer snapshots) are written after the append. A deletion is one rename per partition, which is durable when
// Delete returns.
//
// A log that was idle for a while is settled: its files are completed as in a clean shutdown, but without a sync
// (settle.go). A shutdown then only has to sync them. Recovery after a crash finds them correct and does not change
// them.
//
// A log that was created but never written has no directory. The log dir's register lists it (register.go), and
// RecordReplicas makes that durable for many logs at once. A log whose first offset is not 0 always has a directory.
//
// # Failures
//
// A file error takes its log offline, or the whole log dir if that does not work any more (brokenlog.go). The logs
// leave the manager and return a *StorageError, while all others continue, and Options.OnLogFailure or OnDirFailure is
// called. An error during the deletion of a log only fails the deletion. A full volume is no failure: its owner makes
// room for a write, or lets it wait (package volume).
//
// # Locks, outermost first
//
//  1. Log.rewriting is held during a whole compaction or erasure, so that only one rewrites the segments of a log.
//  2. Log.reshaping orders the work that removes, shortens or replaces segments, or renames the directory.
//  3. Log.mu orders the appends, rolls, truncations and deletion of one log, and is held during their file writes.
//     Retention and compaction give it up for their syncs and unlinks, and keep Log.reshaping.
//  4. Log.saving orders the writes of the small files that follow the batches.
//  5. The locks of a segment, which segment.Segment lists. The holder of Log.mu is its writer.
//  6. epochCache.mu and Log.marks are leaves.
//
// The locks of the journal are taken after 3 and before 4. A round only tries to take 2.
//
// A move between log dirs takes 2 and 3 of the log, and then those of its copy. Manager.mu guards maps and queues, and
// may be taken under 1 to 3. It is not held during IO, and only leaves are taken under it.
package commitlog

import (
	"cmp"
	"log/slog"
	"math"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/clock"
	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/journal"
)

// DirSpec is one of the broker's log dirs.
type DirSpec struct {
	Path string
	FS   vfs.FS // nil: the dir is offline from the start
	Err  error  // the reason if FS is nil
	// Volume is the owner of the dir's volume. If it is nil, the dir gets one of its own, without a reserve.
	Volume *volume.Volume
}

// OpenDirs opens the directories, and creates missing ones. It returns a dir that cannot be opened with its error. The
// broker starts without it if another one works.
func OpenDirs(disks vfs.Disks, paths []string) []DirSpec {
	out := make([]DirSpec, 0, len(paths))
	for _, p := range paths {
		dir, err := disks.OpenDir(p)
		out = append(out, DirSpec{Path: p, FS: dir, Err: err})
	}
	return out
}

// Options configure a Manager. Zero durations stand for Kafka's defaults.
type Options struct {
	Dirs      []DirSpec
	BrokerID  cluster.BrokerID
	ClusterID string
	// BootID identifies the machine's present boot. It is empty if the system does not provide one. A crash of the
	// process loses no written data as long as the machine has not rebooted.
	BootID string
	// Witness lets a dir remember its last start that the witness knows, however many starts are interrupted.
	Witness Witness
	// AwaitsVerdicts is set by a caller that uses no log before JudgeStart. A Close before that keeps the evidence.
	AwaitsVerdicts bool
	// Shared keeps the ends of the logs, so that a start after a kill notices missing records. If it is nil, the same
	// boot counts as proof that there are none.
	Shared vfs.Shared
	// LogConfig returns the effective configuration of a topic. It is called at the start, when a log is created, and
	// by UpdateConfig. It must not block.
	LogConfig func(topic string) *config.LogConfig
	Log       *slog.Logger
	// Deleted reports whether a log belongs to a topic that was deleted while the log dir was offline. If the partition
	// is found in two dirs, that log is deleted. It is only called at the start. nil for none.
	Deleted func(tp cluster.TopicPartition, id cluster.TopicID) bool
	// UsesJournal reports whether the log dirs may have a journal now. It must not block. nil for never.
	UsesJournal func() bool
	// JournalFileMax is the size of each of the journal's two files; 0 for the default.
	JournalFileMax int64
	// MaxSmallSegments is the number of small segments from which rolls are postponed; 0 for no limit.
	MaxSmallSegments int
	// OnDirFailure is called by Run, once per failed dir, after the manager has removed the dir's logs.
	OnDirFailure func(dir string, err error)
	// OnLogFailure is called by Run, once for each log that fails while its dir works.
	OnLogFailure func(tp cluster.TopicPartition, err error)

	// MaxOpenFiles limits the number of segment files that are open at the same time. 0 means no limit. A few more may
	// be open briefly.
	MaxOpenFiles int

	RecoveryThreads   int                  // num.recovery.threads.per.data.dir
	DeleteDelay       func() time.Duration // the broker's log.segment.delete.delay.ms
	InitialTaskDelay  time.Duration        // log.initial.task.delay.ms
	RetentionInterval time.Duration        // log.retention.check.interval.ms
	// FlushInterval is log.flush.scheduler.interval.ms. If it is unset or config.Forever, flush.ms is checked every
	// second.
	FlushInterval              time.Duration
	CheckpointInterval         time.Duration         // log.flush.offset.checkpoint.interval.ms
	LogStartCheckpointInterval time.Duration         // log.flush.start.offset.checkpoint.interval.ms
	Clock                      clock.Local           // of this machine
	ProducerIDExpiration       func() time.Duration  // producer.id.expiration.ms
	ProducerIDCheckInterval    time.Duration         // producer.id.expiration.check.interval.ms
	CleanerEnable              bool                  // log.cleaner.enable
	CleanerBackoff             func() time.Duration  // log.cleaner.backoff.ms
	CleanerDedupeBytes         func() int64          // log.cleaner.dedupe.buffer.size
	CleanerRate                func() float64        // log.cleaner.io.max.bytes.per.second; nil for no limit
	Cordoned                   func(dir string) bool // cordoned.log.dirs; nil for none
	// Failures records the background tasks that fail. It may be nil.
	Failures *background.Failures
}

func (o *Options) setDefaults() {
	set := func(d *time.Duration, value time.Duration) {
		if *d <= 0 {
			*d = value
		}
	}
	set(&o.InitialTaskDelay, 30*time.Second)
	set(&o.RetentionInterval, 5*time.Minute)
	if o.FlushInterval == config.Forever {
		o.FlushInterval = 0 // Kafka's default, with which Kafka ignores a topic's flush.ms
	}
	set(&o.FlushInterval, time.Second)
	set(&o.CheckpointInterval, time.Minute)
	set(&o.LogStartCheckpointInterval, time.Minute)
	set(&o.ProducerIDCheckInterval, 10*time.Minute)
	if o.CleanerBackoff == nil {
		o.CleanerBackoff = func() time.Duration { return 15 * time.Second }
	}
	if o.CleanerRate == nil {
		o.CleanerRate = func() float64 { return math.MaxFloat64 }
	}
	if o.UsesJournal == nil {
		o.UsesJournal = func() bool { return false }
	}
	o.JournalFileMax = cmp.Or(o.JournalFileMax, journal.DefaultFileMax)
	if o.Cordoned == nil {
		o.Cordoned = func(string) bool { return false }
	}
	if o.CleanerDedupeBytes == nil {
		o.CleanerDedupeBytes = func() int64 { return 128 << 20 }
	}
	if o.RecoveryThreads <= 0 {
		o.RecoveryThreads = 1
	}
	if o.DeleteDelay == nil {
		o.DeleteDelay = func() time.Duration { return time.Minute }
	}
	if o.ProducerIDExpiration == nil {
		o.ProducerIDExpiration = func() time.Duration { return 24 * time.Hour }
	}
	if o.Deleted == nil {
		o.Deleted = func(cluster.TopicPartition, cluster.TopicID) bool { return false }
	}
	if o.OnLogFailure == nil {
		o.OnLogFailure = func(cluster.TopicPartition, error) {}
	}
	if o.OnDirFailure == nil {
		o.OnDirFailure = func(string, error) {}
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
}
