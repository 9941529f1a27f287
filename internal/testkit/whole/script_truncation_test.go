package whole

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The leader has two records that no follower has. It truncates them, and leads again before one of them is repeated.
func TestARetryIsAppendedAfterItsLeaderHasTruncatedIt(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		const host = "127.0.2.2"
		orders := w.newTopic("orders")
		orders.moveTo(1, 2, 3)
		leader := w.broker(1)
		lead := func(ctx context.Context) error {
			orders.elect()
			return orders.checkLeader(ctx, leader)
		}
		w.await(stuck, "broker 1 leads", lead)
		inPartition0 := kgo.RecordPartitioner(kgo.ManualPartitioner())
		client, id := orders.producer(w.ctx, w.dialerOf(host), inPartition0), orders.ledger.newProducer()
		answered := make(chan error, 1)
		send := func() {
			client.Produce(w.ctx, orders.ledger.newRecord(id), func(r *kgo.Record, err error) {
				if err == nil {
					orders.acknowledge(r)
				}
				answered <- err
			})
		}
		awaitAnswer := func() {
			if err := <-answered; err != nil {
				w.fail(stuck, "the producer gets %v", err)
			}
		}
		send()
		awaitAnswer()

		repairs := []func(){leader.cutLinks(leader.peers()...)}
		send()
		alone := orders.leaderAckProducer(w.ctx, inPartition0)
		w.await(stuck, "write with acks=1", func(ctx context.Context) error {
			return orders.sendWithLeaderAck(ctx, alone, orders.ledger.newRecord(0))
		})
		w.sleep(time.Second)
		w.eachBroker(func(m *machine) { repairs = append(repairs, m.cutLinks(host)) })
		leader.kill()
		repairs[0]()
		orders.awaitPartitions("another broker leads", func(p partitionState) bool { return p.Leader > 1 })
		orders.check()
		leader.start()
		w.awaitRecovery()
		w.await(stuck, "broker 1 leads again", lead)
		for _, repair := range repairs[1:] {
			repair()
		}
		awaitAnswer()
		w.finish()
	})
}

func (t *topic) checkLeader(ctx context.Context, m *machine) error {
	client := t.w.client()
	defer client.Close()
	listed, err := t.describe(ctx, client)
	if err != nil {
		return err
	}
	for _, p := range listed.Partitions {
		if p.Leader != m.id {
			return fmt.Errorf("partition %d has leader %d", p.Partition, p.Leader)
		}
	}
	return nil
}
