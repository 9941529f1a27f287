package whole

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/wait"
	"klamm/internal/broker/topics"
)

// In these scripts no leader fails, so each record with acks=1 counts from its response on.

// startBusyLeaderAcks writes so often that a leader is always ahead of a slow follower.
func (t *topic) startBusyLeaderAcks() {
	t.producers = append(t.producers, t.w.launch("busy producer with acks=1", func(ctx context.Context) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		client, id := t.leaderAckProducer(ctx, kgo.MetadataMinAge(100*time.Millisecond)), t.ledger.newProducer()
		for wait.Sleep(ctx, 30*time.Millisecond) {
			if r := t.ledger.newRecord(id); t.sendWithLeaderAck(ctx, client, r) == nil {
				t.ledger.acknowledge(r)
			}
		}
		return nil
	}))
}

// handingOver runs a script on a topic that broker 1 leads. All that broker sends to the others is slow.
func handingOver(t *testing.T, p plan, script func(*world, *topic)) {
	simulate(t, p, func(w *world) {
		orders := w.newTopic("orders")
		orders.moveTo(1, 2, 3)
		orders.electUntilLedBy(1)
		w.slowDownLinksOf(w.broker(1), 300*time.Millisecond)
		orders.startBusyLeaderAcks()
		w.sleep(3 * time.Second)
		script(w, orders)
		w.sleep(3 * time.Second)
		w.finish()
	})
}

func (t *topic) electUntilLedBy(id int32) {
	t.w.await(stuck, "elect the preferred leader", func(ctx context.Context) error {
		t.elect()
		return t.checkLeader(ctx, t.w.broker(id))
	})
}

func TestAControlledShutdownLosesNoRecordWithAcks1(t *testing.T) {
	handingOver(t, plan{}, func(w *world, _ *topic) {
		w.broker(1).shutDown()
		w.broker(1).start()
	})
}

// The record that broker 2 lacks when it is cut off would be lost with its election, and it is the first choice.
func TestAControlledShutdownPassesOverAFollowerThatStandsStill(t *testing.T) {
	handingOver(t, plan{}, func(w *world, orders *topic) {
		repair := w.net.Cut(w.broker(1).host(), w.broker(2).host())
		w.sleep(time.Second)
		w.broker(1).shutDown()
		repair()
		w.broker(1).start()
	})
}

func TestAPreferredElectionLosesNoRecordWithAcks1(t *testing.T) {
	handingOver(t, plan{}, func(_ *world, orders *topic) {
		orders.moveTo(2, 1, 3)
		orders.electUntilLedBy(2)
	})
}

func TestTheBalanceOfLeadersLosesNoRecordWithAcks1(t *testing.T) {
	handingOver(t, plan{brokerSettings: "leader.imbalance.check.interval.seconds=10"}, func(_ *world, orders *topic) {
		orders.moveTo(2, 1, 3)
		orders.awaitPartitions("await the balance", func(p partitionState) bool { return p.Leader == 2 })
	})
}

func TestAReassignmentLosesNoRecordWithAcks1(t *testing.T) {
	handingOver(t, with("four-brokers"), func(_ *world, orders *topic) { orders.moveTo(4, 2, 3) })
}

func TestAReassignmentWithoutACopyLosesNoRecordWithAcks1(t *testing.T) {
	handingOver(t, plan{}, func(_ *world, orders *topic) {
		orders.moveTo(2, 3)
		orders.moveTo(2, 3, 1)
	})
}

func TestACancelledReassignmentLosesNoRecordWithAcks1(t *testing.T) {
	handingOver(t, plan{brokers: 5}, func(w *world, orders *topic) {
		w.slowDownLinksOf(w.broker(4), 300*time.Millisecond)
		repair := w.broker(5).cutLinks(w.broker(1).host(), w.broker(4).host()) // so the reassignment cannot end
		orders.assign(map[int32][]int32{0: {4, 5, 3}, 1: {4, 5, 3}})
		orders.awaitPartitions("await the copy", func(p partitionState) bool { return slices.Contains(p.ISR, 4) })
		orders.electUntilLedBy(4)
		w.sleep(3 * time.Second)
		orders.assign(map[int32][]int32{0: nil, 1: nil})
		repair()
	})
}

func TestAFullDiskLosesNoRecordWithAcks1(t *testing.T) {
	handingOver(t, plan{}, func(w *world, orders *topic) {
		free := w.fillUp(1<<20, w.broker(1))
		orders.awaitSuccessorOf(1)
		free()
	})
}

func TestAnElectionIsPutOffWhileAFollowerStandsStill(t *testing.T) {
	handingOver(t, plan{}, func(w *world, orders *topic) {
		orders.moveTo(2, 1, 3)
		repair := w.net.Cut(w.broker(1).host(), w.broker(2).host())
		w.sleep(time.Second)
		orders.elect()
		w.await(stuck, "broker 1 still leads", func(ctx context.Context) error { return orders.checkLeader(ctx, w.broker(1)) })
		repair()
		orders.electUntilLedBy(2)
	})
}

// The former leader is the last replica, and has the longest log.
func TestARestoreLosesNoRecordWithAcks1(t *testing.T) {
	handingOver(t, plan{}, func(_ *world, orders *topic) {
		orders.moveTo(2, 3, 1)
		orders.deleteAndRestore()
	})
}

// The controller dies before it has asked, while it waits, and when only some brokers know of its election.
func TestAHandoverLosesNothingIfItsControllerIsKilled(t *testing.T) {
	handingOver(t, with("four-brokers"), func(w *world, orders *topic) {
		w.slowDownLinksOf(w.broker(4), 300*time.Millisecond)
		for after := time.Duration(0); after < 3*time.Second; after += 250 * time.Millisecond {
			orders.electUntilLedBy(1)
			orders.moveTo(2, 1, 3)
			for w.controller().id != 4 { // it has no replica, so no leader fails with it
				orders.moveController()
			}
			w.together(orders.elect, func() {
				w.sleep(after)
				w.broker(4).kill()
			})
			w.sleep(8 * time.Second)
			w.broker(4).start()
			w.awaitRecovery()
			orders.moveTo(1, 2, 3)
		}
	})
}

// keepControllerOff moves the controller if it is on a broker.
func (t *topic) keepControllerOff(id int32) {
	for t.w.controller().id == id {
		t.moveController()
	}
}

// awaitMarker returns when the topic that has the name is marked for deletion, or gone.
func (t *topic) awaitMarker() {
	for {
		found, _ := topics.Read(t.w.ctx, t.w.store.engine.Client(), []string{t.name}) // fails only at the end
		if found[t.name] == nil || found[t.name].Marked {
			return
		}
		t.w.sleep(10 * time.Millisecond)
	}
}

func TestARestoreWithoutTheLastLeaderLosesNoRecordWithAcks1(t *testing.T) {
	handingOver(t, plan{}, func(w *world, orders *topic) {
		orders.keepControllerOff(1)
		orders.delete()
		w.broker(1).shutDown()
		orders.restore()
		w.broker(1).start()
	})
}

// The leader stops while the merge deletes the stand-in, so the merge copies from a follower.
func TestAMergeWithoutTheLastLeaderLosesNoRecordWithAcks1(t *testing.T) {
	simulate(t, with("auto-create"), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(10)
		orders.deleteForStandIn(10)
		orders.moveTo(1, 2, 3)
		orders.keepControllerOff(1)
		orders.electUntilLedBy(1)
		w.slowDownLinksOf(w.broker(1), 300*time.Millisecond)
		orders.startBusyLeaderAcks()
		w.sleep(3 * time.Second)
		w.together(orders.restore, func() {
			orders.awaitMarker()
			w.broker(1).shutDown()
		})
		w.broker(1).start()
		w.finish()
	})
}
