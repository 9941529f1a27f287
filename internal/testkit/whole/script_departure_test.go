package whole

import (
	"context"
	"fmt"
	"testing"
	"time"

	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

func TestABrokerThatDiesInItsDecommissionIsForgotten(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders, old := w.newTopic("orders"), w.broker(1)
		orders.produce(100)
		w.addMachine().start()
		w.awaitRecovery()
		w.command("begin the decommission", func(ctx context.Context, tools *ops.Client) error {
			r, err := tools.PlanRetirement(ctx, old.id, ops.RetirementOptions{})
			if err != nil {
				return err
			}
			return tools.StartRetirement(ctx, r, ops.DefaultThrottle)
		})
		old.kill()
		w.removeMachine(old)
		w.command("forget the broker", func(ctx context.Context, tools *ops.Client) error {
			removal, err := tools.PlanBrokerRemoval(ctx, old.id, "")
			if err != nil {
				return err
			}
			p, err := change.Forget(ctx, tools, removal, time.Minute)
			if err == nil {
				_, err = p.CarryOut(ctx, tools)
			}
			if left := tools.Unfinished(ctx); err == nil && (removal.Replicas > 0 || left.Balancing || left.Leaving != nil) {
				err = fmt.Errorf("%d replicas and %+v are left", removal.Replicas, left)
			}
			return err
		})
		orders.produce(100)
		w.awaitSilentDoctor()
		orders.checkReplicas()
	})
}

func TestARestartIsSeenOnlyOfItsBroker(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		w.newTopic("orders").produce(10)
		w.eachBroker(func(m *machine) {
			var watch *ops.RestartWatch
			w.command("watch the brokers", func(ctx context.Context, tools *ops.Client) (err error) {
				if watch, err = tools.WatchRestart(ctx, m.id); err == nil && (!watch.IsUp(m.id) || watch.HasRestarted(m.id)) {
					err = fmt.Errorf("broker %d is not seen as it is", m.id)
				}
				return err
			})
			m.shutDown()
			m.start()
			w.command("see the restart", func(ctx context.Context, tools *ops.Client) error {
				if tools.Look(ctx, watch); !watch.HasRestarted(m.id) || watch.Others(m.id) != nil {
					return fmt.Errorf("broker %d has restarted: %v, and others: %v", m.id, watch.HasRestarted(m.id), watch.Others(m.id))
				}
				return nil
			})
			w.awaitRecovery()
		})
	})
}
