package config

// logKeys are about partitions and their files.
var logKeys = []*Definition{
	clusterWide(def("log.cleaner.io.buffer.load.factor", Double, "0.9", Medium, nil, "How full the cleaner's key table may get.")),
	clusterWide(def("log.cleaner.io.buffer.size", Int, "524288", Medium, atLeast(0), "Memory of all cleaner threads for reading and writing.")),
	clusterWide(def("log.cleaner.threads", Int, "1", Medium, atLeast(0), "Number of threads that compact logs.")),
	def("log.dir", String, "/tmp/kafka-logs", High, nil, "Folder of the logs if log.dirs is not set. If neither is set, klamm uses klamm-data/log."),
	null("log.dirs", String, High, nil, "Folders of the logs, separated by commas. Each partition is in one of them."),
	clusterWide(null("log.flush.interval.ms", Long, High, nil, "Time after which a log is synced to disk; log.flush.scheduler.interval.ms if not set. It only matters if log.flush.interval.messages is above 1.")),
	def("log.message.format.version", String, "3.0-IV1", Medium, protocolVersion, "Ignored since 3.0: batches are always written in the newest format."),
	def("log.retention.hours", Int, "168", High, nil, "Age after which segments are deleted, if neither log.retention.ms nor log.retention.minutes is set."),
	null("log.retention.minutes", Int, High, nil, "Age after which segments are deleted, if log.retention.ms is not set."),
	clusterWide(null("log.retention.ms", Long, High, nil, "Age after which segments are deleted; -1 for no limit.")),
	def("log.roll.hours", Int, "168", High, atLeast(1), "Age at which a new segment is started, if log.roll.ms is not set."),
	def("log.roll.jitter.hours", Int, "0", High, atLeast(0), "Maximum random reduction of the age for a new segment, if log.roll.jitter.ms is not set."),
	clusterWide(null("log.roll.jitter.ms", Long, High, nil, "Maximum random reduction of log.roll.ms.")),
	clusterWide(null("log.roll.ms", Long, High, nil, "Age at which a new segment is started even if the old one is not full.")),
}
