//go:build interop

package interop

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/testkit/testcluster"
)

// queueLoad is a share group that works off a topic of the load. Its members release some records once, and accept the
// others. No record may be skipped, come twice with the same count, or come after its acceptance was confirmed.
type queueLoad struct {
	c       *trio
	topic   string
	admin   *kgo.Client
	stop    context.CancelFunc
	members sync.WaitGroup

	mu       sync.Mutex
	jobs     map[job]*jobHistory
	accepted int // with a confirmation
}

type job struct {
	partition int32
	offset    int64
}

type jobHistory struct {
	counts    []int32
	confirmed int32 // the count of the delivery whose acceptance was confirmed
}

const (
	queueGroup = "queue"
	queueLimit = 10
)

// queueProperties let a group go on soon after a member or its locks were lost.
var queueProperties = []string{"share.coordinator.state.topic.num.partitions=3", "share.coordinator.state.topic.prune.interval.ms=3000",
	"group.share.min.record.lock.duration.ms=1000", "group.share.record.lock.duration.ms=5000", fmt.Sprint("group.share.delivery.count.limit=", queueLimit),
	"group.share.min.heartbeat.interval.ms=500", "group.share.heartbeat.interval.ms=500"}

// startQueue returns nil, whose methods do nothing, in clusters with brokers of Kafka.
func (x *chaos) startQueue(topic string) *queueLoad {
	c := x.trio
	c.t.Helper()
	if x.state == nil {
		return nil
	}
	q := &queueLoad{c: c, topic: topic, admin: c.client(), jobs: map[job]*jobHistory{}}
	setShareGroup(c.t, q.admin, queueGroup, "share.auto.offset.reset", "earliest")
	for i := range c.brokers {
		testcluster.Await(c.t, "the broker knows the settings of the share group", func() (bool, string) {
			req := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig,
				ResourceName: queueGroup, ConfigNames: []string{"share.auto.offset.reset"}}}}
			resp, err := req.RequestWith(c.t.Context(), q.admin.Broker(i+1))
			return err == nil && len(resp.Resources[0].Configs) == 1 && *resp.Resources[0].Configs[0].Value == "earliest", fmt.Sprint(resp, err)
		})
	}
	ctx, stop := context.WithCancel(c.t.Context())
	q.stop = stop
	for range 2 {
		q.members.Go(q.member(ctx))
	}
	c.t.Cleanup(q.members.Wait)
	q.awaitProgress()
	return q
}

// member returns the work of a member.
func (q *queueLoad) member(ctx context.Context) func() {
	var failed sync.Map // partitions with an error since the last poll
	cl := q.c.client(kgo.ShareGroup(queueGroup), kgo.ConsumeTopics(q.topic), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			for _, r := range results {
				if r.Err != nil {
					failed.Store(r.Partition, true)
				}
			}
		}))
	return func() {
		for ctx.Err() == nil {
			var accepted []*kgo.Record
			for r := range cl.PollFetches(ctx).RecordsAll() {
				if q.delivered(r); r.Offset%10 == 0 && r.DeliveryCount() == 1 {
					r.Ack(kgo.AckRelease)
				} else {
					r.Ack(kgo.AckAccept)
					accepted = append(accepted, r)
				}
			}
			if cl.FlushAcks(ctx) != nil {
				return
			}
			q.confirmed(slices.DeleteFunc(accepted, func(r *kgo.Record) bool { _, lost := failed.Load(r.Partition); return lost }))
			failed.Clear()
		}
	}
}

func (q *queueLoad) delivered(r *kgo.Record) {
	q.mu.Lock()
	defer q.mu.Unlock()
	j, count := job{r.Partition, r.Offset}, r.DeliveryCount()
	if q.jobs[j] == nil {
		q.jobs[j] = &jobHistory{}
	}
	h := q.jobs[j]
	if slices.Contains(h.counts, count) || count > queueLimit || h.confirmed > 0 && count > h.confirmed {
		q.c.t.Errorf("%s the share group gets %+v with count %d after %+v", time.Now().UTC().Format("15:04:05.000"), j, count, h)
	}
	h.counts = append(h.counts, count)
}

// confirmed notes accepted records. If a lock has run out and another member has finished the record, the confirmation
// is for that one's delivery.
func (q *queueLoad) confirmed(records []*kgo.Record) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, r := range records {
		h := q.jobs[job{r.Partition, r.Offset}]
		h.confirmed = slices.Max(h.counts)
	}
	q.accepted += len(records)
}

func (q *queueLoad) awaitProgress() {
	if q == nil {
		return
	}
	q.c.t.Helper()
	q.mu.Lock()
	before := q.accepted
	q.mu.Unlock()
	testcluster.Await(q.c.t, "the share group accepts records", func() (bool, string) {
		q.mu.Lock()
		defer q.mu.Unlock()
		return q.accepted > before, fmt.Sprint(q.accepted, " are accepted")
	})
}

// finish checks that the group has got all records. The load must have ended.
func (q *queueLoad) finish() {
	if q == nil {
		return
	}
	t := q.c.t
	t.Helper()
	awaitNoLag(t, q.admin, queueGroup)
	q.stop()
	q.members.Wait()
	var ends kadm.ListedOffsets
	testcluster.Await(t, "the ends of the topic are known", func() (bool, string) {
		var err error
		ends, err = kadm.NewClient(q.admin).ListEndOffsets(t.Context(), q.topic)
		return err == nil && ends.Error() == nil, fmt.Sprint(err, ends)
	})
	again := 0
	ends.Each(func(end kadm.ListedOffset) {
		for offset := range end.Offset {
			h := q.jobs[job{end.Partition, offset}]
			if h == nil || offset%10 == 0 && slices.Max(h.counts) == 1 {
				t.Fatalf("the share group has skipped offset %d of partition %d after %+v", offset, end.Partition, h)
			}
			if offset%10 != 0 && len(h.counts) > 1 {
				again++
			}
		}
	})
	t.Logf("the share group got %d records, %d of them again because of faults", len(q.jobs), again)
}
