package whole

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
)

// In these scripts a replica has missed a purge.

// Retention waits for no follower, so the replica stays eligible.
func TestAnEligibleReplicaBringsBackNoPurgedRecord(t *testing.T) {
	simulate(t, plan{brokerSettings: "min.insync.replicas=2"}, func(w *world) {
		people := w.newTopic("people")
		people.moveTo(1, 2)
		gone := people.produce(20)
		w.sleep(time.Second) // for the high watermark to reach the follower
		w.broker(2).shutDown()
		people.alter("retention.ms=1000")
		w.sleep(time.Minute)
		people.purgeRecords()
		people.alter("retention.ms=-1")
		people.ledger.each(func(e *entry) { e.become(deleted) })
		w.broker(1).shutDown()
		w.broker(2).start()
		people.awaitSuccessorOf(1)
		w.broker(1).start()
		w.awaitRecovery()
		people.checkReplicas()
		people.finishErasure(klammapi.RemainsRequest{}, gone)
	})
}

// The new leader's log ends before the purge's start. The purge must not take the records that follow the election.
func TestAnUncleanLeaderBringsBackNoPurgedRecord(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		people := w.newTopic("people")
		people.produce(10)
		var gone []*kgo.Record
		w.loseAllBut(w.broker(3), func() {
			people.produce(40)
			gone = people.truncateAll()
			people.purgeRecords()
		})
		people.produce(10)
		people.checkReplicas()
		w.cause("kill-all", (*world).killAll)
		people.finishErasure(klammapi.RemainsRequest{}, gone)
		people.checkReplicas()
	})
}

func TestAFillBringsBackNoPurgedRecord(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		people := w.newTopic("people")
		people.produce(20)
		point := w.awaitPoint()
		w.bucket.down.Store(true)
		gone := people.truncate()
		people.purgeRecords()
		w.loseDisksSince(point, w.brokers()...)
		w.bucket.down.Store(false)
		w.eachBroker((*machine).start)
		w.awaitOffline()
		w.fill()
		w.awaitRecovery()
		people.checkReplicas()
		people.finishErasure(klammapi.RemainsRequest{}, gone)
	})
}

func TestAReplicaWithoutALeaderServesNoPurgedRecord(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		people, late := w.newTopic("people"), w.broker(3)
		people.produce(20)
		w.sleep(time.Second) // for the high watermark to reach the followers
		late.shutDown()
		people.truncateAll()
		people.purgeRecords()
		w.killAllBut(late)
		late.start()
		w.awaitOffline()
		client := w.client(kgo.SeedBrokers(late.address()))
		defer client.Close()
		w.await(stuck, "fetch from the replica", func(ctx context.Context) error {
			req, first := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
			req.ReplicaID, first.PartitionMaxBytes = -1, 1<<20
			req.Topics = []kmsg.FetchRequestTopic{
				{Topic: people.name, TopicID: people.id, Partitions: []kmsg.FetchRequestTopicPartition{first}},
			}
			resp, err := req.RequestWith(ctx, client.SeedBrokers()[0])
			if err == nil && len(resp.Topics[0].Partitions[0].RecordBatches) > 0 {
				return errors.New("it returns purged records")
			}
			return err
		})
	})
}
