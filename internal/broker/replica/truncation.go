package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// truncationOffset returns the offset at which to truncate a follower's log. leader holds the largest epoch of the
// leader's log that is not above the follower's last one, and the end of that epoch (Kafka:
// AbstractFetcherThread.getOffsetTruncationState). done is false if the follower lacks that epoch. It then truncates to
// the end of its own largest epoch below and asks again.
func truncationOffset(log *commitlog.Log, leader EpochEndOffset, fallback int64) (offset int64, done bool) {
	end := log.LogEndOffset()
	if leader.EndOffset < 0 {
		return fallback, true // the leader has no such epoch: only committed records are safe
	}
	if leader.LeaderEpoch == cluster.NoLeaderEpoch {
		return min(leader.EndOffset, end), true
	}
	epoch, own := log.OffsetForLeaderEpoch(leader.LeaderEpoch)
	switch {
	case own < 0:
		return min(leader.EndOffset, end), true
	case epoch != leader.LeaderEpoch:
		return min(own, end), false
	default:
		return min(own, leader.EndOffset, end), true
	}
}

// truncate truncates the partition's log where it diverges from the leader's, and continues to fetch from there.
func (f *fetcher) truncate(part *followed, leader EpochEndOffset) {
	var offset int64
	var done, cut bool
	var last cluster.LeaderEpoch
	err := part.p.asFollower(part, func(log *commitlog.Log) (err error) {
		if err := log.TruncateAtLostSegment(); err != nil {
			return err
		}
		offset, done = truncationOffset(log, leader, log.HighWatermark())
		if offset < log.HighWatermark() {
			f.m.log.Warn("truncating a log below its high watermark: its leader has other records from there on", "topic", part.tp.Topic, "partition", part.tp.Partition, "offset", offset, "high_watermark", log.HighWatermark())
		}
		if cut, err = truncateFollower(log, offset); err != nil {
			return err
		}
		offset, last = log.LogEndOffset(), f.lastEpoch(log)
		return nil
	})
	if errors.Is(err, errLostSuccessors) {
		f.copyAgain(part, err, offset)
		return
	}
	if errors.Is(err, errNotFollowing) {
		return
	}
	if err != nil {
		f.failed(part, "cannot truncate a log, retrying", err)
		return
	}
	if cut {
		f.m.log.Info("truncated a log to match its leader's", "topic", part.tp.Topic, "partition", part.tp.Partition, "leader", f.key.leader, "offset", offset)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	part.offset, part.lastEpoch = offset, last
	part.truncating = !done && !f.m.versions.TruncationOnFetch
}

// lastEpoch returns the epoch of the log's last record for the next fetch. It is -1 if the protocol does not detect
// divergence by fetching.
func (f *fetcher) lastEpoch(log *commitlog.Log) cluster.LeaderEpoch {
	if epoch, known := log.LatestEpoch(); known && f.m.versions.TruncationOnFetch {
		return epoch
	}
	return cluster.NoLeaderEpoch
}

func (f *fetcher) failed(part *followed, what string, err error) {
	f.m.counters.fetcherErrors.Add(1)
	f.report(part, err)
	f.m.log.Error(what, "topic", part.tp.Topic, "partition", part.tp.Partition, "err", err)
	f.delay(part, f.m.cfg.ReplicaFetchBackoff, false)
}

// truncateDue truncates the logs that need it before their first fetch. It finds the offset by asking for the end of
// the last epoch (inter.broker.protocol.version below 2.7), or uses the high watermark if the log has no epochs. For a
// doubted log it asks for the end of the present epoch, which is the end of the leader's log.
func (f *fetcher) truncateDue(ctx context.Context) error {
	var ask []*followed
	var epochs []cluster.LeaderEpoch
	for _, part := range f.asking(time.Now()) {
		log := part.p.Log()
		if log == nil {
			continue
		}
		if !part.truncating {
			ask, epochs = append(ask, part), append(epochs, part.epoch)
			continue
		}
		if epoch, known := log.LatestEpoch(); known {
			ask, epochs = append(ask, part), append(epochs, epoch)
			continue
		}
		f.truncate(part, EpochEndOffset{LeaderEpoch: cluster.NoLeaderEpoch, EndOffset: -1})
	}
	if len(ask) == 0 {
		return nil
	}
	if err := f.connect(ctx); err != nil {
		return err
	}
	return f.askEpochEnds(ctx, ask, epochs, f.epochEnd)
}

func (f *fetcher) asking(now time.Time) []*followed {
	f.mu.Lock()
	defer f.mu.Unlock()
	due, _ := f.dueLocked()
	return inTurn(slices.DeleteFunc(due, func(part *followed) bool { return !part.asksFirst() || part.notBefore.After(now) }))
}

func (f *fetcher) askEpochEnds(ctx context.Context, ask []*followed, epochs []cluster.LeaderEpoch,
	answered func(*followed, *kmsg.OffsetForLeaderEpochResponseTopicPartition)) error {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.Version, req.ReplicaID = f.m.versions.OffsetForLeaderEpoch, int32(f.m.cfg.ID)
	byTP := map[cluster.TopicPartition]*followed{}
	var topics cluster.Grouped[kmsg.OffsetForLeaderEpochRequestTopic]
	for i, part := range ask {
		byTP[part.tp] = part
		t := topics.Topic(part.tp.Topic, func() kmsg.OffsetForLeaderEpochRequestTopic {
			return kmsg.OffsetForLeaderEpochRequestTopic{Topic: part.tp.Topic}
		})
		p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		p.Partition, p.CurrentLeaderEpoch, p.LeaderEpoch = part.tp.Partition, int32(part.epoch), int32(epochs[i])
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = topics.Topics
	answer, err := f.ask(ctx, req)
	if err != nil {
		return err
	}
	resp, ok := answer.(*kmsg.OffsetForLeaderEpochResponse)
	if !ok {
		return fmt.Errorf("broker %d sent no epoch response", f.key.leader)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if part := byTP[cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition}]; part != nil {
				answered(part, &p)
			}
		}
	}
	return nil
}

func (f *fetcher) epochEnd(part *followed, p *kmsg.OffsetForLeaderEpochResponseTopicPartition) {
	switch code := cluster.ErrorCode(p.ErrorCode); code {
	case cluster.None:
		if part.truncating {
			f.truncate(part, EpochEndOffset{LeaderEpoch: cluster.LeaderEpoch(p.LeaderEpoch), EndOffset: p.EndOffset})
			return
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		part.doubted, part.leaderEnd = p.EndOffset >= 0, p.EndOffset
	case cluster.FencedLeaderEpoch:
		f.delay(part, fencedPause*f.m.cfg.ReplicaFetchBackoff, true)
	default:
		f.refused(part)
	}
}

func (f *fetcher) ask(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, f.m.cfg.ReplicaSocketTimeout)
	defer cancel()
	return f.conn.Request(ctx, req)
}

// restart finds a new fetch offset for a partition whose offset the leader does not have (Kafka:
// fetchOffsetAndTruncate). If the leader's log ends before this one, the leader was elected uncleanly, and the log is
// truncated to the leader's end. If the leader's log starts after the end of this one, the records between them were
// deleted, and the log restarts at the leader's start.
func (f *fetcher) restart(ctx context.Context, part *followed) {
	end, code, err := f.leaderOffset(ctx, part, LatestTimestamp)
	var start int64
	if err == nil && code == cluster.None {
		start, code, err = f.leaderOffset(ctx, part, EarliestTimestamp)
	}
	switch {
	case err != nil:
		f.failed(part, "cannot get the leader's offsets, retrying", err)
		return
	case code == cluster.FencedLeaderEpoch:
		f.delay(part, fencedPause*f.m.cfg.ReplicaFetchBackoff, true)
		return
	case code != cluster.None:
		f.refused(part)
		return
	}
	var offset int64
	var last cluster.LeaderEpoch
	err = part.p.asFollower(part, func(log *commitlog.Log) (err error) {
		switch own := log.LogEndOffset(); {
		case end < own:
			_, err = truncateFollower(log, end)
		case start > own:
			err = log.TruncateFullyAndStartAt(start)
		}
		offset, last = log.LogEndOffset(), f.lastEpoch(log)
		return err
	})
	if errors.Is(err, errLostSuccessors) {
		f.copyAgain(part, err, end)
		return
	}
	if errors.Is(err, errNotFollowing) {
		return
	}
	if err != nil {
		f.failed(part, "cannot move a log to its leader's offsets, retrying", err)
		return
	}
	if offset == part.offset {
		// The leader has this offset, but not the epoch of the last record here, for instance because the state of the
		// cluster was restored from an old backup. An immediate retry would have the same result. (Kafka does retry.)
		f.refused(part)
		return
	}
	f.m.log.Info("continuing at another offset, because the leader did not have the next one", "topic", part.tp.Topic, "partition", part.tp.Partition, "leader", f.key.leader, "offset", offset)
	f.mu.Lock()
	defer f.mu.Unlock()
	part.offset, part.lastEpoch = offset, last
}

// leaderOffset asks the leader for its latest or earliest offset.
func (f *fetcher) leaderOffset(ctx context.Context, part *followed, timestamp int64) (int64, cluster.ErrorCode, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.ReplicaID = f.m.versions.ListOffsets, int32(f.m.cfg.ID)
	t := kmsg.NewListOffsetsRequestTopic()
	t.Topic = part.tp.Topic
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.Timestamp = part.tp.Partition, int32(part.epoch), timestamp
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	answer, err := f.ask(ctx, req)
	if err != nil {
		return 0, 0, err
	}
	resp, ok := answer.(*kmsg.ListOffsetsResponse)
	if !ok || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, 0, fmt.Errorf("broker %d sent no list offsets response for one partition", f.key.leader)
	}
	got := resp.Topics[0].Partitions[0]
	return got.Offset, cluster.ErrorCode(got.ErrorCode), nil
}
