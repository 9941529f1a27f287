package node

import (
	"klamm/internal/base/openfiles"
	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/storage/commitlog"
)

// fileShares has the broker's part of the open files. It is fixed at the start.
type fileShares struct{ connections, logs int }

// fileSharesOf returns the shares of one of the brokers in this process.
func fileSharesOf(c *config.Broker, brokers int) (s fileShares) {
	wanted := 0
	if c.IsSet("max.connections") {
		wanted = c.MaxConnections
	}
	s.connections, s.logs = openfiles.Own().Broker(max(brokers, 1), wanted)
	return s
}

// fileLimits returns the limits on open files: the one for logs, and that of the process.
func fileLimits(logs *commitlog.Manager) []klammapi.Limit {
	const remedy = "Raise the limit of open files (ulimit -n, LimitNOFILE=)."
	files, all, limit := logs.OpenFiles(), openfiles.Count(), openfiles.Limit()
	return []klammapi.Limit{{
		Name: "the open files for logs", Used: int64(files.Open), Max: int64(files.Max), Reached: files.Reached,
		Effect: "the broker closes log files and opens them again, which slows producers and consumers", Remedy: remedy,
	}, {
		Name: "the open files of the process", Used: int64(all), Max: int64(limit), Reached: all > limit-limit/16,
		Effect: "connections may be refused", Remedy: remedy,
	}}
}
