package auditing

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/wire"
)

// BrokerUnregistered reports UnregisterBroker.
func BrokerUnregistered(_ *Broker, r *wire.Request) func(wire.Response) []Item {
	what := fmt.Sprint("unregister broker ", r.Msg.(*kmsg.UnregisterBrokerRequest).BrokerID)
	return func(resp wire.Response) []Item {
		return []Item{{What: what, Code: resp.(*kmsg.UnregisterBrokerResponse).ErrorCode}}
	}
}
