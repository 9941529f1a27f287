package web

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/base/wait"
	"klamm/internal/broker/metadata"
	"klamm/internal/controller"
	"klamm/internal/controller/driver"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
)

// Resources answers questions about deleted topics. The web API, the console and klamm's own requests over Kafka's
// protocol share it.
type Resources struct {
	Broker     cluster.BrokerID // this one
	Controller *driver.Driver
	Store      coord.Store
	Topics     *metadata.Cache
	Version    string         // of klamm
	Memory     *budget.Budget // of all clients
	// Protected reports whether a topic with these settings cannot be deleted now.
	Protected func(topic string, settings map[string]string) bool
	settings  atomic.Pointer[ownSettings]
	groups    trashedGroups
	counted   atomic.Pointer[countedImage]

	trashOnce sync.Once
	trashTurn *wait.Turns
}

// Answer returns the JSON value at a path of the web API, for klamm's own requests. Only the controller can answer for
// deletions; clients send it their requests directly.
func (s *Resources) Answer(ctx context.Context, path string, sees func(topic string) bool) (status int, answer []byte) {
	return klammapi.Answer(s.read(ctx, path, sees))
}

func (s *Resources) read(ctx context.Context, path string, sees func(topic string) bool) (any, error) {
	topic, isTopic := strings.CutPrefix(path, "/topics/")
	topic, isDeletion := strings.CutSuffix(topic, "/deletion")
	switch {
	case path == "/broker":
		return klammapi.Release{Version: s.Version}, nil
	case path == "/partitions":
		return s.counts(sees), nil
	case strings.HasPrefix(path, "/waiting/"):
		if id, err := strconv.ParseInt(strings.TrimPrefix(path, "/waiting/"), 10, 32); err == nil {
			return waitingFor(s.Topics.Image(), cluster.BrokerID(id), sees), nil
		}
	case path == "/recoveries":
		return s.recoveries(ctx, sees)
	case path == "/brokers":
		return s.klammBrokers(ctx)
	case path == "/leftovers":
		return s.Leftovers(ctx, sees)
	case path == "/trash":
		return s.Trash(ctx, sees)
	case path == "/trash/groups":
		return s.TrashedGroups(ctx, sees)
	case path == "/deletions":
		return s.Deletions(ctx, true, sees)
	case isTopic && isDeletion:
		return s.deletion(ctx, topic, true, sees)
	}
	return nil, &klammapi.Refusal{Status: http.StatusNotFound, Text: fmt.Sprintf("this broker has no resource %q; it may be older than the client", path)}
}

// recoveries returns the partitions that wait for a more complete replica, of the topics that pass sees. Only the
// controller knows them.
func (s *Resources) recoveries(ctx context.Context, sees func(topic string) bool) ([]klammapi.Recovery, error) {
	waiting, err := s.Controller.WaitingPartitions(ctx)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(waiting, func(a, b controller.WaitingPartition) int { return a.Compare(b.TopicPartition) })
	out := []klammapi.Recovery{}
	for _, p := range waiting {
		if sees(p.Topic) {
			out = append(out, klammapi.Recovery{Topic: p.Topic, Partition: p.Partition, Reason: p.Detail})
		}
	}
	return out, nil
}

// klammBrokers returns the brokers that run klamm, or have run it when they were last up.
func (s *Resources) klammBrokers(ctx context.Context) (klammapi.KlammBrokers, error) {
	names, err := coord.List(ctx, s.Store, coord.KlammBrokersPath)
	if err != nil {
		return klammapi.KlammBrokers{}, fmt.Errorf("list the brokers that run klamm: %w", err)
	}
	out := klammapi.KlammBrokers{IDs: []int32{}}
	for _, name := range names {
		if id, ok := coord.ParseBrokerName(name); ok {
			out.IDs = append(out.IDs, int32(id))
		}
	}
	return out, nil
}

// Leftovers returns the replicas that absent brokers have to remove when they return, of the topics that pass sees.
func (s *Resources) Leftovers(ctx context.Context, sees func(topic string) bool) ([]klammapi.Leftover, error) {
	out := []klammapi.Leftover{}
	brokers, err := coord.List(ctx, s.Store, coord.LeftoversPath)
	if err != nil {
		return nil, fmt.Errorf("list leftovers: %w", err)
	}
	for _, name := range brokers {
		id, ok := coord.ParseBrokerName(name)
		if !ok {
			continue
		}
		records, err := coord.ReadLeftovers(ctx, s.Store, id)
		if err != nil {
			return nil, err
		}
		for _, l := range records {
			out = append(out, klammapi.Leftover{Broker: int32(id), Topic: l.Topic, TopicID: l.TopicID.String(), Partitions: l.Partitions,
				Since: time.UnixMilli(l.TimestampMs).UTC()})
		}
	}
	return slices.DeleteFunc(out, func(l klammapi.Leftover) bool { return !sees(l.Topic) }), nil
}

// deletedTopicCost is the memory for a topic in the list of the trash, with its JSON.
const deletedTopicCost = 2 << 10

// Trash returns the deleted topics that can be restored and pass sees, the latest first. One list is made at a time.
func (s *Resources) Trash(ctx context.Context, sees func(topic string) bool) ([]klammapi.DeletedTopic, error) {
	s.trashOnce.Do(func() { s.trashTurn = wait.NewTurns(1) })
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

func (s *Resources) deletedTopic(t coord.TrashNode, sizes map[int32]klammapi.Bytes) klammapi.DeletedTopic {
	out := klammapi.DeletedTopic{Topic: t.Topic, TopicID: t.TopicID.String(), Partitions: len(t.Partitions), DeletedBy: t.DeletedBy, On: sizes,
		DeletedAt: time.UnixMilli(t.DeletedMs).UTC(), Until: time.UnixMilli(t.UntilMs).UTC()}
	_, out.NameTaken = s.Topics.Image().Topic(t.Topic)
	for _, n := range sizes {
		out.Bytes += n
	}
	return out
}

// trashSizes returns the size of the data that each broker has of deleted topics.
func (s *Resources) trashSizes(ctx context.Context, topics []coord.TrashNode) (map[cluster.TopicID]map[int32]klammapi.Bytes, error) {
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
