package api

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

func (b *testBroker) produceAs(producer int64, sequence int32) int16 {
	b.t.Helper()
	builder := record.NewBuilder(record.BuilderOptions{Idempotent: true, ProducerID: producer, BaseSequence: sequence})
	builder.Append(time.Now().UnixMilli(), nil, nil)
	batch, err := builder.Build()
	b.must(err)
	return b.produce(9, "t", 1, batch).ErrorCode
}

func (b *testBroker) initID(id string) int16 {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, 10_000
	return b.do(4, req).(*kmsg.InitProducerIDResponse).ErrorCode
}

// Throw-away groups, producers and transactional ids come from one client, as in a cluster with one principal.
func TestOneClientMayFillTheStateAndThenGetsErrorsAtOnce(t *testing.T) {
	const most = 1 << 20
	for name, add := range map[string]func(b *testBroker, i int) int16{
		"groups":            func(b *testBroker, i int) int16 { return b.commit(7, fmt.Sprint(i), "t", 1)[0].ErrorCode },
		"producers":         func(b *testBroker, i int) int16 { return b.produceAs(int64(i), 0) },
		"transactional ids": func(b *testBroker, i int) int16 { return b.initID(fmt.Sprint(i)) },
	} {
		t.Run(name, func(t *testing.T) {
			inCoordinatorBubble(t, func(b *testBroker) {
				b.state.SetMax(most)
				began, code := time.Now(), int16(0)
				for i := 0; code == 0 && i < most; i++ {
					code = add(b, i)
				}
				b.wantCode("at the limit", code, cluster.PolicyViolation)
				if used := b.state.Used(); used < most || used > most+most/50 || time.Since(began) > time.Second {
					t.Errorf("refused after %v with %d of %d bytes", time.Since(began), used, most)
				}
				b.wantCode("what exists", add(b, 0), cluster.None)
				b.state.SetMax(2 * most)
				b.wantCode("with a higher limit", add(b, most), cluster.None)
			})
		})
	}
}

// A broker may load more offsets than its limit allows, as when it replaces another.
func TestGroupsAndProducersWorkBesideTooManyOldOffsets(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		b.state.SetMax(8 << 20)
		j := b.largeMember("g", 100, 100)
		commit := commitRequest("g", "t", 1)
		commit.MemberID, commit.Generation = j.MemberID, j.Generation
		commitCode := func() int16 { return b.do(7, commit).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode }
		b.wantCode("commit", commitCode(), cluster.None)
		b.state.Change("", budget.Offsets, 100<<20)

		b.wantCode("a further commit", commitCode(), cluster.None)
		for i := range 40 {
			b.largeMember(fmt.Sprint("new", i), 100, 100)
			b.wantCode("a new producer", b.produceAs(int64(i), 0), cluster.None)
		}
		b.wantCode("a new group's offsets", b.commit(7, "other", "t", 1)[0].ErrorCode, cluster.PolicyViolation)

		b.state.Change("", budget.Members, 100<<20)
		b.wantCode("a new member", b.do(3, joinRequest("g", "", nil)).(*kmsg.JoinGroupResponse).ErrorCode, cluster.PolicyViolation)
		j = b.do(3, joinRequest("g", j.MemberID, nil)).(*kmsg.JoinGroupResponse)
		b.wantCode("a member that joins again", j.ErrorCode, cluster.None)
		b.wantCode("its assignment", b.sync(3, "g", j, nil, nil).ErrorCode, cluster.None)
	})
}

func TestDeletedGroupsAndOffsetsNoLongerCount(t *testing.T) {
	inGroupBubble(t, func(b *testBroker) {
		b.lead("wide", 100)
		b.state.SetMax(1 << 20)
		for i := range 200 { // five times the limit
			b.wantCode("commit", b.commit(7, fmt.Sprint(i), "wide", make([]int64, 100)...)[0].ErrorCode, cluster.None)
			b.do(1, &kmsg.DeleteGroupsRequest{Groups: []string{fmt.Sprint(i)}})
		}
		b.wantUsed("after the deletion of the groups", 0, 0)
		b.commit(7, "g", "wide", 1)
		b.do(0, &kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "wide", Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)}}})
		b.wantUsed("after the deletion of the offsets", 0, 0)
	})
}

func TestTheSettingsOfAllTopicsAreDescribedAtOnce(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		const topics = 300 // a tenth of a large cluster, with a tenth of the memory that 512 MiB give to requests
		var create []kmsg.CreateTopicsRequestTopic
		req := &kmsg.DescribeConfigsRequest{}
		for i := range topics {
			create = append(create, newTopic(fmt.Sprint("t", i), 1, 1))
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: fmt.Sprint("t", i)})
		}
		b.do(4, createRequest(1000, create...))
		for memory, want := range map[int64]cluster.ErrorCode{128 << 20 / 10: cluster.None, 1 << 20: cluster.PolicyViolation} {
			b.setMemory(memory)
			b.wantCode("the last topic", b.do(4, req).(*kmsg.DescribeConfigsResponse).Resources[topics-1].ErrorCode, want)
		}
	})
}

func TestALargeAssignmentIsStored(t *testing.T) {
	properties := maps.Clone(groupProperties)
	properties["message.max.bytes"] = "20000000"
	inBubble(t, properties, func(b *testBroker) {
		b.setMemory(128 << 20)
		b.lead(cluster.GroupOffsetsTopic, 5)
		b.settle()
		b.largeMember("g", 100, 9<<20)
	})
}

func TestARecordThatCannotFitIsTooLarge(t *testing.T) {
	inBubble(t, map[string]string{"message.max.bytes": "20000000"}, func(b *testBroker) {
		b.lead("t", 1)
		b.setMemory(4 << 20)
		b.wantCode("produce", b.produce(9, "t", 1, make([]byte, 5<<20)).ErrorCode, cluster.MessageTooLarge)
		b.wantCode("the next one", b.produceAs(1, 0), cluster.None)
	})
}
