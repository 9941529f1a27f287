package whole

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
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

// The tombstones wait for a follower until the request times out, and take effect afterwards.
func TestAGroupWhoseDeletionTimedOutComesBack(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders, offsets := w.newTopic("orders"), &topic{w: w, name: "__consumer_offsets"}
		orders.commit()
		offsets.moveTo(1, 2, 3)
		offsets.elect()
		began := time.Now()
		time.AfterFunc(8*time.Second, w.net.Cut(w.broker(3).host(), w.broker(1).host()))
		w.request("delete the group", func(ctx context.Context, client *kgo.Client) error {
			_, err := kadm.NewClient(client).DeleteGroup(ctx, orders.parkedGroup())
			return except(err, kerr.GroupIDNotFound)
		})
		w.undo("the deletion", began, func(e klammapi.UndoEntry) bool { return e.Kind == "offsets" })
		orders.checkParkedOffset()
	})
}
