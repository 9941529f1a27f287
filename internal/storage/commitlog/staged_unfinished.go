package commitlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// This file keeps the Staged logs that nobody fills now, so that a download continues after an error or a restart.

type unfinishedLog struct {
	logfile.StagedDir
	dir  *logDir
	name string
}

func (u unfinishedLog) isOf(s Staging) bool {
	return u.dir.online() && u.ID == s.ID && u.Partition == s.Partition && u.Source == s.sourceHash()
}

type unfinishedLogs struct {
	mu  sync.Mutex
	all []unfinishedLog
}

// add reports whether a directory is that of a Staged log.
func (us *unfinishedLogs) add(d *logDir, name string) bool {
	saved, ok := logfile.ParseStagedDir(name)
	if ok {
		us.mu.Lock()
		defer us.mu.Unlock()
		us.all = append(us.all, unfinishedLog{saved, d, name})
	}
	return ok
}

func (us *unfinishedLogs) list() []unfinishedLog {
	us.mu.Lock()
	defer us.mu.Unlock()
	return slices.Clone(us.all)
}

// take reports whether the caller has got the log.
func (us *unfinishedLogs) take(u unfinishedLog) bool {
	us.mu.Lock()
	defer us.mu.Unlock()
	i := slices.Index(us.all, u)
	if i >= 0 {
		us.all = slices.Delete(us.all, i, i+1)
	}
	return i >= 0
}

// Unfinished describes what Stage would continue.
type Unfinished struct {
	Dir        string // path of the log dir; "" if there is nothing
	End, Bytes int64
}

// Unfinished returns what earlier attempts have left of a log.
func (m *Manager) Unfinished(s Staging) Unfinished {
	for _, u := range m.unfinished.list() {
		if u.isOf(s) {
			return Unfinished{u.dir.path, u.End, u.dir.bytesIn(u.name)}
		}
	}
	return Unfinished{}
}

// RemoveUnfinished removes the unfinished logs of the selected topics. Nothing else does.
func (m *Manager) RemoveUnfinished(ctx context.Context, selected func(cluster.TopicID) bool) {
	for _, u := range m.unfinished.list() {
		if selected(u.ID) && m.unfinished.take(u) {
			m.removeNow(ctx, u.dir, u.name)
		}
	}
}

// removeNow removes the directory of a Staged log, or else queues it. It gets another name first, so that no start
// continues what is left of it.
func (m *Manager) removeNow(ctx context.Context, d *logDir, name string) {
	tp, _, _ := logfile.ParseDir(name)
	if plain := logfile.SuffixedDirName(tp, logfile.DeleteDirSuffix); d.fs.Rename(name, plain) == nil {
		name = plain
	}
	if d.fs.SyncDir(".") != nil || removeTree(d, name, &pacer{ctx: ctx}) != nil {
		m.removal.add(&removal{dir: d, name: name, since: time.Now(), due: time.Now()})
	}
}

// resume returns nil if there is nothing to continue. It removes the replica's other unfinished logs.
func (m *Manager) resume(ctx context.Context, o Staging) (resumed *Staged) {
	for _, u := range m.unfinished.list() {
		if u.ID != o.ID || u.Partition != o.Partition || !m.unfinished.take(u) {
			continue
		}
		s := m.newStaged(u.dir, u.name, o)
		if resumed == nil && u.isOf(o) && u.End > 0 {
			err := u.load(s.l)
			if err == nil {
				resumed = s
				continue
			}
			m.log.Warn("cannot continue the download of a partition, starting it again", "partition", o.String(), "err", err)
		}
		s.Discard(ctx)
	}
	return resumed
}

func (u unfinishedLog) load(l *Log) error {
	if err := u.cutUnsaved(); err != nil {
		return err
	}
	if err := load(l, loadState{recoveryPoint: u.End, pointKnown: true, highWatermark: u.End}); err != nil {
		return err
	}
	if l.LogEndOffset() != u.End || l.active().Size() != u.Position || l.HasLostSegments() {
		return fmt.Errorf("%s lacks records below offset %d", u.name, u.End)
	}
	return nil
}

// cutUnsaved removes what was written after the last Save. Recovery alone could not tell the holes of a power cut from
// the gaps of compaction. The list of segments may name later ones, and is written again.
func (u unfinishedLog) cutUnsaved() error {
	fsys := u.dir.fs
	entries, err := fsys.ReadDir(u.name)
	for _, e := range entries {
		base, _, isNumbered := logfile.ParseName(e.Name())
		if isNumbered && base > u.Segment || logfile.IsSegmentList(e.Name()) {
			err = cmp.Or(err, fsys.Remove(path.Join(u.name, e.Name())))
		}
	}
	if err != nil {
		return err
	}
	last := path.Join(u.name, logfile.Name(u.Segment, logfile.LogSuffix))
	f, err := fsys.OpenFile(last, os.O_RDWR|os.O_CREATE, vfs.FilePerm) // a later segment replaces an empty one
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(u.Position), f.Sync(), f.Close(), fsys.SyncDir(u.name))
}
