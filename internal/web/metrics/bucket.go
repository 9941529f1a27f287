package metrics

import "klamm/internal/klammapi"

// Bucket covers the backup. status returns nil if there is none.
func Bucket(status func() *klammapi.Bucket) Source {
	return func(e emitter) {
		b := status()
		if b == nil {
			return
		}
		e.gauge("klamm_bucket_point_age_seconds", "age of the newest whole restore point, or of the broker if there is none",
			float64(b.Age)/1000)
		e.gauge("klamm_bucket_interval_seconds", "bucket.interval.ms", float64(b.IntervalMs)/1000)
		e.gauge("klamm_bucket_kept_points", "restore points that stay because logs have lost records", float64(len(b.Kept)))
		e.gauge("klamm_bucket_partitions_behind", "partitions that are behind in the newest restore point", float64(b.Behind))
		e.gauge("klamm_bucket_bytes", "bytes of the batches in the newest restore point", float64(b.Bytes))
		e.gauge("klamm_bucket_stored_bytes", "bytes of all objects of the backup, with its history", float64(b.Stored))
		e.gauge("klamm_bucket_damaged_objects", "objects that restore points need, and that cannot be read", float64(b.Damaged))
	}
}
