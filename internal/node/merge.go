package node

import (
	"klamm/internal/recovery/merge"
)

// newMerges creates the part that restores topics in place of newer ones.
func (b *service) newMerges() *merge.Service {
	return merge.New(merge.Options{
		Broker: b.cfg.ID, Log: b.log, Store: b.clientStore, Logs: b.logs, Replicas: b.replicas, Topics: b.cache, Trash: b.trash,
		Peers:        b.network(),
		IsController: b.driver.IsActive, CreateTopic: b.later.createTopic, NextProducerID: b.producerIDs.Next, Audit: b.audit.Note,
		Judge: b.lostEnds.Judge, BootID: b.opts.Machine.BootID, Withhold: b.groups.Withhold,
	})
}
