package api

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

// Each answer is larger than the question, so 1,000 repetitions in 5 KB must not cause 1,000 answers.
func TestARepeatedEntryIsAnsweredOnce(t *testing.T) {
	const times = 1000
	inGroupBubble(t, func(b *testBroker) {
		b.join(9, "g", pointer("instance"))
		b.commit(9, "committed", "t", 5, 6)

		describe := kmsg.NewPtrDescribeGroupsRequest()
		describe.Groups = append(slices.Repeat([]string{"g"}, times), "other", "g")
		if got := b.do(5, describe).(*kmsg.DescribeGroupsResponse).Groups; len(got) != 2 || len(got[0].Members) != 1 || got[1].Group != "other" {
			t.Errorf("DescribeGroups has %d answers", len(got))
		}

		find := kmsg.NewPtrFindCoordinatorRequest()
		find.CoordinatorKeys = slices.Repeat([]string{"g"}, times)
		if got := b.do(4, find).(*kmsg.FindCoordinatorResponse).Coordinators; len(got) != 1 {
			t.Errorf("FindCoordinator has %d answers", len(got))
		}

		configs := kmsg.NewPtrDescribeConfigsRequest()
		res := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "0", ConfigNames: []string{"log.dirs"}}
		other := res
		other.ConfigNames = []string{"broker.id"}
		configs.Resources = append(slices.Repeat([]kmsg.DescribeConfigsRequestResource{res}, times), other)
		if got := b.do(4, configs).(*kmsg.DescribeConfigsResponse).Resources; len(got) != 1 || len(got[0].Configs) != 2 {
			t.Errorf("DescribeConfigs has %d answers, the first with %d settings", len(got), len(got[0].Configs))
		}

		offsets := kmsg.NewPtrOffsetFetchRequest()
		group := kmsg.NewOffsetFetchRequestGroup()
		group.Group = "committed"
		group.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: slices.Repeat([]int32{0, 1}, times)}}
		all := group
		all.Topics = nil
		offsets.Groups = append(slices.Repeat([]kmsg.OffsetFetchRequestGroup{all}, times), group)
		got := b.do(9, offsets).(*kmsg.OffsetFetchResponse).Groups
		if len(got) != 2 || len(got[0].Topics[0].Partitions) != 2 || len(got[1].Topics[0].Partitions) != 2 {
			t.Errorf("OffsetFetch answers %+v", got)
		}

		producers := kmsg.NewPtrDescribeProducersRequest()
		producers.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: slices.Repeat([]int32{0, 1}, times)}}
		if got := b.do(0, producers).(*kmsg.DescribeProducersResponse).Topics[0].Partitions; len(got) != 2 || got[0].ErrorCode != int16(cluster.None) {
			t.Errorf("DescribeProducers has %d answers", len(got))
		}
	})
}

func TestARepeatedTransactionIsDescribedOnce(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		c := b.begin("a")
		same(t, []cluster.ErrorCode{0, 0}, c.add("t", 1, 0))
		describe := kmsg.NewPtrDescribeTransactionsRequest()
		describe.TransactionalIDs = append(slices.Repeat([]string{"tx"}, 1000), "other", "tx")
		got := b.do(0, describe).(*kmsg.DescribeTransactionsResponse).TransactionStates
		if len(got) != 2 || !slices.Equal(got[0].Topics[0].Partitions, []int32{0, 1}) || got[1].ErrorCode != int16(cluster.TransactionalIDNotFound) {
			t.Errorf("DescribeTransactions has %d answers: %+v", len(got), got[:min(len(got), 2)])
		}
	})
}
