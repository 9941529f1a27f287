package whole

import (
	"cmp"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

const quickExpiry = "offsets.retention.check.interval.ms=5000"

// leadAll makes a broker the controller and the leader of all its partitions.
func (m *machine) leadAll() {
	starts := m.w.killAllBut(m)
	m.w.sleep(20 * time.Second)
	m.w.inTurn(starts)
	m.w.awaitRecovery()
}

// awaitExpiry waits until clients see no record.
func (t *topic) awaitExpiry() {
	t.w.request("see the records of "+t.name+" expire", func(ctx context.Context, client *kgo.Client) error {
		starts, err := kadm.NewClient(client).ListStartOffsets(ctx, t.name)
		ends, endErr := kadm.NewClient(client).ListEndOffsets(ctx, t.name)
		err = cmp.Or(err, endErr, starts.Error(), ends.Error())
		for p := range t.partitions {
			if start, end := starts[t.name][p].Offset, ends[t.name][p].Offset; start < end {
				err = fmt.Errorf("partition %d has the offsets from %d to %d", p, start, end)
			}
		}
		return err
	})
}

// setDefault changes a dynamic setting of a broker, or with -1 of all.
func (w *world) setDefault(broker int32, setting string) {
	w.command(fmt.Sprint("set ", setting, " of broker ", broker), func(ctx context.Context, tools *ops.Client) error {
		_, err := tools.ChangeBrokerSettings(ctx, broker, pairs(setting), nil, false)
		return err
	})
}

func TestPeersKeepANewBrokerWhoseClockIsAheadFromDeleting(t *testing.T) {
	simulate(t, plan{brokerSettings: quickExpiry}, func(w *world) {
		orders, trashed, m := w.newTopic("orders"), w.newTopic("trashed"), w.broker(3)
		orders.commit()
		trashed.produce(3)
		m.kill()
		m.replaceDisks()
		m.setClock(30 * day)
		m.start()
		w.awaitRecovery()
		trashed.delete()
		m.leadAll()
		orders.checkReplicas()
		orders.checkParkedOffset()
		trashed.restore()
		w.awaitFinding("clocks-differ")

		starts := w.killAllBut(m) // alone after a restart, it has only its memory
		m.shutDown()
		m.start()
		w.sleep(65 * time.Minute)
		w.awaitFinding("clock-not-compared")
		w.inTurn(starts)
		m.setClock(0)
		w.finish()
	})
}

func TestAClockThatIsAheadCallsNoChangeFinal(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders, m, began := w.newTopic("orders"), w.broker(3), time.Now()
		gone := orders.truncateAll()
		starts := w.killAllBut(m)
		m.kill()
		m.replaceDisks() // it has no memory of the other clocks
		m.setClock(30 * day)
		m.start()
		w.sleep(20 * time.Second)
		w.command("list the changes", func(ctx context.Context, tools *ops.Client) error {
			list, err := tools.UndoEntries(ctx, klammapi.UndoRequest{})
			if err == nil && len(list.Entries) != 1 {
				w.fail(lost, "the broker lists %d undo entries instead of one", len(list.Entries))
			}
			return err
		})
		w.inTurn(starts)
		w.awaitRecovery()
		orders.undoRecords(began)
		orders.unhide(gone)
		m.setClock(0)
		w.finish()
	})
}

func TestPeersGiveTheTimeToABrokerWhoseClockIsBehind(t *testing.T) {
	simulate(t, plan{brokerSettings: quickExpiry}, func(w *world) {
		orders, trashed, m, began := w.newTopic("orders"), w.newTopic("trashed"), w.broker(3), time.Now()
		orders.commit()
		trashed.produce(3)
		m.shutDown()
		m.setClock(-30 * day)
		m.start()
		w.awaitRecovery()
		m.leadAll()
		orders.commit()
		gone := orders.truncateAll()
		trashed.delete()
		w.awaitFinding("clocks-differ")
		m.setClock(0)
		w.broker(1).leadAll()
		w.sleep(time.Minute)
		orders.checkParkedOffset()
		trashed.restore()
		orders.undoRecords(began)
		orders.unhide(gone)
		w.finish()
	})
}

func TestWithoutPeersAJumpOfTheClockIsReported(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		w.newTopic("orders").produce(3)
		w.broker(1).setClock(30 * day)
		w.sleep(time.Minute)
		w.awaitFinding("clock-jumped")
		w.broker(1).setClock(0)
		w.finish()
	})
}

func TestPeersKeepANewBrokerWithOtherDefaultsFromDeleting(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders, m := w.newTopic("orders"), w.addMachine()
		m.settings = "log.retention.ms=1000"
		m.start()
		w.awaitRecovery()
		orders.produce(400)
		orders.moveTo(m.id, 1, 2)
		m.leadAll()
		orders.checkReplicas()
		w.awaitFinding("defaults-differ")
		m.reconfigure("")
		w.finish()
	})
}

func TestPeersKeepOffsetsAndTheTrashForTheLongestTime(t *testing.T) {
	simulate(t, plan{brokerSettings: quickExpiry}, func(w *world) {
		orders, trashed, m := w.newTopic("orders"), w.newTopic("trashed"), w.broker(3)
		orders.commit()
		trashed.produce(3)
		m.reconfigure("offsets.retention.minutes=1 log.trash.retention.ms=0")
		m.leadAll()
		trashed.delete()
		w.sleep(90 * time.Second)
		orders.checkParkedOffset()
		trashed.restore()
		trashed.check()
	})
}

// undoShorterDefault waits until a topic's records are hidden, and brings them back after a loss of all processes.
func (t *topic) undoShorterDefault(since time.Time) {
	t.awaitExpiry()
	t.w.awaitFinding("retention-shortened")
	t.w.cause("kill-all", (*world).killAll)
	t.w.undo("the default", since, klammapi.UndoEntry.OfRecords)
	t.w.sleep(30 * time.Second)
	t.checkReplicas()
}

func TestAllBrokersStartWithAShorterRetentionAtOnce(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders, began := w.newTopic("orders"), time.Now()
		orders.produce(100)
		w.eachBroker(func(m *machine) { m.settings = "log.retention.ms=1000" })
		w.cause("kill-all", (*world).killAll)
		orders.undoShorterDefault(began)
	})
}

func TestARollingChangeTakesEffectWhenAllPeersHaveIt(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders, began := w.newTopic("orders"), time.Now()
		orders.produce(10)
		w.eachBroker(func(m *machine) {
			w.sleep(30 * time.Second)
			orders.checkReplicas()
			m.reconfigure("log.retention.ms=1000")
			w.command("see a healthy cluster", func(ctx context.Context, tools *ops.Client) error {
				h, err := tools.Health(ctx)
				if err == nil && !h.Healthy {
					err = fmt.Errorf("it finds %v", h.Findings)
				}
				return err
			})
		})
		orders.undoShorterDefault(began)
		w.awaitSilentDoctor()
	})
}

// The peers keep the default from taking effect, so its entry has no part in what the topic's own setting hides.
func TestADefaultThatPeersOverruleIsNotBlamedForHiddenRecords(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders, m, began := w.newTopic("orders"), w.broker(3), time.Now()
		orders.produce(100)
		m.reconfigure("log.retention.bytes=1")
		m.leadAll()
		orders.alter("retention.ms=1")
		orders.awaitExpiry()
		orders.undoRecords(began)
		m.reconfigure("")
		w.sleep(time.Minute) // for the upkeep of the entries
		orders.checkReplicas()
		w.awaitSilentDoctor()
	})
}

func TestPeersThatAreDownCountUntilTheyAreForgotten(t *testing.T) {
	simulate(t, plan{brokerSettings: "log.retention.ms=1000"}, func(w *world) {
		orders, m, began := w.newTopic("orders"), w.addMachine(), time.Now()
		m.settings = "log.retention.ms=-1"
		m.start()
		w.awaitRecovery()
		m.shutDown()
		w.removeMachine(m)
		orders.produce(10)
		w.cause("kill-all", (*world).killAll)
		w.sleep(time.Minute)
		orders.checkReplicas()
		w.command("forget the broker", func(ctx context.Context, tools *ops.Client) error {
			removal, err := tools.PlanBrokerRemoval(ctx, m.id, "")
			if err != nil {
				return err
			}
			return tools.Forget(ctx, removal)
		})
		orders.undoShorterDefault(began)
		w.awaitSilentDoctor()
	})
}

func TestADefaultForAllDoesNotWaitForPeersThatAreDown(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(10)
		w.broker(3).shutDown()
		w.setDefault(-1, "log.retention.ms=1000")
		orders.awaitExpiry()
	})
}

func TestAnUndoBringsBackWhatPeersKeptForOneBroker(t *testing.T) {
	simulate(t, plan{brokerSettings: "log.retention.ms=1000"}, func(w *world) {
		orders, began := w.newTopic("orders"), time.Now()
		w.setDefault(3, "log.retention.ms=-1")
		orders.moveTo(1, 2)
		orders.produce(10)
		w.sleep(30 * time.Second)
		orders.checkReplicas()
		w.setDefault(3, "log.retention.ms=1000")
		orders.awaitExpiry()
		w.undo("the default", began, klammapi.UndoEntry.OfRecords)
		w.sleep(30 * time.Second)
		orders.checkReplicas()
	})
}

// The followers' requests to the former process would only time out after 30 seconds.
func TestWritesContinueWhenABrokerLeadsAgainAfterTheLossOfItsHost(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		w.eachBroker(func(m *machine) { // one of them is the controller
			orders.moveTo(m.id, m.id%3+1, (m.id+1)%3+1)
			orders.elect()
			orders.transactionalProducer(w.ctx).run(kgo.TryCommit)
			w.sleep(time.Second)
			lost := time.Now()
			w.net.Lose(m.host())
			m.kill()
			m.start()
			w.sleep(8 * time.Second) // beyond its session
			w.awaitRecovery()
			orders.elect()
			orders.transactionalProducer(w.ctx).run(kgo.TryCommit)
			orders.check()
			if took := time.Since(lost); took > 20*time.Second {
				w.fail(stuck, "a transaction is readable %v after broker %d has lost its host", took, m.id)
			}
		})
	})
}
