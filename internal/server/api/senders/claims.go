package senders

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// This file compares the partitions in a request without a proof with the store, as far as they would change this
// broker. It removes those that the store contradicts. The others apply, because the controller's own request may be
// older than the store. The controller then sends the newer state next.

// partitionClaim is the content of a control request about one partition.
type partitionClaim struct {
	cluster.TopicPartition
	id     cluster.TopicID
	leader cluster.BrokerID
	epoch  cluster.LeaderEpoch
}

// claimCheck is a claim, and the parts of it that are new to this broker.
type claimCheck struct {
	partitionClaim
	newPartition bool
	newReplica   bool
	otherID      bool // the broker has the topic with another id, or without one
	newLeader    bool
	knownEpoch   cluster.LeaderEpoch
}

func (k *claimCheck) needsTopic() bool { return k.newPartition || k.newReplica || k.otherID }

// falseClaims are the claims of a request that the store contradicts.
type falseClaims struct {
	all    map[partitionClaim]bool
	reason string // of the first one
}

// announcedPartitions removes the partitions that the store contradicts from an UpdateMetadata request. Another topic
// id would delete the committed offsets of the topic, and a wrong leader would keep clients from a partition.
func (c *controlCheck) announcedPartitions(ctx context.Context, req *kmsg.UpdateMetadataRequest) (falseClaims, error) {
	image := c.cache.Image()
	var checks []claimCheck
	deleteAnnounced(req, func(claim partitionClaim) bool {
		k := claimCheck{partitionClaim: claim}
		topic, hasTopic := image.Topic(claim.Topic)
		k.otherID = hasTopic && !claim.id.IsZero() && claim.id != topic.ID
		switch known, isKnown := image.Partition(claim.TopicPartition); {
		case claim.leader == cluster.LeaderDuringDelete: // see unconfirmed
		case !isKnown:
			k.newPartition = true
		case !k.otherID || topic.ID.IsZero():
			k.newLeader, k.knownEpoch = claim.leader != known.Leader || claim.epoch != known.LeaderEpoch, known.LeaderEpoch
		}
		if k.needsTopic() || k.newLeader {
			checks = append(checks, k)
		}
		return false
	})
	found, err := c.compare(ctx, checks)
	deleteAnnounced(req, func(claim partitionClaim) bool { return found.all[claim] })
	return found, err
}

// assignedReplicas removes the new replicas and topic ids that the store contradicts from a LeaderAndIsr request.
func (c *controlCheck) assignedReplicas(ctx context.Context, req *kmsg.LeaderAndISRRequest) (falseClaims, error) {
	var checks []claimCheck
	deleteAssigned(req, func(claim partitionClaim) bool {
		switch {
		case len(c.hosted(claim.Topic, []int32{claim.Partition})) == 0:
			checks = append(checks, claimCheck{partitionClaim: claim, newReplica: true, newLeader: true, knownEpoch: cluster.NoLeaderEpoch})
		case !claim.id.IsZero() && claim.id != c.topicID(claim.TopicPartition):
			checks = append(checks, claimCheck{partitionClaim: claim, otherID: true})
		}
		return false
	})
	found, err := c.compare(ctx, checks)
	deleteAssigned(req, func(claim partitionClaim) bool { return found.all[claim] })
	return found, err
}

// compare reads the nodes in parts. Each part has its own timeout, because the first request of a controller has all
// partitions of the cluster.
func (c *controlCheck) compare(ctx context.Context, checks []claimCheck) (falseClaims, error) {
	found := falseClaims{all: map[partitionClaim]bool{}}
	topics := map[string]*coord.Found[coord.Topic]{}
	for some := range slices.Chunk(checks, coord.NamesPerRead) {
		states, err := c.readClaimed(ctx, some, topics)
		if err != nil {
			return falseClaims{}, fmt.Errorf("read the topics and their leaders: %w", err)
		}
		for i, k := range some {
			if reason := c.objection(&k, topics[k.Topic], states[i]); reason != "" {
				if found.all[k.partitionClaim] = true; found.reason == "" {
					found.reason = fmt.Sprintf("%s: %s", k.TopicPartition, reason)
				}
			}
		}
		for _, k := range some {
			if t := topics[k.Topic]; t != nil && !t.Exists() {
				delete(topics, k.Topic) // a client can invent any number of names
			}
		}
	}
	return found, nil
}

// readClaimed adds the missing nodes to topics, and returns the state for each check that needs one.
func (c *controlCheck) readClaimed(ctx context.Context, checks []claimCheck, topics map[string]*coord.Found[coord.Topic]) ([]*coord.Found[cluster.LeaderAndISR], error) {
	var reads coord.Reads
	states := make([]*coord.Found[cluster.LeaderAndISR], len(checks))
	for i, k := range checks {
		if cluster.ValidateTopicName(k.Topic) != nil {
			continue // it must not become a path
		}
		if k.needsTopic() && topics[k.Topic] == nil {
			topics[k.Topic] = reads.Topic(k.Topic)
		}
		if k.newLeader {
			states[i] = reads.PartitionState(k.TopicPartition)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	return states, reads.Do(ctx, c.store)
}

// objection returns how the store contradicts a claim, or "". Nodes that were not read are nil.
func (c *controlCheck) objection(k *claimCheck, topic *coord.Found[coord.Topic], state *coord.Found[cluster.LeaderAndISR]) string {
	if state != nil && state.Err == nil && !k.fits(state.Value) {
		return fmt.Sprintf("its leader is broker %d with epoch %d", state.Value.Leader, state.Value.LeaderEpoch)
	}
	switch {
	case !k.needsTopic():
		return ""
	case topic == nil || !topic.Exists():
		return "the topic does not exist"
	case topic.Err != nil && k.otherID:
		return topic.Err.Error()
	case topic.Err != nil:
		return "" // the controller may have read the node before it was damaged
	}
	assignment, exists := topic.Value.Partitions[k.Partition]
	switch id := topic.Value.ID; {
	// Old tools remove the id from the node while the controller keeps it (KAFKA-14190).
	case !k.id.IsZero() && k.id != id && (k.otherID || !id.IsZero()):
		return fmt.Sprintf("the topic does not have the id %s", k.id)
	case !exists:
		return "the topic has no such partition"
	case k.newReplica && !slices.Contains(assignment.Replicas, c.broker):
		return "it is not assigned to this broker"
	}
	return ""
}

// fits reports whether the claimed leader is the stored one, or may have led between the known and the stored one.
func (k *claimCheck) fits(stored cluster.LeaderAndISR) bool {
	if k.epoch == stored.LeaderEpoch {
		return k.leader == stored.Leader
	}
	return k.knownEpoch < k.epoch && k.epoch < stored.LeaderEpoch
}

// deleteAnnounced removes the partitions for which del returns true, and topics without partitions.
func deleteAnnounced(req *kmsg.UpdateMetadataRequest, del func(partitionClaim) bool) {
	req.PartitionStates = slices.DeleteFunc(req.PartitionStates, func(p kmsg.UpdateMetadataRequestTopicPartition) bool {
		return del(newClaim(p.Topic, cluster.TopicID{}, p.Partition, p.Leader, p.LeaderEpoch))
	})
	for i := range req.TopicStates {
		t := &req.TopicStates[i]
		t.PartitionStates = slices.DeleteFunc(t.PartitionStates, func(p kmsg.UpdateMetadataRequestTopicPartition) bool {
			return del(newClaim(t.Topic, t.TopicID, p.Partition, p.Leader, p.LeaderEpoch))
		})
	}
	req.TopicStates = slices.DeleteFunc(req.TopicStates, func(t kmsg.UpdateMetadataRequestTopicState) bool { return len(t.PartitionStates) == 0 })
}

// deleteAssigned removes the partitions for which del returns true.
func deleteAssigned(req *kmsg.LeaderAndISRRequest, del func(partitionClaim) bool) {
	req.PartitionStates = slices.DeleteFunc(req.PartitionStates, func(p kmsg.LeaderAndISRRequestTopicPartition) bool {
		return del(newClaim(p.Topic, cluster.TopicID{}, p.Partition, p.Leader, p.LeaderEpoch))
	})
	for i := range req.TopicStates {
		t := &req.TopicStates[i]
		t.PartitionStates = slices.DeleteFunc(t.PartitionStates, func(p kmsg.LeaderAndISRRequestTopicPartition) bool {
			return del(newClaim(t.Topic, t.TopicID, p.Partition, p.Leader, p.LeaderEpoch))
		})
	}
}

func newClaim(topic string, id cluster.TopicID, partition, leader, epoch int32) partitionClaim {
	return partitionClaim{cluster.TopicPartition{Topic: topic, Partition: partition}, id, cluster.BrokerID(leader), cluster.LeaderEpoch(epoch)}
}
