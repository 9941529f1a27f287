package whole

import (
	"cmp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// The producer gets no response meanwhile, so it sends a batch before it knows that the last one was refused.
func TestNoBatchOvertakesOneThatWasRefusedInTheTrash(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		const host = "127.0.2.2"
		client, id := orders.producer(w.ctx, w.dialerOf(host), kgo.RecordPartitioner(kgo.ManualPartitioner())), orders.ledger.newProducer()
		var failure error
		send := func() {
			client.Produce(w.ctx, orders.ledger.newRecord(id), func(r *kgo.Record, err error) {
				failure = cmp.Or(failure, err)
				orders.ledger.acknowledge(r)
			})
			w.sleep(time.Second)
		}
		send()
		send()
		repair := w.net.Cut(w.broker(1).host(), host)
		orders.delete()
		send()
		orders.restore()
		send()
		repair()
		must(0, client.Flush(w.ctx))
		if failure != nil {
			w.fail(misplaced, "the producer gets %v", failure)
		}
		orders.check()
	})
}

// hastyProducer sends batches of one record to partition 0 as if it had not got the earlier responses. librdkafka and
// Java do so from their first batch on, but franz-go does not.
type hastyProducer struct {
	t       *topic
	client  *kgo.Client
	id      int64
	records []*kgo.Record // by sequence number
}

func (t *topic) newHastyProducer(batches int) *hastyProducer {
	p := &hastyProducer{t: t, client: t.producer(t.w.ctx, withoutTopicIDs(), kgo.ConnIdleTimeout(10*time.Minute))}
	id, _, err := p.client.ProducerID(t.w.ctx)
	p.id = must(id, err)
	number := t.ledger.newProducer()
	for range batches {
		p.records = append(p.records, t.ledger.newRecord(number))
	}
	return p
}

func (p *hastyProducer) send(broker int32, sequence int) cluster.ErrorCode {
	r := p.records[sequence]
	b := record.NewBuilder(record.BuilderOptions{Idempotent: true, ProducerID: p.id, BaseSequence: int32(sequence)})
	b.Append(time.Now().UnixMilli(), r.Key, r.Value, record.Header{Key: r.Headers[0].Key, Value: r.Headers[0].Value})
	req := kmsg.NewPtrProduceRequest()
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: p.t.name,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: must(b.Build())}}}}
	resp := must(req.RequestWith(p.t.w.ctx, p.client.Broker(int(broker)))).Topics[0].Partitions[0]
	if resp.ErrorCode == 0 {
		r.Offset = resp.BaseOffset
		p.t.ledger.acknowledge(r)
	}
	return cluster.ErrorCode(resp.ErrorCode)
}

func (p *hastyProducer) want(want cluster.ErrorCode, broker int32, sequences ...int) {
	for _, sequence := range sequences {
		if got := p.send(broker, sequence); got != want {
			p.t.w.fail(misplaced, "batch %d gets %v from broker %d, want %v", sequence, got, broker, want)
		}
	}
}

func TestNoBatchOvertakesOneThatLackedReplicas(t *testing.T) {
	simulate(t, plan{topicSettings: "min.insync.replicas=3"}, func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(20)
		p, leader := orders.newHastyProducer(3), orders.states()[0].Leader
		follower := w.broker(leader%3 + 1)
		follower.shutDown()
		// A stopping controller may leave it to its successor to announce the smaller ISR.
		orders.awaitPartitions("a smaller ISR", func(s partitionState) bool { return len(s.ISR) == 2 })
		p.want(cluster.NotEnoughReplicas, leader, 0)
		follower.start()
		w.awaitRecovery()
		p.want(cluster.LeaderNotAvailable, leader, 1, 2)
		p.want(cluster.None, leader, 0, 1, 2)
		orders.check()
	})
}

func TestNoBatchOvertakesOneThatAnotherBrokerRefusedBeforeARestore(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		p, former := orders.newHastyProducer(3), orders.states()[0].Leader
		p.want(cluster.None, former, 0)
		orders.delete()
		w.sleep(time.Second)
		p.want(cluster.UnknownTopicOrPartition, former, 1)
		orders.restore()
		w.awaitRecovery()
		w.broker(former).shutDown()
		leader := orders.awaitPartitions("another leader", func(s partitionState) bool { return s.Leader != former })[0].Leader
		p.want(cluster.LeaderNotAvailable, leader, 2)
		p.want(cluster.None, leader, 1, 2)
		w.broker(former).start()
		orders.check()
	})
}
