package whole

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const eligibleWaits violationKind = "a partition has no leader although an eligible replica runs"

type describedPartition = kmsg.DescribeTopicPartitionsResponseTopicPartition

// awaitDescribed waits until a condition holds for each partition of the named topics, or else of all topics.
func (w *world) awaitDescribed(kind violationKind, what string, holds func(describedPartition) bool, topics ...string) {
	w.await(kind, what, func(ctx context.Context) error {
		client, req := w.client(), kmsg.NewDescribeTopicPartitionsRequest()
		defer client.Close()
		for _, name := range topics {
			req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
		}
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			if len(t.Partitions) == 0 {
				return errors.New(*t.Topic + " is unknown")
			}
			for _, p := range t.Partitions {
				if !holds(p) {
					return fmt.Errorf("%s-%d has leader %d, ISR %v and eligible replicas %v", *t.Topic, p.Partition, p.LeaderID,
						p.ISR, p.EligibleLeaderReplicas)
				}
			}
		}
		return nil
	})
	w.note("  done: %s", what)
}

// loseLastLeader stops the brokers one by one. The last one only returns when eligible replicas have replaced it.
func (w *world) loseLastLeader() {
	// A restarted follower can stay in the ISR, but only trusts its log after a fetch, which waits in an idle partition.
	// If it is killed before, it is eligible, and must still not lead.
	if w.lastStart.after(time.Now().Add(-10 * time.Second)) {
		w.sleep(time.Second)
	}
	all := w.shuffledBrokers()
	last := all[0]
	var starts []func()
	for _, m := range all[1:] {
		oneOf([]func(){m.kill, m.shutDown})()
		starts = append(starts, m.start)
		w.outage()
	}
	last.kill()
	w.inTurn(starts)
	w.awaitDescribed(eligibleWaits, "await the eligible leaders", func(p describedPartition) bool {
		isRunning := func(id int32) bool { return id >= 0 && id != last.id }
		return isRunning(p.LeaderID) || !slices.ContainsFunc(p.EligibleLeaderReplicas, isRunning)
	})
	w.outage()
	last.start()
}
