package etcdmember

import (
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.uber.org/zap"
)

const (
	filesKept     = 2 // snapshots, and files of the raft log
	purgeInterval = 30 * time.Second
)

// purger is one of etcd's functions that remove old files until they are stopped or fail.
type purger func(lg *zap.Logger, dir, suffix string, keep uint, interval time.Duration,
	stop <-chan struct{}) (done <-chan struct{}, failed <-chan error)

// startServer starts the server, and the removal of its old files. etcd can remove them by itself, but then ends the
// process at the first error, even if that is a passing lack of open files.
func (e *Engine) startServer() {
	s := e.server
	s.Start()
	keepPurging := func(purge purger, dir, suffix string) {
		s.GoAttach(func() {
			for {
				done, failed := purge(s.Logger(), dir, suffix, filesKept, purgeInterval, s.StoppingNotify())
				if <-done; len(failed) == 0 {
					return
				}
				e.log.Warn("cannot remove old files of etcd, retrying", "dir", dir, "err", <-failed, "wait", purgeInterval)
				select {
				case <-time.After(purgeInterval):
				case <-s.StoppingNotify():
					return
				}
			}
		})
	}
	keepPurging(fileutil.PurgeFileWithoutFlock, s.Cfg.SnapDir(), "snap.db")
	keepPurging(fileutil.PurgeFileWithoutFlock, s.Cfg.SnapDir(), "snap")
	keepPurging(fileutil.PurgeFileWithDoneNotify, s.Cfg.WALDir(), "wal")
}
