package whole

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi/finding"
	"klamm/internal/tools/ops"
)

// In these scripts the last leader has records that no other replica has.

// writeToLastLeader stops the brokers 2 and 3, and gives ten records to broker 1 with acks=1.
func (t *topic) writeToLastLeader() (records []*kgo.Record) {
	t.produce(10)
	t.w.broker(2).shutDown()
	t.w.broker(3).shutDown()
	t.awaitAlone(3)
	client := t.leaderAckProducer(t.w.ctx, kgo.SeedBrokers(t.w.broker(1).address()))
	for range 10 {
		r := t.ledger.newRecord(t.ledger.newProducer())
		must(0, t.sendWithLeaderAck(t.w.ctx, client, r))
		records = append(records, r)
	}
	return records
}

func TestAPartitionWaitsForALastLeaderThatHasStoppedCleanly(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.ledger.acknowledge(orders.writeToLastLeader()...)
		w.broker(1).shutDown()
		w.broker(2).start()
		w.broker(3).start()
		w.sleep(20 * time.Second)
		w.broker(1).start()
		w.finish()
	})
}

func TestTheWaitForALastLeaderIsShortIfItHasCrashed(t *testing.T) {
	simulate(t, plan{brokerSettings: "min.insync.replicas=2"}, func(w *world) {
		orders, controller := w.newTopic("orders"), w.controller()
		others := slices.DeleteFunc(w.shuffledBrokers(), func(m *machine) bool { return m == controller })
		last, eligible := others[0], others[1]
		orders.moveTo(last.id, eligible.id)
		waitAfter := func(stop func()) time.Duration {
			orders.produce(10)
			eligible.shutDown()
			stop()
			eligible.start()
			began := time.Now()
			orders.awaitSuccessorOf(last.id)
			took := time.Since(began)
			last.start()
			w.awaitRecovery()
			return took
		}
		crash, stop := waitAfter(last.kill), waitAfter(last.shutDown)
		if crash > 10*time.Second || stop < 30*time.Second || stop > 40*time.Second {
			w.fail(eligibleWaits, "the election takes %v of simulated time after a crash, and %v after a stop", crash, stop)
		}
	})
}

func TestALastLeaderThatIsLateSetsItsRecordsAsideAndReportsThem(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders, lost := w.newTopic("orders"), 0
		for _, stop := range []func(){w.broker(1).shutDown, w.broker(1).kill} {
			records := orders.writeToLastLeader()
			stop()
			w.broker(2).start()
			w.broker(3).start()
			orders.awaitSuccessorOf(1)
			w.broker(1).start()
			w.awaitRecovery()
			orders.checkReplicas()
			for _, r := range records {
				if len(orders.filesWith([]*kgo.Record{r})) == 0 {
					w.fail(unreported, "no file has the record at %d@%d", r.Partition, r.Offset)
				}
			}
			lost += len(records)
			w.awaitLostOffsets(lost)
			w.awaitFinding("records-lost")
			w.command("dismiss", func(ctx context.Context, tools *ops.Client) error { return tools.DismissLosses(ctx) })
		}
		w.cause("kill-all", (*world).killAll)
		w.sleep(time.Minute)
		w.awaitLostOffsets(lost)
		if left := w.awaitSilentDoctor(); len(left) > 0 {
			w.fail(falseFinding, "the doctor still finds %v", left)
		}
	})
}

func TestAFormerLeaderThatIsReassignedAwayReportsItsRecords(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.writeToLastLeader()
		w.replaceLeaderByFollowers()
		orders.awaitSuccessorOf(1)
		orders.moveTo(2, 3)
		w.broker(1).start()
		w.awaitFinding("records-lost")
	})
}

func (w *world) awaitLostOffsets(want int) {
	w.await(unreported, "list the losses", w.withTools(func(ctx context.Context, tools *ops.Client) error {
		all, err := tools.Losses(ctx)
		got := 0
		for _, l := range all {
			got += int(l.Offsets)
		}
		if err == nil && got != want {
			return fmt.Errorf("want %d lost offsets, got %+v", want, all)
		}
		return err
	}))
}

func TestAPowerCutCostsNoNewCopyOfALogThatHasItsTombstones(t *testing.T) {
	simulate(t, with("compact").withoutSyncs(), func(w *world) {
		people := w.newTopic("people")
		secrets := people.produce(8)
		w.sleep(time.Minute)
		boot := w.broker(3).cutPower()
		people.deleteKeys(append(people.produce(8), secrets...)...)
		people.outlastTombstones()
		boot()
		w.awaitRecovery()
		people.checkReplicas()
		w.command("find nothing set aside", func(ctx context.Context, tools *ops.Client) error {
			state, err := tools.Examine(ctx)
			isAside := func(f finding.Finding) bool { return f.Code == "records-set-aside" }
			if err == nil && slices.ContainsFunc(state.FindingsWithInfo(), isAside) {
				w.fail(leftBehind, "the doctor finds %v", state.FindingsWithInfo())
			}
			return err
		})
	})
}
