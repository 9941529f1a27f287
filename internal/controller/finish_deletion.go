package controller

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// FinishDeletion is an operator's request to end the deletion of a topic without the offline replicas of one broker.
// Reply: FinishDeletionResult.
type FinishDeletion struct {
	Topic   string
	Without cluster.BrokerID
}

// FinishDeletionResult is the reply to FinishDeletion.
type FinishDeletionResult struct{ Err cluster.ErrorCode }

func (FinishDeletion) request()     {}
func (FinishDeletionResult) reply() {}

func (r FinishDeletion) detail() string { return aboutBroker(r.Without) }

// handleFinishDeletion overrides OfflineReplicas for one topic and one broker. The decision is not stored. If the
// deletion also waits for another broker, a new controller waits for both again. Errors:
//
//   - NOT_CONTROLLER: this broker is not the controller
//   - UNKNOWN_TOPIC_OR_PARTITION: the topic is not being deleted
//   - UNKNOWN_TOPIC_ID: the topic has no id, see OfflineReplicas
//   - INVALID_REQUEST: the deletion does not wait for an offline replica of this broker
func (c *Core) handleFinishDeletion(ev FinishDeletion) error {
	waitedFor := func(r replicaRef) bool {
		return r.id == ev.Without && r.replicaState(r.id) != ReplicaDeletionSuccessful && !c.ctx.isReplicaOnline(r.partitionContext, r.id)
	}
	var result FinishDeletionResult
	switch d := c.ctx.deletions[ev.Topic]; {
	case d == nil || d.topic == nil:
		result.Err = cluster.UnknownTopicOrPartition
	case d.topic.ID.IsZero():
		result.Err = cluster.UnknownTopicID
	case !slices.ContainsFunc(d.topic.allReplicas(), waitedFor):
		result.Err = cluster.InvalidRequest
	default:
		d.without = append(without(d.without, ev.Without), ev.Without)
		if err := c.tdm().resume(); err != nil {
			return err
		}
	}
	c.reply(result)
	return nil
}
