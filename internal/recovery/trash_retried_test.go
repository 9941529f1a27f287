package recovery_test

import (
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"klamm/internal/coord"
	"klamm/internal/protocol/record"
)

// Only the leader has a batch at the deletion, so its producer sends it to the stand-in again. The restored topic then
// loses it, as in a failover.
func TestAMergeCopiesARetriedBatchThatTheRestoredTopicHasLost(t *testing.T) {
	a := newAccident(t, 1, 2)
	b := record.NewBuilder(record.BuilderOptions{Idempotent: true, ProducerID: 1e9})
	b.Append(time.Now().UnixMilli(), nil, []byte("retried"))
	batch, err := b.Build()
	a.Check(err)
	send := func(acks kgo.Acks) {
		byName := kversion.Stable()
		byName.SetMaxKeyVersion(kmsg.Produce.Int16(), 11)
		cl := a.First().Client(t, kgo.MaxVersions(byName), kgo.DisableIdempotentWrite(), kgo.RequiredAcks(acks))
		a.Await("the batch is written", func() bool {
			req := kmsg.ProduceRequest{Topics: []kmsg.ProduceRequestTopic{
				{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}}
			return slices.ContainsFunc(slices.Sorted(maps.Keys(a.Brokers)), func(id int32) bool {
				resp, err := req.RequestWith(t.Context(), cl.Broker(int(id)))
				return err == nil && resp.Topics[0].Partitions[0].ErrorCode == 0
			})
		})
	}
	_, err = a.Admin().AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "min.insync.replicas", Value: new("2")}}, "t")
	a.Check(err)
	a.Stop(2)
	before, err := os.Stat(a.dirs(1, "t-0/*.log")[0])
	a.Check(err)
	send(kgo.LeaderAck()) // the high watermark stands
	a.Delete("t")
	a.Await("the log is in the trash", func() bool { return len(a.dirs(1, "t-0.*-delete/*.log")) == 1 })
	segment := a.dirs(1, "t-0.*-delete/*.log")[0]
	a.Start(2)
	a.write(a.producer(), 10)
	send(kgo.AllISRAcks())
	a.written[0], a.next = append(a.written[0], "retried"), a.next+1

	allowRestore := a.failStores(writes(coord.OpCreate, coord.TopicPath("t")))
	a.beginMerge()
	a.awaitWaiting("metadata store")
	a.Check(os.Truncate(segment, before.Size()))
	allowRestore()
	a.Await("the merge has ended", func() bool {
		r, err := coord.ReadReservation(t.Context(), a.Engine.Client(), "t")
		return err == nil && !r.Exists()
	})
	a.wantWhole()
}
