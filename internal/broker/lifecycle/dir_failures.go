package lifecycle

import (
	"context"
	"errors"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/storage/commitlog"
)

// DirFailures reports failed log dirs to the controller, by a notification in the store. The controller then asks
// this broker for the state of its replicas and elects other leaders (Kafka: LogDirFailureHandler).
type DirFailures struct {
	b      Broker
	failed chan string // has room for all dirs: a dir fails once
	broken wait.Signal // has an entry after a partition failed, until the controller knows
}

// NewDirFailures returns a DirFailures for a broker with open logs.
func NewDirFailures(b Broker, dirs int) *DirFailures {
	return &DirFailures{b: b, failed: make(chan string, dirs), broken: wait.NewSignal()}
}

// Report adds a failed dir. It does not block.
func (f *DirFailures) Report(dir string) {
	select {
	case f.failed <- dir:
	default:
		panic("lifecycle: log dir " + dir + " failed twice")
	}
}

// ReportLog reports that the files of a partition failed while its log dir works. The controller reads the state of
// all replicas in either case. It does not block.
func (f *DirFailures) ReportLog() { f.broken.Set() }

// Run reports failures until ctx ends. It retries until the store has the notification. It returns an error when
// every log dir has failed, which stops the broker.
func (f *DirFailures) Run(ctx context.Context) error {
	for {
		var dir string
		select {
		case <-ctx.Done():
			return nil
		case dir = <-f.failed:
		case <-f.broken:
			f.notify(ctx, "")
			continue
		}
		if allOffline(f.b.Logs.Dirs()) {
			return errors.New("every log dir has failed: look at the disk errors in the log, repair the disks and start again")
		}
		f.notify(ctx, dir)
	}
}

func allOffline(dirs []commitlog.DirStatus) bool {
	for _, d := range dirs {
		if d.Online {
			return false
		}
	}
	return true
}

func (f *DirFailures) notify(ctx context.Context, dir string) {
	for {
		_, err := f.b.Store.Multi(ctx, coord.CreateSequential(coord.LogDirEventPrefix, coord.EncodeLogDirEvent(f.b.ID)))
		if err == nil || ctx.Err() != nil {
			return
		}
		f.b.Log.Warn("cannot report a failed log dir or partition to the controller, retrying; it elects no new leaders until then", "dir", dir, "err", err)
		wait.Sleep(ctx, time.Second)
	}
}
