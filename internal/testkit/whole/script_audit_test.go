package whole

import (
	"testing"
	"time"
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
		if orders.undoRecords(began) {
			w.fail(unreported, "no audit log has had the purge")
		}
		orders.checkReplicas()
	})
}
