package commitlog

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/integrity"
	"klamm/internal/storage/logfile"
)

// The directory of a deleted topic's replica is held until LetGo, because the topic may be restored. The replica then
// gets its directory back unchanged. The directory's new name holds the values of the log in the log dir's checkpoints.
// So a deletion remains a single rename, and no value can be lost between two writes (logfile.TrashedDir).

// heldName is the information in the name of a held directory.
type heldName struct {
	topic     string // cut off if it is very long
	id        cluster.TopicID
	partition int32
	sinceMs   int64 // by the wall clock
	at        loadState
	facts     integrity.Facts
	bytes     int64 // size of the files; 0 until HeldBytes has counted them

	report  *cluster.ReplicaLog // nil until the log's end is known, see Examine
	unacked *Unacked            // see NoteUnacked
	written writtenMark         // of the log when this process deleted or last loaded it
	taken   bool                // the directory has left the queue
	loading *sync.Mutex         // held while the log is loaded
}

// heldDirName returns the name for the log's directory while it is held. The caller holds mu.
func (l *Log) heldDirName() string {
	start := l.LogStartOffset()
	if next := l.emptied.Load(); next != noOffset {
		start = next
	}
	missing := integrity.Lasting(l.foundFacts())
	if l.Missing() != cluster.AllMissing { // it may have copied some records
		missing = min(missing, cluster.EndMissing)
	}
	return logfile.TrashedDir{
		TopicPartition: l.tp, ID: l.TopicID(), SinceMs: time.Now().UnixMilli(),
		Start: start, HighWatermark: l.HighWatermark(), RecoveryPoint: l.RecoveryPoint(), Cleaned: max(l.cleaned.Load(), 0),
		Missing: missing,
	}.Name()
}

// parseHeldName parses the name of a held directory. ok is false for other deleted directories.
func parseHeldName(name string) (h heldName, ok bool) {
	t, ok := logfile.ParseTrashedDir(name)
	at := loadState{start: t.Start, highWatermark: t.HighWatermark, recoveryPoint: t.RecoveryPoint, pointKnown: true, cleaned: t.Cleaned}
	h = heldName{topic: t.Topic, id: t.ID, partition: t.Partition, sinceMs: t.SinceMs, at: at, loading: new(sync.Mutex)}
	if h.facts.Noted = t.Missing; t.Missing == cluster.AllMissing {
		h.facts.Files = integrity.Removed // the directory only carries the doubt
	}
	return h, ok
}

// HeldLog is the directory of a deleted topic's replica that waits for LetGo.
type HeldLog struct {
	Topic     string // cut off if it is very long
	TopicID   cluster.TopicID
	Partition int32
	// HighWatermark is the high watermark of the log when it was deleted.
	HighWatermark int64
	Start         int64    // its log start offset
	Unacked       *Unacked // nil if there is none, or if it is not known
	// Missing tells which acknowledged records it may lack, as far as that is known without loading it.
	Missing cluster.MissingRecords
	Dir     string // path of the log dir
	SinceMs int64  // time of the deletion, by the wall clock
	of      *removal
	held    *heldName
}

// DeleteForTopic does the same as Delete for replicas of deleted topics, but their directories stay until LetGo. Logs
// without a topic id or without a directory are not held.
func (m *Manager) DeleteForTopic(tps []cluster.TopicPartition) map[cluster.TopicPartition]error {
	logs := m.prepareHold(tps)
	ids := m.topicIDsOf(tps)
	failed := m.deleteAll(tps, true)
	m.noteHeld(logs)
	m.removal.mu.Lock()
	maps.Copy(m.removal.deleted, ids)
	m.removal.mu.Unlock()
	m.removal.holds.Set()
	return failed
}

// topicIDsOf returns the known topic ids of the partitions' logs.
func (m *Manager) topicIDsOf(tps []cluster.TopicPartition) map[cluster.TopicID]struct{} {
	ids := map[cluster.TopicID]struct{}{}
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, tp := range tps {
		if l := m.logs[tp]; l != nil && !l.TopicID().IsZero() {
			ids[l.TopicID()] = struct{}{}
		}
	}
	return ids
}

// TakeDeleted returns the topics of which DeleteForTopic has deleted logs since the last call.
func (m *Manager) TakeDeleted() []cluster.TopicID {
	m.removal.mu.Lock()
	defer m.removal.mu.Unlock()
	ids := slices.Collect(maps.Keys(m.removal.deleted))
	m.removal.deleted = map[cluster.TopicID]struct{}{}
	return ids
}

// HeldChanged returns a channel that receives a value after each DeleteForTopic.
func (m *Manager) HeldChanged() <-chan struct{} { return m.removal.holds }

// Held lists the directories that wait for LetGo, sorted by topic id and partition. If there are several of one
// replica, the latest comes first. With distinct ids it lists only those topics, at a cost that does not depend on
// others.
func (m *Manager) Held(only ...cluster.TopicID) []HeldLog {
	m.removal.mu.Lock()
	if len(only) == 0 {
		only = slices.Collect(maps.Keys(m.removal.held))
	}
	var out []HeldLog
	for _, id := range only {
		for _, dirs := range m.removal.held[id] {
			for _, x := range dirs {
				if x.dir.online() {
					out = append(out, HeldLog{Topic: x.held.topic, TopicID: id, Partition: x.held.partition, HighWatermark: x.held.at.highWatermark,
						Start: x.held.at.start, Unacked: x.held.unacked,
						Missing: integrity.Judge(x.held.facts).Missing, SinceMs: x.held.sinceMs, Dir: x.dir.path, of: x, held: x.held})
				}
			}
		}
	}
	m.removal.mu.Unlock()
	slices.SortFunc(out, func(a, b HeldLog) int {
		if c := slices.Compare(a.TopicID[:], b.TopicID[:]); c != 0 {
			return c
		}
		if a.Partition != b.Partition {
			return int(a.Partition) - int(b.Partition)
		}
		return int(min(max(b.SinceMs-a.SinceMs, -1), 1))
	})
	return out
}

// HeldBytes returns the size of a held directory. It counts once, because the files do not change.
func (m *Manager) HeldBytes(h HeldLog) int64 {
	x := h.of
	m.removal.mu.Lock()
	known := int64(0)
	if x.held != nil {
		known = x.held.bytes
	}
	m.removal.mu.Unlock()
	if known > 0 {
		return known
	}
	n := x.dir.bytesIn(x.name)
	m.removal.mu.Lock()
	if x.held != nil {
		x.held.bytes = n
	}
	m.removal.mu.Unlock()
	return n
}

// bytesIn returns the size of the files in a directory, as far as it can be read.
func (d *logDir) bytesIn(name string) (n int64) {
	entries, err := d.fs.ReadDir(name)
	if err != nil {
		return 0
	}
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			n += info.Size()
		}
	}
	return n
}

// Inventory describes the data in the online log dirs. A log that is being deleted is in Topics, in Held, or in both.
type Inventory struct {
	// Topics has the ids of the topics with logs, including logs that cannot be loaded.
	Topics map[cluster.TopicID]bool
	Held   []HeldLog
	// Whole is false if there may be more, because a log dir is offline or a log has no known id.
	Whole bool
}

// Inventory returns the topics and the held directories of this broker. It does not wait for deletions. Instead it
// looks in the order in which the data moves: a deletion queues the directory before it forgets the log, and a log dir
// that fails takes both away. Ids limit the result as in Held.
func (m *Manager) Inventory(only ...cluster.TopicID) Inventory {
	in := Inventory{Topics: map[cluster.TopicID]bool{}, Whole: true}
	m.mu.RLock()
	ids := slices.Values(only)
	if len(only) == 0 {
		ids = maps.Keys(m.ids)
	}
	for id := range ids {
		if m.ids[id] > 0 {
			in.Topics[id] = true
		}
	}
	for l := range m.withoutID {
		in.Whole = in.Whole && l.broken.Load() == nil
	}
	m.mu.RUnlock()
	in.Held = m.Held(only...)
	in.Whole = in.Whole && !m.HasOfflineDir()
	return in
}

// LetGo schedules the removal of held directories, like those of other deleted logs. It skips those that were restored
// in the meantime, and sets aside those with the mark of Keep.
func (m *Manager) LetGo(logs []HeldLog) {
	var kept, free []HeldLog
	for _, h := range logs {
		if h.Kept() {
			kept = append(kept, h)
		} else {
			free = append(free, h)
		}
	}
	m.SetHeldAside(kept)
	m.removal.mu.Lock()
	for _, h := range free {
		if h.of.held != nil && !h.of.held.taken {
			m.removal.unholdLocked(h.of)
			h.of.held = nil
			m.removal.addLocked(h.of)
		}
	}
	m.removal.mu.Unlock()
	for _, v := range m.Volumes() {
		if len(free) > 0 && v.Status().Shortfall > 0 {
			m.HurryRemovals(v)
		}
	}
}

// takeHeld removes the latest held directory of a replica from the queue and returns it, or nil if there is none.
func (r *removals) takeHeld(id cluster.TopicID, partition int32) *removal {
	r.mu.Lock()
	defer r.mu.Unlock()
	var latest *removal
	for _, x := range r.held[id][partition] {
		if x.dir.online() && (latest == nil || x.held.sinceMs > latest.held.sinceMs) {
			latest = x
		}
	}
	if latest != nil {
		r.take(latest)
	}
	return latest
}

// takeBack restores the held directory of a replica that has no log. If the directory cannot be used, it stays held.
// The error is then the same as for an offline log dir, so that another replica leads.
func (m *Manager) takeBack(tp cluster.TopicPartition, id cluster.TopicID) error {
	if id.IsZero() {
		return nil
	}
	m.mu.RLock()
	l, there := m.logs[tp]
	m.mu.RUnlock()
	if there && l.dir.online() {
		return nil
	}
	x := m.removal.takeHeld(id, tp.Partition)
	if x == nil {
		return nil
	}
	x.held.loading.Lock()
	defer x.held.loading.Unlock()
	err := m.dropOutdated(tp)
	if err == nil {
		err = m.files.WithFreeFiles(func() error { return m.loadHeld(x, tp) })
	}
	if err != nil {
		m.removal.putBack(x)
		m.log.Error("cannot load the records of a restored partition, so it is offline on this broker. They stay in their directory: remove the cause and restart the broker", "partition", tp.String(), "dir", x.dir.path,
			"name", x.name, "errno", errno(err), "err", err)
		return &StorageError{Dir: x.dir.path, Err: fmt.Errorf("restore %s: %w", x.name, err)}
	}
	return nil
}

// openHeld loads the log in a held directory. The caller must use or abandon the log, also after an error.
func (m *Manager) openHeld(x *removal, held *heldName, tp cluster.TopicPartition) (*Log, error) {
	l := newLog(m, x.dir, tp, held.id, m.o.LogConfig(tp.Topic))
	l.name.Store(&x.name)
	l.learn(func(f *integrity.Facts) { *f = held.facts })
	at := held.at
	m.removal.mu.Lock()
	at.cache = cacheState{written: held.written, onlyRecords: held.written != 0}
	m.removal.mu.Unlock()
	if err := load(l, at); err != nil {
		return l, err
	}
	m.removal.mu.Lock()
	held.written = writtenMarkOf(*l.segments.Load())
	m.removal.mu.Unlock()
	return l, nil
}

// loadHeld makes a held directory the log of a partition.
func (m *Manager) loadHeld(x *removal, tp cluster.TopicPartition) error {
	l, err := m.openHeld(x, x.held, tp)
	if err == nil {
		err = l.Release()
	}
	if err == nil {
		l.resumeAging(x.held.sinceMs)
		m.mu.Lock()
		l.cfg.Store(m.configLocked(tp.Topic)) // a load takes time
		m.addLocked(l)
		m.mu.Unlock()
		if err = m.giveName(l, x.held.at); err != nil {
			m.forget(l)
		}
	}
	if err != nil {
		l.abandon()
		return err
	}
	l.mu.Lock()
	l.noteEnd(l.LogEndOffset()) // only now: the table has names, and the trash may share this one with another topic
	l.mu.Unlock()
	m.active.adopt(l)
	return nil
}

// giveName renames a held directory to the partition's name. It makes the start offset and a doubt durable before, so
// that deleted records do not return after a crash, and the log does not pass for a complete one.
//
// A power cut can bring the former name back, and with it the offsets in at. That is harmless unless the log has lost
// its end in the trash: they would then cover the records that replace it (see Log.lowerCheckpoints). So only the
// rename of such a log is synced at once.
func (m *Manager) giveName(l *Log, at loadState) error {
	if !l.Complete() {
		if err := l.dir.enter([]*Log{l}); err != nil {
			return err
		}
	}
	if l.LogStartOffset() > (*l.segments.Load())[0].Base() {
		if err := m.checkpointLogStarts(l.dir, m.logsIn(l.dir)); err != nil {
			return err
		}
	}
	l.lockSegments()
	defer l.unlockSegments()
	l.metaSynced.Store(false) // the next flush syncs the name
	former := *l.name.Load()
	if err := l.rename(l.tp.String()); err != nil {
		return err
	}
	if !at.isAheadOf(l) {
		return nil
	}
	if err := l.dir.fs.SyncDir("."); err != nil {
		return errors.Join(err, l.rename(former))
	}
	return nil
}
