package node

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestARunningBrokerTakesALimitForItsUploads(t *testing.T) {
	s := newBucketSite(t, 1)
	s.create("t", []int32{1})
	s.wantOf("configs --alter --broker 1 --add-config bucket.upload.max.bytes.per.second=100000", "Completed")
	s.point()
	noise, began := make([]byte, 110_000), time.Now()
	rand.Read(noise)
	s.check(s.first().client(s).ProduceSync(s.Context(), &kgo.Record{Topic: "t", Value: noise}).FirstErr())
	s.point()
	if took := time.Since(began); took < time.Second {
		t.Errorf("the upload took only %v", took)
	}
}
