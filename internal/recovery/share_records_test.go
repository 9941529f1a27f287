package recovery_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/shard"
	sharestate "klamm/internal/broker/share/state"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/tools/ops"
)

// shareReader reads partition 0 of a topic for a share group, without the group's coordinator.
type shareReader struct {
	*site
	cl    *kgo.Client
	key   sharestate.Key
	epoch int32
}

// readAsShareGroup returns a reader from offset 0 on, for a group whose state is on a given broker.
func (s *site) readAsShareGroup(topic string, coordinator int32) *shareReader {
	s.Helper()
	stored, err := coord.ReadTopic(s.Context(), s.Engine.Client(), topic)
	s.Check(err)
	r := &shareReader{site: s, cl: s.First().Client(s), key: sharestate.Key{Group: "g", Partition: sharestate.Partition{TopicID: stored.ID}}}
	s.Await("the group's state is on the right broker", func() bool {
		find := kmsg.FindCoordinatorRequest{CoordinatorType: 2, CoordinatorKeys: []string{r.key.String()}}
		found, err := find.RequestWith(s.Context(), r.cl.Broker(1))
		if err != nil || found.Coordinators[0].ErrorCode != 0 {
			return false
		}
		if found.Coordinators[0].NodeID != coordinator {
			r.key.Group += "y" // an even byte would never change the parity of the hash
			return false
		}
		req := kmsg.InitializeShareGroupStateRequest{GroupID: r.key.Group, Topics: []kmsg.InitializeShareGroupStateRequestTopic{{TopicID: stored.ID,
			Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{StateEpoch: 1}}}}}
		resp, err := req.RequestWith(s.Context(), r.cl.Broker(int(coordinator)))
		return err == nil && resp.Topics[0].Partitions[0].ErrorCode == 0
	})
	return r
}

// fetch sends one request. It accepts some offsets, and returns records as first-last*count.
func (r *shareReader) fetch(broker int, records int32, accepted ...int64) (got string, acknowledged bool) {
	var p kmsg.ShareFetchRequestTopicPartition
	for _, offset := range accepted {
		p.AcknowledgementBatches = append(p.AcknowledgementBatches,
			kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{1}})
	}
	member := "m"
	req := kmsg.ShareFetchRequest{GroupID: &r.key.Group, MemberID: &member, ShareSessionEpoch: r.epoch, MaxWaitMillis: 200, MaxBytes: 1 << 20, MaxRecords: records,
		ShareAcquireMode: 1, Topics: []kmsg.ShareFetchRequestTopic{{TopicID: r.key.TopicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{p}}}}
	resp, err := req.RequestWith(r.Context(), r.cl.Broker(broker))
	if err != nil || resp.ErrorCode != 0 {
		r.epoch = 0
		return "", false
	}
	r.epoch++
	var all []string
	for _, a := range resp.Topics[0].Partitions[0].AcquiredRecords {
		all = append(all, fmt.Sprintf("%d-%d*%d", a.FirstOffset, a.LastOffset, a.DeliveryCount))
	}
	return strings.Join(all, " "), resp.Topics[0].Partitions[0].AcknowledgeErrorCode == 0
}

func (r *shareReader) wantNext(broker int, want string) {
	r.Helper()
	var got string
	r.Await("records for the share group", func() bool { got, _ = r.fetch(broker, 10); return got != "" })
	if got != want {
		r.Fatalf("broker %d delivers %s, want %s", broker, got, want)
	}
}

// accept repeats an acknowledgement at the start offset until it is stored.
func (r *shareReader) accept(broker int, offset int64) {
	r.Helper()
	r.Await("an acknowledgement is stored", func() bool { _, ok := r.fetch(broker, 0, offset); return ok })
}

func TestAShareGroupGoesOnAfterItsCoordinatorAndItsLeaderHaveStopped(t *testing.T) {
	s := newSite(t, 1, 2, 3)
	s.Create("jobs", []int32{2, 1, 3})
	r := s.readAsShareGroup("jobs", 3)
	r.wantNext(2, "0-2*1")
	s.Stop(3)
	r.accept(2, 0)

	s.Start(3)
	s.Await("the state is on all brokers", func() bool {
		m, err := s.Admin().Metadata(t.Context(), cluster.ShareStateTopic)
		own := m.Topics[cluster.ShareStateTopic].Partitions
		return err == nil && len(own) > 0 && slices.Contains(own[shard.PartitionOf(r.key.String(), len(own))].ISR, 3)
	})
	s.Stop(2)
	r.wantNext(1, "1-2*2")
	s.First().AwaitPage(t, "/metrics", "kafka_server_sharepartitionmetrics_inflightmessagecount 2", "klamm_share_records_redelivered_total 2")
}

func TestARestoredTopicHasTheStateOfItsShareGroupsButNoLocks(t *testing.T) {
	s := newSite(t, 1)
	s.Create("jobs", []int32{1})
	r := s.readAsShareGroup("jobs", 1)
	r.wantNext(1, "0-2*1")
	r.accept(1, 0)
	s.Delete("jobs")
	s.First().AwaitPage(t, "/metrics", "kafka_server_sharepartitionmetrics_inflightmessagecount 0", "klamm_share_partitions 0")
	s.restore(ops.Restore{Topic: "jobs", As: "work"})
	r.wantNext(1, "1-2*2")
}

func TestAShareGroupGoesOnAfterAnOlderBackupOfTheStoreIsRestored(t *testing.T) {
	s := newSite(t, 1)
	s.Create("jobs", []int32{1})
	r := s.readAsShareGroup("jobs", 1)
	backup := s.backUp()
	s.Stop(1)
	s.Start(1) // raises the leader epoch above that in the backup
	r.cl = s.First().Client(s)
	r.wantNext(1, "0-2*1")
	r.accept(1, 0)
	s.putBack(backup, 1)
	r.cl = s.First().Client(s)
	r.wantNext(1, "1-2*2")
}
