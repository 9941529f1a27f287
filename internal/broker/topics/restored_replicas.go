package topics

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"time"

	"klamm/internal/broker/metadata"
	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// holder is a broker with replicas of a deleted topic.
type holder struct {
	registration cluster.BrokerEpoch // NoBrokerEpoch if it is not live
	report       coord.TrashReport
	isKafka      bool
}

// replica describes the broker's replica of a partition. Kafka's brokers never report. They remove the directories of
// deleted topics, also those that klamm has left.
func (h holder) replica(n int32) cluster.HeldReplica {
	if h.isKafka {
		return cluster.HeldReplica{Live: h.registration != cluster.NoBrokerEpoch, Log: &cluster.ReplicaLog{Missing: cluster.AllMissing, Epoch: cluster.NoLeaderEpoch}}
	}
	return h.report.Replica(n, h.registration)
}

// Holders tells where the records of a deleted topic are.
type Holders struct {
	// Holder has the most complete replica of each partition that has records.
	Holder     map[int32]Holder
	Incomplete []int32 // the partitions that may lack records, ascending
}

// leaderGrace is the time after a deletion for which FindHolders waits for the reports of live leaders.
const leaderGrace = 30 * time.Second

// Holder is a broker with a replica in the trash, and the log end offset that it has reported.
type Holder struct {
	Broker cluster.BrokerID
	End    int64
	// Equals has the live brokers whose replicas are known to have the same records, including Broker.
	Equals []cluster.BrokerID
}

// equalReplicas returns the live brokers that have reported the same log of a partition as one of them.
func equalReplicas(holders map[cluster.BrokerID]holder, replicas []cluster.BrokerID, n int32, to holder) []cluster.BrokerID {
	want := to.replica(n).Log
	return slices.DeleteFunc(slices.Clone(replicas), func(id cluster.BrokerID) bool {
		r := holders[id].replica(n)
		return !r.Live || r.Log == nil || r.Log.Epoch == cluster.NoLeaderEpoch || r.Log.Epoch != want.Epoch ||
			r.Log.End != want.End || r.Log.Missing != want.Missing || holders[id].report.Starts[n] != to.report.Starts[n]
	})
}

// FindHolders returns the replicas that would lead if a deleted topic were restored. Right after the deletion, a
// follower may have reported first. But only the leader has all records with acks=1, and knows its high watermark.
func FindHolders(ctx context.Context, store coord.Store, image *metadata.Image, t coord.TrashNode,
	nowMs int64) (Holders, cluster.APIError) {
	r := restoration{topic: t, forMerge: true, awaitsLeaders: nowMs-t.DeletedMs < leaderGrace.Milliseconds()}
	e, _ := r.findReplicas(ctx, slog.New(slog.DiscardHandler), store, image, t.Topic)
	return Holders{r.holder, r.incomplete}, e
}

// findReplicas reads the brokers' reports about the replicas that they kept, and decides the first state of each
// partition. again reports whether the error may pass by itself.
func (r *restoration) findReplicas(ctx context.Context, log *slog.Logger, store coord.Store, image *metadata.Image,
	name string) (e cluster.APIError, again bool) {
	ids := r.topic.Brokers()
	var reads coord.Reads
	old := reads.Topic(r.topic.Topic)
	kept, leftovers := make([]*coord.Found[coord.TrashReport], len(ids)), make([]*coord.Found[coord.Leftover], len(ids))
	registered := make([]*coord.Found[coord.BrokerNode], len(ids))
	for i, id := range ids {
		kept[i], registered[i] = reads.TrashReport(r.topic.TopicID, id), reads.Broker(id)
		leftovers[i] = coord.Read(&reads, coord.LeftoverPath(id, r.topic.TopicID), coord.DecodeLeftover)
	}
	if err := reads.Do(ctx, store); err != nil {
		log.Error("cannot read from the metadata store which brokers have records of a deleted topic", "topic", r.topic.Topic, "err", err)
		return coord.APIError(err), false
	}
	if old.Err == nil && old.Value.ID == r.topic.TopicID {
		return cluster.Errorf(cluster.TopicAlreadyExists, "Topic '%s' is still being deleted.", r.topic.Topic), true
	}
	holders := map[cluster.BrokerID]holder{}
	r.leftovers = map[cluster.BrokerID]coord.Leftover{}
	for i, id := range ids {
		h := holder{registration: cluster.NoBrokerEpoch, isKafka: registered[i].Err == nil && registered[i].Value.Klamm == nil}
		if registered[i].Err == nil && image.HasBroker(id) {
			h.registration = cluster.BrokerEpoch(registered[i].Stat.Czxid)
		}
		if kept[i].Err == nil && kept[i].Value.Marker == r.topic.Marker {
			h.report = kept[i].Value
		}
		holders[id] = h
		// Under another name the leftover stays: the broker must remove its old replica before it can restore it.
		if leftovers[i].Err == nil && r.topic.Topic == name {
			r.leftovers[id] = leftovers[i].Value
		}
	}
	retired, err := coord.ReadRetired(ctx, store)
	if err != nil {
		log.Error("cannot assign the replicas of a deleted topic", "topic", r.topic.Topic, "err", err)
		return coord.APIError(err), false
	}
	var open []cluster.BrokerRack
	for _, b := range image.Brokers() {
		if !slices.Contains(retired, b.ID) {
			open = append(open, cluster.BrokerRack{ID: b.ID, Rack: b.Rack})
		}
	}
	return r.elect(holders, open, retired)
}

// elect decides the replicas and the first state of each partition. It returns the same as findReplicas.
func (r *restoration) elect(holders map[cluster.BrokerID]holder, open []cluster.BrokerRack, retired []cluster.BrokerID) (e cluster.APIError, again bool) {
	r.states, r.assignments = map[int32]cluster.LeaderAndISR{}, map[int32]cluster.ReplicaAssignment{}
	minISR, _ := strconv.Atoi(r.topic.Config["min.insync.replicas"]) // the brokers' setting may have changed since
	r.holder, r.starts = map[int32]Holder{}, map[int32]int64{}
	for _, h := range holders {
		for n, start := range h.report.Starts {
			r.starts[n] = max(r.starts[n], start)
		}
	}
	hadRecords, twice := false, slices.Concat(open, open)
	ids := make([]cluster.BrokerID, len(twice))
	for i, b := range twice {
		ids[i] = b.ID
	}
	for _, n := range slices.Sorted(maps.Keys(r.topic.Partitions)) {
		first := int(n) % max(len(open), 1)
		p, spare := r.topic.Partitions[n], ids[first:][:len(open)]
		s := controller.RestorePartition(p, func(id cluster.BrokerID) cluster.HeldReplica { return holders[id].replica(n) }, minISR, spare)
		if last := holders[p.Leader].replica(n); r.awaitsLeaders && p.Leader != cluster.NoBroker && last.Live && last.Log == nil {
			s.Silent = []cluster.BrokerID{p.Leader}
		}
		switch {
		case len(s.Silent) > 0:
			return cluster.Errorf(cluster.ReplicaNotAvailable, "Brokers %s have not yet reported whether they have records of partition %d of the deleted topic '%s'. Try again soon. If one of their log dirs is offline, repair it.",
				joinIDs(s.Silent), n, r.topic.Topic), true
		case len(s.Away) > 0 || len(s.Replicas) == 0:
			return cluster.Errorf(cluster.ReplicaNotAvailable, "No running broker is known to have all records of partition %d of the deleted topic '%s', but one that is down may have them. "+
				"Start it and restore the topic again. If it will not return, run `klamm broker forget` first. The brokers that are down: %s.", n, r.topic.Topic, joinIDs(s.Away)), false
		case len(s.State.ISR) > 0:
			r.states[n] = s.State
			leader := holders[s.State.Leader].replica(n).Log
			if leader != nil && leader.End > 0 {
				r.holder[n] = Holder{s.State.Leader, leader.End, equalReplicas(holders, p.Replicas, n, holders[s.State.Leader])}
			}
		}
		r.assignments[n] = s.Assignment(p, twice[first:][:len(open)], retired)
		if s.Incomplete {
			r.incomplete = append(r.incomplete, n)
			hadRecords = hadRecords || slices.ContainsFunc(p.Replicas, func(id cluster.BrokerID) bool { return holders[id].had(n) })
		}
	}
	if hadRecords && len(r.holder) == 0 && !r.forMerge {
		return cluster.Errorf(cluster.InvalidConfig, "No broker has the records of the deleted topic '%s' any more: its data was removed from the disks.", r.topic.Topic), false
	}
	return cluster.APIError{}, false
}

// had reports whether the broker has had records of a partition, as far as a restoration can tell.
func (h holder) had(n int32) bool {
	_, listed := h.report.Partitions[n]
	_, lost := slices.BinarySearch(h.report.Lost, n)
	return h.isKafka || listed || lost
}
