package api

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// Java clients from 4.0 begin again with each transaction. If each counted, a busy producer would use up the memory for
// state in hours and then stall.
func TestAProducerThatBeginsAgainIsCountedOnce(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		write := func(producer int64, epoch int16) int64 {
			t.Helper()
			req := produceRequest("t", -1, batch(t, record.BuilderOptions{Idempotent: true, ProducerID: producer, ProducerEpoch: epoch}, "v"))
			b.wantCode("write", b.do(9, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode, cluster.None)
			return b.usedMemory()
		}
		before := b.usedMemory()
		one := write(1, 0)
		if one-before < budget.ProducerBytes {
			t.Errorf("a producer counts for %d bytes", one-before)
		}
		for epoch := int16(1); epoch < 10; epoch++ {
			if got := write(1, epoch); got != one {
				t.Errorf("%d bytes are in use after epoch %d, want %d", got, epoch, one)
			}
		}
		if two := write(2, 0); two-one < budget.ProducerBytes {
			t.Errorf("a second producer counts for %d bytes", two-one)
		}
	})
}

// A producer without state may begin with any sequence number.
func TestAProducerIsCountedWhateverItsFirstSequenceIs(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		write := func(producer int64, sequence int32) int64 {
			t.Helper()
			records := batch(t, record.BuilderOptions{Idempotent: true, ProducerID: producer, BaseSequence: sequence}, "v")
			b.wantCode("write", b.produce(9, "t", -1, records).ErrorCode, cluster.None)
			return b.usedMemory()
		}
		before := b.usedMemory()
		one := write(1, 7)
		if one-before < budget.ProducerBytes {
			t.Errorf("a producer counts for %d bytes", one-before)
		}
		if got := write(1, 8); got != one {
			t.Errorf("%d bytes are in use after the second batch, want %d", got, one)
		}
	})
}

// The log keeps the transactional id with the guard, also if the coordinator does not confirm the transaction.
func TestTheGuardOfARefusedTransactionIsCounted(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		id := strings.Repeat("x", 30_000)
		req := produceRequest("t", -1, batch(t, record.BuilderOptions{Idempotent: true, Transactional: true, ProducerID: 1, BaseSequence: 7}, "v"))
		req.TransactionID = &id
		before := b.usedMemory()
		if b.do(9, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0 {
			t.Fatal("the batch of an unknown transaction was appended")
		}
		synctest.Wait()
		if got := b.usedMemory() - before; got < int64(len(id)) {
			t.Errorf("the guard counts for %d bytes", got)
		}
	})
}
