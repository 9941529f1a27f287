package whole

import (
	"context"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/vfs"
)

// In these scripts a broker starts with fewer records than it has acknowledged.

const electedEarly violationKind = "a replica leads while an absent one has more records"

var withoutEligibleReplicas = plan{isBesideKafka: true, brokerSettings: "min.insync.replicas=2"}

func (m *machine) halveOrders() {
	m.w.eachSegment("orders", func(key string, f vfs.File) {
		if strings.HasPrefix(key, m.host()+"/") {
			must(0, f.Truncate(must(f.Size())/2))
		}
	})
}

func (m *machine) snapshot() disks {
	older := m.allDisks()
	for i, d := range older {
		older[i] = d.withFiles(d.files.Clone())
	}
	return older
}

// checkStaysOffline waits longer than the controller does for killed brokers.
func (t *topic) checkStaysOffline() {
	t.w.sleep(time.Minute)
	for _, p := range t.states() {
		if p.Leader >= 0 {
			t.w.fail(electedEarly, "broker %d leads %s-%d", p.Leader, t.name, p.Partition)
		}
	}
}

// It happens to each broker, so also to the last leader, which is the first replica of one partition and the last of
// the other.
func TestAStoppedClusterThatLosesADiskHasAllRecords(t *testing.T) {
	loseEachDiskWhileStopped(t, plan{})
}

func TestAStoppedClusterWithoutEligibleReplicasSurvivesALostDisk(t *testing.T) {
	loseEachDiskWhileStopped(t, withoutEligibleReplicas)
}

func loseEachDiskWhileStopped(t *testing.T, p plan) {
	p.topicSettings = oneSegment
	simulate(t, p, func(w *world) {
		orders := w.newTopic("orders")
		orders.assign(map[int32][]int32{0: {1, 2, 3}, 1: {3, 2, 1}})
		for _, stop := range []func(*machine){(*machine).kill, (*machine).shutDown} {
			for _, damage := range []func(*machine){(*machine).replaceDisks, (*machine).halveOrders} {
				for _, victim := range w.brokers() {
					orders.produce(100)
					w.eachBroker(stop)
					damage(victim)
					w.eachBroker((*machine).start)
					w.awaitRecovery()
					orders.checkReplicas()
				}
			}
		}
	})
}

// Without eligible replicas, the controller's own min.insync.replicas would prove that the two others have all records.
func TestRecordsThatOneBrokerWasAllowedToAcceptAloneAreNotGivenUp(t *testing.T) {
	simulate(t, withoutEligibleReplicas, func(w *world) {
		orders, last := w.newTopic("orders"), w.broker(1)
		orders.produce(100)
		w.request("lower the minimum of broker 1", func(ctx context.Context, client *kgo.Client) error {
			change := []kadm.AlterConfig{{Name: "min.insync.replicas", Value: new("1")}}
			resp, err := kadm.NewClient(client).AlterBrokerConfigs(ctx, change, last.id)
			if err != nil {
				return err
			}
			return resp[0].Err
		})
		w.broker(2).shutDown()
		w.broker(3).shutDown()
		orders.produce(100)
		last.shutDown()
		unmounted := last.allDisks()
		last.replaceDisks()
		w.broker(2).start()
		w.broker(3).start()
		w.controller()
		last.start()
		orders.checkStaysOffline()
		last.shutDown()
		last.setDisks(unmounted)
		last.start()
		w.awaitRecovery()
		orders.checkReplicas()
	})
}

func TestTwoReplicasThatAreRolledBackWaitForTheThird(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}, func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(100)
		snapshots := []disks{w.broker(1).snapshot(), w.broker(2).snapshot()}
		orders.produce(100)
		w.eachBroker((*machine).kill)
		for i, older := range snapshots {
			w.brokers()[i].setDisks(older)
			w.brokers()[i].start()
		}
		orders.checkStaysOffline()
		w.broker(3).start()
		w.awaitRecovery()
		orders.checkReplicas()
	})
}

// The older files are copied over the present ones, so the marker of the clean shutdown stays.
func TestTheLastInSyncReplicaDoesNotLeadWithOlderFiles(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}, func(w *world) {
		orders, last := w.newTopic("orders"), w.broker(3)
		orders.produce(100)
		last.shutDown() // this writes checkpoints; without older ones, the later ones would stay and show the loss
		last.start()
		w.awaitRecovery()
		older := last.snapshot()
		orders.produce(100)
		w.eachBroker((*machine).shutDown)
		for i, d := range last.allDisks() {
			copyFiles(d.files, older[i].files, ".")
		}
		last.start()
		orders.checkStaysOffline()
		w.broker(1).start()
		w.broker(2).start()
		w.awaitRecovery()
		orders.checkReplicas()
	})
}

func copyFiles(to, from vfs.FS, dir string) {
	for _, e := range must(from.ReadDir(dir)) {
		if name := path.Join(dir, e.Name()); e.IsDir() {
			copyFiles(to, from, name)
		} else {
			must(0, vfs.WriteFile(to, name, must(vfs.ReadFile(from, name))))
		}
	}
}
