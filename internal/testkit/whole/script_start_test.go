package whole

import (
	"bytes"
	"context"
	"slices"
	"testing"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
	"klamm/internal/tools/ops"
)

// interruptStart kills a broker when it has given its log dirs new names, which the store does not have yet.
func (m *machine) interruptStart() {
	register := func() []byte { return must(vfs.ReadFile(m.allDisks()[len(logDirs)-1].files, logfile.Replicas)) }
	before := register()
	m.start()
	for bytes.Equal(register(), before) {
		m.w.sleep(100 * time.Microsecond)
	}
	m.kill()
}

// The broker never learns of the new topic. If a log dir seemed to be missing, its replicas would count as lost.
func TestInterruptedStartsLoseNoLogDir(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		m := w.broker(1)
		repair := m.cutLinks(m.host())
		w.attempt("create orders", func(ctx context.Context, tools *ops.Client) error {
			_, err := tools.CreateTopic(ctx, ops.NewTopic{Name: "orders", Partitions: 2, Copies: 1}, false)
			return err
		})
		m.kill()
		repair()
		for range 3 {
			m.interruptStart()
		}
		m.start()
		w.newTopic("orders")
		w.finish()
	})
}

// interruptStarts kills a broker again and again, each time later in its start, and last after its registration.
func (m *machine) interruptStarts() {
	names := func() []string {
		return must(coord.ReadKlammBroker(m.w.ctx, m.w.store.engine.Client(), cluster.BrokerID(m.id))).LogDirs
	}
	for before, pause := names(), time.Millisecond; slices.Equal(names(), before); pause += pause / 3 {
		m.start()
		m.w.sleep(pause)
		m.kill()
	}
}

// The absent broker stays in the ISRs. A replica in doubt would have to wait for it.
func TestInterruptedStartsKeepNoPartitionOffline(t *testing.T) {
	simulate(t, plan{topicSettings: "min.insync.replicas=1"}, func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(100)
		w.killAllBut(nil)
		w.broker(1).interruptStarts()
		w.broker(1).start()
		orders.awaitPartitions("see broker 1 lead", func(p partitionState) bool { return p.Leader == 1 })
		w.broker(2).start()
		w.broker(3).start()
		w.finish()
	})
}

// If all three were in doubt, the one that has lost power would replace the leader.
func TestInterruptedStartsBesideAPowerCutReportNoLoss(t *testing.T) {
	simulate(t, plan{}.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.moveTo(1, 2, 3)
		orders.elect()
		orders.produce(100)
		w.eachBroker((*machine).syncDisks)
		boot := w.broker(2).cutPower()
		starts := w.killAllBut(w.broker(2))
		w.broker(1).interruptStart()
		w.broker(3).interruptStart()
		w.together(append(starts, boot)...)
		w.finish()
	})
}
