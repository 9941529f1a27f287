package node

import "klamm/internal/broker/merge"

// newMerges creates the part that restores topics in place of auto-created ones.
func (b *service) newMerges() *merge.Service {
	return merge.New(merge.Options{
		Log: b.log, Store: b.clientStore, Logs: b.logs, Replicas: b.replicas, Topics: b.cache, Trash: b.trash, Dial: b.dialBroker,
		IsController: b.driver.IsActive, CreateTopic: b.later.createTopic, NextProducerID: b.producerIDs.Next, Audit: b.audit.Note,
		Judge: b.lostEnds.Judge,
	})
}

func (b *state) hasMerges() bool { return b.version.Now().HasMerges() }
