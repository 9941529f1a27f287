package ops

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/testkit/stubbroker"
)

func TestPartitionsWithoutAKlammBrokerInSyncCannotBeRestored(t *testing.T) {
	topic := func(name string, isrs ...[]int32) kadm.TopicDetail {
		d := kadm.TopicDetail{Topic: name, Partitions: kadm.PartitionDetails{}}
		for n, isr := range isrs {
			d.Partitions[int32(n)] = kadm.PartitionDetail{Topic: name, Partition: int32(n), ISR: isr}
		}
		return d
	}
	klamm := []int32{1, 2}
	for name, c := range map[string]struct {
		kept map[string]time.Duration
		want string
	}{
		"the topic is kept":        {map[string]time.Duration{"orders": time.Hour}, "You can restore them for 1 h."},
		"some partitions are lost": {map[string]time.Duration{"mixed": time.Hour}, "You can restore them for 1 h. The records of mixed-0, mixed-2 are lost: no klamm broker is in sync there, and brokers of Apache Kafka keep no deleted topics."},
		"one topic is not kept":    {map[string]time.Duration{"orders": time.Hour, "mixed": 0}, "You can restore them for 1 h, but not mixed (trash.retention.ms=0)."},
		"the shortest time counts": {map[string]time.Duration{"orders": time.Hour, "others": time.Minute}, "You can restore them for 1 min."},
		"no topic is kept":         {map[string]time.Duration{"orders": 0, "mixed": 0}, "You cannot restore them."},
	} {
		t.Run(name, func(t *testing.T) {
			details := kadm.TopicDetails{}
			for _, d := range []kadm.TopicDetail{topic("orders", []int32{1, 3}, []int32{3, 2}), topic("others", []int32{1}), topic("mixed", []int32{3}, []int32{3, 1}, []int32{4, 3})} {
				if _, asked := c.kept[d.Topic]; asked {
					details[d.Topic] = d
				}
			}
			if got := restorable(c.kept, details, klamm).Text("them"); got != c.want {
				t.Errorf("%s\nwant %s", got, c.want)
			}
		})
	}
}

func TestDeletionsAreFinalWhileAKafkaBrokerIsTheController(t *testing.T) {
	c, err := Open(t.Context(), []string{startKafkaController(t)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got := c.Restorable(t.Context(), []string{"orders"}).Text("it"); !strings.HasPrefix(got, "You cannot restore it: broker 4, the controller, runs Apache Kafka") {
		t.Error(got)
	}
}

// startKafkaController starts a broker 4 that is the controller and only supports ApiVersions and Metadata. It returns
// its address.
func startKafkaController(t *testing.T) string { return stubbroker.Start(t, nil) }
