package whole

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has the requests with which a member gets, advances and commits its positions.

// refresh reads the metadata. The leader begins a rebalance if the number of partitions has changed.
func (m *member) refresh(ctx context.Context) error {
	listed, err := m.t.describe(ctx, m.client)
	if _, isCode := errors.AsType[*kerr.Error](err); err != nil && !isCode {
		return err
	}
	m.leaders = map[int32]int32{}
	for _, p := range listed.Partitions {
		m.leaders[p.Partition] = p.Leader
	}
	m.mustJoin = m.mustJoin || m.assignedOf >= 0 && m.assignedOf != len(m.leaders)
	return nil
}

// poll reads each of its partitions once.
func (m *member) poll(ctx context.Context) (err error) {
	for _, p := range m.owned {
		err = cmp.Or(err, m.read(ctx, p))
	}
	return err
}

func (m *member) read(ctx context.Context, p int32) error {
	leader, isKnown := m.leaders[p]
	if !isKnown || leader < 0 {
		return kerr.LeaderNotAvailable
	}
	broker := m.client.Broker(int(leader))
	if _, has := m.positions[p]; !has {
		if err := m.fetchOffset(ctx, broker, p); err != nil {
			return err
		}
	}
	got, next, err := fetch(ctx, broker, kmsg.FetchRequestTopic{Topic: m.t.name}, p, m.positions[p], 0)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return m.seekToStart(ctx, broker, p)
	}
	if err != nil {
		return err
	}
	for _, r := range got.Records {
		if m.t.checkIsNew(m.kind, r); !m.hasWorker {
			m.t.noteRead(m.kind, r)
		}
	}
	if m.hasWorker {
		next = m.worker.take(got.Records, next)
	}
	if len(got.Records) > 0 {
		m.log("has read %v", describeRead(got.Records))
	}
	m.positions[p] = next
	return nil
}

// fetchOffset takes the position from the group's offset.
func (m *member) fetchOffset(ctx context.Context, leader *kgo.Broker, p int32) error {
	offset, err := committedOffset(ctx, m.client, m.group(), m.t.name, p)
	if err != nil {
		return err
	}
	m.log("gets the offset %v", position{p, offset})
	m.worker.know(map[int32]int64{p: offset})
	if offset < 0 {
		return m.seekToStart(ctx, leader, p)
	}
	m.positions[p] = offset
	return nil
}

// seekToStart follows auto.offset.reset=earliest.
func (m *member) seekToStart(ctx context.Context, leader *kgo.Broker, p int32) error {
	const earliest = -2
	req := kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: m.t.name,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: p, CurrentLeaderEpoch: -1, Timestamp: earliest}}}}}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return err
	}
	start := resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(start.ErrorCode); err != nil {
		return err
	}
	m.log("begins at the start, %v", position{p, start.Offset})
	m.positions[p] = start.Offset
	return nil
}

// commit sends all positions, also unchanged ones, as enable.auto.commit does.
func (m *member) commit(ctx context.Context) error {
	positions := m.positions
	if m.hasWorker {
		positions = m.worker.due()
	}
	if len(positions) == 0 {
		return nil
	}
	offsets := kmsg.OffsetCommitRequestTopic{Topic: m.t.name}
	for _, p := range slices.Sorted(maps.Keys(positions)) {
		offsets.Partitions = append(offsets.Partitions,
			kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: positions[p], LeaderEpoch: -1})
	}
	req := kmsg.OffsetCommitRequest{Group: m.group(), Generation: m.generation, MemberID: m.id,
		Topics: []kmsg.OffsetCommitRequestTopic{offsets}}
	resp, err := req.RequestWith(ctx, m.client)
	if err != nil {
		return err
	}
	for _, p := range resp.Topics[0].Partitions {
		err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
	}
	if err == nil {
		m.worker.know(positions)
	}
	return err
}
