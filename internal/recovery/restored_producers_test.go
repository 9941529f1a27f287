package recovery_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The producer counts from 0 for each name, and the restored logs have its batches with the same numbers.
func TestATopicUnderAnotherNameDropsNoRecordAsADuplicate(t *testing.T) {
	s := newBucketSite(t, 1, 2)
	s.Create("t", []int32{1, 2}) // with 3 records
	producer := s.First().Client(t, kgo.StopProducerOnDataLossDetected(), kgo.UnknownTopicRetries(-1))
	write := func(topic string, n int) {
		for i := range n {
			s.Check(producer.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: fmt.Append(nil, topic, i)}).FirstErr())
		}
	}
	write("t", 3)
	s.point()
	s.klamm("backup restore t --as b --wait --yes", 0, "Restored b")
	write("b", 5)
	s.WantEnds("b", 11)

	s.Delete("t")
	s.klamm("trash restore t --as c --yes", 0, "Restored")
	producer.PurgeTopicsFromClient("t") // it has the id of c
	write("c", 5)
	s.WantEnds("c", 11)
}
