package admin

import (
	"encoding/json"
	"net/http"
	"strings"
	"sync"
	"time"
	"weak"

	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// Limits of one query, which is compared with every topic.
const (
	selectedMax      = 1000
	patternsBytesMax = 4 << 10
)

// selection answers a klammapi.TopicQuery in JSON with the topics that the client sees.
func (s *Server) selection(r *request) (any, error) {
	var q klammapi.TopicQuery
	if err := json.Unmarshal(r.Body, &q); err != nil || q.Limit < 0 || len(q.Text)+len(strings.Join(q.Patterns, ",")) > patternsBytesMax {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: "want a selection of topics, with at most 4 KiB of patterns"}
	}
	image := s.Topics.Image()
	settings := sync.OnceValue(func() map[string]coord.TopicSettings { return s.topicSettings(r) })
	protected := func(name string) bool {
		return s.Config.Broker().Protection(name, settings()[name].For(image.TopicID(name)), time.Now()) != ""
	}
	out := s.selectTopics(image, q, r.Sees, protected)
	for i, t := range out.Topics {
		out.Topics[i].Protected = protected(t.Name)
	}
	return out, nil
}

func (s *Server) selectTopics(image *metadata.Image, q klammapi.TopicQuery, sees, protected func(topic string) bool) *klammapi.TopicSelection {
	limit := min(q.Limit, selectedMax, image.TopicCount())
	out := &klammapi.TopicSelection{Topics: make([]klammapi.Topic, 0, limit)}
	add := func(t *metadata.Topic) {
		if !q.Matches(t.Name, t.Internal) || q.Incomplete && topicRow(t).Problems == nil || q.Leaderless && !topicRow(t).LacksLeader() || q.Protected && !protected(t.Name) {
			return
		}
		if out.Matches++; out.Matches > q.Skip && len(out.Topics) < limit {
			out.Topics = append(out.Topics, topicRow(t))
		}
	}
	first := make(map[string]bool, min(len(q.First), limit))
	for _, name := range q.First {
		if t, ok := image.Topic(name); ok && !first[name] && sees(name) {
			first[name] = true
			add(t)
		}
	}
	for t := range image.Topics() {
		if len(out.Topics) == limit && q.SelectsAll() { // the rest would only be counted
			n := s.countsOf(image, sees)
			if out.All = n.Topics; q.Internal {
				out.All += n.Internal
			}
			out.Matches = out.All
			break
		}
		if !q.Internal && t.Internal || !sees(t.Name) {
			continue
		}
		if out.All++; !q.OnlyFirst && !first[t.Name] {
			add(t)
		}
	}
	return out
}

// topicRow returns a topic without its size.
func topicRow(t *metadata.Topic) klammapi.Topic {
	row := klammapi.Topic{Name: t.Name, Partitions: len(t.Partitions), Bytes: -1, Internal: t.Internal}
	var p klammapi.Problems
	for _, part := range t.Partitions {
		row.Copies = max(row.Copies, len(part.Replicas))
		if part.Leader == cluster.NoBroker {
			p.NoLeader++
		} else if len(part.ISR) < len(part.Replicas) {
			p.NotInSync++
		}
	}
	if p != (klammapi.Problems{}) {
		row.Problems = &p
	}
	return row
}

// countedImage has the numbers of all partitions of an image.
type countedImage struct {
	image  weak.Pointer[metadata.Image]
	counts *klammapi.PartitionCounts
}

func (s *Server) partitions(r *request) (any, error) { return s.counts(r.Sees), nil }

// counts is countPartitions with a cache for users who see all topics. Every page of the console needs the result.
func (s *Server) counts(sees func(topic string) bool) *klammapi.PartitionCounts {
	return s.countsOf(s.Topics.Image(), sees)
}

func (s *Server) countsOf(image *metadata.Image, sees func(topic string) bool) *klammapi.PartitionCounts {
	for _, name := range image.TopicNames() {
		if !sees(name) {
			return countPartitions(image, sees)
		}
	}
	last := s.counted.Load()
	if last == nil || last.image.Value() != image {
		last = &countedImage{weak.Make(image), countPartitions(image, func(string) bool { return true })}
		s.counted.Store(last)
	}
	return last.counts
}

// countPartitions counts the partitions of the topics that pass sees.
func countPartitions(image *metadata.Image, sees func(topic string) bool) *klammapi.PartitionCounts {
	n := &klammapi.PartitionCounts{}
	for t := range image.Topics() {
		if !sees(t.Name) {
			continue
		}
		n.AddTopic(t.Internal)
		for _, p := range t.Partitions {
			klammapi.AddPartition(n, p.Leader, p.Replicas, p.ISR)
		}
	}
	return n
}
