package whole

import (
	"context"
	"errors"
	"testing"
	"time"

	"klamm/internal/protocol/internaltopic"
	"klamm/internal/tools/ops"
)

func TestAClusterThatHasGrownOutlivesTheDisksOfItsFirstBroker(t *testing.T) {
	hasThree := func(p partitionState) bool { return len(p.ISR) == 3 }
	simulate(t, plan{brokers: 1}, func(w *world) {
		orders, first := w.newTopic("orders"), w.broker(1)
		orders.startApplications()
		orders.commit()
		w.sleep(10 * time.Second)
		w.addMachine().start()
		w.addMachine().start()
		w.sleep(aWhile(4 * time.Second)) // the internal topics may be growing
		w.cause("kill-all", (*world).killAll)
		for _, name := range internaltopic.Names() {
			(&topic{w: w, name: name}).awaitPartitions("see three replicas of "+name, hasThree)
		}
		w.command("raise the replication factor", func(ctx context.Context, tools *ops.Client) error {
			b, err := tools.PlanBalance(ctx, 3)
			if err != nil || len(b.Plan.Partitions) == 0 {
				return err
			}
			return errors.Join(tools.StartBalance(ctx, b, 0), errors.New("the reassignments have only begun"))
		})
		w.plan.brokers = 3
		orders.awaitPartitions("see three replicas of orders", hasThree)
		w.cause("lost-disk", func(w *world) { w.restartWith(first, disks{newDisk(), newDisk()}) })
		orders.checkParkedOffset()
	})
}
