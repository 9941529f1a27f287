package api

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// elections are the results of the test's controller: for each partition an error, or the leader.
type elections struct {
	err     cluster.ErrorCode // of the whole request
	codes   map[cluster.TopicPartition]cluster.ErrorCode
	leaders map[cluster.TopicPartition]cluster.BrokerID
}

func (e *elections) elect(r controller.ElectLeaders) controller.ElectLeadersResult {
	out := controller.ElectLeadersResult{Err: e.err}
	if e.err != cluster.None {
		return out
	}
	for _, tp := range r.Partitions {
		leader, ok := e.leaders[tp]
		if !ok {
			leader = cluster.NoBroker
		}
		out.Partitions = append(out.Partitions, controller.PartitionElection{TopicPartition: tp, Err: e.codes[tp], Leader: leader})
	}
	return out
}

func electionCodes(resp *kmsg.ElectLeadersResponse) map[cluster.TopicPartition]cluster.ErrorCode {
	out := map[cluster.TopicPartition]cluster.ErrorCode{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			out[cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = cluster.ErrorCode(p.ErrorCode)
		}
	}
	return out
}

func TestElectLeadersAnswersWhenTheMetadataShowsTheLeaders(t *testing.T) {
	for version := range int16(3) {
		inBubble(t, nil, func(b *testBroker) {
			b.topic("a", []cluster.BrokerID{0, 1}, []cluster.BrokerID{1, 0}, []cluster.BrokerID{2, 0})
			a := func(p int32) cluster.TopicPartition { return cluster.TopicPartition{Topic: "a", Partition: p} }
			b.ctl.elections.codes = map[cluster.TopicPartition]cluster.ErrorCode{a(0): cluster.ElectionNotNeeded, a(2): cluster.PreferredLeaderNotAvailable}
			b.ctl.elections.leaders = map[cluster.TopicPartition]cluster.BrokerID{a(1): 1}
			req := kmsg.NewPtrElectLeadersRequest()
			req.TimeoutMillis = 1000
			req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "a", Partitions: []int32{0, 1, 2}}}
			began := time.Now()
			got := electionCodes(b.do(version, req).(*kmsg.ElectLeadersResponse))
			same(t, map[cluster.TopicPartition]cluster.ErrorCode{a(0): cluster.ElectionNotNeeded, a(1): cluster.None, a(2): cluster.PreferredLeaderNotAvailable}, got)

			// All partitions: those that need no election are left out.
			req.Topics = nil
			got = electionCodes(b.do(version, req).(*kmsg.ElectLeadersResponse))
			same(t, map[cluster.TopicPartition]cluster.ErrorCode{a(1): cluster.None, a(2): cluster.PreferredLeaderNotAvailable}, got)
			if waited := time.Since(began); waited >= time.Second {
				t.Errorf("v%d: waited %v for leaders that the metadata shows", version, waited)
			}

			// The metadata never shows the leader.
			b.ctl.elections.leaders[a(1)] = 2
			got = electionCodes(b.do(version, req).(*kmsg.ElectLeadersResponse))
			same(t, map[cluster.TopicPartition]cluster.ErrorCode{a(1): cluster.RequestTimedOut, a(2): cluster.PreferredLeaderNotAvailable}, got)
		})
	}
}

func TestFailedElectionsHaveTheMessagesOfKafka4(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.topic("a", []cluster.BrokerID{0})
		for _, c := range []struct {
			topic     string
			partition int32
			code      cluster.ErrorCode
			want      string
		}{
			{"a", 0, cluster.PreferredLeaderNotAvailable, "The preferred leader was not available."},
			{"a", 1, cluster.UnknownTopicOrPartition, "No such partition as a-1"},
			{"b", 0, cluster.UnknownTopicOrPartition, "No such topic as b"},
		} {
			b.ctl.elections.codes = map[cluster.TopicPartition]cluster.ErrorCode{{Topic: c.topic, Partition: c.partition}: c.code}
			req := &kmsg.ElectLeadersRequest{Topics: []kmsg.ElectLeadersRequestTopic{{Topic: c.topic, Partitions: []int32{c.partition}}}}
			same(t, c.want, text(b.do(2, req).(*kmsg.ElectLeadersResponse).Topics[0].Partitions[0].ErrorMessage))
		}
	})
}

func TestElectLeadersRefusesTypesThatDoNotExist(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		req := kmsg.NewPtrElectLeadersRequest()
		req.ElectionType = 2
		if resp := b.do(2, req).(*kmsg.ElectLeadersResponse); cluster.ErrorCode(resp.ErrorCode) != cluster.InvalidRequest {
			t.Errorf("answer %+v", resp)
		}
	})
}
