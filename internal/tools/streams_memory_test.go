package tools_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

func TestLargeStreamsGroupsThatJoinTogetherStayWithinTheStateMemory(t *testing.T) {
	const groups, most = 12, 2 << 20 // the 2,500 tasks of a group take 580 kB
	r := newStuckRigWith(t, map[string]string{"klamm.state.memory.max": fmt.Sprint(most),
		"offsets.topic.num.partitions": "8", "group.streams.initial.rebalance.delay.ms": "0", "num.partitions": "250"})
	admin := kadm.NewClient(r.producer)
	var topology []subtopology
	for i := range 10 {
		r.check(testbroker.CreateTopic(t, admin, fmt.Sprint("in", i), nil))
		topology = append(topology, subtopology{SubtopologyID: fmt.Sprint(i), SourceTopics: []string{fmt.Sprint("in", i)}})
	}
	_, err := admin.DescribeGroups(t.Context(), "g") // creates the offsets topic
	r.check(err)
	assigned := make([]bool, groups)
	var joining sync.WaitGroup
	for n := range groups {
		broker := r.Client(t).SeedBrokers()[0]
		joining.Go(func() {
			req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
			req.Group, req.MemberID, req.RebalanceTimeoutMillis, req.ProcessID = fmt.Sprint("g", n), "m", 60_000, new("p")
			req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
			req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: topology}
			testcluster.Poll(t, func() bool { // until its coordinator has loaded
				resp, err := req.RequestWith(t.Context(), broker)
				assigned[n] = err == nil && len(resp.ActiveTasks) > 0
				return err == nil && !kerr.IsRetriable(kerr.ErrorForCode(resp.ErrorCode))
			})
		})
	}
	joining.Wait()
	running := len(slices.DeleteFunc(assigned, func(has bool) bool { return !has }))
	if used := r.Gauge(t, `klamm_state_memory_bytes{kind="members"}`); used > most || running != 3 {
		t.Errorf("%d groups have their tasks, and the members take %d bytes of %d", running, used, most)
	}
}
