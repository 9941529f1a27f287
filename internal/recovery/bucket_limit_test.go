package recovery_test

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestARunningBrokerTakesALimitForItsUploads(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Create("t", []int32{1})
	s.ToolPrints("configs --alter --broker 1 --add-config bucket.upload.max.bytes.per.second=100000", "Completed")
	s.point()
	noise, began := make([]byte, 110_000), time.Now()
	rand.Read(noise)
	s.Check(s.First().Client(s).ProduceSync(s.Context(), &kgo.Record{Topic: "t", Value: noise}).FirstErr())
	s.point()
	if took := time.Since(began); took < time.Second {
		t.Errorf("the upload took only %v", took)
	}
}
