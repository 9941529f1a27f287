package whole

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"path"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
)

// In these scripts the power fails right after a change that is no append, of a log with entries in the journal.

// segmentsOn returns the contents of all segments by their names.
func segmentsOn(files *vfs.Mem) map[string][]byte {
	all := map[string][]byte{}
	for _, dir := range must(files.ReadDir(".")) {
		var entries []fs.DirEntry
		if dir.IsDir() {
			entries = must(files.ReadDir(dir.Name()))
		}
		for _, e := range entries {
			if name := path.Join(dir.Name(), e.Name()); path.Ext(name) == logfile.LogSuffix {
				all[name] = must(vfs.ReadFile(files, name))
			}
		}
	}
	return all
}

// cutPowerAndWatchReplays loses all that is not synced. A replay may only give a segment the bytes that it had then.
// Clients would not see a mistake of one replica, because its leader corrects it.
func (w *world) cutPowerAndWatchReplays() {
	wrong := make(chan string, 1)
	cut := func(m *machine) func() {
		before := m.allDisks()
		boot := m.loseUnsynced()
		for i, d := range m.allDisks() {
			cached, synced := segmentsOn(before[i].files), segmentsOn(d.files)
			w.watchers.add(func(at *mount, op vfs.Op) bool {
				if at.disk != d || op.NewName != logfile.Replicas { // the new register follows the replay
					return false
				}
				for name, now := range segmentsOn(d.files) {
					had, exists := cached[name]
					if exists && !bytes.Equal(now, synced[name]) && !bytes.HasPrefix(had, now) && len(wrong) == 0 {
						wrong <- m.host() + ":" + path.Join(at.path, name)
					}
				}
				return true
			})
		}
		return boot
	}
	w.cutPowerBy(cut)
	if len(wrong) > 0 {
		w.fail(revived, "the replay has written bytes into %s that it did not have", <-wrong)
	}
	w.wantWholeLogs()
}

// cutPowerAfter runs a change twice: the power fails at once, and after some more records.
func (t *topic) cutPowerAfter(change func(journaled []*kgo.Record)) {
	for _, later := range [][]int32{nil, {0, 1, 0, 1, 0, 1}} {
		change(t.writeToJournal())
		t.writeRounds(later...)
		t.w.cutPowerAndWatchReplays()
		t.checkReplicas()
	}
}

// The broker keeps running, because a start would empty its journal.
func TestAReplayRevivesNothingThatAFormerLeaderHasTruncated(t *testing.T) {
	simulate(t, journaled(), func(w *world) {
		orders, former := w.newTopic("orders"), w.broker(1)
		orders.moveTo(1, 2, 3)
		orders.cutPowerAfter(func([]*kgo.Record) {
			w.await(stuck, "broker 1 leads", func(ctx context.Context) error {
				orders.elect()
				return orders.checkLeader(ctx, former)
			})
			orders.writeToJournal()
			client := orders.leaderAckProducer(w.ctx, kgo.RecordPartitioner(kgo.ManualPartitioner()))
			defer client.Close()
			var alone *kgo.Record
			send := func() {
				alone = orders.ledger.newRecord(orders.ledger.newProducer())
				must(0, orders.sendWithLeaderAck(w.ctx, client, alone))
			}
			send()
			began, repair := time.Now(), former.cutLinks(former.peers()...)
			w.sleep(time.Second) // the waiting fetches end
			for range 3 {
				send()
			}
			store := former.process.Load().store
			store.Disconnect()
			for w.sleep(time.Second); orders.leaderBy(w.broker(2)) <= former.id; {
				w.sleep(time.Second)
			}
			orders.entryOf(alone, new(former.allDisks())[:]...)
			store.Reconnect()
			repair()
			w.awaitRecovery()
			if !orders.lastTruncation.after(began) {
				w.fail(missedPath, "the former leader has truncated nothing")
			}
		})
	})
}

// leaderBy asks a broker for the leader of partition 0.
func (t *topic) leaderBy(m *machine) (leader int32) {
	t.w.request("find the leader of "+t.name, func(ctx context.Context, _ *kgo.Client) error {
		client := t.w.client(kgo.SeedBrokers(m.address()))
		defer client.Close()
		listed, err := t.describe(ctx, client)
		if err == nil {
			leader = listed.Partitions[0].Leader
		}
		return err
	})
	return leader
}

func TestAReplayWritesNothingIntoTheNextTopicOfAName(t *testing.T) {
	simulate(t, journaled("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		orders.cutPowerAfter(func([]*kgo.Record) {
			orders.deleteForGood()
			orders.createAgain()
		})
	})
}

func TestATopicInTheTrashHasTheRecordsOfTheJournal(t *testing.T) {
	simulate(t, journaled(), func(w *world) {
		orders := w.newTopic("orders")
		orders.writeToJournal()
		orders.delete()
		orders.awaitUnlisted()
		w.cutPowerAndWatchReplays()
		orders.restore()
		orders.checkReplicas()
	})
}

func TestARestoredTopicHasTheRecordsOfTheJournal(t *testing.T) {
	simulate(t, journaled("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		orders.cutPowerAfter(func([]*kgo.Record) {
			orders.delete()
			orders.restore()
		})
	})
}

func TestAReplayMisplacesNothingAfterMovesBetweenLogDirs(t *testing.T) {
	simulate(t, journaled("one-broker"), func(w *world) {
		orders, m := w.newTopic("orders"), w.broker(1)
		orders.cutPowerAfter(func([]*kgo.Record) { orders.gather(m, 0) })
		orders.cutPowerAfter(func([]*kgo.Record) {
			orders.gather(m, 1)
			orders.writeRounds(0, 1, 0, 1)
			orders.gather(m, 0) // the directory has its name again
		})
	})
}

func TestFilledRecordsAndLaterOnesSurviveAPowerCut(t *testing.T) {
	simulate(t, journaled("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		orders.cutPowerAfter(func([]*kgo.Record) {
			w.loseDisksSince(w.awaitPoint(), w.brokers()...)
			w.eachBroker((*machine).start)
			w.awaitOffline()
			w.fill()
		})
	})
}

// The rolled segment has the entries, and its compacted copy gets its name.
func TestAReplayRevivesNothingThatCompactionHasRemoved(t *testing.T) {
	p := journaled("one-broker", "compact")
	p.brokerSettings += " log.cleaner.backoff.ms=500"
	simulate(t, p, func(w *world) {
		people := w.newTopic("people")
		people.cutPowerAfter(func(records []*kgo.Record) {
			people.deleteKeysInPlace(records[2:]...)
			people.alter("segment.ms=1000")
			w.sleep(2 * time.Second)
			people.awaitWrites()
			people.alter(oneSegment)
			people.entryOf(records[2], w.allDisks()...)
			w.await(stuck, "the compaction", func(context.Context) error {
				for _, d := range w.allDisks() {
					for name, data := range segmentsOn(d.files) {
						if hasRecord(data, records[2:]) {
							return errors.New(name + " has deleted keys")
						}
					}
				}
				return nil
			})
		})
	})
}

// deleteKeysInPlace is deleteKeys for records whose producer has chosen their partitions.
func (t *topic) deleteKeysInPlace(records ...*kgo.Record) {
	var tombstones []*kgo.Record
	producer := t.ledger.newProducer()
	for i, r := range records {
		tombstones = append(tombstones, t.ledger.newSuccessor(producer, r, true))
		tombstones[i].Partition = r.Partition
	}
	t.sendEach(tombstones...)
}

func TestAnErasureLeavesNothingInTheJournal(t *testing.T) {
	simulate(t, keptForEver(), func(w *world) {
		people := w.newTopic("people")
		var gone []*kgo.Record
		people.cutPowerAfter(func([]*kgo.Record) {
			gone = append(gone, people.truncateAll()...)
			people.purgeRecords()
			people.wantOnNoDisk(gone...)
		})
		people.wantOnNoDisk(gone...)
	})
}
