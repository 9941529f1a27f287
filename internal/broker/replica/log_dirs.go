package replica

import (
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/producer"
)

// LogDirInfo describes one log dir. For an offline one only Path and Err are set, with KAFKA_STORAGE_ERROR.
type LogDirInfo struct {
	Err                     cluster.ErrorCode
	Path                    string
	TotalBytes, UsableBytes int64 // of the file system; -1 if unknown
	Replicas                []LogDirReplica
}

// LogDirReplica is one replica in a log dir.
type LogDirReplica struct {
	TP   cluster.TopicPartition
	Size int64 // bytes
	// OffsetLag is the distance from the high watermark to the log end, or from the original's log end to that of a
	// copy. It is -1 if the replica is not online.
	OffsetLag int64
	Future    bool // a copy that will replace the replica in another dir
}

// DescribeLogDirs describes all log dirs and their replicas, sorted by partition. want selects the replicas; nil
// selects all.
func (m *Manager) DescribeLogDirs(want map[cluster.TopicPartition]bool) []LogDirInfo {
	dirs := m.logs.Dirs()
	out := make([]LogDirInfo, len(dirs))
	at := make(map[string]*LogDirInfo, len(dirs))
	for i, d := range dirs {
		out[i] = LogDirInfo{Path: d.Path, TotalBytes: d.Usage.Total, UsableBytes: d.Usage.Usable}
		if !d.Online {
			out[i] = LogDirInfo{Path: d.Path, Err: cluster.KafkaStorageError, TotalBytes: -1, UsableBytes: -1}
			continue
		}
		at[d.Path] = &out[i]
	}
	logs, futures := m.logs.LogsOf(want), m.logs.Futures()
	if want == nil {
		logs = m.logs.Logs()
	}
	for _, log := range append(logs, futures...) {
		tp := log.TopicPartition()
		if dir := at[log.Dir()]; dir != nil && (want == nil || want[tp]) {
			r := LogDirReplica{TP: tp, Size: log.VisibleSize(), Future: slices.Contains(futures, log)}
			r.OffsetLag = m.offsetLag(log, r.Future)
			dir.Replicas = append(dir.Replicas, r)
		}
	}
	if len(futures) > 0 {
		for i := range out {
			slices.SortStableFunc(out[i].Replicas, func(a, b LogDirReplica) int { return a.TP.Compare(b.TP) })
		}
	}
	return out
}

func (m *Manager) offsetLag(log *commitlog.Log, future bool) int64 {
	p, state := m.Partition(log.TopicPartition())
	if state != HostedOnline {
		return -1
	}
	current := p.Log()
	switch {
	case current == nil:
		return -1
	case future:
		return current.LogEndOffset() - log.LogEndOffset()
	}
	return max(log.HighWatermark()-log.LogEndOffset(), 0)
}

// OfflineLogDirs lists the log dirs that have failed or could not be opened.
func (m *Manager) OfflineLogDirs() []string {
	var out []string
	for _, d := range m.logs.Dirs() {
		if !d.Online {
			out = append(out, d.Path)
		}
	}
	return out
}

// DescribeProducers lists the active producers of a hosted partition, as leader or follower (KIP-664).
func (m *Manager) DescribeProducers(tp cluster.TopicPartition) ([]producer.State, cluster.ErrorCode) {
	p, code := m.lookup(tp)
	if code != cluster.None {
		return nil, code
	}
	log := p.Log()
	if log == nil {
		return nil, cluster.NotLeaderOrFollower
	}
	return log.ActiveProducers(), cluster.None
}

// StrayReplica is a log on this broker that does not belong to a hosted partition.
type StrayReplica struct {
	TP      cluster.TopicPartition
	TopicID cluster.TopicID // zero if the log has none
	Dir     string
	Size    int64 // bytes
	Reason  string
}

// StrayReplicas lists logs, and unfinished copies of logs, that probably belong to no replica of this broker any more.
// According to this broker's metadata their topic was deleted or replaced by another one of the same name, or the
// partition was moved away while this broker was down. (Kafka leaves such logs on disk without reporting them.)
//
// It deletes nothing, because the metadata may be outdated. The list is empty before the first LeaderAndIsr and
// UpdateMetadata requests.
func (m *Manager) StrayReplicas() []StrayReplica {
	image := m.metadata.Image()
	if !m.checkpointing.Load() || image.TopicCount() == 0 {
		return nil
	}
	var out []StrayReplica
	for _, log := range append(m.logs.Logs(), m.logs.Futures()...) {
		tp := log.TopicPartition()
		if _, state := m.Partition(tp); state != HostedNone {
			continue
		}
		stray := StrayReplica{TP: tp, TopicID: log.TopicID(), Dir: log.Dir(), Size: log.Size()}
		part, known := image.Partition(tp)
		switch id := image.TopicID(tp.Topic); {
		case !known:
			stray.Reason = "the partition does not exist"
		case !id.IsZero() && !stray.TopicID.IsZero() && id != stray.TopicID:
			stray.Reason = "the topic was deleted and created again"
		case !contains(part.Replicas, m.cfg.ID):
			stray.Reason = "this broker is not a replica of the partition"
		default:
			continue // a LeaderAndIsr request will follow
		}
		out = append(out, stray)
	}
	return out
}
