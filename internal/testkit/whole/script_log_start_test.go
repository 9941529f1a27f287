package whole

import (
	"testing"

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
