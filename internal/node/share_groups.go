package node

import (
	"klamm/internal/broker/lifecycle"
	sharecoordinator "klamm/internal/broker/share/coordinator"
	"klamm/internal/broker/share/deadletter"
	"klamm/internal/broker/share/leader"
)

// newShareParts creates the parts that keep the records of share groups. Their membership is in the group coordinator.
func (b *coordinators) newShareParts(known *lifecycle.Topics) {
	b.shareCoordinator = sharecoordinator.New(sharecoordinator.Options{Log: b.log, Config: b.dynamic, Cache: b.cache, Replicas: b.replicas, State: b.stateMemory,
		Topics: known})
	b.shareState = sharecoordinator.NewClient(b.shareCoordinator, sharecoordinator.ClientOptions{Broker: b.cfg.ID, Dial: b.dialBroker, CreateTopic: b.later.createShareState})
	letters := deadletter.New(deadletter.Options{Config: b.dynamic, Cache: b.cache, Dial: b.dialBroker,
		CreateTopic: b.later.createOwnTopic})
	b.close.add("dead letters", letters.Close)
	b.shares = leader.New(leader.Options{Log: b.log, Config: b.dynamic, Cache: b.cache, Replicas: b.replicas, State: b.stateMemory,
		Ask: b.shareState.Ask, DeadLetters: letters, Failures: b.failures})
}

// startShareParts starts them. They must end before the server, so that waiting fetches are answered.
func (b *coordinators) startShareParts() {
	b.parts.start("share coordinator", b.shareCoordinator.Run)
	b.parts.start("client of share coordinators", b.shareState.Run)
	b.parts.start("share partitions", b.shares.Run)
}
