package api

import (
	"math"
	"testing"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
)

const heldBack = cluster.LeaderNotAvailable

var ledHere = [][]cluster.BrokerID{{0}}

func numberedBatch(t *testing.T, epoch int16, sequence int32) []byte {
	o := record.BuilderOptions{Idempotent: true, ProducerID: testPID, ProducerEpoch: epoch, BaseSequence: sequence}
	return batch(t, o, "v")
}

// wantForBatches sends a batch with each sequence number to t.
func (b *testBroker) wantForBatches(want cluster.ErrorCode, sequences ...int32) {
	b.t.Helper()
	for _, sequence := range sequences {
		if got := cluster.ErrorCode(b.produce(9, "t", -1, numberedBatch(b.t, 0, sequence)).ErrorCode); got != want {
			b.t.Fatalf("batch %d gets %v, want %v", sequence, got, want)
		}
	}
}

func (b *testBroker) sendCorrupt(sequence int32) {
	b.t.Helper()
	records := numberedBatch(b.t, 0, sequence)
	records[len(records)-1]++
	b.wantCode("a corrupt batch", b.produce(9, "t", -1, records).ErrorCode, cluster.CorruptMessage)
}

// leadForLong makes this broker the leader of t, which gets a record of another producer.
func (b *testBroker) leadForLong() {
	b.lead("t", 1)
	b.produce(9, "t", -1, batch(b.t, record.BuilderOptions{}, "old"))
	time.Sleep(time.Minute) // advances synctest's clock
}

func TestNoBatchOvertakesARefusedOne(t *testing.T) {
	for name, refuseFirst := range map[string]func(*testBroker){
		"by the handler": func(b *testBroker) {
			b.wantForBatches(cluster.UnknownTopicOrPartition, 0)
			b.leadForLong()
		},
		"by the log": func(b *testBroker) {
			b.leadForLong()
			b.sendCorrupt(0)
		},
		"again, while the next one is in flight": func(b *testBroker) {
			b.wantForBatches(cluster.UnknownTopicOrPartition, 0, 1, 0)
			b.leadForLong()
			b.wantForBatches(heldBack, 2)
			b.sendCorrupt(0)
		},
		"after an append that the log forgets": func(b *testBroker) {
			lists := [][]cluster.BrokerID{{0, 1}}
			id := b.topic("t", lists...)
			b.elect("t", id, 0, lists)
			b.wantForBatches(cluster.RequestTimedOut, 0)
			log, _, _ := b.h.d.Replicas.LeaderLog(cluster.TopicPartition{Topic: "t"})
			if _, err := log.TruncateTo(0); err != nil {
				b.t.Fatal(err)
			}
			b.elect("t", id, 1, ledHere)
		},
		"by the former leader": func(b *testBroker) { b.lead("t", 1) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, nil, func(b *testBroker) {
				refuseFirst(b)
				b.wantForBatches(heldBack, 1, 2)
				b.wantForBatches(cluster.None, 0, 1, 2)
			})
		})
	}
}

func TestNoBatchOvertakesWhereSequenceNumbersWrap(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.leadForLong()
		b.sendCorrupt(math.MaxInt32)
		b.wantForBatches(heldBack, 0)
		b.wantForBatches(cluster.None, math.MaxInt32, 0)
	})
}

func TestARefusalStopsNoProducer(t *testing.T) {
	for name, goOn := range map[string]func(*testBroker){
		"that gives the batch up": func(b *testBroker) {
			b.wantForBatches(heldBack, 1, 2)
			b.wantForBatches(cluster.None, 1, 2)
		},
		"that bumps its epoch": func(b *testBroker) {
			b.wantCode("the next epoch", b.produce(9, "t", -1, numberedBatch(b.t, 1, 0)).ErrorCode, cluster.None)
		},
		"that has written the batch on another way": func(b *testBroker) {
			b.doOn(b.inner(), 9, produceRequest("t", -1, numberedBatch(b.t, 0, 0)))
			b.wantForBatches(cluster.None, 1, 2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, nil, func(b *testBroker) {
				b.leadForLong()
				b.sendCorrupt(0)
				goOn(b)
			})
		})
	}
}

func TestOtherBatchesGetKafkasResponses(t *testing.T) {
	for name, lead := range map[string]func(*testBroker){
		"from the first leader": func(b *testBroker) { b.elect("t", b.topic("t", ledHere...), 0, ledHere) },
		"from a settled leader": func(b *testBroker) { b.leadForLong() },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, nil, func(b *testBroker) {
				lead(b)
				b.wantForBatches(cluster.None, 7)
				b.sendCorrupt(8)
				b.wantForBatches(cluster.OutOfOrderSequenceNumber, 9)
				b.wantForBatches(cluster.None, 8, 9)
			})
		})
	}
}

func TestAConnectionRemembersALimitedNumberOfRefusals(t *testing.T) {
	conn := new(wire.Conn)
	for id := range int64(2 * refusalsMax) {
		noteRefusal(conn, produceSlot{stream: batchStream{producerID: id}})
	}
	v, _ := conn.Values.Load(refusalsKey{})
	same(t, refusalsMax, len(v.(*refusals).first))

	req := produceRequest("t", -1, numberedBatch(t, 0, 1))
	if n := testing.AllocsPerRun(100, func() { takeOrder(conn, slotOf(req, 0, 0)) }); n > 0 {
		t.Errorf("the order of a batch takes %v allocations", n)
	}
}
