package recovery_test

import (
	"errors"
	"fmt"
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
)

// joinGroups returns the commits of a static and a dynamic member of each protocol, and of a non-member.
func (s *bucketSite) joinGroups(topic string) []kmsg.OffsetCommitRequest {
	commits := []kmsg.OffsetCommitRequest{{Group: "assigning", Generation: -1}}
	cl, ctx := s.First().Client(s), s.Context()
	for i, instance := range []*string{nil, new("static")} {
		member := kmsg.OffsetCommitRequest{Group: fmt.Sprint("consumer", i), MemberID: "old", InstanceID: instance}
		member.Generation = s.joinByHeartbeat(cl, member.Group, member.MemberID, instance, topic)
		classic := kmsg.OffsetCommitRequest{Group: fmt.Sprint("classic", i), InstanceID: instance}
		options := []kgo.Opt{kgo.ConsumerGroup(classic.Group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit()}
		if instance != nil {
			options = append(options, kgo.InstanceID(*instance))
		}
		consumer := s.First().Client(s, options...)
		s.Check(consumer.PollFetches(ctx).Err())
		classic.MemberID, classic.Generation = consumer.GroupMetadata()
		commits = append(commits, classic, member)
	}
	return commits
}

func TestNoPositionOfALostClusterCanBeCommitted(t *testing.T) {
	s := newBucketSite(t)
	maps.Copy(s.Settings, map[string]string{"offsets.topic.replication.factor": "1",
		"transaction.state.log.replication.factor": "1"})
	s.Start(1)
	s.Create("t", []int32{1})
	commits := s.joinGroups("t")
	producer, epoch, err := s.First().Client(t, kgo.TransactionalID("x")).ProducerID(t.Context())
	s.Check(err)
	p := s.point()
	id := p.Topics["t"].ID
	commit := func(cl *kgo.Client, q kmsg.OffsetCommitRequest, offset int64) error {
		q.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", TopicID: id,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}
		resp, err := q.RequestWith(t.Context(), cl)
		s.Check(err)
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}
	s.Produce("t", 0)
	for _, q := range commits {
		s.Check(commit(s.First().Client(t), q, 6))
	}

	r := s.rebuilt(p, coord.Rebuild{}, 1)
	r.Start(1)
	r.Produce("t", 0)
	old := r.First().Client(t)
	for _, q := range commits {
		// The commit of a member is discarded, unless the restore point lacks the member.
		refusal := commit(old, q, 6)
		offsets, err := kadm.NewClient(r.First().Client(t)).FetchOffsets(t.Context(), q.Group)
		r.Check(err)
		if len(offsets) > 0 || q.Generation < 0 && !errors.Is(refusal, kerr.IllegalGeneration) {
			t.Errorf("group %s: the commit gets %v, and leaves the offsets %v", q.Group, refusal, offsets)
		}
	}
	inTransaction := kmsg.TxnOffsetCommitRequest{TransactionalID: "x", ProducerID: producer, ProducerEpoch: epoch,
		Group: "assigning", Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", TopicID: id,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 6, LeaderEpoch: -1}}}}}
	resp, err := inTransaction.RequestWith(t.Context(), old)
	if err != nil || resp.Topics[0].Partitions[0].ErrorCode != kerr.InvalidProducerIDMapping.Code {
		t.Errorf("in a transaction: %+v, %v", resp, err)
	}

	// Positions within the point, restarted consumers and operators pass.
	r.Check(commit(old, commits[0], 3))
	restarted := r.First().Client(t)
	_, err = kadm.NewClient(restarted).FetchOffsets(t.Context(), "assigning")
	r.Check(errors.Join(err, commit(restarted, commits[0], 4)))
	r.Check(commit(r.First().Client(t), commits[0], 5)) // it has connected again
	r.ToolPrints("consumer-groups --reset-offsets --group reset --topic t --to-latest --execute", "6")
	r.klamm("partition losses --dismiss", 0, "")
	r.Check(commit(old, kmsg.OffsetCommitRequest{Group: "seeking", Generation: -1}, 6))
}
