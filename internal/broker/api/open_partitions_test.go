package api

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/protocol/cluster"
)

func TestManyPartitionsOfATransactionCountUntilItEnds(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		b.lead("many", 100)
		c := b.begin("a")
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID, req.TransactionTimeoutMillis = pointer("tx"), 600_000
		resp := b.doOn(c.conn, 5, req).(*kmsg.InitProducerIDResponse)
		c.id, c.epoch = resp.ProducerID, resp.ProducerEpoch
		used := func() int64 {
			b.settle()
			return b.usedMemory()
		}
		add := func(from, to int32) {
			t.Helper()
			var partitions []int32
			for p := from; p < to; p++ {
				partitions = append(partitions, p)
			}
			for _, code := range c.add("many", partitions...) {
				b.wantCode("add", int16(code), cluster.None)
			}
		}
		before := used()
		for range 2 {
			add(0, budget.FewOpenPartitions)
			if got := used(); got != before {
				t.Errorf("a few partitions count for %d bytes", got-before)
			}
			add(budget.FewOpenPartitions, 100)
			open := used()
			if got := open - before; got < (100-budget.FewOpenPartitions)*budget.OpenPartitionBytes {
				t.Errorf("100 partitions count for %d bytes", got)
			}
			add(budget.FewOpenPartitions, 100)
			time.Sleep(5 * time.Minute) // advances synctest's clock
			if got := used(); got != open {
				t.Errorf("%d bytes are in use after five minutes, want %d", got, open)
			}
			b.wantCode("end", c.end(3, true).ErrorCode, cluster.None)
			time.Sleep(2 * openPartitionsCheck) // advances synctest's clock
			if got := used(); got != before {
				t.Errorf("%d bytes count after the end", got-before)
			}
		}
	})
}
