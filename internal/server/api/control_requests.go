package api

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// This file serves the controller's requests to brokers, on the inter-broker listener only: LeaderAndIsr (key 4,
// versions 0-7), StopReplica (key 5, 0-4) and UpdateMetadata (key 6, 0-8). The metadata store must confirm them,
// see package senders. Package replica checks epochs and applies them.
//
// They run on workers of their own, in the order of the connection, because a broker must see LeaderAndIsr before the
// UpdateMetadata that announces it.

// handleLeaderAndISR reads the settings of topics that are new to this broker before it creates their logs. The
// creation of a topic sends no config notification, and a log with the wrong cleanup policy would lose data.
func (h *Handlers) handleLeaderAndISR(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.LeaderAndISRRequest)
	if err := h.d.Settings.ReadTopics(ctx, h.newTopics(req)); err != nil {
		r.Close("the broker is stopping and could not read the topics' settings", nil)
		return
	}
	resp := h.d.Replicas.HandleLeaderAndISR(req, connOf(r))
	if resp == nil {
		r.Close(superseded+", or must repeat the request", nil)
		return
	}
	r.Respond(resp, 0)
}

// superseded is the reason for closing a connection whose controller has a newer one. If the controller still uses the
// closed one, it connects again.
const superseded = "the controller has a newer connection"

func connOf(r *wire.Request) replica.ControlConn { return replica.ControlConn(r.Conn.ID()) }

// newTopics returns the topics with a partition that this broker does not host.
func (h *Handlers) newTopics(req *kmsg.LeaderAndISRRequest) []string {
	var names []string
	seen := map[string]bool{}
	note := func(topic string, partition int32) {
		if seen[topic] {
			return
		}
		if _, state := h.d.Replicas.Partition(cluster.TopicPartition{Topic: topic, Partition: partition}); state == replica.HostedNone {
			seen[topic] = true
			names = append(names, topic)
		}
	}
	for _, p := range req.PartitionStates {
		note(p.Topic, p.Partition)
	}
	for _, t := range req.TopicStates {
		for _, p := range t.PartitionStates {
			note(t.Topic, p.Partition)
		}
	}
	return names
}

// handleStopReplica deletes only replicas whose deletion the store confirms. The others stay, and are answered with
// INVALID_REQUEST.
func (h *Handlers) handleStopReplica(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.StopReplicaRequest)
	kept, err := h.senders.KeepAssigned(ctx, r, req)
	if err != nil {
		r.Close(storeSilent, err)
		return
	}
	resp := h.d.Replicas.HandleStopReplica(req, connOf(r))
	if resp == nil {
		r.Close(superseded, nil)
		return
	}
	if resp.ErrorCode == 0 {
		im := h.d.Cache.Image()
		for _, t := range req.Topics {
			if _, exists := im.Topic(t.Topic); !exists && stopDeletes(req, &t) {
				h.d.Settings.ForgetTopic(t.Topic)
			}
		}
		for _, k := range kept {
			p := kmsg.NewStopReplicaResponsePartition()
			p.Topic, p.Partition, p.ErrorCode = k.Topic, k.Partition, int16(cluster.InvalidRequest)
			resp.Partitions = append(resp.Partitions, p)
		}
	}
	r.Respond(resp, 0)
}

func stopDeletes(req *kmsg.StopReplicaRequest, t *kmsg.StopReplicaRequestTopic) bool {
	if req.Version <= 2 {
		return req.DeletePartitions
	}
	for _, p := range t.PartitionStates {
		if p.Delete {
			return true
		}
	}
	return false
}

// handleUpdateMetadata drops the settings of deleted topics without a replica here. With a replica they are needed
// until StopReplica. It reads those of new topics without a replica here, because a controller on this broker needs
// their min.insync.replicas.
func (h *Handlers) handleUpdateMetadata(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.UpdateMetadataRequest)
	before := h.d.Cache.Image()
	resp := h.d.Replicas.HandleUpdateMetadata(req, connOf(r))
	if resp == nil {
		r.Close(superseded, nil)
		return
	}
	r.Respond(resp, 0)
	if resp.ErrorCode != 0 {
		return
	}
	here, gone := map[string]bool{}, map[string]bool{}
	note := func(topic string, p *kmsg.UpdateMetadataRequestTopicPartition) {
		if cluster.BrokerID(p.Leader) == cluster.LeaderDuringDelete {
			_, state := h.d.Replicas.Partition(cluster.TopicPartition{Topic: topic, Partition: p.Partition})
			gone[topic] = true
			here[topic] = here[topic] || state != replica.HostedNone
		}
	}
	for i := range req.PartitionStates {
		note(req.PartitionStates[i].Topic, &req.PartitionStates[i])
	}
	for _, t := range req.TopicStates {
		for i := range t.PartitionStates {
			note(t.Topic, &t.PartitionStates[i])
		}
	}
	im := h.d.Cache.Image()
	for topic := range gone {
		if _, exists := im.Topic(topic); !exists && !here[topic] {
			h.d.Settings.ForgetTopic(topic)
		}
	}
	if unread := h.newForeignTopics(req, before); len(unread) > 0 {
		ctx, cancel := context.WithTimeout(ctx, foreignSettingsTimeout)
		defer cancel()
		_ = h.d.Settings.ReadTopics(ctx, unread) // it logs failures, and no record depends on these settings
	}
}

// foreignSettingsTimeout limits the time for which a silent store keeps a worker from the controller's next request.
const foreignSettingsTimeout = 2 * time.Second

// newForeignTopics returns the topics that an image lacks, and of which this broker has no replica.
func (h *Handlers) newForeignTopics(req *kmsg.UpdateMetadataRequest, known *metadata.Image) (names []string) {
	self := int32(h.d.Config.Broker().ID)
	isHere := func(p kmsg.UpdateMetadataRequestTopicPartition) bool { return slices.Contains(p.Replicas, self) }
	isLive := func(p kmsg.UpdateMetadataRequestTopicPartition) bool {
		return cluster.BrokerID(p.Leader) != cluster.LeaderDuringDelete
	}
	for _, t := range req.TopicStates {
		_, isKnown := known.Topic(t.Topic)
		if !isKnown && slices.ContainsFunc(t.PartitionStates, isLive) && !slices.ContainsFunc(t.PartitionStates, isHere) {
			names = append(names, t.Topic)
		}
	}
	return names
}
