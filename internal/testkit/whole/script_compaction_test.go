package whole

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/retention"
	"klamm/internal/tools/ops"
)

// In these scripts a replica is behind while the others compact their logs.

func (t *topic) deleteKeys(records ...*kgo.Record) {
	var tombstones []*kgo.Record
	producer := t.ledger.newProducer()
	for _, r := range records {
		tombstones = append(tombstones, t.ledger.newSuccessor(producer, r, true))
	}
	t.send(tombstones...)
}

// outlastTombstones writes until compaction could have removed the present tombstones and markers.
func (t *topic) outlastTombstones() {
	for range 7 {
		t.awaitWrites()
		t.w.sleep(tombstoneRetention + time.Second)
	}
}

func (t *topic) checkTombstonesGo() {
	t.outlastTombstones()
	for _, r := range slices.Concat(t.check().partitions...) {
		if r.Value == nil {
			t.w.fail(leftBehind, "%s has a tombstone at %d@%d", t.name, r.Partition, r.Offset)
		}
	}
}

// awaitReason waits until topic describe names a reason why records are still there.
func (t *topic) awaitReason(code retention.Reason) {
	t.w.command(fmt.Sprint("see that ", t.name, " is held by ", code), func(ctx context.Context, tools *ops.Client) error {
		report, err := tools.Topic(ctx, t.name)
		if err != nil {
			return err
		}
		reasons := tools.RetentionReasons(ctx, t.name, report.Partitions)
		if len(reasons) == 0 || reasons[0].Code != string(code) {
			return fmt.Errorf("the reasons are %v", reasons)
		}
		return nil
	})
}

func TestAReplicaThatWasAwayServesNoDeletedKey(t *testing.T) {
	simulate(t, with("compact"), func(w *world) {
		people := w.newTopic("people")
		secrets := people.produce(4)
		w.cause("restart", func(w *world) {
			w.broker(3).shutDown()
			people.deleteKeys(secrets...)
			people.outlastTombstones()
			w.awaitFinding("tombstones-held")
			people.awaitReason(retention.ReplicaBehind)
			w.broker(3).start()
		})
		people.checkReplicas()
		people.checkTombstonesGo()
		w.finish()
	})
}

// A broker learns of a deletion before it is told to remove the logs. The slow link widens that gap.
func TestTheDoctorWorksWhileATopicWithHeldTombstonesIsDeleted(t *testing.T) {
	simulate(t, with("compact"), func(w *world) {
		people := w.newTopic("people")
		secrets := people.produce(4)
		w.broker(3).shutDown()
		people.deleteKeys(secrets...)
		people.outlastTombstones()
		w.awaitFinding("tombstones-held")
		w.slowDownLinksOf(w.controller(), slowLinkMax)
		w.together(people.delete, func() {
			for end := time.Now().Add(3 * time.Second); time.Now().Before(end); {
				w.command("ask the brokers for their logs", func(ctx context.Context, tools *ops.Client) error {
					_, err := tools.Examine(ctx)
					return err
				})
			}
		})
	})
}

func TestAReplicaThatWasAwayServesNoAbortedRecord(t *testing.T) {
	p := with("compact")
	p.brokerSettings += " producer.id.expiration.ms=3000 producer.id.expiration.check.interval.ms=1000"
	simulate(t, p, func(w *world) {
		people := w.newTopic("people")
		producer := people.transactionalProducer(w.ctx)
		for _, commitsLater := range []bool{true, false} {
			must(0, producer.begin(w.ctx))
			w.broker(3).shutDown()
			must(0, producer.end(w.ctx, false))
			people.outlastTombstones()
			if commitsLater {
				producer = people.transactionalProducer(w.ctx)
				for range 5 { // so that each partition gets a marker
					must(0, errors.Join(producer.begin(w.ctx), producer.end(w.ctx, true)))
				}
			}
			w.broker(3).start()
			w.awaitRecovery()
			people.checkReplicas()
		}
		w.finish()
	})
}

// The replica is in the ISR when the tombstones go.
func TestAnOlderDiskServesNoDeletedKey(t *testing.T) {
	simulate(t, with("compact"), func(w *world) {
		people := w.newTopic("people")
		secrets := people.produce(4)
		older := w.broker(3).snapshot()
		people.deleteKeys(secrets...)
		people.checkTombstonesGo()
		w.restartWith(w.broker(3), older)
		w.finish()
	})
}

func TestACoordinatorThatWasAwayHasNoDeletedOffset(t *testing.T) {
	simulate(t, with("compact-internal"), func(w *world) {
		orders, offsets := w.newTopic("orders"), &topic{w: w, name: "__consumer_offsets"}
		orders.commitFor("gone", 0)
		offsets.alter("delete.retention.ms=10000 segment.ms=10000 min.cleanable.dirty.ratio=0.01")
		offsets.moveTo(3, 1, 2)
		w.broker(3).shutDown()
		w.request("delete the group", func(ctx context.Context, client *kgo.Client) error {
			_, err := kadm.NewClient(client).DeleteGroup(ctx, "gone")
			return err
		})
		for i := range 16 {
			orders.commitFor(fmt.Sprint("other-", i%2), 0) // one for each partition
			w.sleep(6 * time.Second)
		}
		w.broker(3).start()
		w.awaitRecovery()
		offsets.elect()
		offsets.awaitPartitions("await the election", func(p partitionState) bool { return p.Leader == 3 })
		w.request("find no offset", func(ctx context.Context, client *kgo.Client) error {
			got, err := kadm.NewClient(client).FetchOffsets(ctx, "gone")
			if len(got) > 0 {
				w.fail(revivedKey, "the deleted group has the offsets %v", got)
			}
			return err
		})
	})
}

// The new leader has values whose tombstones are lost. The others have already removed these values.
func TestReplicasHaveTheSameKeysAfterAnUncleanElection(t *testing.T) {
	simulate(t, with("compact"), func(w *world) {
		people := w.newTopic("people")
		values := people.produce(4)
		w.broker(3).shutDown()
		people.deleteKeys(values...)
		people.outlastTombstones()
		people.alter("unclean.leader.election.enable=true")
		starts := w.killAllBut(w.broker(3))
		w.broker(3).start()
		people.awaitPartitions("await the election", func(p partitionState) bool { return p.Leader == 3 })
		w.inTurn(starts)
		w.awaitRecovery()
		people.ledger.each(func(e *entry) { e.become(deleted) })
		people.ledger.change(func(e *entry) { e.fate, e.successor = kept, 0 }, values...)
		people.checkReplicas()
	})
}

// The new replica gets the values from a leader that has not compacted yet, and the rest from one that has.
func TestANewReplicaWithTwoLeadersServesNoDeletedKey(t *testing.T) {
	p := with("compact")
	p.brokerSettings += " replica.fetch.max.bytes=1"
	simulate(t, p, func(w *world) {
		people := w.newTopic("people")
		people.moveTo(1, 2)
		people.elect()
		w.command("pause the cleaner of broker 1", func(ctx context.Context, tools *ops.Client) error {
			pause := pairs("log.cleaner.backoff.ms=3600000")
			_, err := tools.ChangeSettings(ctx, must(ops.ParseConfigurable("broker/1")), pause, nil, false)
			return err
		})
		secrets := people.produce(8)
		people.outlastTombstones()
		people.deleteKeys(secrets...)
		people.outlastTombstones()

		w.together(func() { people.assign(map[int32][]int32{0: {1, 2, 3}, 1: {1, 2, 3}}) }, func() {
			for hasBatch := false; !hasBatch; w.sleep(100 * time.Microsecond) {
				w.eachSegment("people", func(key string, f vfs.File) {
					hasBatch = hasBatch || strings.HasPrefix(key, w.broker(3).host()+"/") && must(f.Size()) > 0
				})
			}
			w.broker(1).kill()
		})
		people.awaitPartitions("see broker 3 take the place of broker 1 in the ISRs", func(p partitionState) bool {
			return slices.Contains(p.ISR, 3) && !slices.Contains(p.ISR, 1)
		})
		people.awaitWrites()
		people.checkReplicas()
	})
}
