package coordinator

import (
	"fmt"
	"testing"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/growth"
)

func TestAGroupCostsTheSameBesideManyGroups(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.announce(topicState("t", 1, 1))
		b.lead([]int32{1})
		growth.Flat(b.t, 100, func(others int) func(int) {
			for i := range others {
				b.wantCode("commit", b.commit(fmt.Sprint("other-", i), 1), cluster.None)
			}
			return func(round int) {
				id := fmt.Sprint("changed-", round)
				b.wantCode("commit", b.commit(id, 1), cluster.None)
				b.wantCode("delete group", ask[group.ErrorResult](b, group.DeleteGroup{Group: id}).Err, cluster.None)
			}
		})
	})
}
