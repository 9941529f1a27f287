package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"klamm/internal/broker/trash"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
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
		sizes, err := s.trashSizes(ctx, topics)
		for _, t := range topics {
			out = append(out, s.deletedTopic(t, sizes[t.TopicID]))
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(out, func(a, b klammapi.DeletedTopic) int { return b.DeletedAt.Compare(a.DeletedAt) })
	return out, nil
}

func (s *Server) deletedTopic(t coord.TrashNode, sizes map[int32]klammapi.Bytes) klammapi.DeletedTopic {
	out := klammapi.DeletedTopic{Topic: t.Topic, TopicID: t.TopicID.String(), Partitions: len(t.Partitions), DeletedBy: t.DeletedBy, On: sizes,
		DeletedAt: time.UnixMilli(t.DeletedMs).UTC(), Until: time.UnixMilli(t.UntilMs).UTC()}
	_, out.NameTaken = s.Topics.Image().Topic(t.Topic)
	for _, n := range sizes {
		out.Bytes += n
	}
	return out
}

// trashSizes returns the size of the data that each broker has of deleted topics.
func (s *Server) trashSizes(ctx context.Context, topics []coord.TrashNode) (map[cluster.TopicID]map[int32]klammapi.Bytes, error) {
	type report struct {
		topic  cluster.TopicID
		broker cluster.BrokerID
		*coord.Found[coord.TrashReport]
	}
	var reads coord.Reads
	var reports []report
	for _, t := range topics {
		brokers := map[cluster.BrokerID]bool{}
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				if !brokers[id] {
					brokers[id] = true
					reports = append(reports, report{t.TopicID, id, reads.TrashReport(t.TopicID, id)})
				}
			}
		}
	}
	sizes := map[cluster.TopicID]map[int32]klammapi.Bytes{}
	if err := reads.Do(ctx, s.Store); err != nil {
		return nil, err
	}
	for _, r := range reports {
		if r.Err != nil {
			continue
		}
		if sizes[r.topic] == nil {
			sizes[r.topic] = map[int32]klammapi.Bytes{}
		}
		sizes[r.topic][int32(r.broker)] = klammapi.Bytes(r.Value.Bytes)
	}
	return sizes, nil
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
