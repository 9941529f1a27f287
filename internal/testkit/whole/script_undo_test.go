package whole

import (
	"context"
	"errors"
	"testing"
	"time"

	"klamm/internal/tools/ops"
)

// The undo asks for all changes, also for the purged one.
func TestAnUndoAcrossFaultsBringsBackOnlyHiddenRecords(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders, began := w.newTopic("orders"), time.Now()
		for _, c := range with("kill-all", "lost-disk", "stop-several", "isolation").faults {
			orders.produce(100)
			orders.truncateAndPurge()
			gone := orders.truncateAll()
			w.cause(c.name, c.fault)
			orders.check()
			orders.undoRecords(began)
			orders.unhide(gone)
			w.cause("stop-several", (*world).stopSeveral)
			orders.checkReplicas()
		}
		w.finish()
	})
}

func TestHiddenRecordsMoveToAnotherLogDir(t *testing.T) {
	simulate(t, plan{topicSettings: "min.insync.replicas=1"}, func(w *world) {
		orders, only, began := w.newTopic("orders"), w.broker(1), time.Now()
		orders.moveTo(only.id) // no leader can repair it
		for range 3 {
			orders.produce(20)
			w.sleep(11 * time.Second) // for another segment
		}
		gone := orders.truncateAll()
		orders.produce(20)
		for i, dir := range logDirs {
			w.command("move orders to "+dir, func(ctx context.Context, tools *ops.Client) error {
				_, refusal := tools.MoveToLogDir(ctx, orders.name, nil, only.id, dir, false)
				for _, name := range []string{"orders-0", "orders-1"} {
					if _, err := only.allDisks()[i].files.Stat(name); err != nil {
						return errors.Join(refusal, err)
					}
				}
				return nil
			})
			only.shutDown()
			only.start()
			w.awaitRecovery()
		}
		orders.undoRecords(began)
		orders.unhide(gone)
		orders.check()
	})
}
