package whole

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The new replica gets the whole batch, with its deleted records.
func TestANewReplicaKeepsAStartInsideABatchThroughAKill(t *testing.T) {
	simulate(t, plan{topicSettings: "min.insync.replicas=1"}, func(w *world) {
		orders := w.newTopic("orders")
		orders.moveTo(1)
		orders.produce(100)
		starts, gone := map[int32]int64{}, []*kgo.Record{}
		for p, records := range orders.check().partitions {
			n := len(records) / 2
			starts[int32(p)], gone = records[n].Offset, append(gone, records[:n]...)
		}
		orders.truncateAt(starts, gone)
		orders.purgeRecords()
		orders.moveTo(2)
		w.cause("kill-all", (*world).killAll)
		orders.check()
	})
}

// The leader's epochs begin at its start, so the former leader only truncates down to there.
func TestADivergedReplicaFollowsALeaderThatStartsInsideABatch(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		alone := orders.writeToLastLeader()
		w.replaceLeaderByFollowers()
		orders.awaitSuccessorOf(1)
		orders.produce(100)
		first := alone[0]
		orders.truncateAt(map[int32]int64{first.Partition: first.Offset + 2},
			orders.check().partitions[first.Partition][:first.Offset+2])
		orders.purgeRecords()
		w.broker(1).start()
		w.awaitRecovery()
		orders.checkReplicas()
	})
}

func TestAnEligibleReplicaTakesBackNeitherADeletionNorItsUndo(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		missed := func(change func()) {
			w.broker(2).shutDown()
			w.broker(3).shutDown()
			orders.awaitAlone(3)
			change()
			w.replaceLeaderByFollowers()
			orders.awaitSuccessorOf(1)
			orders.check()
			w.broker(1).start()
			w.awaitRecovery()
			orders.checkReplicas()
		}
		orders.produce(10)
		began, read := time.Now(), orders.check().partitions
		gone := []*kgo.Record{read[0][0], read[1][0]}
		missed(func() { orders.truncateAt(map[int32]int64{0: gone[0].Offset + 1, 1: gone[1].Offset + 1}, gone) })
		missed(func() {
			orders.undoRecords(began)
			orders.unhide(gone)
		})
	})
}

// The new leader's log ends before the start. The deletion must not take the records that follow the election.
func TestAnUncleanLeaderBringsBackNoDeletedRecord(t *testing.T) {
	for name, settings := range map[string]string{"hidden": "", "final": "trash.retention.ms=0"} {
		t.Run(name, func(t *testing.T) {
			simulate(t, plan{topicSettings: settings}, func(w *world) {
				orders := w.newTopic("orders")
				orders.produce(10)
				w.loseAllBut(w.broker(3), func() {
					orders.produce(40)
					orders.truncateAll()
				})
				orders.produce(10)
				orders.checkReplicas()
				w.cause("kill-all", (*world).killAll)
				orders.checkReplicas()
			})
		})
	}
}

func TestAFillBringsBackNoDeletedRecord(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(20)
		began, point := time.Now(), w.awaitPoint()
		w.bucket.down.Store(true)
		gone := orders.truncate()
		w.loseDisksSince(point, w.brokers()...)
		w.bucket.down.Store(false)
		w.eachBroker((*machine).start)
		w.awaitOffline()
		w.fill()
		w.awaitRecovery()
		orders.checkReplicas()
		orders.undoRecords(began)
		orders.unhide(gone)
		orders.ledger.mayLoseSince(point)
		orders.checkReplicas()
	})
}
