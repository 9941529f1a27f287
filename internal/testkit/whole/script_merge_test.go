package whole

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/protocol/cluster"
)

// deleteForStandIn deletes the topic, and lets a producer write records to a stand-in.
func (t *topic) deleteForStandIn(records int) {
	t.delete()
	t.awaitUnlisted()
	t.produce(records)
}

func TestAMergeThatIsInterruptedAfterAnAppendHasEachRecordOnce(t *testing.T) {
	simulate(t, with("auto-create").withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(10)
		killController := func(w *world) {
			m := w.storedController()
			m.kill()
			w.outage()
			m.start()
		}
		for _, fault := range []func(*world){killController, (*world).killAll, (*world).killOne, (*world).cutPowerOfOne} {
			orders.deleteForStandIn(10)
			orders.produce(10)
			orders.interruptMerge("after an append", fault)
			orders.checkReplicas()
		}
	})
}

// The producer has its metadata from the stand-in, and deletes keys before and after the merge.
func TestAProducerThatOutlivesAMergeKeepsEachKeyInItsPartition(t *testing.T) {
	simulate(t, with("auto-create"), func(w *world) {
		users := w.newTopic("users")
		old := users.produce(40)
		users.deleteForStandIn(1)
		p := users.newLastingProducer()
		client, id := p.connect(w.ctx)
		w.await(stuck, "describe the stand-in", func(ctx context.Context) error { return p.refresh(ctx, client) })
		deleteKeys := func(records []*kgo.Record) {
			for _, r := range records {
				if err := p.send(w.ctx, client, users.ledger.newSuccessor(id, r, true)); err != nil {
					w.fail(stuck, "the producer gets %v", err)
				}
			}
		}
		deleteKeys(old[:20])
		users.restore()
		deleteKeys(old[20:])
		users.check()
	})
}

func TestATopicThatWasCreatedOnPurposeIsMergedWhileItsApplicationsRun(t *testing.T) {
	simulate(t, with("kept-positions", "lasting-producer"), func(w *world) {
		orders := w.newTopic("orders")
		orders.startApplications()
		orders.produce(20)
		orders.commit()
		orders.delete()
		orders.isRecreated.Store(true)
		orders.createStandIn()
		orders.awaitUnlisted()
		orders.produce(20)
		w.sleep(10 * time.Second)
		orders.restore()
		w.finish()
	})
}

func TestTheRecordsThatABlackoutTakesFromAStandInAreReported(t *testing.T) {
	simulate(t, with("auto-create").withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(10)
		orders.deleteForStandIn(20)
		w.sleep(2 * unsyncedFor) // these must stay
		blackout := w.prepareBlackout("orders")
		orders.produce(20)
		w.cause("blackout", blackout)
		orders.restore()
		if got := len(slices.Concat(orders.check().partitions...)); got >= 50 {
			w.fail(stuck, "the power cut has left %d records", got)
		}
		w.finish()
	})
}

// The restored topic has the name, so these transactions could only abort. Producers must not wait for their timeout.
func TestAMergeAbortsTheOpenTransactionsOfTheStandIn(t *testing.T) {
	for _, p := range []plan{with("auto-create"), with("auto-create", "old-transactions")} {
		simulate(t, p, func(w *world) {
			orders := w.newTopic("orders")
			orders.produce(10)
			orders.deleteForStandIn(10)
			var open []*transactionalProducer
			for i := range 40 {
				open = append(open, orders.namedProducer(w.ctx, fmt.Sprint("shop-", i), 15*time.Minute))
				must(0, open[i].begin(w.ctx))
			}
			orders.produce(10)
			began := time.Now()
			orders.restore()
			if took := time.Since(began); took > 3*time.Second {
				w.fail(stuck, "the merge takes %v of simulated time", took)
			}
			for _, shop := range open {
				if shop.client.EndTransaction(w.ctx, kgo.TryCommit) == nil {
					w.fail(torn, "a producer commits records that the merge has left out")
				}
			}
			w.finish()
		})
	}
}

// holdMerge opens a transaction in the stand-in that its coordinator cannot abort, until the result is called.
func (t *topic) holdMerge() (release func()) {
	must(0, t.transactionalProducer(t.w.ctx).begin(t.w.ctx))
	state := &topic{w: t.w, name: cluster.TransactionStateTopic}
	state.alter("max.message.bytes=1")
	t.w.sleep(time.Second)
	return func() { state.alter("max.message.bytes=1048588") }
}

// The trash has no eligible replicas, but a synced log needs no other proof.
func TestAPowerCutOfTheLastReplicaOfADeletedTopicIsNoLoss(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(10)
		w.broker(2).kill()
		w.broker(3).kill()
		w.sleep(time.Minute) // they leave the ISR
		orders.delete()
		w.inTurn([]func(){w.broker(1).cutPower(), w.broker(2).start, w.broker(3).start})
		w.awaitRecovery()
		orders.restore()
		w.finish()
	})
}
