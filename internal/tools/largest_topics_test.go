package tools_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

func TestTopicsAreOrderedByTheSizeOfOneCopy(t *testing.T) {
	t.Parallel()
	c, stop := testbroker.Dev(t, t.TempDir(), 3, nil)
	defer stop()
	tools, err := ops.Open(t.Context(), c.Bootstrap)
	if err != nil {
		t.Fatal(err)
	}
	defer tools.Close()
	producer := (&testbroker.Broker{Addr: c.Bootstrap[0]}).Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for _, topic := range []ops.NewTopic{{Name: "copied", Partitions: 1, Copies: 3}, {Name: "spread", Partitions: 2, Copies: 1}} {
		if _, err := tools.CreateTopic(t.Context(), topic, false); err != nil {
			t.Fatal(err)
		}
		for p := range int32(topic.Partitions) {
			if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: topic.Name, Partition: p}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	got := slices.DeleteFunc(tools.LargestTopics(t.Context()).Names(), func(name string) bool { return strings.HasPrefix(name, "_") })
	if want := []string{"spread", "copied"}; !slices.Equal(got, want) {
		t.Errorf("the order is %v, want %v", got, want)
	}
}
