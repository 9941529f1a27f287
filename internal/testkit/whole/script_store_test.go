package whole

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/tools/ops"
)

func TestAResetWhileTheStoreIsDownCanBeUndone(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		orders.commit()
		store := w.broker(1).process.Load().store
		store.Disconnect()
		time.AfterFunc(4*time.Second, store.Reconnect)
		orders.resetGroupAndUndo()
		orders.checkParkedOffset()
	})
}

func TestABrokerGetsReadyIfTheStoreFailsAfterItsRegistration(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		store := w.broker(3).process.Load().store
		store.Disconnect()
		w.sleep(20 * time.Second) // beyond its session
		until := time.Now().Add(10 * time.Second)
		store.SetHook(func(call memstore.Call) (fault memstore.Fault) {
			if time.Now().Before(until) && slices.Contains(call.Paths, coord.DeleteTopicsPath) {
				fault.Err = coord.ErrUnavailable
			}
			return fault
		})
		store.Reconnect()
		w.finish()
	})
}

func TestAStartSurvivesALostResponseToEachWrite(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		m := w.broker(1)
		m.kill()
		m.start()
		var written sync.Map
		m.process.Load().store.SetHook(func(call memstore.Call) (fault memstore.Fault) {
			if len(call.Ops) > 0 {
				_, isRepeated := written.LoadOrStore(fmt.Sprint(call.Ops[0].Kind, call.Ops[0].Path), true)
				fault.LoseAnswer = !isRepeated
			}
			return fault
		})
		w.finish()
	})
}

// Tools take UNKNOWN_TOPIC_ID for a success. A slow store lets the request arrive before the new controller has read
// the topics.
func TestADeletionByIDFindsItsTopicDuringAFailover(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		loading, loaded := wait.NewSignal(), make(chan struct{})
		w.broker(1).process.Load().store.SetHook(func(call memstore.Call) (fault memstore.Fault) {
			if slices.Contains(call.Paths, coord.TopicsPath) {
				loading.Set()
				fault.Wait = loaded
			}
			return fault
		})
		time.AfterFunc(5*time.Second, func() { close(loaded) })
		w.together(orders.moveController, func() {
			loading.Wait(w.ctx, patience)
			orders.delete()
		})
		orders.createAgain()
	})
}

func TestAPurgeWhoseResponseIsLostIsReported(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		orders.delete()
		w.sleep(5 * time.Second)
		w.broker(1).process.Load().store.SetHook(func(call memstore.Call) memstore.Fault {
			isPurge := func(op coord.Op) bool { return op.Path == coord.TrashedTopicPath(orders.id) }
			return memstore.Fault{LoseAnswer: slices.ContainsFunc(call.Ops, isPurge)}
		})
		w.command("purge orders", func(ctx context.Context, tools *ops.Client) error {
			_, err := tools.PurgeTopic(ctx, "orders", false) // only the first attempt can succeed
			return err
		})
	})
}
