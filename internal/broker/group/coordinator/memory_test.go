package coordinator

import (
	"strings"
	"testing"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

func joinWith(name, memberID string, metadata int) group.Join {
	e := join("g", "")
	e.ClientID, e.MemberID, e.NewMemberID, e.Protocols[0].Metadata = name, memberID, name, make([]byte, metadata)
	return e
}

func TestALargeMemberOfAStableGroupMakesRoomAndStaysOut(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.lead([]int32{1})
		const large = 900 << 10
		j := ask[group.JoinResult](b, joinWith("large", "", large))
		b.wantCode("sync", ask[group.SyncResult](b, group.Sync{Group: "g", MemberID: "large", Generation: j.Generation}).Err, cluster.None)
		b.wantCode("an unknown member", ask[group.JoinResult](b, joinWith("small", "unknown", 10)).Err, cluster.UnknownMemberID)
		b.wantCode("heartbeat before", b.heartbeat("g", j), cluster.None)

		small := ask[group.JoinResult](b, joinWith("small", "", 10))
		if small.Err != cluster.None || len(small.Members) != 1 {
			t.Errorf("the small member gets %v and %d members", small.Err, len(small.Members))
		}
		b.wantCode("sync", ask[group.SyncResult](b, group.Sync{Group: "g", MemberID: "small", Generation: small.Generation}).Err, cluster.None)
		b.wantCode("heartbeat after", b.heartbeat("g", j), cluster.UnknownMemberID)
		b.wantCode("the large member again", ask[group.JoinResult](b, joinWith("large", "", large)).Err, cluster.GroupMaxSizeReached)
		b.wantCode("heartbeat of the small member", b.heartbeat("g", small), cluster.None)
		if log := b.logged.String(); !strings.Contains(log, "client=large") || !strings.Contains(log, "max.message.bytes of topic __consumer_offsets") {
			t.Errorf("the log does not name the client and the setting: %s", log)
		}
	})
}

func TestAMemberThatJoinsAgainCountsOnce(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.lead([]int32{1})
		for _, memberID := range []string{"", "m", "m"} {
			b.wantCode("join", ask[group.JoinResult](b, joinWith("m", memberID, 900<<10)).Err, cluster.None)
		}
		b.wantCode("join with more", ask[group.JoinResult](b, joinWith("m", "m", 2<<20)).Err, cluster.GroupMaxSizeReached)
		b.wantCode("a successor", ask[group.JoinResult](b, joinWith("n", "", 900<<10)).Err, cluster.None)
	})
}
