package whole

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/tools/ops"
)

// delete names the topic by its id, so that a second attempt cannot hit a stand-in.
func (t *topic) delete() {
	t.trashedAt.Store(new(time.Now()))
	t.lastDeletion.set(time.Now().Add(time.Hour))
	defer func() { t.lastDeletion.set(time.Now()) }()
	t.formerIDs = append(t.formerIDs, t.id)
	t.w.once(func() { t.deleteID(t.id) })
}

func (t *topic) deleteID(id cluster.TopicID) {
	attempts := 0
	t.w.request("delete "+t.name, func(ctx context.Context, client *kgo.Client) error {
		attempts++
		req := kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}, TimeoutMillis: 2000}
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
		if attempts > 1 {
			return except(err, kerr.UnknownTopicID)
		}
		return err
	})
}

// awaitUnlisted waits until no broker lists the deleted topic. As in Kafka, the response to a deletion only speaks for
// one broker. A new franz-go producer could get the old topic id from another one, and would never give it up.
func (t *topic) awaitUnlisted() {
	t.w.request("all brokers know of the deletion of "+t.name, func(ctx context.Context, client *kgo.Client) error {
		for _, broker := range client.SeedBrokers() {
			resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, broker)
			if err != nil {
				return err
			}
			if slices.ContainsFunc(resp.Topics, func(l kmsg.MetadataResponseTopic) bool { return l.TopicID == t.id }) {
				return errors.New("a broker still lists it")
			}
		}
		return nil
	})
}

func (t *topic) isInTrash(ctx context.Context, tools *ops.Client) (bool, error) {
	all, err := tools.DeletedTopics(ctx)
	return slices.ContainsFunc(all, func(d klammapi.DeletedTopic) bool { return d.TopicID == t.id.String() }), err
}

// restore brings the deleted topic back, with the records of its stand-in if there is one.
func (t *topic) restore() { t.restoreWith(ops.Restore{Merge: t.isRecreated.Load()}) }

func (t *topic) restoreWith(how ops.Restore) (result *ops.Restored) {
	deletedAt, began, isFinal := *t.trashedAt.Load(), time.Now(), false
	how.Topic = t.id.String()
	defer t.watchMerge()()
	t.settleBeforeRestore(deletedAt)
	t.w.once(func() {
		t.w.command("restore "+t.name, func(ctx context.Context, tools *ops.Client) error {
			inTrash, err := t.isInTrash(ctx, tools)
			if inTrash {
				result, err = tools.RestoreTopic(ctx, how, false)
			}
			isEmpty := strings.Contains(fmt.Sprint(err), "No broker has the records")
			if isEmpty && t.w.lastBlackout.isSet() && !t.ledger.keepsAny(deletedAt) {
				isFinal = true // the power cut has taken all its records
				return nil
			}
			if inTrash || err != nil {
				return err
			}
			if id, _ := tools.TopicID(ctx, t.name); id == how.Topic {
				return nil
			}
			isFinal = t.gaveWay(ctx, tools, deletedAt)
			if !isFinal {
				return errors.New("the topic is neither in the trash nor back")
			}
			return nil
		})
		if !isFinal {
			t.checkParkedOffset() // at once, as a waiting consumer would
		}
	})
	if isFinal {
		t.purge()
		t.createAgain()
		return result
	}
	t.lastReset.set(time.Now())
	t.settleAfterRestore(deletedAt, began, result)
	t.awaitWrites()
	t.trashedAt.Store(nil)
	defer t.trashedBefore.set(deletedAt)
	lacksReplica := func(p partitionState) bool { return len(p.Replicas) < t.w.plan.replicationFactor() }
	if t.w.lastDamage.after(deletedAt) && slices.ContainsFunc(t.states(), lacksReplica) {
		t.reassign() // no broker was running that could replace a forgotten one
	}
	if !t.mayHaveStandIn() {
		return result
	}
	t.lastRestore.set(time.Now())
	t.noteMerge(deletedAt, began)
	t.mayProcessAgain(deletedAt)
	if how.Swap {
		t.ledger.doubtSince(deletedAt)
	}
	return result
}

// createAgain gives the name of a topic that is gone for good to a new one.
func (t *topic) createAgain() {
	deletedAt := *t.trashedAt.Load()
	t.lastFinal.set(t.lastDeletion.get())
	t.ledger.wasResized.Store(true)
	t.create()
	t.awaitWrites()
	t.ledger.each(func(e *entry) {
		if e.confirmedBefore(deletedAt) {
			e.become(deleted)
		} else {
			e.become(doubtful)
		}
	})
	t.parked = parkedOffset{offset: -1}
	t.latest.lapse(0)
}

func (t *topic) purge() { t.purgeID(t.id.String()) }

func (t *topic) purgeID(id string) {
	t.w.command("purge "+t.name, func(ctx context.Context, tools *ops.Client) error {
		all, err := tools.DeletedTopics(ctx)
		if slices.ContainsFunc(all, func(d klammapi.DeletedTopic) bool { return d.TopicID == id }) {
			_, err = tools.PurgeTopic(ctx, id, false)
		}
		return err
	})
}

func (t *topic) deleteAndRestore() {
	t.delete()
	t.w.sleep(aWhile(40 * time.Second))
	t.restoreOrInterrupt()
}

// restoreOrInterrupt gives half of the merges one of the plan's faults.
func (t *topic) restoreOrInterrupt() {
	if t.mayHaveStandIn() && len(t.w.plan.faults) > 0 && rand.N(2) == 0 {
		c := oneOf(t.w.plan.faults)
		t.interruptMerge(c.name, c.fault)
		return
	}
	t.restore()
}

// deleteCreateAndMerge creates the stand-in on purpose, as a deployment tool would.
func (t *topic) deleteCreateAndMerge() {
	t.delete()
	t.isRecreated.Store(true)
	defer t.isRecreated.Store(false)
	t.createStandIn()
	t.w.sleep(aWhile(40 * time.Second))
	t.restoreOrInterrupt()
}

// createStandIn ends when another topic has the name. Producers may be quicker.
func (t *topic) createStandIn() {
	wanted := ops.NewTopic{Name: t.name, Partitions: int(t.partitions), Copies: t.w.plan.replicationFactor()}
	t.w.once(func() {
		t.w.command("create another "+t.name, func(ctx context.Context, tools *ops.Client) error {
			_, refusal := tools.CreateTopic(ctx, wanted, false)
			id, err := tools.TopicID(ctx, t.name)
			if err != nil || id == t.id.String() {
				return errors.Join(errors.New("no other topic has the name"), refusal, err)
			}
			return nil
		})
	})
}

func (t *topic) mayHaveStandIn() bool { return t.w.plan.autoCreates() || t.isRecreated.Load() }

// deletePurgeOtherAndRestore leaves no trace of the topic that had the name in between.
func (t *topic) deletePurgeOtherAndRestore() {
	t.delete()
	t.isRecreated.Store(true)
	defer t.isRecreated.Store(false)
	t.createStandIn()
	t.w.sleep(aWhile(40 * time.Second))
	t.purgeStandIn()
	t.restore()
	t.ledger.doubtSince(t.trashedBefore.get())
}

// purgeStandIn deletes and purges the topic that has the name now. Producers may create the next one.
func (t *topic) purgeStandIn() {
	var id string
	t.w.once(func() {
		t.w.command("find the other "+t.name, func(ctx context.Context, tools *ops.Client) (err error) {
			id, err = tools.TopicID(ctx, t.name)
			return err
		})
		t.deleteID(must(cluster.ParseTopicID(id)))
		t.purgeID(id)
	})
	t.latest.lapse(resetTime) // the group may have had no other offsets
}

// deleteAndSwap leaves the records of a stand-in in the trash.
func (t *topic) deleteAndSwap() {
	t.delete()
	t.w.sleep(aWhile(40 * time.Second))
	t.restoreWith(ops.Restore{Swap: true})
}

func (t *topic) deleteForGood() {
	t.lastFinal.set(time.Now().Add(time.Hour))
	t.delete()
}

func (t *topic) purgeAndCreate() {
	t.deleteForGood()
	t.w.sleep(aWhile(10 * time.Second))
	t.purge()
	t.createAgain()
}

func (t *topic) expireAndCreate() {
	t.alter("trash.retention.ms=10000")
	t.deleteForGood()
	t.w.command("see "+t.name+" expire", func(ctx context.Context, tools *ops.Client) error {
		inTrash, err := t.isInTrash(ctx, tools)
		if inTrash {
			return errors.New("it is in the trash")
		}
		return err
	})
	t.createAgain()
}

// noteLoneReplica is called when a broker loses its proof: by a power cut without syncs, or by a damaged journal. The
// trash has no eligible replicas. So if the broker was a partition's whole ISR at the deletion, nothing proves that the
// others have all records, and the doctor says so. None may be missing.
func (m *machine) noteLoneReplica() {
	store := m.w.store.engine.Client()
	ids, _ := coord.List(m.w.ctx, store, coord.TrashPath) // these fail only at the end
	deleted, _ := coord.ReadTrashNodes(m.w.ctx, store, ids...)
	for _, t := range deleted {
		for _, p := range t.Partitions {
			if t.RestoredAs == "" && slices.Equal(p.ISR, []cluster.BrokerID{cluster.BrokerID(m.id)}) {
				m.w.mayLackProof.Store(true)
			}
		}
	}
}
