package commitlog

import (
	"cmp"
	"context"
	"slices"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/base/volume"
	"klamm/internal/base/wait"
)

// The pause between two attempts to free space on a volume.
const (
	spacePauseMin = 100 * time.Millisecond
	spacePauseMax = time.Second
)

// Volume returns the owner of the log's volume. The caller of an append asks it for room.
func (l *Log) Volume() *volume.Volume { return l.dir.volume }

// Volume returns the owner of the directory's volume.
func (h HeldLog) Volume() *volume.Volume { return h.of.dir.volume }

// Volumes returns the volumes of the online log dirs, each once.
func (m *Manager) Volumes() (all []*volume.Volume) {
	for _, d := range m.dirs {
		if d.online() && !slices.Contains(all, d.volume) {
			all = append(all, d.volume)
		}
	}
	return all
}

// IsShort reports whether a volume is near its floor.
func (m *Manager) IsShort() bool {
	return slices.ContainsFunc(m.dirs, func(d *logDir) bool { return d.online() && d.volume.Status().Short })
}

// TopicSize is the number of bytes that a topic has on a volume.
type TopicSize struct {
	Topic string
	Bytes int64
}

// Appended returns the bytes that a log has got since it was opened.
func (l *Log) Appended() int64 { return l.appended.Load() }

// OldestSegmentTime returns the time of the last append to the oldest segment.
func (l *Log) OldestSegmentTime() time.Time {
	return time.UnixMilli((*l.segments.Load())[0].AppendTime())
}

// SizeWithoutUndo returns the bytes of a log without those that only stay for an undo, which count as trash.
func (m *Manager) SizeWithoutUndo(l *Log) int64 {
	return max(l.Size()-m.retainer.KeptForUndo(l).Bytes, 0)
}

// ByTopic returns the available logs on a volume, with a slice for each topic.
func (m *Manager) ByTopic(v *volume.Volume) (topics [][]*Log) {
	logs := slices.DeleteFunc(slices.Clone(m.sortedLogs()), func(l *Log) bool { return l.dir.volume != v || l.isUnavailable() })
	for len(logs) > 0 {
		n := 1
		for n < len(logs) && logs[n].tp.Topic == logs[0].tp.Topic {
			n++
		}
		topics, logs = append(topics, logs[:n]), logs[n:]
	}
	return topics
}

// Largest returns the n largest topics on a volume, among those that have records and pass sees. Their sizes are
// parts of Contents.Logs.
func (m *Manager) Largest(v *volume.Volume, n int, sees func(topic string) bool) (largest []TopicSize) {
	for _, logs := range m.ByTopic(v) {
		t := TopicSize{Topic: logs[0].tp.Topic}
		for _, l := range logs {
			t.Bytes += m.SizeWithoutUndo(l)
		}
		if t.Bytes > 0 && (len(largest) < n || t.Bytes > largest[n-1].Bytes) && sees(t.Topic) {
			largest = append(largest, t)
			slices.SortStableFunc(largest, func(a, b TopicSize) int { return cmp.Compare(b.Bytes, a.Bytes) })
			largest = largest[:min(n, len(largest))]
		}
	}
	return largest
}

// Contents returns what the broker has on a volume. It reads no file, so it leaves out the held directories that
// HeldBytes has not counted yet.
func (m *Manager) Contents(v *volume.Volume) (c volume.Contents) {
	for _, logs := range [][]*Log{m.sortedLogs(), m.Futures()} {
		for _, l := range logs {
			if l.dir.volume == v && !l.isUnavailable() {
				forUndo := m.retainer.KeptForUndo(l).Bytes
				c.Logs, c.Trash = c.Logs+l.Size()-forUndo, c.Trash+forUndo
			}
		}
	}
	m.removal.mu.Lock()
	defer m.removal.mu.Unlock()
	for x := range m.removal.all {
		if x.held != nil && x.dir.volume == v {
			c.Trash += x.held.bytes
		}
	}
	return c
}

// TrashCrowds returns a channel that receives values while the trash has to give way on a volume.
func (m *Manager) TrashCrowds() <-chan struct{} { return m.removal.crowds }

// serveSpace keeps the owner of a volume informed, and frees space when it runs short.
func (m *Manager) serveSpace(ctx context.Context, v *volume.Volume) {
	for pause := spacePauseMin; wait.Sleep(ctx, pause); {
		if pause = spacePauseMax; v.Status().Crowded {
			began := time.Now()
			m.relieve(ctx, v)
			pause = min(max(100*time.Since(began), spacePauseMin), spacePauseMax) // it visits every log
		}
	}
}

func (m *Manager) relieve(ctx context.Context, v *volume.Volume) {
	v.SetContents(m.Contents(v))
	s := v.Refresh()
	if s.TrashExcess > 0 {
		m.removal.crowds.Set()
	}
	if s.Short && m.named.Load() { // before that, logs that the store does not know may lack the mark of Keep
		m.retainer.relieve(ctx, v)
	}
	if needsRemovals(s) {
		m.HurryRemovals(v)
	}
}

// needsRemovals reports whether writes or the trash depend on the space of deleted files.
func needsRemovals(s volume.Status) bool { return s.Shortfall > 0 || s.Room[volume.Copy] == 0 }

// needsSpace reports whether any volume needsRemovals. All share one cleaner and one queue of removals.
func (m *Manager) needsSpace() bool {
	return slices.ContainsFunc(m.dirs, func(d *logDir) bool { return d.online() && needsRemovals(d.volume.Status()) })
}

// HurryRemovals ends the delay of the deleted files on a volume. It reports whether there are whole directories or
// purged records among them. Removals that have failed keep their pauses, and do not count.
func (m *Manager) HurryRemovals(v *volume.Volume) (dirs bool) {
	r := &m.removal
	r.mu.Lock()
	defer r.mu.Unlock()
	for x := range r.all {
		if x.held != nil || x.tries > 0 || x.dir.volume != v {
			continue
		}
		dirs = dirs || x.name != "" || x.purged
		r.hurryLocked(x)
	}
	return dirs
}

func (r *removals) hurryLocked(x *removal) {
	if x.Queued() {
		r.due.Remove(x)
		r.due.Add(x, clock.Nanos())
		r.urgent.Set()
		r.wake.Set()
	}
}

// isBetterHome reports whether a new log should rather be in this dir than in another one. The caller holds Manager.mu.
func (d *logDir) isBetterHome(other *logDir) bool {
	for _, class := range []volume.Class{volume.Produce, volume.Copy} {
		if has := d.volume.HasRoom(class); has != other.volume.HasRoom(class) {
			return has
		}
	}
	return d.logs < other.logs
}

// reclaimIfShort removes the deleted files of a volume that is short of space, before it returns.
func (m *Manager) reclaimIfShort(ctx context.Context, v *volume.Volume) {
	if !v.Status().Short && v.HasRoom(volume.Produce) {
		return
	}
	m.HurryRemovals(v)
	p := &pacer{ctx: ctx}
	for x, _ := m.removal.next(); x != nil; x, _ = m.removal.next() {
		m.remove(x, p)
	}
	v.Refresh()
}
