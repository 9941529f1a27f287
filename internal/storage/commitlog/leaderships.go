package commitlog

import (
	"maps"
	"sync"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// After a crash, a partition waits for absent replicas that may have records which its log has lost. One that left the
// ISR long ago has none. A later record in the log proves that, but an idle partition has no such record. So a leader
// also notes where its log ended when replicas were out of the ISR. The note is true for ever, so it may be written
// late and survives any rollback. Without it the partition only waits longer.

// leaderships is the logfile.Leaderships of one log dir.
type leaderships struct {
	mu    sync.Mutex // guards the fields below; a leaf lock
	of    map[cluster.TopicPartition]logfile.Leadership
	dirty bool
}

// NoteLeadership records that the log has every record that was acknowledged before a state of its partition. The
// leader calls it when it adopts a state whose ISR lacks replicas.
func (l *Log) NoteLeadership(state cluster.StateEpochs) {
	id := l.TopicID()
	if id.IsZero() { // the note could pass for one about a later topic
		return
	}
	epoch, end := l.LastRecord()
	led := &l.dir.led
	led.mu.Lock()
	led.of[l.tp], led.dirty = logfile.Leadership{ID: id, State: state, End: end, LastEpoch: epoch}, true
	led.mu.Unlock()
	l.m.queue.lateWake.Set()
}

// reached returns the latest state of the partition whose beginning the log reaches.
func (l *Log) reached() cluster.StateEpochs {
	epoch, _ := l.LastRecord()
	byRecord := cluster.StateEpochs{Leader: max(epoch, 0)}
	led := &l.dir.led
	led.mu.Lock()
	note, ok := led.of[l.tp]
	led.mu.Unlock()
	if ok && note.ID == l.TopicID() && byRecord.Before(note.State) && l.reaches(note.End, note.LastEpoch) {
		return note.State
	}
	return byRecord
}

// forget drops the notes about partitions that are deleted or new, because their epochs may begin again.
func (led *leaderships) forget(tps ...cluster.TopicPartition) {
	led.mu.Lock()
	defer led.mu.Unlock()
	for _, tp := range tps {
		if _, ok := led.of[tp]; ok {
			delete(led.of, tp)
			led.dirty = true
		}
	}
}

func (d *logDir) readLeaderships() {
	data, _ := vfs.ReadFile(d.fs, logfile.Leaderships) // no record depends on it
	d.led.of = logfile.DecodeLeaderships(data)
}

// writeLeaderships replaces the file if it is outdated. It is called by Run, and by Close after that.
func (d *logDir) writeLeaderships() {
	led := &d.led
	led.mu.Lock()
	if !led.dirty || !d.online() {
		led.mu.Unlock()
		return
	}
	notes := maps.Clone(led.of)
	led.dirty = false
	led.mu.Unlock()
	if err := vfs.WriteFileAtomic(d.fs, logfile.Leaderships, logfile.EncodeLeaderships(notes)); err != nil {
		d.m.log.Warn("cannot note how far the logs are complete; after a crash, partitions may wait for replicas that left the ISR",
			"dir", d.path, "file", logfile.Leaderships, "err", err)
		led.mu.Lock()
		led.dirty = true
		led.mu.Unlock()
	}
}
