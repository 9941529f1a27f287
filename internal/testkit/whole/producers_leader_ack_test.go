package whole

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/tools/ops"
)

// replicationTime is enough for followers to fetch a record while nothing disturbs them, also over a slow link.
const replicationTime = 5 * time.Second

// produceWithLeaderAck writes with acks=1. It repeats no record, so none may be there twice.
//
// A leader that fails may lose such a record. So it only counts as confirmed once a reader has got it, or if no leader
// can have failed around its write. A deletion counts as such a fault, because its handover may not end, and
// the restore does not wait for that leader.
func (t *topic) produceWithLeaderAck(ctx context.Context) error {
	w := t.w
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client, id := t.leaderAckProducer(ctx), t.ledger.newProducer()
	for wait.Sleep(ctx, aWhile(time.Second)) {
		r, restSince := t.ledger.newRecord(id), time.Now().Add(-replicationTime)
		if err := t.sendWithLeaderAck(ctx, client, r); err != nil {
			return err
		}
		w.tasks.Go(func() {
			w.sleep(replicationTime)
			if !w.lastLeaderFault.after(restSince) && !t.lastDeletion.after(restSince) {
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
	t.ledger.change(func(e *entry) { e.isLeaderAck = true }, r)
	if err := client.ProduceSync(ctx, r).FirstErr(); err != nil {
		return err
	}
	t.ledger.answer(r)
	return nil
}

// checkLostLeaderAcks checks that each loss is reported, unless the evidence may have gone with a disk.
// It must follow a check of all records.
func (t *topic) checkLostLeaderAcks() {
	var lost []position
	t.ledger.each(func(e *entry) {
		if !e.isLeaderAck || e.at == nowhere || e.outcome == confirmed || e.fate != kept {
			return
		}
		t.w.reach(leaderAckIsLost)
		if !t.w.lastDamage.after(e.sentAt) && !e.mayBeMerged && !e.wasHidden {
			lost = append(lost, e.at)
		}
	})
	for _, at := range lost {
		t.w.await(unreported, "list the losses", t.w.withTools(func(ctx context.Context, tools *ops.Client) error {
			hasIt := func(l klammapi.Loss) bool {
				isWithin := l.Offset <= at.offset && (at.offset < l.Offset+l.Offsets || !l.IsCertain())
				return l.Topic == t.name && l.Partition == at.partition && isWithin
			}
			all, err := tools.Losses(ctx)
			if err != nil || slices.ContainsFunc(all, hasIt) {
				return err
			}
			state, err := tools.Examine(ctx) // a log that was in the trash does not know its acks
			if err == nil && !strings.Contains(fmt.Sprint(state.FindingsWithInfo()), fmt.Sprint(t.name, "-", at.partition, "/cut-")) {
				return fmt.Errorf("%v of %s is not set aside, and not among %v", at, t.name, all)
			}
			return err
		}))
	}
}

// explainsByLeaderAcks reports whether a finding is about records with acks=1, and there were such records. If it
// claims a loss, one of them must never have been seen.
func (w *world) explainsByLeaderAcks(f finding.Finding) (may bool) {
	if !strings.Contains(f.Means, "With acks=1") {
		return false
	}
	isDoubt := strings.Contains(f.What, "may lack")
	for _, t := range w.allTopics() {
		t.ledger.each(func(e *entry) { may = may || e.isLeaderAck && (isDoubt || e.outcome != confirmed) })
	}
	return may
}
