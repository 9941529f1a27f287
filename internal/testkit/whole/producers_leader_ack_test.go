package whole

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/wait"
)

// replicationTime is enough for followers to fetch a record while nothing disturbs them, also over a slow link.
const replicationTime = 5 * time.Second

// produceWithLeaderAck writes with acks=1. It repeats no record, so none may be there twice.
//
// A change of the leader may lose such a record. So it only counts as confirmed once a reader has got it, or if the
// cluster was at rest around its write.
func (t *topic) produceWithLeaderAck(ctx context.Context) error {
	w := t.w
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client, id := t.leaderAckProducer(ctx), t.ledger.newProducer()
	for wait.Sleep(ctx, aWhile(3*time.Second)) {
		r, restSince := t.ledger.newRecord(id), time.Now().Add(-replicationTime)
		if err := t.sendWithLeaderAck(ctx, client, r); err != nil {
			return err
		}
		w.tasks.Go(func() {
			w.sleep(replicationTime)
			if !w.lastUnrest.after(restSince) && !w.lastLeaderChange.after(restSince) {
				t.ledger.acknowledge(r)
			}
		})
	}
	return nil
}

func (t *topic) leaderAckProducer(ctx context.Context, opts ...kgo.Opt) *kgo.Client {
	return t.producer(ctx, append(opts, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(),
		kgo.RecordRetries(0))...)
}

func (t *topic) sendWithLeaderAck(ctx context.Context, client *kgo.Client, r *kgo.Record) error {
	if err := client.ProduceSync(ctx, r).FirstErr(); err != nil {
		return err
	}
	t.ledger.change(func(e *entry) { e.at, e.isLeaderAck = position{r.Partition, r.Offset}, true }, r)
	return nil
}

// countLostLeaderAcks must follow a check of all records.
func (t *topic) countLostLeaderAcks() {
	t.ledger.each(func(e *entry) {
		if e.isLeaderAck && e.outcome != confirmed && e.fate == kept {
			t.w.reach(leaderAckIsLost)
		}
	})
}
