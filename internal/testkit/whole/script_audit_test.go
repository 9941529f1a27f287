package whole

import (
	"context"
	"errors"
	"testing"
	"time"

	"klamm/internal/tools/ops"
)

func TestAChangeStaysFinalWhenItsAuditEntryIsLost(t *testing.T) {
	simulate(t, with("strict-trash"), func(w *world) {
		orders, victim, began := w.newTopic("orders"), w.broker(2), time.Now()
		orders.produce(100)
		orders.truncateAll()
		for _, d := range victim.allDisks() {
			d.fill(1 << 20)
		}
		w.sleep(20 * time.Second)
		w.lastFullDisk.set(time.Now())
		w.restartWith(victim, disks{newDisk(), newDisk()})
		w.command("find the loss in an audit log", func(ctx context.Context, tools *ops.Client) error {
			if !orders.gaveWay(ctx, tools, began) {
				return errors.New("none has had it")
			}
			return nil
		})
		orders.undoRecords(began) // the ledger still has the records as deleted
		orders.checkReplicas()
	})
}
