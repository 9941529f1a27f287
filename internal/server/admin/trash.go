package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/trash"
)

// deletedTopicCost is the memory for a topic in the list of the trash, with its JSON.
const deletedTopicCost = 2 << 10

func (s *Server) deletedTopics(r *request) (any, error) { return s.inTrash(r, r.Sees) }

// inTrash returns the deleted topics that can be restored and pass sees, the latest first. One list is made at a time.
func (s *Server) inTrash(ctx context.Context, sees func(topic string) bool) ([]klammapi.DeletedTopic, error) {
	if !s.trashTurn.Take(ctx, "") {
		return nil, fmt.Errorf("wait for other lists of deleted topics: %w", ctx.Err())
	}
	defer s.trashTurn.Give()
	memory := s.Memory.Client("list of the trash")
	defer memory.GiveAllAndClose()
	out := []klammapi.DeletedTopic{}
	err := coord.ScanTrash(ctx, s.Store, func(topics []coord.TrashNode) error {
		topics = slices.DeleteFunc(topics, func(t coord.TrashNode) bool { return t.RestoredAs != "" || t.Purging || !sees(t.Topic) })
		memory.AddEstimate(int64(deletedTopicCost * len(topics)))
		of, err := s.trashReports(ctx, topics)
		for _, t := range topics {
			out = append(out, s.deletedTopic(t, of[t.TopicID]))
		}
		return err
	})
	if err == nil {
		err = s.addStandIns(ctx, out)
	}
	if err != nil {
		return nil, err
	}
	slices.SortFunc(out, func(a, b klammapi.DeletedTopic) int { return b.DeletedAt.Compare(a.DeletedAt) })
	return out, nil
}

// reports are those about one deleted topic, by broker.
type reports map[cluster.BrokerID]coord.TrashReport

func (s *Server) deletedTopic(t coord.TrashNode, of reports) klammapi.DeletedTopic {
	out := klammapi.DeletedTopic{Topic: t.Topic, TopicID: t.TopicID.String(), Partitions: len(t.Partitions), DeletedBy: t.DeletedBy,
		DeletedAt: time.UnixMilli(t.DeletedMs).UTC(), Until: time.UnixMilli(t.UntilMs).UTC(), On: map[int32]klammapi.Bytes{}, Absent: map[int32][]int32{}}
	out.AutoCreated, out.Merged = t.AutoCreated, (*klammapi.Merged)(t.Merged)
	out.Displaced, out.OldestAt = t.Displaced, oldestIn(of)
	image := s.Topics.Image()
	_, out.NameTaken = image.Topic(t.Topic)
	for _, id := range t.Brokers() {
		r, reported := of[id]
		if reported && !r.Forgotten {
			out.On[int32(id)] = klammapi.Bytes(r.Bytes)
			out.Bytes += klammapi.Bytes(r.Bytes)
		}
		if !r.Forgotten && !image.HasBroker(id) {
			out.Absent[int32(id)] = lostWithout(id, t.TrashedTopic, of, image.HasBroker)
		}
	}
	return out
}

// oldestIn returns the zero time unless each broker with records has reported their age.
func oldestIn(of reports) time.Time {
	var oldest int64
	for _, r := range of {
		switch {
		case len(r.Partitions) == 0:
		case r.OldestMs == 0:
			return time.Time{}
		case oldest == 0 || r.OldestMs < oldest:
			oldest = r.OldestMs
		}
	}
	return recordTime(oldest)
}

// lostWithout returns the partitions of a deleted topic that may lack records if a broker is forgotten.
func lostWithout(gone cluster.BrokerID, t coord.TrashedTopic, of reports, isLive func(cluster.BrokerID) bool) []int32 {
	lost := []int32{}
	for n, p := range t.Partitions {
		if !slices.Contains(p.Replicas, gone) {
			continue
		}
		r := controller.RestorePartition(p, func(id cluster.BrokerID) cluster.HeldReplica {
			h := of[id].Replica(n, cluster.NoBrokerEpoch)
			h.Live, h.Forgotten = isLive(id), h.Forgotten || id == gone
			return h
		}, 0, []cluster.BrokerID{math.MaxInt32}) // any broker can take its place
		if undecided := len(r.Silent)+len(r.Away) > 0; r.Incomplete || undecided && slices.Equal(p.ISR, []cluster.BrokerID{gone}) {
			lost = append(lost, n)
		}
	}
	slices.Sort(lost)
	return lost
}

// trashReports returns the reports of the brokers about deleted topics.
func (s *Server) trashReports(ctx context.Context, topics []coord.TrashNode) (map[cluster.TopicID]reports, error) {
	var reads coord.Reads
	found := make([]map[cluster.BrokerID]*coord.Found[coord.TrashReport], len(topics))
	for i, t := range topics {
		found[i] = map[cluster.BrokerID]*coord.Found[coord.TrashReport]{}
		for _, id := range t.Brokers() {
			found[i][id] = reads.TrashReport(t.TopicID, id)
		}
	}
	if err := reads.Do(ctx, s.Store); err != nil {
		return nil, err
	}
	out := map[cluster.TopicID]reports{}
	for i, t := range topics {
		out[t.TopicID] = reports{}
		for id, r := range found[i] {
			if r.Err == nil && r.Value.Marker == t.Marker {
				out[t.TopicID][id] = r.Value
			}
		}
	}
	return out, nil
}

// purge removes a deleted topic before its retention ends.
func (s *Server) purge(r *request) (any, error) {
	var asked struct {
		TopicID string `json:"topicId"`
	}
	if err := json.Unmarshal(r.Body, &asked); err != nil || asked.TopicID == "" {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: "want an object with the field topicId"}
	}
	topic, err := s.Trash.Purge(r, trash.Purge{TopicID: asked.TopicID, Sees: r.Sees, Deletes: r.Deletes, Principal: r.Principal, Client: r.Client})
	if topic == "" {
		return nil, err
	}
	noted := r.change("remove deleted topic "+topic+" for good", topic)
	if err != nil {
		noted.Refused = err.Error()
	}
	s.Audit.Note(noted)
	return map[string]string{"topic": topic}, err
}
