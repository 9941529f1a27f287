package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/cluster"
	"klamm/internal/coord"
)

// fetchAs returns the error code of a fetch in the name of a broker, on a connection without a proof.
func (b *testBroker) fetchAs(broker int32) int16 {
	req := fetchRequest(12, "t", cluster.TopicID{}, 0, 0)
	req.ReplicaID, req.MaxWaitMillis = broker, 0
	return b.doOn(b.inner(), 12, req).(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode
}

func TestAnUnregisteredFollowerIsServedUntilKlammRegistersItsID(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		replicas := [][]cluster.BrokerID{{0, 1}}
		b.elect("t", b.topic("t", replicas...), 1, replicas)
		b.put(coord.Delete(coord.BrokerPath(1), coord.AnyVersion))
		b.brokersUp(0, 2)
		b.wantCode("a broker that has lost its session", b.fetchAs(1), cluster.None)
		b.brokersUp(0, 1, 2)
		b.asKlamm(1)
		b.wantCode("a client in the name of a broker that has just returned", b.fetchAs(1), cluster.TopicAuthorizationFailed)
	})
}
