package whole

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAPurgeRemovesAReplicaThatWasMovedAwayBeforeARestore(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders, absent := w.newTopic("orders"), w.broker(2)
		orders.produce(100)
		absent.shutDown()
		orders.assign(map[int32][]int32{0: {1, 3}})
		w.request("await the reassignment", func(ctx context.Context, client *kgo.Client) error {
			listed, err := orders.describe(ctx, client)
			for _, p := range listed.Partitions {
				if p.Partition == 0 && len(p.Replicas) > 2 {
					return fmt.Errorf("partition 0 has the replicas %v", p.Replicas)
				}
			}
			return err
		})
		orders.delete()
		orders.restore()
		orders.delete()
		orders.purge()
		absent.start()
		w.awaitRecovery()
		w.awaitEmptyDisks()
		w.awaitSilentDoctor()
	})
}

// The other log dir lists the later topic's replica, which has no records yet. That says nothing about the earlier one.
func TestALeftoverInAFailedDirOutlastsAStartWithALaterTopic(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders, m := w.newTopic("orders"), w.broker(3)
		orders.produce(100)
		m.allDisks()[0].set(diskFails)
		orders.produce(20)
		orders.delete()
		orders.isRecreated.Store(true)
		orders.createStandIn()
		w.sleep(10 * time.Second)
		m.shutDown()
		m.start()
		w.sleep(10 * time.Second)
		orders.produce(20)
		m.shutDown()
		m.allDisks()[0].set(diskWorks)
		m.start()
		w.awaitRecovery()
		orders.restore()
		w.finish()
	})
}

func TestAReplicaThatWasMovedOutOfAFailedDirGivesWayToALaterTopic(t *testing.T) {
	for disk := range 2 { // one of them has the replica
		t.Run(fmt.Sprint(disk), func(t *testing.T) {
			simulate(t, plan{}, func(w *world) {
				orders, m := w.newTopic("orders"), w.broker(3)
				orders.produce(100)
				m.allDisks()[disk].set(diskFails)
				orders.produce(20)
				w.sleep(5 * time.Second)
				orders.moveTo(1, 2)
				w.sleep(5 * time.Second)
				orders.delete()
				orders.isRecreated.Store(true)
				orders.createStandIn()
				orders.produce(20)
				m.shutDown()
				m.allDisks()[disk].set(diskWorks)
				m.start()
				w.awaitRecovery()
			})
		})
	}
}

// The next controller does not know of the lost StopReplica requests, and the deletion sends none to a broker that is
// no longer assigned.
func TestAPurgeRemovesAReplicaWhoseStopReplicaWasLost(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders, controller := w.newTopic("orders"), w.controller()
		others := slices.DeleteFunc(w.brokers(), func(m *machine) bool { return m == controller })
		former, staying := others[0], others[1]
		orders.produce(100)
		repair := controller.cutLinks(former.host())
		orders.moveTo(staying.id, controller.id)
		controller.kill()
		repair()
		controller.start()
		w.awaitRecovery()
		orders.delete()
		orders.purge()
		w.awaitEmptyDisks()
		w.awaitSilentDoctor()
	})
}
