package coord

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// TrashReport describes the data that a broker has of a deleted topic.
type TrashReport struct {
	// Marker is the marker of the TrashedTopic. Reports about earlier deletions are ignored.
	Marker int64
	// Registration is the epoch of the broker when it reported, or 0 from earlier releases. A broker that has
	// registered since may have other disks.
	Registration cluster.BrokerEpoch
	// Whole reports whether all log dirs of the broker were online. Then it has no records of partitions that are not
	// listed.
	Whole bool
	// Partitions are the high watermarks of the partitions with records.
	Partitions map[int32]int64
	// Logs describes the logs of these partitions, and of others that may lack records. Earlier releases omit it.
	Logs map[int32]cluster.ReplicaLog
	// Starts are the log start offsets above 0. Releases before 0.6.0 omit them.
	Starts map[int32]int64
	// Lost are the partitions whose records the broker had at an earlier report, for example before somebody replaced a
	// disk. They are ascending.
	Lost  []int32
	Bytes int64 // size of all data that the broker has of the topic
	// OldestMs is the earliest timestamp at the beginning of a log. It is 0 if that is not known for each log.
	OldestMs int64
	// Forgotten is set if an operator has said that the broker will not return. The broker's next report ends that.
	Forgotten bool
}

type trashReportJSON struct {
	Version      int32           `json:"version"`
	Marker       looseInt        `json:"marker,string"`
	Registration looseInt        `json:"registration,string"`
	Whole        bool            `json:"whole"`
	Partitions   map[int32]int64 `json:"partitions"`
	// Logs has the leader epoch, the end offset and the missing records.
	Logs      map[int32][3]int64 `json:"logs,omitempty"`
	Starts    map[int32]int64    `json:"starts,omitempty"`
	Lost      []int32            `json:"lost,omitempty"`
	Bytes     int64              `json:"bytes"`
	Oldest    int64              `json:"oldest,omitempty"`
	Forgotten bool               `json:"forgotten,omitempty"`
}

// plainReportMax is the size up to which a report is not compressed, which earlier releases could not read.
const plainReportMax = 900_000

// EncodeTrashReport returns the data of a broker's report.
func EncodeTrashReport(r TrashReport) []byte {
	j := trashReportJSON{Version: 1, Marker: looseInt(r.Marker), Registration: looseInt(r.Registration), Whole: r.Whole, Partitions: r.Partitions,
		Logs: map[int32][3]int64{}, Starts: r.Starts, Lost: r.Lost, Bytes: r.Bytes, Oldest: r.OldestMs, Forgotten: r.Forgotten}
	for n, l := range r.Logs {
		j.Logs[n] = [3]int64{int64(l.Epoch), l.End, int64(l.Missing)}
	}
	data := mustJSON(j)
	if len(data) > plainReportMax {
		return compress(data)
	}
	return data
}

// DecodeTrashReport decodes a broker's report.
func DecodeTrashReport(data []byte) (TrashReport, error) {
	var j trashReportJSON
	if err := decodeCompressed("report about a deleted topic", data, &j); err != nil {
		return TrashReport{}, err
	}
	r := TrashReport{Marker: int64(j.Marker), Registration: cluster.BrokerEpoch(j.Registration), Whole: j.Whole, Partitions: j.Partitions,
		Starts: j.Starts, Lost: j.Lost, Bytes: j.Bytes, OldestMs: j.Oldest, Forgotten: j.Forgotten}
	slices.Sort(r.Lost)
	if len(j.Logs) > 0 {
		r.Logs = make(map[int32]cluster.ReplicaLog, len(j.Logs))
	}
	for n, l := range j.Logs {
		r.Logs[n] = cluster.ReplicaLog{Epoch: cluster.LeaderEpoch(l[0]), End: l[1], Missing: cluster.MissingRecords(l[2])}
	}
	return r, nil
}

// After returns the report with the losses that the broker's earlier report shows, because the broker itself forgets
// them, and without the doubts that it removes. Records in a log dir that is offline may return, so they are not lost.
func (r TrashReport) After(before TrashReport) TrashReport {
	if before.Marker != r.Marker {
		return r
	}
	r.Lost, r.Logs = slices.Clone(before.Lost), maps.Clone(r.Logs)
	if r.Whole {
		r.Lost = slices.AppendSeq(r.Lost, maps.Keys(before.Partitions))
	}
	r.Lost = slices.DeleteFunc(r.Lost, func(n int32) bool { _, here := r.Partitions[n]; return here })
	slices.Sort(r.Lost)
	r.Lost = slices.Compact(r.Lost)
	for n, was := range before.Logs {
		now, listed := r.Logs[n]
		switch {
		case !listed && (!r.Whole || was.Missing <= cluster.EndUnproven):
			continue
		case !listed:
			now = cluster.ReplicaLog{Missing: was.Missing, Epoch: cluster.NoLeaderEpoch}
		case now.End > 0 && (was.Missing == cluster.EndMissing || !now.Has(was)):
			now.Missing = max(now.Missing, cluster.EndMissing)
		}
		if r.Logs == nil {
			r.Logs = map[int32]cluster.ReplicaLog{}
		}
		r.Logs[n] = now
	}
	for n, now := range r.Logs {
		if now.Missing == cluster.EndMissing && before.provesEnd(n, now) {
			now.Missing = cluster.EndUnproven
			r.Logs[n] = now
		}
	}
	return r
}

// provesEnd reports whether a log that is in doubt after a power cut still ends where it did when it was complete.
// Nothing is appended in the trash, and a power cut or an older copy leaves the beginning of a log, so it then has all
// its records. Its broker cannot know that, and only leads if it is chosen. So the log is not reported as complete.
func (r TrashReport) provesEnd(n int32, now cluster.ReplicaLog) bool {
	was := r.Replica(n, cluster.NoBrokerEpoch).Log
	return was != nil && was.Missing <= cluster.EndUnproven && was.Epoch == now.Epoch && was.End == now.End
}

// Replica returns the report about one partition. registration is the broker's present epoch, or NoBrokerEpoch if it
// is not registered.
func (r TrashReport) Replica(n int32, registration cluster.BrokerEpoch) cluster.HeldReplica {
	h := cluster.HeldReplica{Live: registration != cluster.NoBrokerEpoch, Forgotten: r.Forgotten}
	if h.Live && (r.Forgotten || r.Registration != 0 && r.Registration != registration) {
		return h
	}
	highWatermark, hasRecords := r.Partitions[n]
	log, described := r.Logs[n]
	switch _, lost := slices.BinarySearch(r.Lost, n); {
	case !hasRecords && !r.Whole:
		return h
	case lost:
		log = cluster.ReplicaLog{Missing: cluster.AllMissing, Epoch: cluster.NoLeaderEpoch}
	case !described:
		log = cluster.ReplicaLog{Epoch: cluster.NoLeaderEpoch, End: highWatermark}
	}
	h.Log, h.HighWatermark = &log, highWatermark
	return h
}

// Brokers returns the brokers with a replica of the topic, ascending.
func (t TrashedTopic) Brokers() []cluster.BrokerID {
	ids := map[cluster.BrokerID]bool{}
	for _, p := range t.Partitions {
		for _, id := range p.Replicas {
			ids[id] = true
		}
	}
	return slices.Sorted(maps.Keys(ids))
}

// ForgetInTrash notes in the deleted topics that a broker will not return, so that they can be restored without it.
func ForgetInTrash(ctx context.Context, s Store, id cluster.BrokerID) error {
	return ScanTrash(ctx, s, func(topics []TrashNode) error {
		topics = slices.DeleteFunc(topics, func(t TrashNode) bool { return t.Purging || !slices.Contains(t.Brokers(), id) })
		var reads Reads
		found := make([]*Found[TrashReport], len(topics))
		for i, t := range topics {
			found[i] = reads.TrashReport(t.TopicID, id)
		}
		if err := reads.Do(ctx, s); err != nil {
			return fmt.Errorf("read the reports of broker %d about deleted topics: %w", id, err)
		}
		ops := make([]Op, len(topics))
		for i, f := range found {
			r := f.Value
			if f.Err != nil || r.Marker != topics[i].Marker {
				r = TrashReport{Marker: topics[i].Marker}
			}
			r.Forgotten = true
			if ops[i] = Create(f.Path, EncodeTrashReport(r)); f.WasRead() {
				ops[i] = Set(f.Path, ops[i].Data, f.Stat.Version)
			}
		}
		results, err := s.Batch(ctx, nil, ops)
		for _, r := range results {
			if err == nil && !errors.Is(r.Err, ErrNoNode) { // otherwise the topic was purged
				err = r.Err
			}
		}
		if err != nil {
			return fmt.Errorf("note in deleted topics that broker %d will not return: %w", id, err)
		}
		return nil
	})
}
