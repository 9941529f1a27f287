package auditing

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/loglevel"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// IsFromTool reports whether the client identifies itself as one of klamm's tools.
func IsFromTool(r *wire.Request) bool {
	software, version := r.Conn.ClientSoftware()
	return software == wire.OwnSoftware && version == klammapi.ToolVersion
}

// ProducerFenced reports that one of klamm's tools aborts a transaction by taking over its id. It ignores producers,
// which send the same request at each start.
func ProducerFenced(_ *Broker, r *wire.Request) func(wire.Response) []Item {
	id := r.Msg.(*kmsg.InitProducerIDRequest).TransactionalID
	if id == nil || !IsFromTool(r) {
		return nil
	}
	what := "abort transaction " + loglevel.Clip(*id, shownValueMax)
	return func(answer wire.Response) []Item {
		code := answer.(*kmsg.InitProducerIDResponse).ErrorCode
		if cluster.ErrorCode(code) == cluster.ConcurrentTransactions { // the abort has begun
			code = 0
		}
		return []Item{{What: what, Code: code}}
	}
}

// TransactionsEnded reports the markers of clients, and not the frequent ones of coordinators. Beside Kafka's
// brokers, a client with the rights of a broker is only recognized if it is one of klamm's tools.
func TransactionsEnded(b *Broker, r *wire.Request) func(wire.Response) []Item {
	if !IsFromTool(r) && b.IsFromCoordinator(r) {
		return nil
	}
	commits := map[int64]bool{}
	for _, m := range r.Msg.(*kmsg.WriteTxnMarkersRequest).Markers {
		commits[m.ProducerID] = commits[m.ProducerID] || m.Committed
	}
	return func(answer wire.Response) (out []Item) {
		for _, m := range answer.(*kmsg.WriteTxnMarkersResponse).Markers {
			verb := "abort"
			if commits[m.ProducerID] {
				verb = "commit"
			}
			for _, t := range m.Topics {
				out = append(out, byOutcome(t.Topic, len(t.Partitions), func(i int) int16 { return t.Partitions[i].ErrorCode }, func(n int) string {
					return fmt.Sprintf("%s the transaction of producer %d in %s of topic %s", verb, m.ProducerID, partitionCount(n), t.Topic)
				})...)
			}
		}
		return out
	}
}
