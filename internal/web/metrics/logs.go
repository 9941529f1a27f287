package metrics

import "klamm/internal/storage/commitlog"

// Logs covers the log dirs and their files.
func Logs(logs *commitlog.Manager) Source {
	return func(e emitter) {
		pending, failing := 0, 0
		for _, p := range logs.PendingDeletes() {
			pending++
			if p.Err != nil {
				failing++
			}
		}
		offline := 0
		for _, d := range logs.Dirs() {
			if !d.Online {
				offline++
			}
		}
		e.gauge("kafka_log_logmanager_offlinelogdirectorycount", "failed log dirs", float64(offline))
		e.gauge("klamm_log_directories_to_remove", "directories of deleted logs that are not removed yet", float64(pending))
		e.gauge("klamm_log_directories_failing_to_remove", "directories of deleted logs whose last removal failed", float64(failing))
		small := logs.SmallSegments()
		e.gauge("klamm_log_small_segments", "closed segments below 1 MiB, and deleted segments whose files still exist", float64(small.Count))
		e.gauge("klamm_log_small_segments_max", "klamm.small.segments.max", float64(small.Max))
		files := logs.OpenFiles()
		e.gauge("klamm_log_files_open", "open segment files", float64(files.Open))
		e.gauge("klamm_log_files_max", "limit on open segment files; 0 for no limit. Above it, klamm closes those that were not used for the longest time", float64(files.Max))
	}
}

// Leftovers covers logs that the metadata store does not assign to this broker.
func Leftovers(toRemove, kept func() int64) Source {
	return func(e emitter) {
		e.gauge("klamm_log_deleted_topics_to_remove", "deleted topics with replicas that this broker must still remove, because it or a log dir was away", float64(toRemove()))
		e.gauge("klamm_log_kept_logs", "logs that are kept although the metadata store does not assign them to this broker; the broker logs the reason", float64(kept()))
	}
}

// Database describes the database file of the embedded etcd.
type Database struct {
	Bytes, Unused    int64
	Defragmentations int64 // that this process has done by itself
}

// Coordination covers the metadata store that runs in this process.
func Coordination(diskFull func() bool, database func() Database) Source {
	return func(e emitter) {
		if database != nil {
			d := database()
			e.gauge("klamm_coordination_database_bytes", "size of the embedded etcd's database file", float64(d.Bytes))
			e.gauge("klamm_coordination_database_unused_bytes", "unused part of the embedded etcd's database file", float64(d.Unused))
			e.counter("klamm_coordination_defragmentations_total", "number of times that this broker freed the unused space in its etcd database", float64(d.Defragmentations))
		}
		e.gauge("klamm_coordination_disk_full", "1 while etcd refuses changes, or the member of this broker has stopped, because it has no space", flag(diskFull()))
	}
}
