package whole

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/ops"
)

// In these scripts the power fails while only the journals have the last acknowledged records.

// journaled returns a plan in which no roll syncs a segment.
func journaled(choices ...string) plan {
	p := with(choices...)
	p.topicSettings += " " + oneSegment
	return p
}

// writeRounds writes a record to each of the given partitions, in rounds of their own.
func (t *topic) writeRounds(partitions ...int32) (records []*kgo.Record) {
	producer := t.ledger.newProducer()
	for i, p := range partitions {
		records = append(records, t.ledger.newRecord(producer))
		records[i].Partition = p
	}
	t.sendEach(records...)
	return records
}

// sendEach sends one record after the other, to the partitions that they name.
func (t *topic) sendEach(records ...*kgo.Record) {
	ctx, cancel := context.WithTimeout(t.w.ctx, patience)
	defer cancel()
	client := t.markWriter(ctx)
	for _, r := range records {
		if err := client.ProduceSync(ctx, r).FirstErr(); err != nil {
			t.w.fail(stuck, "produce to %s: %v", t.name, err)
		}
		t.ledger.acknowledge(r)
	}
}

// writeToJournal writes records that no segment has on its disk. The journals are new, so they keep them for nearly
// 30 seconds.
func (t *topic) writeToJournal() []*kgo.Record {
	t.w.holdsWriteBack.Store(true)
	t.awaitWrites() // the first records after a start or a roll are synced in place
	t.w.await(stuck, "the end of the journals", func(context.Context) error {
		if slices.ContainsFunc(t.w.allDisks(), (*disk).hasJournal) {
			return errors.New("a log dir has one")
		}
		return nil
	})
	records := t.writeRounds(0, 1, 0, 1, 0, 1, 0, 1)
	t.entryOf(records[len(records)-1], t.w.allDisks()...)
	return records
}

func (w *world) allDisks() (all []*disk) {
	for _, m := range w.brokers() {
		all = append(all, new(m.allDisks())[:]...)
	}
	return all
}

// entryOf finds a record in the journal of one of the disks.
func (t *topic) entryOf(r *kgo.Record, among ...*disk) (*disk, journalEntry) {
	for _, d := range among {
		for _, e := range d.journalEntries() {
			if e.isOf(t) && hasRecord(e.batches, []*kgo.Record{r}) {
				return d, e
			}
		}
	}
	t.w.fail(missedPath, "no journal has record %d of %s", numberOf(r), t.name)
	panic("not reached")
}

// cutPowerBy cuts the power of all machines in a given way, and waits for the recovery.
func (w *world) cutPowerBy(cut halt) {
	w.cause("blackout", func(w *world) { w.blackOutBy(cut, func() {}) })
}

// wantWholeLogs checks that no replica has lacked records at a start. Its leader would hide that from clients.
func (w *world) wantWholeLogs() {
	if w.timesReached(logEndsEarly)+w.timesReached(journalIsDamaged) > 0 {
		w.fail(lost, "a broker has found a short log or a damaged journal after a mere power cut")
	}
}

func TestTheJournalKeepsRecordsAndOffsetsBeforeATornRound(t *testing.T) {
	simulate(t, journaled(), tearRoundsOfAll)
}

func TestTheJournalOfOneBrokerKeepsRecordsAndOffsetsBeforeATornRound(t *testing.T) {
	simulate(t, journaled("one-broker"), tearRoundsOfAll)
}

func TestAJournalThatWrapsKeepsRecordsAndOffsets(t *testing.T) {
	simulate(t, journaled("one-broker", "small-journal"), func(w *world) {
		tearRoundsOfAll(w)
		w.wantReached(journalWraps)
	})
}

func tearRoundsOfAll(w *world) {
	w.holdsWriteBack.Store(true)
	orders := w.newTopic("orders")
	for range 6 {
		orders.startProducers()
		for range 4 {
			orders.commit()
		}
		w.cause("torn-round", (*world).cutPowerInRound)
		orders.checkParkedOffset()
		orders.checkReplicas()
		orders.producers.stop()
	}
	w.wantReached(roundIsTorn, journalIsReplayed)
	w.wantWholeLogs()
	w.finish()
}

func TestTheJournalKeepsTheRecordsOfTheOnlyReplica(t *testing.T) {
	p := journaled()
	p.topicSettings += " min.insync.replicas=1"
	simulate(t, p, func(w *world) {
		orders, only := w.newTopic("orders"), w.broker(2)
		orders.moveTo(only.id)
		orders.writeToJournal()
		w.together(func() { orders.writeRounds(0) }, func() {
			w.awaitRound()
			w.cause("torn-round", func(*world) { only.tearRound()() })
		})
		orders.check()
		w.wantReached(roundIsTorn, journalIsReplayed)
		w.wantWholeLogs()
	})
}

// replaySteps is more than the changes that the replay of two partitions makes.
const replaySteps = 20

func TestAPowerCutAtEachStepOfAReplayLosesNothing(t *testing.T) {
	interruptEachStep(t, (*machine).loseUnsynced, (*machine).cutPower)
}

// The page cache then has records that the next start must still sync.
func TestAKillAtEachStepOfAReplayLosesNothing(t *testing.T) {
	interruptEachStep(t, (*machine).killOnly)
}

func interruptEachStep(t *testing.T, faults ...halt) {
	simulate(t, journaled("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		for step := 1; step <= replaySteps; step++ {
			for _, second := range faults {
				orders.writeToJournal()
				w.cutPowerBy(interruptReplay((*machine).loseUnsynced, step, second))
				w.cause("blackout", (*world).loseUnsynced)
				orders.check()
			}
		}
		w.wantReached(replayIsInterrupted, journalIsReplayed)
		if w.timesReached(replayIsInterrupted) == replaySteps*len(faults) {
			w.fail(missedPath, "a replay has more than %d steps", replaySteps)
		}
		w.wantWholeLogs()
	})
}

// gather moves the topic's replicas on a broker into one log dir.
func (t *topic) gather(m *machine, dir int) {
	t.awaitWrites() // a log without records has no directory
	t.w.command("move "+t.name+" to "+logDirs[dir], func(ctx context.Context, tools *ops.Client) error {
		_, err := tools.MoveToLogDir(ctx, t.name, nil, m.id, logDirs[dir], false)
		return err
	})
	t.w.await(stuck, "the end of the move", func(context.Context) error {
		_, err0 := m.allDisks()[dir].files.Stat(t.name + "-0")
		_, err1 := m.allDisks()[dir].files.Stat(t.name + "-1")
		return errors.Join(err0, err1)
	})
}

// damageRoundOf returns a power cut that spoils the round of a record.
func (t *topic) damageRoundOf(r *kgo.Record) halt {
	return func(m *machine) func() {
		boot := m.loseUnsynced()
		d, e := t.entryOf(r, new(m.allDisks())[:]...)
		d.damageEntry(e)
		return boot
	}
}

// loseFrom allows the loss of a record and of the later ones in its partition, if that is reported.
func (t *topic) loseFrom(r *kgo.Record) {
	t.w.lastBlackout.set(time.Now())
	t.ledger.each(func(e *entry) {
		if e.at.partition == r.Partition && e.at.offset >= r.Offset {
			e.become(unsynced)
		}
	})
}

func TestADamagedRoundIsRepairedFromAnotherReplica(t *testing.T) {
	simulate(t, journaled(), func(w *world) {
		orders := w.newTopic("orders")
		w.eachBroker(func(m *machine) { orders.gather(m, 0) })
		for _, victim := range w.brokers() {
			for _, i := range []int{2, 6} { // the latter is the last one of its partition
				damage := orders.damageRoundOf(orders.writeToJournal()[i])
				w.cutPowerBy(func(m *machine) func() {
					if m == victim {
						return damage(m)
					}
					return m.loseUnsynced()
				})
				orders.checkReplicas()
			}
		}
		w.wantReached(journalIsDamaged)
	})
}

// loseRound damages one of the records of writeToJournal. The other partition must keep all of its own. The power fails
// again at a step of the start, unless that is 0.
func (t *topic) loseRound(i, step int) {
	t.gather(t.w.broker(1), 0)
	r := t.writeToJournal()[i]
	t.loseFrom(r)
	cut := t.damageRoundOf(r)
	if step > 0 {
		cut = interruptReplay(cut, step, (*machine).loseUnsynced)
	}
	t.w.cutPowerBy(cut)
	t.check()
	t.w.wantReached(journalIsDamaged)
}

func TestTheLossByADamagedRoundIsReported(t *testing.T) {
	simulate(t, journaled("one-broker"), func(w *world) {
		w.newTopic("orders").loseRound(2, 0)
		w.finish()
	})
}

// No valid entry shows how far the log had got.
func TestTheLossByADamagedLastRoundOfAPartitionIsReported(t *testing.T) {
	simulate(t, journaled("one-broker"), func(w *world) {
		w.newTopic("orders").loseRound(6, 0)
		w.finish()
	})
}

// The replay removes the journal, which is the only evidence.
func TestTheLossByADamagedRoundIsReportedAfterAnInterruptedStart(t *testing.T) {
	simulate(t, journaled("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		for step := 1; step <= 2*replaySteps; step++ {
			orders.loseRound(2, step)
		}
	})
}

func TestADeletionEndsOnAFullDiskWithAJournal(t *testing.T) {
	simulate(t, journaled("one-broker"), func(w *world) {
		orders, clicks := w.newTopic("orders"), w.newTopic("clicks")
		clicks.awaitWrites()
		orders.writeToJournal()
		gone := clicks.writeRounds(0, 1, 0, 1)
		clicks.entryOf(gone[3], w.allDisks()...)
		free := w.fillUp(0, w.brokers()...)
		began := time.Now()
		clicks.deleteForGood()
		clicks.purge()
		w.await(leftBehind, "the removal of clicks", func(context.Context) error {
			if files := clicks.filesOnDisks(gone); len(files) > 0 {
				return errors.New(files[0] + " has its records")
			}
			return nil
		})
		if took := time.Since(began); took > 20*time.Second {
			w.fail(stuck, "the deletion has waited for the journal's timer: %v", took)
		}
		w.cause("blackout", (*world).loseUnsynced)
		free()
		orders.check()
		w.wantWholeLogs()
	})
}

func TestAReplayFindsSpaceOnAFullDisk(t *testing.T) {
	simulate(t, journaled("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		orders.writeToJournal()
		var free func()
		w.cause("blackout", func(w *world) {
			w.blackOutBy((*machine).loseUnsynced, func() { free = w.fillUp(0, w.brokers()...) })
		})
		free()
		orders.check()
		w.wantReached(journalIsReplayed)
		w.wantWholeLogs()
	})
}
