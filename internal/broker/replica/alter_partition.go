package replica

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// controllerTimeoutDivisor is the divisor of replica.lag.time.max.ms that yields the timeout of the controller. It is a
// fraction, because the follower that is removed has already lagged for the whole time.
const controllerTimeoutDivisor = 4

// alterPartitionRetry is the pause after an error of the whole request (Kafka: 50 ms).
const alterPartitionRetry = 50 * time.Millisecond

// ControllerChannel sends a request to the active controller and waits for the response. Each call looks up the
// controller. Safe for concurrent use.
type ControllerChannel interface {
	Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
}

// alterPartitions sends ISR changes to the controller. It has one request in flight, which holds all waiting changes,
// and repeats it until each change has a result (Kafka: AlterPartitionManager, KIP-497). The run goroutine calls the
// items' done functions.
type alterPartitions struct {
	self       cluster.BrokerID
	epoch      func() cluster.BrokerEpoch
	controller ControllerChannel
	version    int16 // AlterPartition version by inter.broker.protocol.version
	// states writes changes to the metadata store: all changes if writes is set, otherwise only those that cannot
	// wait for an unresponsive controller. It may be nil. See isr_writer.go.
	states     StateStore
	writes     bool
	registered func() bool
	// timeout is the timeout of a request to the controller. unanswered is the time of the first request since the
	// last response, or zero if the last request had a response. Only run uses it.
	timeout    time.Duration
	unanswered time.Time
	notices    isrNotices
	log        *slog.Logger
	wake       wait.Signal

	mu struct {
		sync.Mutex
		// waiting holds at most one item per partition: a change of a newer leadership replaces the older one.
		waiting map[cluster.TopicPartition]*alterPartitionItem
		// releasing has the partitions of releaseSoon.
		releasing map[cluster.TopicPartition]*Partition
	}
}

// alterPartitionItem is the proposed ISR of one partition. done is called once, with the controller's state or an
// error.
type alterPartitionItem struct {
	tp       cluster.TopicPartition
	topicID  cluster.TopicID
	proposed cluster.LeaderAndISR
	epochs   []cluster.BrokerEpoch
	shrinks  bool // the change adds no replica
	done     func(cluster.LeaderAndISR, cluster.ErrorCode)
}

func newAlterPartitions(o Options) *alterPartitions {
	a := &alterPartitions{
		self: o.Config.ID, epoch: o.BrokerEpoch, controller: o.Controller, version: o.Versions.AlterPartition,
		states: o.States, writes: o.Versions.WriteISR, registered: o.Registered, timeout: o.Config.ReplicaLagTimeMax / controllerTimeoutDivisor,
		log: o.Log, wake: wait.NewSignal(),
	}
	a.mu.waiting = map[cluster.TopicPartition]*alterPartitionItem{}
	a.mu.releasing = map[cluster.TopicPartition]*Partition{}
	return a
}

// submit queues the item. It drops a waiting item of the same partition without calling done, because the partition has
// replaced that proposal.
func (a *alterPartitions) submit(item *alterPartitionItem) {
	a.mu.Lock()
	a.mu.waiting[item.tp] = item
	a.mu.Unlock()
	a.wake.Set()
}

// run sends changes until the context ends.
func (a *alterPartitions) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.wake:
		}
		for batch := a.take(); len(batch) > 0; batch = a.take() {
			if a.send(ctx, batch) {
				continue
			}
			a.putBack(batch)
			if !wait.Sleep(ctx, alterPartitionRetry) {
				return
			}
		}
	}
}

func (a *alterPartitions) take() map[cluster.TopicPartition]*alterPartitionItem {
	a.proposeReleases()
	a.mu.Lock()
	defer a.mu.Unlock()
	batch := a.mu.waiting
	a.mu.waiting = map[cluster.TopicPartition]*alterPartitionItem{}
	return batch
}

// putBack queues items without a result again, unless the partition has submitted a newer one.
func (a *alterPartitions) putBack(batch map[cluster.TopicPartition]*alterPartitionItem) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for tp, item := range batch {
		if _, newer := a.mu.waiting[tp]; !newer {
			a.mu.waiting[tp] = item
		}
	}
}

// send sends the batch to the controller, completes the items that have a result and removes them from the batch. It
// returns false if the caller must pause before the next request: items are left, or their partitions have submitted
// them again.
func (a *alterPartitions) send(ctx context.Context, batch map[cluster.TopicPartition]*alterPartitionItem) bool {
	if anyShrinks(batch) && !a.mayShrink(ctx) {
		return false
	}
	if a.writes {
		return a.write(ctx, batch)
	}
	req := a.request(batch)
	answer, ok := a.ask(ctx, req)
	if !ok {
		return time.Since(a.unanswered) >= a.timeout && a.writeShrinks(ctx, batch)
	}
	again := false
	byID := map[cluster.TopicID]string{}
	for tp, item := range batch {
		byID[item.topicID] = tp.Topic
	}
	for _, t := range answer.Topics {
		topic := t.Topic
		if req.Version >= 2 {
			topic = byID[t.TopidID]
		}
		for i := range t.Partitions {
			tp := cluster.TopicPartition{Topic: topic, Partition: t.Partitions[i].Partition}
			item, asked := batch[tp]
			if !asked {
				continue
			}
			delete(batch, tp)
			code := cluster.ErrorCode(t.Partitions[i].ErrorCode)
			again = again || refusalOf(code) == refusedForNow
			item.done(leaderAndISR(&t.Partitions[i], item.proposed.ControllerEpoch), code)
		}
	}
	return len(batch) == 0 && !again
}

func anyShrinks(batch map[cluster.TopicPartition]*alterPartitionItem) bool {
	for _, item := range batch {
		if item.shrinks {
			return true
		}
	}
	return false
}

// ask sends the request and returns the response if it has results for the partitions.
func (a *alterPartitions) ask(ctx context.Context, req *kmsg.AlterPartitionRequest) (*kmsg.AlterPartitionResponse, bool) {
	level := slog.LevelDebug // of repeated failures, which can be 20 a second while the controller moves
	if a.unanswered.IsZero() {
		a.unanswered, level = time.Now(), slog.LevelWarn
	}
	try, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	resp, err := a.controller.Request(try, req)
	if err != nil {
		if ctx.Err() == nil {
			a.log.Log(ctx, level, "AlterPartition request failed, retrying", "err", err)
		}
		return nil, false
	}
	answer, ok := resp.(*kmsg.AlterPartitionResponse)
	if !ok {
		return nil, false
	}
	if code := cluster.ErrorCode(answer.ErrorCode); code != cluster.None {
		if code != cluster.NotController {
			a.log.Warn("the controller refused an AlterPartition request, retrying", "err", code)
		}
		return nil, false
	}
	a.unanswered = time.Time{}
	return answer, true
}

// refusal describes the effect of the controller's error code on a partition's ISR change.
type refusal uint8

const (
	accepted refusal = iota
	// notApplied: the partition epoch is right, but the ISR did not change. The committed ISR remains valid.
	notApplied
	// outdated: this broker's state is old. New metadata is normally on its way.
	outdated
	// refusedForNow: retry.
	refusedForNow
)

func refusalOf(code cluster.ErrorCode) refusal {
	switch code {
	case cluster.None:
		return accepted
	case cluster.OperationNotAttempted, cluster.IneligibleReplica:
		return notApplied
	case cluster.UnknownTopicOrPartition, cluster.UnknownTopicID, cluster.FencedLeaderEpoch, cluster.InvalidUpdateVersion,
		cluster.InvalidRequest, cluster.NewLeaderElected:
		return outdated
	default:
		return refusedForNow
	}
}

func leaderAndISR(p *kmsg.AlterPartitionResponseTopicPartition, ce cluster.ControllerEpoch) cluster.LeaderAndISR {
	return cluster.LeaderAndISR{
		Leader: cluster.BrokerID(p.LeaderID), LeaderEpoch: cluster.LeaderEpoch(p.LeaderEpoch), ISR: brokerIDs(p.ISR),
		Recovery: cluster.LeaderRecoveryState(p.LeaderRecoveryState), PartitionEpoch: cluster.PartitionEpoch(p.PartitionEpoch),
		ControllerEpoch: ce, Eligible: wire.Eligible(&p.UnknownTags),
	}
}

// request builds the request. It names topics by id if the version supports ids and every topic has one.
func (a *alterPartitions) request(batch map[cluster.TopicPartition]*alterPartitionItem) *kmsg.AlterPartitionRequest {
	req := kmsg.NewPtrAlterPartitionRequest()
	req.Version = a.version
	for _, item := range batch {
		if item.topicID.IsZero() {
			req.Version = min(req.Version, 1)
		}
	}
	req.BrokerID, req.BrokerEpoch = int32(a.self), int64(a.epoch())
	var topics cluster.Grouped[kmsg.AlterPartitionRequestTopic]
	for _, tp := range sortedKeys(batch) {
		item := batch[tp]
		t := topics.Topic(tp.Topic, func() kmsg.AlterPartitionRequestTopic {
			return kmsg.AlterPartitionRequestTopic{Topic: tp.Topic, TopicID: item.topicID}
		})
		t.Partitions = append(t.Partitions, alterPartition(item, req.Version))
	}
	req.Topics = topics.Topics
	return req
}

func alterPartition(item *alterPartitionItem, version int16) kmsg.AlterPartitionRequestTopicPartition {
	p := kmsg.NewAlterPartitionRequestTopicPartition()
	p.Partition, p.LeaderEpoch = item.tp.Partition, int32(item.proposed.LeaderEpoch)
	p.LeaderRecoveryState, p.PartitionEpoch = int8(item.proposed.Recovery), int32(item.proposed.PartitionEpoch)
	wire.SetEligible(&p.UnknownTags, item.proposed.Eligible)
	for i, id := range item.proposed.ISR {
		if version < 3 {
			p.NewISR = append(p.NewISR, int32(id))
			continue
		}
		e := kmsg.NewAlterPartitionRequestTopicPartitionNewEpochISR()
		e.BrokerID, e.BrokerEpoch = int32(id), int64(item.epochs[i])
		p.NewEpochISR = append(p.NewEpochISR, e)
	}
	return p
}
