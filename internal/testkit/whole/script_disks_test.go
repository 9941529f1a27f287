package whole

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/ops"
)

const overfilled violationKind = "a full disk does not refuse a record"

// fillUp lets another program take all but some bytes of the brokers' disks, and waits until they know.
func (w *world) fillUp(leave int64, brokers ...*machine) (free func()) {
	for _, m := range brokers {
		for _, d := range m.allDisks() {
			d.fill(leave)
		}
	}
	w.lastFullDisk.set(time.Now().Add(time.Hour))
	w.sleep(2 * time.Second)
	return func() {
		for _, m := range brokers {
			for _, d := range m.allDisks() { // a power cut replaces them
				d.foreign.Store(0)
			}
		}
		w.lastFullDisk.set(time.Now().Add(time.Second))
	}
}

func (t *topic) checkRefusesRecords() {
	ctx, cancel := context.WithTimeout(t.w.ctx, patience)
	defer cancel()
	client := t.producer(ctx, kgo.DisableIdempotentWrite(), kgo.RecordRetries(1))
	err := client.ProduceSync(ctx, t.ledger.newRecord(t.ledger.newProducer())).FirstErr()
	if !errors.Is(err, kerr.KafkaStorageError) {
		t.w.fail(overfilled, "a producer of %s gets %v", t.name, err)
	}
}

func (t *topic) awaitISRsWithout(m *machine) {
	t.awaitPartitions(fmt.Sprint("see broker ", m.id, " leave the ISRs"), func(p partitionState) bool {
		return p.Leader >= 0 && !slices.Contains(p.ISR, m.id)
	})
}

func TestFullDisksRefuseOnlyNewRecords(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.startConsumers()
		shop := orders.transactionalProducer(w.ctx)
		for _, leave := range []int64{1 << 20, 0} { // below the floor, and to the last byte
			orders.commit()
			orders.awaitGroups()
			must(0, shop.begin(w.ctx))
			free := w.fillUp(leave, w.brokers()...)
			w.await(stuck, "commit the transaction", func(ctx context.Context) error { return shop.end(ctx, kgo.TryCommit) })
			orders.parked.offset--
			orders.commitFor(orders.parkedGroup(), orders.parked.offset)
			orders.checkRefusesRecords()
			orders.awaitGroups()
			w.awaitFinding("disk-full")
			// Until the completion of the transaction is written, a new coordinator repeats its markers. A full replica
			// that misses one stays outside the ISR until it has room.
			w.sleep(3 * time.Second)
			w.cause("restart", (*world).restartOne)
			orders.checkParkedOffset()
			free()
			orders.checkReplicas()
		}
		w.finish()
	})
}

// patientLeaders keeps a follower in the ISRs unless it leaves by itself.
const patientLeaders = "replica.lag.time.max.ms=3600000"

func TestOtherBrokersTakeOverFromAFullDisk(t *testing.T) {
	simulate(t, plan{brokerSettings: patientLeaders}, func(w *world) {
		orders := w.newTopic("orders")
		orders.startApplications()
		orders.commit()
		victim := w.broker(orders.states()[0].Leader)
		free := w.fillUp(1<<20, victim)
		orders.awaitISRsWithout(victim)
		orders.commit()
		free()
		w.finish()
	})
}

func TestOtherBrokersTakeOverFromAHungDisk(t *testing.T) {
	simulate(t, plan{brokerSettings: patientLeaders}, func(w *world) {
		orders := w.newTopic("orders")
		orders.startApplications()
		orders.commit()
		for _, state := range []diskState{diskHangsWrites, diskHangsSyncs} {
			victim := w.controller()
			victim.allDisks()[0].set(state)
			orders.awaitISRsWithout(victim)
			orders.commit()
			w.awaitFinding("disk-hangs")
			victim.allDisks()[0].set(diskWorks)
			w.awaitRecovery()
		}
		w.finish()
	})
}

func TestASingleBrokerKeepsRecordsWhoseWriteBackHasFailed(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		w.holdsWriteBack.Store(true)
		orders, m := w.newTopic("orders"), w.brokers()[0]
		orders.produce(100)
		m.kill()
		for _, d := range m.allDisks() {
			d.files.RefuseWriteBack(true)
			d.files.SyncUnseen()
			d.files.RefuseWriteBack(false)
		}
		m.start()
		w.awaitRecovery()
		for _, d := range m.allDisks() {
			d.files.DropCaches()
		}
		orders.produce(100)
		w.finish()
	})
}

func TestTheTrashGivesWayOnlyAboveItsLimit(t *testing.T) {
	simulate(t, with("strict-trash"), func(w *world) {
		orders, began := w.newTopic("orders"), time.Now()
		orders.produce(100)
		orders.delete()
		w.fillUp(diskBytes/5, w.brokers()...)
		w.sleep(time.Minute)
		w.lastFullDisk.set(began) // nothing excuses a purge yet
		orders.restore()
		orders.checkReplicas()

		orders.delete()
		w.fillUp(diskBytes/10, w.brokers()...)
		w.command("see orders give way", func(ctx context.Context, tools *ops.Client) error {
			inTrash, err := orders.isInTrash(ctx, tools)
			if inTrash || !orders.gaveWay(ctx, tools, began) {
				return errors.New("it is in the trash, or the audit log lacks its purge")
			}
			return err
		})
		w.awaitEmptyDisks()
	})
}

func TestABrokerStartsWithADiskThatStillFails(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders, m := w.newTopic("orders"), w.broker(1)
		orders.produce(100)
		m.allDisks()[0].set(diskFails)
		m.kill()
		m.start()
		w.await(notRecovered, "the start of broker 1", func(context.Context) error {
			if !m.process.Load().ready.Load() {
				return errors.New("it is not ready")
			}
			return nil
		})
		orders.produce(100)
		m.shutDown()
		m.allDisks()[0].set(diskWorks)
		m.start()
		w.finish()
	})
}
