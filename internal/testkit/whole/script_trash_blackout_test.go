package whole

import (
	"testing"
	"time"

	"klamm/internal/tools/ops"
)

// restoreWhole restores the topic, and demands that the result names no partition that may lack records.
func (t *topic) restoreWhole() {
	if incomplete := t.restoreWith(ops.Restore{}).Incomplete; len(incomplete) > 0 {
		t.w.fail(falseFinding, "the restore says that partitions %v may lack records", incomplete)
	}
}

// The brokers have reported where their logs in the trash end, which proves that the power cut has taken nothing.
func TestARestoreAfterAPowerCutOfAllBrokersIsComplete(t *testing.T) {
	for name, p := range map[string]plan{"three brokers": journaled(), "one broker": journaled("one-broker")} {
		t.Run(name, func(t *testing.T) {
			simulate(t, p, func(w *world) {
				orders, payments := w.newTopic("orders"), w.newTopic("payments")
				orders.produce(100)
				payments.produce(1) // one of its partitions is empty
				orders.delete()
				payments.delete()
				w.sleep(10 * time.Second)
				w.cutPowerBy((*machine).loseUnsynced)
				w.cutPowerBy((*machine).loseUnsynced)
				orders.restoreWhole()
				payments.restoreWhole()
				w.finish()
			})
		})
	}
}
