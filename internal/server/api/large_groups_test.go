package api

import (
	"maps"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

// beginJoin sends the first join of a member of group g on a connection of its own, and waits until it has arrived.
func (b *testBroker) beginJoin(metadata int) <-chan *kmsg.JoinGroupResponse {
	c := b.dial("b0:9092", "member")
	b.closers = append(b.closers, c)
	join := joinRequest("g", "", nil)
	join.Protocols[0].Metadata = make([]byte, metadata)
	answer := make(chan *kmsg.JoinGroupResponse, 1)
	go func() { answer <- b.doOn(c, 3, join).(*kmsg.JoinGroupResponse) }()
	synctest.Wait()
	return answer
}

// A group whose leader cannot get its answer, or whose record the log refuses, would rebalance for ever.
func TestAGroupAdmitsOnlyMembersWithWhichItCanFinishItsRebalance(t *testing.T) {
	const memory, record, small = "klamm.client.memory.max", "max.message.bytes", 1000
	for _, c := range []struct {
		name, setting string
		sizes         []int
		admitted      string // a letter for each member
	}{
		{"many members", memory, []int{500 << 10, 500 << 10, 500 << 10, 500 << 10, 500 << 10}, "yyynn"},
		{"a large member last", record, []int{small, small, 2 << 20}, "yyn"},
		{"a large member first", record, []int{1<<20 - small, small, small}, "nyy"},
		{"a member that leaves no room for assignments", record, []int{small, 1<<20 - 2*small, small}, "yny"},
		{"a large member alone", record, []int{900 << 10}, "y"},
	} {
		t.Run(c.name, func(t *testing.T) {
			properties := maps.Clone(groupProperties)
			if c.setting == memory {
				properties["message.max.bytes"] = "100000000"
			}
			inBubble(t, properties, func(b *testBroker) {
				if c.setting == memory {
					b.setMemory(6 << 20)
				}
				b.lead(cluster.GroupOffsetsTopic, 5)
				b.settle()
				var joins []<-chan *kmsg.JoinGroupResponse
				for _, size := range c.sizes {
					joins = append(joins, b.beginJoin(size))
				}
				for i, join := range joins {
					j := <-join
					if c.admitted[i] == 'n' {
						b.wantCode("join", j.ErrorCode, cluster.GroupMaxSizeReached)
						continue
					}
					if b.wantCode("join", j.ErrorCode, cluster.None); j.MemberID == j.LeaderID {
						same(t, strings.Count(c.admitted, "y"), len(j.Members))
						sync := &kmsg.SyncGroupRequest{Group: "g", MemberID: j.MemberID, Generation: j.Generation,
							GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: j.MemberID, MemberAssignment: make([]byte, 10*small)}}}
						b.wantCode("sync", b.do(3, sync).(*kmsg.SyncGroupResponse).ErrorCode, cluster.None)
					}
				}
			})
		})
	}
}
