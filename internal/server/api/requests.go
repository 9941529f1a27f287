package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/wire"
	"klamm/internal/server/api/auditing"
)

// handler serves one kind of request.
type handler = func(ctx context.Context, r *wire.Request)

// servedAPI is all that this package knows about a kind of request.
type servedAPI struct {
	key      kmsg.Key
	min, max int16 // versions
	effect   effect
	traits   traits
	handle   handler
	describe auditing.Describe // for the audit; nil if the request changes nothing for other clients
}

// traits are the costs and needs of a request.
type traits uint16

const (
	// ofBrokers requests are only served on inter-broker listeners, and need CLUSTER_ACTION.
	ofBrokers traits = 1 << iota
	// local requests need only this broker's own state or the store, so they do not wait for a controller's metadata.
	local
	// writes requests change the store, and are delayed if a client sends very many.
	writes
	// surveys requests read all groups, transactional ids or reassignments, so only a few run at a time.
	surveys
	// listsReplicas requests wait for the memory of an answer about all replicas, which a worker must not do.
	listsReplicas
	// Requests of these three kinds of groups are only offered while the cluster allows them.
	ofConsumerGroups
	ofShareGroups
	ofStreamsGroups
	// forwarded requests are only served by the controller, see forwarding.go.
	forwarded
	// ofClientMetrics requests are only offered while a subscription exists, see telemetry.go.
	ofClientMetrics
)

func (a *servedAPI) has(t traits) bool { return a.traits&t != 0 }

func (a *servedAPI) scope() wire.Scope {
	switch {
	case a.has(ofBrokers) && a.has(ofShareGroups): // Kafka serves these on all listeners, so its clients expect a response
		return wire.RefusedToClients
	case a.has(ofBrokers):
		return wire.InterBrokerOnly
	}
	return wire.AllListeners
}

// apis returns the served requests.
func (h *Handlers) apis() []servedAPI {
	return []servedAPI{
		{kmsg.Produce, 0, 13, appendsRecords, 0, h.handleProduce, nil},
		{kmsg.Fetch, 0, 18, hasNone, 0, h.handleFetch, nil},
		{kmsg.ListOffsets, 0, 11, hasNone, 0, h.handleListOffsets, nil},
		{kmsg.Metadata, 0, 13, hasEffect, 0, h.handleMetadata, nil},
		{kmsg.OffsetCommit, 1, 10, commitsOffsets, 0, h.handleOffsetCommit, auditing.OffsetsMoved},
		{kmsg.OffsetFetch, 1, 10, hasNone, 0, h.handleOffsetFetch, nil},
		{kmsg.FindCoordinator, 0, 6, hasNone, 0, h.handleFindCoordinator, nil},
		{kmsg.JoinGroup, 0, 9, hasNone, 0, h.handleJoinGroup, nil},
		{kmsg.Heartbeat, 0, 4, hasNone, 0, h.handleHeartbeat, nil},
		{kmsg.LeaveGroup, 0, 5, hasEffect, 0, h.handleLeaveGroup, nil},
		{kmsg.SyncGroup, 0, 5, hasNone, 0, h.handleSyncGroup, nil},
		{kmsg.ConsumerGroupHeartbeat, 0, 1, hasEffect, ofConsumerGroups, h.handleConsumerGroupHeartbeat, nil},
		{kmsg.ConsumerGroupDescribe, 0, 1, hasNone, ofConsumerGroups, h.handleConsumerGroupDescribe, nil},
		{kmsg.StreamsGroupHeartbeat, 0, 1, hasEffect, ofStreamsGroups, h.handleStreamsGroupHeartbeat, nil},
		{kmsg.StreamsGroupDescribe, 0, 1, hasNone, ofStreamsGroups, h.handleStreamsGroupDescribe, nil},
		{kmsg.DescribeGroups, 0, 6, hasNone, 0, h.handleDescribeGroups, nil},
		{kmsg.ListGroups, 0, 5, hasNone, surveys, h.handleListGroups, nil},
		{kmsg.DeleteGroups, 0, 3, hasEffect, 0, h.handleDeleteGroups, auditing.GroupsDeleted},
		{kmsg.OffsetDelete, 0, 0, hasEffect, 0, h.handleOffsetDelete, auditing.OffsetsDeleted},
		{kmsg.ShareGroupHeartbeat, 1, 1, hasNone, ofShareGroups, h.handleShareGroupHeartbeat, nil},
		{kmsg.ShareGroupDescribe, 1, 1, hasNone, ofShareGroups, h.handleShareGroupDescribe, nil},
		{kmsg.DescribeShareGroupOffsets, 0, 1, hasNone, ofShareGroups, h.handleDescribeShareGroupOffsets, nil},
		{kmsg.AlterShareGroupOffsets, 0, 0, hasEffect, ofShareGroups, h.handleAlterShareGroupOffsets, auditing.ShareOffsetsMoved},
		{kmsg.DeleteShareGroupOffsets, 0, 0, hasEffect, ofShareGroups, h.handleDeleteShareGroupOffsets, auditing.ShareOffsetsDeleted},
		{kmsg.ShareFetch, 1, 2, hasNone, ofShareGroups, h.handleShareFetch, nil},
		{kmsg.ShareAcknowledge, 1, 2, hasNone, ofShareGroups, h.handleShareAcknowledge, nil},
		{kmsg.OffsetForLeaderEpoch, 0, 4, hasNone, 0, h.handleOffsetForLeaderEpoch, nil},
		{kmsg.CreateTopics, 0, 7, administers, writes | forwarded, h.handleCreateTopics, auditing.TopicsCreated},
		{kmsg.DeleteTopics, 0, 6, administers, writes | forwarded, h.handleDeleteTopics, auditing.TopicsDeleted},
		{kmsg.DeleteRecords, 0, 2, hasEffect, 0, h.handleDeleteRecords, auditing.RecordsDeleted},
		{kmsg.InitProducerID, 0, 5, hasEffect, 0, h.handleInitProducerID, auditing.ProducerFenced},
		{kmsg.CreatePartitions, 0, 3, administers, writes | forwarded, h.handleCreatePartitions, auditing.PartitionsCreated},
		{kmsg.DescribeConfigs, 0, 4, administers, local, h.handleDescribeConfigs, nil},
		{kmsg.AlterConfigs, 0, 2, administers, local | writes, h.handleAlterConfigs, auditing.ConfigsReplaced},
		{kmsg.IncrementalAlterConfigs, 0, 1, administers, local | writes, h.handleIncrementalAlterConfigs, auditing.ConfigsAltered},
		{kmsg.ListConfigResources, 0, 1, administers, ofShareGroups, h.handleListConfigResources, nil},
		{kmsg.DescribeClientQuotas, 0, 1, administers, local, h.handleDescribeClientQuotas, nil},
		{kmsg.AlterClientQuotas, 0, 1, administers, local | writes, h.handleAlterClientQuotas, auditing.QuotasAltered},
		{kmsg.AlterReplicaLogDirs, 0, 2, administers, local | writes, h.handleAlterReplicaLogDirs, auditing.ReplicasMoved},
		{kmsg.DescribeLogDirs, 0, 5, administers, local | listsReplicas, h.handleDescribeLogDirs, nil},
		{kmsg.DescribeUserSCRAMCredentials, 0, 0, administers, local, h.handleDescribeUserSCRAM, nil},
		{kmsg.AlterUserSCRAMCredentials, 0, 0, administers, local | writes | forwarded, h.handleAlterUserSCRAM, auditing.UsersAltered},
		{kmsg.CreateDelegationToken, 0, 3, administers, local | writes, h.handleCreateToken, auditing.TokenCreated},
		{kmsg.RenewDelegationToken, 0, 2, administers, local | writes, h.handleRenewToken, auditing.TokenRenewed},
		{kmsg.ExpireDelegationToken, 0, 2, administers, local | writes, h.handleExpireToken, auditing.TokenExpired},
		{kmsg.DescribeDelegationToken, 0, 3, hasNone, local, h.handleDescribeTokens, nil},
		{kmsg.DescribeACLs, 0, 3, hasNone, local, h.handleDescribeACLs, nil},
		{kmsg.CreateACLs, 0, 3, administers, local | writes, h.handleCreateACLs, auditing.RulesCreated},
		{kmsg.DeleteACLs, 0, 3, administers, local | writes, h.handleDeleteACLs, auditing.RulesDeleted},
		{kmsg.DescribeCluster, 0, 2, hasNone, 0, h.handleDescribeCluster, nil},
		{kmsg.DescribeProducers, 0, 0, hasNone, 0, h.handleDescribeProducers, nil},
		{kmsg.DescribeTopicPartitions, 0, 0, hasNone, 0, h.handleDescribeTopicPartitions, nil},
		{kmsg.AddPartitionsToTxn, 0, 5, hasEffect, 0, h.handleAddPartitionsToTxn, nil},
		{kmsg.AddOffsetsToTxn, 0, 4, hasEffect, 0, h.handleAddOffsetsToTxn, nil},
		{kmsg.TxnOffsetCommit, 0, 6, hasEffect, 0, h.handleTxnOffsetCommit, nil},
		{kmsg.EndTxn, 0, 5, hasEffect, 0, h.handleEndTxn, nil},
		{kmsg.DescribeTransactions, 0, 0, hasNone, 0, h.handleDescribeTransactions, nil},
		{kmsg.ListTransactions, 0, 2, hasNone, surveys, h.handleListTransactions, nil},
		{kmsg.WriteTxnMarkers, 0, 2, hasEffect, 0, h.handleWriteTxnMarkers, auditing.TransactionsEnded},
		{kmsg.ElectLeaders, 0, 2, hasEffect, forwarded, h.handleElectLeaders, auditing.LeadersElected},
		{kmsg.UpdateFeatures, 0, 1, hasEffect, forwarded, h.handleUpdateFeatures, nil},
		{kmsg.AlterPartitionAssignments, 0, 1, hasEffect, forwarded, h.onWorker(h.handleAlterPartitionReassignments), auditing.PartitionsMoved},
		{kmsg.ListPartitionReassignments, 0, 0, hasNone, surveys | forwarded, h.handleListPartitionReassignments, nil},
		{kmsg.UnregisterBroker, 0, 0, administers, writes, h.handleUnregisterBroker, auditing.BrokerUnregistered},
		{kmsg.DescribeQuorum, 0, 2, hasNone, 0, h.onWorker(h.handleDescribeQuorum), nil},
		{kmsg.GetTelemetrySubscriptions, 0, 0, hasNone, local | ofClientMetrics, h.handleGetTelemetrySubscriptions, nil},
		{kmsg.PushTelemetry, 0, 0, hasNone, local | ofClientMetrics, h.handlePushTelemetry, nil},

		// Brokers send many of these over one connection, for different partitions. Epochs protect their order.
		{kmsg.LeaderAndISR, 0, 7, hasNone, ofBrokers | local, h.controlInOrder(h.confirmed(h.handleLeaderAndISR)), nil},
		{kmsg.StopReplica, 0, 4, hasNone, ofBrokers | local, h.controlInOrder(h.confirmed(h.handleStopReplica)), nil},
		{kmsg.UpdateMetadata, 0, 8, hasNone, ofBrokers | local, h.controlInOrder(h.confirmed(h.handleUpdateMetadata)), nil},
		{kmsg.AlterPartition, 0, 3, hasNone, ofBrokers | local, h.bySender(h.handleAlterPartition), nil},
		{kmsg.AllocateProducerIDs, 0, 0, hasNone, ofBrokers | local, h.bySender(h.handleAllocateProducerIDs), nil},
		{kmsg.ControlledShutdown, 0, 3, hasNone, ofBrokers | local, h.bySender(h.handleControlledShutdown), nil},
		{kmsg.InitializeShareGroupState, 0, 0, hasNone, ofBrokers | ofShareGroups, h.handleShareState, nil},
		{kmsg.ReadShareGroupState, 0, 0, hasNone, ofBrokers | ofShareGroups, h.handleShareState, nil},
		{kmsg.WriteShareGroupState, 0, 1, hasNone, ofBrokers | ofShareGroups, h.handleShareState, nil},
		{kmsg.DeleteShareGroupState, 0, 0, hasNone, ofBrokers | ofShareGroups, h.handleShareState, nil},
		{kmsg.ReadShareGroupStateSummary, 0, 1, hasNone, ofBrokers | ofShareGroups, h.handleShareState, nil},
	}
}

// add enters a request, with the steps that its row asks for around its handler. The audit runs on the same worker as
// the change, so that it reads the former state after earlier requests have changed it.
func (h *Handlers) add(a servedAPI) {
	a.handle = h.audited(a.describe, a.handle)
	if a.effect == administers {
		a.handle = h.onWorker(a.handle)
	}
	if a.has(writes) {
		a.handle = h.changes.delaying(a.handle)
	}
	if a.has(surveys) {
		a.handle = h.surveying(a.handle)
	}
	if a.has(listsReplicas) {
		a.handle = h.listingReplicas(a.handle)
	}
	if a.has(forwarded) {
		a.handle = h.forwarding(a.handle)
	}
	if a.has(ofBrokers) {
		a.handle = h.betweenBrokers(a.handle)
	}
	if needs := a.needs(); needs != 0 {
		a.handle = h.gated(needs, a.handle)
	}
	h.served[a.key] = a
}

// surveysMax limits the surveys at the same time. The goroutines that own the state build the answer, and serve no
// other client in the meantime. Its memory is only known afterwards.
const surveysMax = 2

// surveying returns a handler that waits for a turn, and keeps it until the answer.
func (h *Handlers) surveying(handle handler) handler {
	return func(ctx context.Context, r *wire.Request) {
		resume := r.Work().Pause()
		if !h.surveys.Take(ctx, r.Conn.Client()) {
			r.Close("connection ended while its request waited", nil)
			return
		}
		resume()
		r.OnAnswer = func(wire.Response) { h.surveys.Give() }
		handle(ctx, r)
	}
}
