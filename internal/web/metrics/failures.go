package metrics

import (
	"klamm/internal/base/background"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// Rejections covers the batches that the broker has not appended.
func Rejections(count func() map[cluster.ErrorCode]int64) Source {
	return func(e emitter) {
		for code, n := range count() {
			e.counter("klamm_rejected_batches_total", "batches that were not appended, by the error of the response",
				float64(n), "reason", code.String())
		}
	}
}

// Tasks covers the background tasks that have given up or keep failing.
func Tasks(failures *background.Failures) Source {
	return func(e emitter) {
		counts := map[string]int{commitlog.Compaction.Name: 0} // so that the metric always exists
		for _, f := range failures.Lasting() {
			counts[f.Name]++
		}
		for name, n := range counts {
			e.gauge("klamm_tasks_failing", "partitions or directories for which a background task fails", float64(n), "task", name)
		}
		e.gauge("kafka_log_logcleanermanager_uncleanable_partitions_count", "partitions whose compaction has failed",
			float64(counts[commitlog.Compaction.Name]))
	}
}
