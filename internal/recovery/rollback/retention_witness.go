package rollback

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"sync/atomic"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/base/vfs"
	"klamm/internal/base/wait"
	"klamm/internal/broker/lifecycle"
	"klamm/internal/broker/settings"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// retentionFile holds the settings of topics that decide which records this broker deletes. A store that was restored
// from a backup may have earlier ones. With these, records would be deleted that a person had decided to keep.
const retentionFile = logfile.Retention

// retentionInterval is the pause between two checks whether the file is up to date.
const retentionInterval = 10 * time.Second

// RetentionWitness remembers these settings outside of the store.
type RetentionWitness struct {
	b        lifecycle.Broker
	files    lifecycle.Files
	settings *settings.Follower
	written  []byte                   // the present content of the file
	spared   atomic.Pointer[[]string] // ids of topics, sorted
	changed  wait.Signal
}

// NewRetentionWitness returns the witness of a broker that has read all settings.
func NewRetentionWitness(b lifecycle.Broker, files lifecycle.Files, s *settings.Follower) *RetentionWitness {
	w := &RetentionWitness{b: b, files: files, settings: s, changed: wait.NewSignal()}
	known, _ := lastRetention(files)
	w.spared.Store(&known.Spared)
	return w
}

// NoteSpared remembers coord.SparedTopics, for a start on a full disk that cannot ask the store.
func (w *RetentionWitness) NoteSpared(topics map[cluster.TopicID]bool) {
	ids := idTexts(topics)
	if !slices.Equal(*w.spared.Swap(&ids), ids) {
		w.changed.Set()
	}
}

func idTexts(topics map[cluster.TopicID]bool) (ids []string) {
	for id := range topics {
		ids = append(ids, id.String())
	}
	slices.Sort(ids)
	return ids
}

type retentionJSON struct {
	ClusterID string              `json:"cluster_id"`
	Topics    settings.Retentions `json:"topics"`
	Doubted   settings.Retentions `json:"doubted"`
	Defaults  map[string]string   `json:"defaults"`
	Peers     config.Peers        `json:"peers,omitempty"`
	// ClockAhead is how far the clock may have been ahead of those of Peers.
	ClockAhead time.Duration `json:"clock_ahead_ns,omitempty"`
	// Spared has the ids of the topics in the trash that must not give way to a full disk.
	Spared []string `json:"spared,omitempty"`
}

// ClockDoubt returns how far the clock was ahead of the other brokers in the last run, or clock.Unknown.
func ClockDoubt(f lifecycle.Files) time.Duration {
	if known, _ := lastRetention(f); len(known.Peers) > 0 {
		return known.ClockAhead
	}
	return clock.Unknown
}

// Compare keeps the records of topics whose retention differs from the one in the file, if the store is an older or
// another one. It runs before the first deletion.
func (w *RetentionWitness) Compare(otherStore bool) {
	known, found := lastRetention(w.files)
	if !found {
		return
	}
	if otherStore {
		w.settings.Doubt(known.Topics)
		var topics []string
		for _, log := range w.b.Logs.Logs() {
			topics = append(topics, log.TopicPartition().Topic)
		}
		w.settings.DoubtDefaults(known.Defaults, slices.Compact(topics))
	}
	w.settings.DoubtAgain(known.Doubted)
}

// lastRetention returns the newest file of the log dirs.
func lastRetention(f lifecycle.Files) (known retentionJSON, found bool) {
	var newest time.Time
	for _, d := range f.Dirs {
		if d.Err != nil {
			continue
		}
		fi, err := d.FS.Stat(retentionFile)
		if err != nil || found && !fi.ModTime().After(newest) {
			continue
		}
		var j retentionJSON
		data, err := vfs.ReadFile(d.FS, retentionFile)
		if err == nil && json.Unmarshal(data, &j) == nil && j.ClusterID == f.ClusterID {
			known, found, newest = j, true, fi.ModTime()
		}
	}
	return known, found
}

// Run keeps the file up to date until ctx ends. clockAhead returns the next ClockDoubt.
func (w *RetentionWitness) Run(ctx context.Context, clockAhead func() time.Duration) error {
	tick := time.NewTicker(retentionInterval)
	defer tick.Stop()
	for {
		w.note(clockAhead())
		select {
		case <-ctx.Done():
			w.note(clockAhead())
			return nil
		case <-tick.C:
		case <-w.changed:
		}
	}
}

func (w *RetentionWitness) note(clockAhead time.Duration) {
	inForce, doubted := w.settings.Retentions()
	data, err := json.Marshal(retentionJSON{w.files.ClusterID, inForce, doubted, w.settings.DefaultRetention(),
		w.settings.PeersInForce(), clockAhead, *w.spared.Load()})
	if err != nil || bytes.Equal(data, w.written) {
		return
	}
	err = w.files.WriteToOne(func(fs vfs.FS) error { return vfs.WriteFileAtomic(fs, retentionFile, data) })
	if err != nil {
		w.b.Log.Warn("cannot write the retention of topics to the log dirs; an earlier one in a restored store may "+
			"go unnoticed", "file", retentionFile, "err", err)
		return
	}
	w.written = data
}
