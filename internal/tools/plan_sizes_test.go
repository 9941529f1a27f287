package tools_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

// sizeAnswers counts the answers to DescribeLogDirs.
type sizeAnswers struct{ atomic.Int64 }

func (s *sizeAnswers) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if kmsg.Key(key) == kmsg.DescribeLogDirs {
		s.Add(1)
	}
}

func TestTheLeastPlanOnlyAsksForTheSizesOfNewCopies(t *testing.T) {
	t.Parallel()
	c, stop := testbroker.Dev(t, t.TempDir(), 3, nil)
	defer stop()
	var answers sizeAnswers
	tools, err := ops.Open(t.Context(), c.Bootstrap, kgo.WithHooks(&answers))
	if err != nil {
		t.Fatal(err)
	}
	defer tools.Close()
	if _, err := tools.CreateTopic(t.Context(), ops.NewTopic{Name: "t", Partitions: 1, Copies: 1}, false); err != nil {
		t.Fatal(err)
	}
	if err := (&testbroker.Broker{Addr: c.Bootstrap[0]}).Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	const batchSize = 68 // with one empty record
	for added := range 3 {
		var plan *ops.Plan
		isKnown := func() bool { // the asked broker can learn of the topic after its leader
			plan, err = tools.MakePlan(t.Context(), ops.Target{Topics: []string{"t"}, Copies: 1 + added, Least: true})
			return err == nil
		}
		if !testcluster.Poll(t, isKnown) {
			t.Fatal(err)
		}
		var toCopy klammapi.Bytes
		for _, m := range plan.Partitions {
			toCopy += m.Bytes
		}
		if toCopy != klammapi.Bytes(added*batchSize) || added == 0 && answers.Load() > 0 {
			t.Errorf("%d new copies need %d bytes and %d answers with sizes", added, toCopy, answers.Load())
		}
	}
}
