package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/record"
)

func TestClientsWaitUntilTheBrokerKnowsTheCluster(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.h.d.Gate = metadata.NewGate()
		b.lead("t", 1) // the controller does not wait
		from := time.Now()
		if resp, err := b.dial("b0:9092", "early").Request(b.ctx, kmsg.NewPtrMetadataRequest()); err == nil {
			t.Errorf("answered: %+v", resp)
		}
		if waited := time.Since(from); waited != announcementWait {
			t.Errorf("closed after %v, want %v", waited, announcementWait)
		}
		b.do(0, kmsg.NewPtrDescribeConfigsRequest()) // answered by the broker itself
		done := make(chan int16)
		go func() { done <- b.produce(9, "t", 1, batch(t, record.BuilderOptions{}, "v")).ErrorCode }()
		synctest.Wait()
		select {
		case code := <-done:
			t.Errorf("a record is answered with %d before the broker knows the cluster", code)
		default:
		}
		b.h.d.Gate.Open()
		if code := <-done; code != 0 {
			t.Errorf("then it is answered with %d", code)
		}
	})
}
